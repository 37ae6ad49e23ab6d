/* SPDX-License-Identifier: Apache-2.0
 *
 * What `strongroom policy` shares with `strongroom pending` and the compliance report.
 */
#ifndef SR_CLI_POLICY_POLICY_H
#define SR_CLI_POLICY_POLICY_H

#include "cli/core/command.h"
#include "storage/policy/policy.h"

/* Returns the policy and the pending actions, in the remote's arena, or NULL with @err set. With
 * @is_local, they are those that the responding node has. */
const Strongroom__V1__PolicyGetResponse *policy_fetch(struct sr_remote *remote, bool is_local,
                                                      struct sr_err *err);
/* Prints how @to differs from the policy in @state, and from the users and indexes, unless the
 * output is JSON. Returns the differences as a JSON array. NULL, with @err set: this version cannot
 * read that policy, or a call has failed. */
json_t *policy_print_changes(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                             const struct sr_policy *to, struct sr_err *err);
/* Waits until a node follows @version of the policy in its limits and background tasks, or for a
 * few seconds. */
void policy_await_version(struct sr_remote *remote, uint64_t version);

#endif
