/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides an intrusive, circular, doubly linked list whose head is also a link. Insertion and
 * removal take constant time and do not allocate.
 */
#ifndef SR_BASE_LIST_H
#define SR_BASE_LIST_H

#include <stdbool.h>

#include "base/check.h"
#include "base/mailbox.h" /* sr_container */

struct sr_list {
    struct sr_list *next;
    struct sr_list *previous;
};

/* Initializes an empty list or an unlinked item. */
static inline void sr_list_init(struct sr_list *list)
{
    list->next = list;
    list->previous = list;
}

static inline bool sr_list_is_empty(const struct sr_list *list)
{
    return list->next == list;
}

/* @item must be in no list. */
static inline void sr_list_append(struct sr_list *list, struct sr_list *item)
{
    sr_check(sr_list_is_empty(item));
    item->previous = list->previous;
    item->next = list;
    list->previous->next = item;
    list->previous = item;
}

/* Removes @item from its list, if any. */
static inline void sr_list_remove(struct sr_list *item)
{
    item->previous->next = item->next;
    item->next->previous = item->previous;
    sr_list_init(item);
}

/* Iterates over the links of @list. The body may remove @at, but no other link. */
#define sr_list_each(at, list)                                                                     \
    for (struct sr_list * (at) = (list)->next, *after_##at = (at)->next; (at) != (list);           \
         (at) = after_##at, after_##at = (at)->next)

#endif
