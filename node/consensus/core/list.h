/* SPDX-License-Identifier: Apache-2.0
 *
 * A single-threaded FIFO queue of items that embed a struct sr_msg, used for pending proposals and
 * reads. Initialize it to zero.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LIST_H
#define SR_NODE_CONSENSUS_CORE_LIST_H

#include "base/mailbox.h"

struct sr_core_list {
    struct sr_msg *head;
    struct sr_msg *tail;
};

static inline void sr_core_list_push(struct sr_core_list *list, struct sr_msg *msg)
{
    msg->next = NULL;
    if (list->tail == NULL) {
        list->head = msg;
    } else {
        list->tail->next = msg;
    }
    list->tail = msg;
}

static inline struct sr_msg *sr_core_list_pop(struct sr_core_list *list)
{
    struct sr_msg *msg = list->head;
    if (msg != NULL) {
        list->head = msg->next;
        if (list->head == NULL) {
            list->tail = NULL;
        }
    }
    return msg;
}

/* Moves all of @more to the front of @list. */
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
