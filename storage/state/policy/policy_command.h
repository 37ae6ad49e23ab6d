/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that change the policy or a pending action. Apply thread. The functions that
 * return a status fail only if the store fails.
 */
#ifndef SR_STORAGE_STATE_POLICY_POLICY_COMMAND_H
#define SR_STORAGE_STATE_POLICY_POLICY_COMMAND_H

#include "proto/command.h"
#include "storage/state/kv/revision.h"

/* Executes @command, which is a PolicyChange. */
int sr_policy_apply(struct sr_change *change, const Strongroom__Command *command,
                    struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err);
/* Executes @command, which is an AuthChange. If that becomes a pending action, @ret_error is
 * SR_API_ACCESS_PENDING, and @reply has the end of its text. */
int sr_policy_apply_access(struct sr_change *change, const Strongroom__Command *command,
                           struct sr_reply *reply, enum sr_api_error *ret_error,
                           struct sr_err *err);
/* Restarts the grace periods after a promotion, which may lose cancellations. */
int sr_policy_restart_actions(struct sr_store *store, uint64_t now_ms, struct sr_err *err);

#endif
