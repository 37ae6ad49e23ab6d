/* SPDX-License-Identifier: Apache-2.0
 *
 * The entry points of apply for commands that change the policy (the cluster's replicated settings)
 * or a pending action (a request that waits for a second administrator).
 *
 * Apply thread. The caller has authorized the command, and writes its audit entry afterward.
 * SR_COMMAND_REJECTED means that the client gets the API error in @err. Any other error means that
 * the store has failed.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_POLICY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_POLICY_COMMAND_H

#include "proto/command.h"
#include "storage/state/kv/revision.h"

/* Executes or rejects @command, which is a PolicyChange. Indexes, legal holds, purges, and
 * revocations use this command too, because they share one record and its list of pending actions
 * with the settings.
 *
 * SR_OK can mean that the request only waits, and @reply then names its action. A rejection leaves
 * the policy record unchanged. Until a new cluster has initialized its policy, all other changes
 * are rejected, because they would run under the defaults or reuse an action ID of the previous
 * cluster. @change is the command's revision, which a purge, for example, needs to remove
 * versions. */
int sr_policy_apply(struct sr_change *change, const Strongroom__Command *command,
                    struct sr_reply *reply, struct sr_err *err);
/* Executes or rejects @command, which is an AuthChange. If it widens access and the policy has a
 * grace period, it becomes a pending action. The result is then a rejection with
 * SR_API_ACCESS_PENDING, although the action is stored, and @reply has the body of the error.
 * etcd's responses cannot express waiting, and after a success, a client would switch to a password
 * or a grant that does not work yet.
 *
 * The wait keeps one stolen certificate from granting itself the records. The text names the
 * action's ID, which a second administrator needs to confirm it. */
int sr_policy_apply_access(struct sr_change *change, const Strongroom__Command *command,
                           struct sr_reply *reply, struct sr_err *err);
/* Restarts the grace periods, and closes emergency accesses, after a promotion of standbys at
 * @now_ms (since 1970). The standbys may lack the closing of an access, or the last cancellations,
 * which administrators need time to repeat. New IDs continue above @now_ms, so that the ID of a
 * lost request cannot confirm a new one.
 *
 * A restored cluster does the same when it initializes its policy, but a promoted one keeps its
 * state, and so needs this call. Fails only if the store fails. */
int sr_policy_restart_actions(struct sr_store *store, uint64_t now_ms, struct sr_err *err);

#endif
