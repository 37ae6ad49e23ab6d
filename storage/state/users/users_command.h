/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the effect of one command on the users, or on the sessions that their logins have
 * created. The two are separate states, because backups include only the users.
 *
 * The functions modify, in place, states that were unpacked into an arena, and allocate from that
 * arena. The result also borrows from the command, so pack it before freeing either. They do not
 * touch the store, so a caller can try a change on a copy, and discard it. The caller authorizes
 * the command, checks the size of the result, and installs it (users_state.h).
 */
#ifndef SR_STORAGE_STATE_USERS_USERS_COMMAND_H
#define SR_STORAGE_STATE_USERS_USERS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

#include "base/alloc.h"
#include "proto/access_change.h"
#include "proto/api_error.h"
#include "proto/users.pb-c.h"
#include "storage/policy/policy.h"

/* Applies @command to @record. *ret_changed reports whether anything changed; only then does the
 * epoch advance, without which the state must not be installed. A command that concerns only
 * sessions succeeds without a change, so the caller can pass every command to this function and to
 * sr_sessions_execute. Returns SR_API_NONE or the client's error, in which case nothing has
 * changed. The errors are etcd's, except for a name that is too long, and for disabling
 * authentication while @rules requires it. @rules is NULL while the cluster has no policy, and then
 * requires nothing.
 *
 * Caches notice a change by the epoch. The revision is etcd's, which clients see, and cannot serve
 * that purpose because it does not count the enabling of authentication. */
enum sr_api_error sr_users_execute(struct sr_arena *arena, Strongroom__AuthState *record,
                                   const struct sr_login_rules *rules,
                                   const Strongroom__AuthChange *command, bool *ret_changed);
/* Enables authentication in @record, where it is disabled, and advances the epoch. First creates
 * the user root, or grants it its role, if necessary. A new root has no password yet, so only a
 * certificate with that name is accepted for it. This lets a policy require authentication without
 * containing a secret. */
void sr_users_enable_with_root(struct sr_arena *arena, Strongroom__AuthState *record);

/* Like sr_users_execute, for sessions. @users is the state after @command, and @wall_ms is its
 * timestamp. Call it for changes of users too, because a deletion or a new password ends their
 * sessions. The time must be the command's, because members that read their own clocks would expire
 * different sessions. */
enum sr_api_error sr_sessions_execute(struct sr_arena *arena, Strongroom__SessionState *record,
                                      const Strongroom__AuthState *users,
                                      const struct sr_login_rules *rules,
                                      const Strongroom__AuthChange *command, uint64_t wall_ms,
                                      bool *ret_changed);
/* For a takeover or a policy file that replaces the users @before by @after in one step. Removes
 * the sessions and failed logins of each user that was deleted, created again, or given another
 * password, so that no token outlives its credential. With @ends_all, it removes every session.
 * Returns whether @record has changed, in which case it has a later epoch.
 *
 * A takeover sets @ends_all if another cluster has switched authentication, because disabling it
 * ends all sessions. */
bool sr_sessions_follow(Strongroom__SessionState *record, const Strongroom__AuthState *before,
                        const Strongroom__AuthState *after, bool ends_all);
/* Removes the sessions that have expired under @rules at @wall_ms. Returns whether @record has
 * changed, in which case it has a later epoch. */
bool sr_sessions_remove_expired(Strongroom__SessionState *record,
                                const struct sr_login_rules *rules, uint64_t wall_ms);

#endif
