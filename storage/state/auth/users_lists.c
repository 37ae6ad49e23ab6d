/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches and edits the sorted lists of users, roles, and sessions (users_command.h).
 */
#include <string.h>

#include "base/check.h"
#include "storage/state/auth/users_command.h"

void *sr_users_insert(struct sr_arena *arena, void *list, size_t count, size_t at, const void *item)
{
    const void **to = sr_arena_alloc(arena, (count + 1) * sizeof(void *));
    void *const *from = list;
    sr_check(to != NULL); /* the arena is many times larger than the state's limit */
    for (size_t i = 0; i < count; i++) {
        to[i + (i >= at)] = from[i];
    }
    to[at] = item;
    return to;
}

void sr_users_remove(void *list, size_t count, size_t at)
{
    void **items = list;
    memmove(items + at, items + at + 1, (count - at - 1) * sizeof(void *));
}

size_t sr_users_find(const Strongroom__AuthState *record, const char *name, bool *ret_found)
{
    size_t from = 0;
    size_t until = record->n_users;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        if (strcmp(record->users[middle]->name, name) < 0) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    *ret_found = from < record->n_users && strcmp(record->users[from]->name, name) == 0;
    return from;
}

size_t sr_users_find_role(const Strongroom__AuthState *record, const char *name, bool *ret_found)
{
    size_t from = 0;
    size_t until = record->n_roles;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        if (strcmp(record->roles[middle]->name, name) < 0) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    *ret_found = from < record->n_roles && strcmp(record->roles[from]->name, name) == 0;
    return from;
}

size_t sr_users_find_name(char *const *names, size_t count, const char *name, bool *ret_found)
{
    size_t at = 0;
    while (at < count && strcmp(names[at], name) < 0) {
        at++;
    }
    *ret_found = at < count && strcmp(names[at], name) == 0;
    return at;
}
