/* SPDX-License-Identifier: Apache-2.0
 *
 * A queue of items that embed a struct sr_mail, for one thread. Proposals and reads wait in such
 * lists. A list starts as zeros.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LIST_H
#define SR_NODE_CONSENSUS_CORE_LIST_H

#include "base/mailbox.h"

struct sr_core_list {
    struct sr_mail *head;
    struct sr_mail *tail;
};

static inline void sr_core_list_push(struct sr_core_list *list, struct sr_mail *mail)
{
    mail->next = NULL;
    if (list->tail == NULL) {
        list->head = mail;
    } else {
        list->tail->next = mail;
    }
    list->tail = mail;
}

static inline struct sr_mail *sr_core_list_pop(struct sr_core_list *list)
{
    struct sr_mail *mail = list->head;
    if (mail != NULL) {
        list->head = mail->next;
        if (list->head == NULL) {
            list->tail = NULL;
        }
    }
    return mail;
}

/* Move all of @more to the front of @list. */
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
