/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits until changes of access are witnessed (decision 0204), which means that every witness has
 * them. The witnesses are the backup targets and the regions of standbys. One is not enough,
 * because a restore or a failover may reach only another. The change itself does not wait, so that
 * the outage of a target cannot keep an administrator from locking out an attacker.
 *
 * The cluster responds to a change when Raft has committed it. But if the cluster is then lost, the
 * next one has the change only if a target or a standby region had it. An operator who has deleted
 * a user or placed a hold must be able to rely on that, so each such command ends with this wait.
 *
 * The functions block, and invalidate the responses in the remote's arena.
 */
#ifndef SR_CLI_ACCESS_WITNESS_H
#define SR_CLI_ACCESS_WITNESS_H

#include "cli/core/command.h"

/* Waits until every witness has all changes so far, for at most @timeout_ms. Returns whether they
 * have. If not, @err names one that does not. Returns early if that one keeps failing, or if the
 * cluster denies the query. */
bool witness_wait(struct sr_remote *remote, uint64_t timeout_ms, struct sr_err *err);
/* The same, with witness_timeout_ms, for a change that takes effect only once it is witnessed, such
 * as a purge. The error starts with @done instead of "this is in effect", which would be false. */
bool witness_wait_decision(struct sr_remote *remote, const char *done, struct sr_err *err);
/* Prints that error, and returns EXIT_UNKNOWN: the change is committed, but may not survive the
 * loss of the cluster. */
int witness_fail(const struct sr_remote *remote, const struct sr_err *err);

/* Returns the value of --timeout, or else a default that is long enough for another member to take
 * over a failed upload. */
uint64_t witness_timeout_ms(const struct sr_remote *remote);
/* Waits for that time, and prints any error. Returns the exit code. If the cluster denies the
 * query, it only warns, because the change may have revoked the caller's own access. */
int witness_await(struct sr_remote *remote);
/* The same for only the target @name. `takeover merge` uses it before it reads the cluster's own
 * backups there. Those could be stale without the wait, so a denied query is an error. */
int witness_await_target(struct sr_remote *remote, const char *name);
/* For a command that has changed nothing, and so must neither wait nor fail for the changes of
 * others. It warns if a witness lacks any, because one can be that of an earlier run of the same
 * command. Returns EXIT_DONE. */
int witness_check(struct sr_remote *remote);
/* Call it once the node follows a changed policy. It warns of each target that the policy has
 * dropped, and that has not received that policy. A restore from there would not learn of the newer
 * targets, and would miss their changes. */
void witness_warn_of_dropped_targets(struct sr_remote *remote);

#endif
