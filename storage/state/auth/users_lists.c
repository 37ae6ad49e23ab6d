/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches and edits the lists in an unpacked state of users or sessions. Users and roles are
 * sorted by name, because every authorization looks them up. A search that fails returns the
 * position at which an insertion keeps that order.
 *
 * The lists are protobuf-c's arrays of pointers, which have a different type for each message, and
 * a separate count that the caller updates. They live in an arena, so nothing is freed here.
 */
#include <string.h>

#include "base/check.h"
#include "proto/message.h"
#include "storage/state/auth/users_lists.h"

void *sr_users_insert(struct sr_arena *arena, void *list, size_t count, size_t at, const void *item)
{
    sr_check(at <= count);
    /* An unpacked array has no spare capacity, so each insertion needs a new one. The old ones stay
     * in the arena, so a caller with many insertions must compact it (users/reconcile.c). */
    const void **to = sr_arena_alloc(arena, (count + 1) * sizeof(void *));
    void *const *from = list;
    /* The states of users and sessions have size limits, so a full arena is a bug of the caller. */
    sr_check(to != NULL);
    for (size_t i = 0; i < count; i++) {
        to[i + (i >= at)] = from[i];
    }
    to[at] = item;
    return to;
}

/* Shifts the rest instead of moving the last item into the hole, because the searches and the
 * eviction of the oldest session rely on the order. A shorter list needs no new array. */
void sr_users_remove(void *list, size_t count, size_t at)
{
    sr_check(at < count);
    void **items = list;
    memmove(items + at, items + at + 1, (count - at - 1) * sizeof(void *));
}

/* This search and the next differ only in the type of the message. Both find the first name that is
 * not below @name, so one loop serves a lookup and an insertion. That position can be the end of
 * the list, where there is no name to compare. */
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

/* This searches the roles of one user, which are plain names, and not messages as above. They are
 * sorted too, so the first name that is not lower ends the search. A binary search would give the
 * same result. */
size_t sr_users_find_name(char *const *names, size_t count, const char *name, bool *ret_found)
{
    size_t at = 0;
    while (at < count && strcmp(names[at], name) < 0) {
        at++;
    }
    *ret_found = at < count && strcmp(names[at], name) == 0;
    return at;
}

static bool are_same_rule(const Strongroom__V1__Rule *a, const Strongroom__V1__Rule *b)
{
    return a->kind == b->kind && sr_bytes_equal(sr_bytes_from(a->key), sr_bytes_from(b->key)) &&
           sr_bytes_equal(sr_bytes_from(a->range_end), sr_bytes_from(b->range_end)) &&
           strcmp(a->pattern, b->pattern) == 0;
}

size_t sr_role_find_rule(const Strongroom__Role *role, const Strongroom__V1__Rule *rule)
{
    size_t at = 0;
    while (at < role->n_rules && !are_same_rule(role->rules[at], rule)) {
        at++;
    }
    return at;
}
