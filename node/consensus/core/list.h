/* SPDX-License-Identifier: Apache-2.0
 *
 * A single-threaded FIFO queue of items that embed a struct sr_msg, used for pending proposals and
 * reads. Initialize it to zero.
 *
 * A request arrives from another thread through a mailbox, which links it by its struct sr_msg. The
 * queue reuses that link, so queuing allocates nothing and cannot fail. In return, an item can be
 * in only one queue or mailbox at a time. The queue never frees an item.
 *
 * head and tail are either both NULL or both set.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LIST_H
#define SR_NODE_CONSENSUS_CORE_LIST_H

#include "base/mailbox.h"

struct sr_core_list {
    struct sr_msg *head;
    struct sr_msg *tail;
};

/* Appends @msg. This overwrites its link, so a caller that walks a chain must read msg->next
 * first. */
static inline void sr_core_list_push(struct sr_core_list *list, struct sr_msg *msg)
{
    /* The link may still point into the item's previous queue. */
    msg->next = NULL;
    if (list->tail == NULL) {
        list->head = msg;
    } else {
        list->tail->next = msg;
    }
    list->tail = msg;
}

/* Removes and returns the first item, or NULL if there is none. Its link is left stale, which is
 * harmless because a push resets it. */
static inline struct sr_msg *sr_core_list_pop(struct sr_core_list *list)
{
    struct sr_msg *msg = list->head;
    if (msg != NULL) {
        list->head = msg->next;
        if (list->head == NULL) {
            /* Otherwise the next push would link its item to the one that was just removed. */
            list->tail = NULL;
        }
    }
    return msg;
}

/* Moves all of @more to the front of @list. @more becomes empty. Requests that must be retried are
 * requeued in this way, so that they keep their order, and stay ahead of newer ones with later
 * deadlines. The expiry of proposals looks only at the head, and would be late for an old one at
 * the tail. */
static inline void sr_core_list_prepend(struct sr_core_list *list, struct sr_core_list *more)
{
    if (more->head == NULL) {
        return;
    }
    more->tail->next = list->head;
    if (list->tail == NULL) {
        list->tail = more->tail;
    }
    list->head = more->head;
    *more = (struct sr_core_list){0};
}

#endif
