/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits until changes of access are witnessed (decision 0204).
 *
 * The cluster responds to a change when Raft has committed it. But if the cluster is then lost, the
 * next one has the change only if a target or a standby region had it. An operator who has deleted
 * a user or placed a hold must be able to rely on that, so each such command ends with this wait.
 *
 * The functions block, and invalidate the responses in the remote's arena.
 */
#ifndef SR_CLIENT_CLI_ACCESS_WITNESS_H
#define SR_CLIENT_CLI_ACCESS_WITNESS_H

#include "client/cli/core/command.h"

/* Waits until every witness has all changes so far, for at most @timeout_ms. Returns whether they
 * have. If not, @err names one that does not. Returns early if that one keeps failing. */
bool witness_wait(struct sr_remote *remote, uint64_t timeout_ms, struct sr_err *err);
/* The same, with witness_timeout_ms, for a change that takes effect only afterward. The error
 * starts with @done instead of "this is in effect". */
bool witness_wait_decision(struct sr_remote *remote, const char *done, struct sr_err *err);
/* Prints that error, and returns the exit code. */
int witness_fail(const struct sr_remote *remote, const struct sr_err *err);

/* Returns the default timeout of a wait, or that of --timeout. */
uint64_t witness_timeout_ms(const struct sr_remote *remote);
/* Waits for that time, and prints any error. Returns the exit code. */
int witness_await(struct sr_remote *remote);
/* The same for only the target @name. */
int witness_await_target(struct sr_remote *remote, const char *name);
/* After a change of the policy that the node follows: warns of each target that it has dropped, and
 * that has not received it. */
void witness_warn_of_dropped_targets(struct sr_remote *remote);

#endif
