/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the effect of one command on users and sessions. These pure functions modify, in place,
 * states that were unpacked into an arena, and allocate from that arena.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_COMMAND_H
#define SR_STORAGE_STATE_AUTH_USERS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

#include "base/alloc.h"
#include "proto/access_change.h"
#include "proto/api_error.h"
#include "proto/users.pb-c.h"
#include "storage/policy/policy.h"

/* Applies @command to @record. *ret_changed reports whether anything changed; only then can epoch
 * and revision advance. Returns the same client error as etcd, in which case nothing has
 * changed. @rules is NULL while the cluster has no policy. */
enum sr_api_error sr_users_execute(struct sr_arena *arena, Strongroom__AuthState *record,
                                   const struct sr_login_rules *rules,
                                   const Strongroom__AuthChange *command, bool *ret_changed);
/* Enables authentication in @record, where it is disabled, and advances the epoch. First creates
 * the user root, or grants it its role, if necessary. A new root has no password yet, so only a
 * certificate with that name is accepted for it. */
void sr_users_enable_with_root(struct sr_arena *arena, Strongroom__AuthState *record);

/* Like sr_users_execute, for sessions. @users is the state after @command, and @wall_ms is its
 * timestamp. */
enum sr_api_error sr_sessions_execute(struct sr_arena *arena, Strongroom__SessionState *record,
                                      const Strongroom__AuthState *users,
                                      const struct sr_login_rules *rules,
                                      const Strongroom__AuthChange *command, uint64_t wall_ms,
                                      bool *ret_changed);
/* For a takeover that replaces the users @before by @after, without their commands: removes the
 * sessions and the failed logins that those would have, and with @ends_all every session. Returns
 * whether @record has changed, and then has a later epoch. */
bool sr_sessions_follow(Strongroom__SessionState *record, const Strongroom__AuthState *before,
                        const Strongroom__AuthState *after, bool ends_all);

/* Returns the position of @name among the users or roles of @record, or where to insert it. */
size_t sr_users_find(const Strongroom__AuthState *record, const char *name, bool *ret_found);
size_t sr_users_find_role(const Strongroom__AuthState *record, const char *name, bool *ret_found);
/* The same in a sorted list of names. */
size_t sr_users_find_name(char *const *names, size_t count, const char *name, bool *ret_found);

/* Put @item at @at into a list of pointers in @arena. Its type is cast away, since protobuf-c has a
 * list type for each message. NULL: the arena is full. */
void *sr_users_insert(struct sr_arena *arena, void *list, size_t count, size_t at,
                      const void *item);
void sr_users_remove(void *list, size_t count, size_t at);

#endif
