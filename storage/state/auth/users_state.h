/* SPDX-License-Identifier: Apache-2.0
 *
 * Users and sessions as two replicated parts (storage/mvcc/system_record.h): how commands change
 * them.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_STATE_H
#define SR_STORAGE_STATE_AUTH_USERS_STATE_H

#include "proto/command.pb-c.h"
#include "storage/state/auth/users.h"
#include "storage/state/kv/revision.h"

/* For their rows. */
int sr_users_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);
int sr_sessions_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err);

/* Whether authentication is on: a fact that the part with the users keeps ready. */
enum { SR_USERS_ENABLED };

/* Apply thread: execute @command of a command with the date @wall_ms, which belongs to the entry
 * being applied. Fails only if the store fails. */
int sr_users_apply(struct sr_store *store, struct sr_statehash *hash,
                   const Strongroom__AuthChange *command, uint64_t wall_ms,
                   enum sr_api_error *ret_error, struct sr_err *err);

#endif
