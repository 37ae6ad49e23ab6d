/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints changes of users, roles, and indexes for review, for `strongroom policy` and `pending`.
 *
 * The functions that print do so unless the output is JSON, and append an object for each change to
 * the JSON array @changes. They return false, with @err set, if a call has failed.
 */
#ifndef SR_CLI_POLICY_ACCESS_CHANGES_H
#define SR_CLI_POLICY_ACCESS_CHANGES_H

#include "cli/policy/policy.h"

/* Returns the response of Policy/DescribeAccess, in the remote's arena, or NULL with @err set. */
const Strongroom__V1__DescribeAccessResponse *access_fetch(struct sr_remote *remote,
                                                           struct sr_err *err);

/* Prints the pending @change, and whom it concerns in the cluster, which has @state. */
bool access_print_change(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                         const Strongroom__AuthChange *change, json_t *changes, struct sr_err *err);
void access_print_index(const Strongroom__V1__IndexCreateRequest *index, json_t *changes);
/* Prints a change from storage/state/review/changes.h that is not a setting. */
void access_print_line(const json_t *change);

#endif
