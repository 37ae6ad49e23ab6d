/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches and edits the lists in an unpacked state of users or sessions. Users, roles, and the
 * role names of each user are sorted with strcmp. The searches rely on that, so insert a name only
 * at the position that its search has returned. The functions use only their arguments.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_LISTS_H
#define SR_STORAGE_STATE_AUTH_USERS_LISTS_H

#include "base/alloc.h"
#include "proto/users.pb-c.h"
#include <stdbool.h>

/* Returns the position of @name among the users or roles of @record, or where to insert it. Both
 * cases yield a position, so only @ret_found distinguishes them. Every authorization looks up a
 * user, and the order makes that a binary search. */
size_t sr_users_find(const Strongroom__AuthState *record, const char *name, bool *ret_found);
size_t sr_users_find_role(const Strongroom__AuthState *record, const char *name, bool *ret_found);
/* The same in a sorted list of names. It serves the roles of one user, which are strings, and not
 * messages. */
size_t sr_users_find_name(char *const *names, size_t count, const char *name, bool *ret_found);

/* Returns a copy in @arena of the @count pointers of @list, with @item inserted at @at, which is at
 * most @count. The caller stores the result, and increments its count. @item is borrowed. The list
 * has no type, because protobuf-c has one for each message. Each call copies the whole list,
 * because an unpacked one has no spare capacity. The old list stays in its arena, so many
 * insertions can fill that. The states have size limits, so a full arena is a bug of the caller,
 * and aborts. */
void *sr_users_insert(struct sr_arena *arena, void *list, size_t count, size_t at,
                      const void *item);
/* Removes the pointer at @at, which is below @count, and keeps the order of the others, on which
 * the searches and the eviction of the oldest session rely. The item stays valid until its arena is
 * freed. The caller decrements its count. A shorter list needs no new memory, so @list is edited in
 * place, and must be part of the caller's own copy of the state. */
void sr_users_remove(void *list, size_t count, size_t at);

/* Returns the position of the rule of @role that equals @rule, or the number of its rules. */
size_t sr_role_find_rule(const Strongroom__Role *role, const Strongroom__V1__Rule *rule);

#endif
