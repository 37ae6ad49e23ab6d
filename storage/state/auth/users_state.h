/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains users and sessions as two system records (storage/mvcc/system_record.h).
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_STATE_H
#define SR_STORAGE_STATE_AUTH_USERS_STATE_H

#include "proto/command.pb-c.h"
#include "storage/state/auth/users.h"
#include "storage/state/kv/revision.h"

/* See struct sr_system_record_type. */
int sr_users_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);
int sr_sessions_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err);

/* Cached field of the users' system record: whether authentication is enabled. */
enum { SR_USERS_ENABLED };

/* Returns that field. Apply thread. */
static inline bool sr_users_auth_enabled(const struct sr_store *store)
{
    const struct sr_system_record *users = store->system_records[SR_SYSTEM_USERS];
    return users != NULL && users->cached[SR_USERS_ENABLED] != 0;
}

/* Apply thread: unpacks the current users and roles into @arena, where the caller may edit them. */
Strongroom__AuthState *sr_users_state_copy(const struct sr_store *store, struct sr_arena *arena);
/* Whether @users exceeds SR_USERS_BYTES_MAX, and so must not be installed. */
bool sr_users_are_too_large(const Strongroom__AuthState *users);
/* Apply thread: makes @users, which has a later epoch, the current state, and stamps the control
 * rows in which it differs. Fails only if the store fails. */
int sr_users_state_install(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, struct sr_err *err);

/* The same for users that a takeover has merged, or that a policy has declared. It also ends
 * sessions, as sr_sessions_follow does.
 */
int sr_users_state_replace(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, bool ends_all_sessions,
                           struct sr_err *err);

/* Apply thread: enables authentication, which must be disabled, as sr_users_enable_with_root does.
 * With SR_API_USERS_FULL in @ret_error, nothing has changed. Fails only if the store fails. */
int sr_users_require_authentication(struct sr_store *store, struct sr_statehash *hash,
                                    enum sr_api_error *ret_error, struct sr_err *err);

/* Apply thread: executes @command, whose timestamp is @wall_ms, as part of the current entry, under
 * the login rules of the current policy. Without a policy, no failed login is counted, and no
 * expired session is removed. Fails only if the store fails. */
int sr_users_apply(struct sr_store *store, struct sr_statehash *hash,
                   const Strongroom__AuthChange *command, uint64_t wall_ms,
                   enum sr_api_error *ret_error, struct sr_err *err);

#endif
