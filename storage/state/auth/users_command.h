/* SPDX-License-Identifier: Apache-2.0
 *
 * What one command makes of the users and of the sessions. Pure functions: they work on records
 * that were unpacked into an arena, change them in place, and take more memory from there.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_COMMAND_H
#define SR_STORAGE_STATE_AUTH_USERS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>

#include "base/alloc.h"
#include "proto/api_error.h"
#include "proto/users.pb-c.h"

/* Change @record as @command says. *ret_changed: whether anything has changed; only then epoch and
 * revision may have. Returns the error for the client, as etcd does, and then nothing has changed.
 */
enum sr_api_error sr_users_execute(struct sr_arena *arena, Strongroom__AuthState *record,
                                   const Strongroom__AuthChange *command, bool *ret_changed);

/* The same for the sessions. @users is the record after @command, @wall_ms the date of the
 * command. */
enum sr_api_error sr_sessions_execute(struct sr_arena *arena, Strongroom__SessionState *record,
                                      const Strongroom__AuthState *users,
                                      const Strongroom__AuthChange *command, uint64_t wall_ms,
                                      bool *ret_changed);

/* The place of @name among the users or roles of @record, or where it belongs. *ret_found: it is
 * there. */
size_t sr_users_find(const Strongroom__AuthState *record, const char *name, bool *ret_found);
size_t sr_users_find_role(const Strongroom__AuthState *record, const char *name, bool *ret_found);
/* The same in a sorted list of names. */
size_t sr_users_find_name(char *const *names, size_t count, const char *name, bool *ret_found);

/* Put @item at @at into a list of pointers in @arena. Its type is cast away, since protobuf-c has a
 * list type for each message. NULL: the arena is full. */
void *sr_users_insert(struct sr_arena *arena, void *list, size_t count, size_t at,
                      const void *item);
void sr_users_remove(void *list, size_t count, size_t at);

/* The longest name that a user like this may have (proto/limits.h). */
size_t sr_user_name_bytes_max(const char *name, bool no_password);

#endif
