/* SPDX-License-Identifier: Apache-2.0
 *
 * A queue of etcd's kind: whoever waits has a key under the queue's name, with his lease, and the
 * oldest key is served. Locks and elections are such queues. Each waits for the one before him, by
 * a watch on that key alone.
 */
#ifndef SR_NODE_API_LOCK_QUEUE_H
#define SR_NODE_API_LOCK_QUEUE_H

#include "node/api/core/subrequest.h"
#include "proto/watch.pb-c.h"

/* Starts as zeros. Set what is wanted, then enter the queue. */
struct api_waiter {
    struct api_subrequest subrequest;
    int64_t lease;            /* 0: a new one of a minute, as in etcd */
    struct sr_buf prefix;     /* see api_queue_prefix */
    struct sr_buf value;      /* of the key */
    bool keeps_value;         /* a key that exists keeps its value */
    const char *expired_text; /* what a client hears whose lease has ended while he waited */
    /* The key is first in the queue, or was released, at @revision: respond to the client. */
    void (*on_done)(struct api_waiter *waiter, int64_t revision);

    struct sr_buf key;
    int64_t revision;             /* that created the key */
    int64_t mod_revision;         /* mod revision of the key, as this call wrote or read it */
    bool is_new;                  /* this call created the key */
    struct sr_buf predecessor;    /* the predecessor that this call waits for; empty: none */
    int64_t predecessor_revision; /* that created it */
};

void api_queue_enter(struct sr_api *api, struct api_waiter *waiter, struct sr_call *call);

/* Free what a place has; its errand.close, unless that does more. */
void api_queue_close(struct api_subrequest *subrequest);
/* The first step of Unlock and Resign: delete place->key, then call place->served. Only a key that
 * place->revision created is deleted, unless that is API_ANY_REVISION. */
void api_queue_release(struct api_subrequest *subrequest);
#define API_ANY_REVISION INT64_MIN
/* Watch keys from @revision on. */
void api_queue_watch(struct api_subrequest *subrequest, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end, int64_t revision, api_subrequest_step *step);
/* What an errand does with the messages of that watch. */
struct api_watch_reader {
    /* Whether it can take a message now. NULL: always. */
    bool (*is_ready)(struct api_subrequest *subrequest);
    /* Take the events of @message. True: the watch has done its work. */
    bool (*on_events)(struct api_subrequest *subrequest,
                      const Etcdserverpb__WatchResponse *message);
    /* Runs after that, or after the watch was canceled. The watch has ended by then. */
    api_subrequest_step *then;
};
/* Give the messages that have come to @reader. If the watch was refused or has failed, the errand
 * fails. So call this last in a step. */
void api_queue_read_watch(struct api_subrequest *subrequest, const struct api_watch_reader *reader);

/* The keys of queue @name begin with this. */
void api_queue_prefix(struct sr_buf *prefix, ProtobufCBinaryData name);
/* Ask for one key with @prefix: the first of them, in @order of creation. @end gets the end of
 * their range. The request points to both. */
Etcdserverpb__RangeRequest api_queue_range(const struct sr_buf *prefix, struct sr_buf *end,
                                           Etcdserverpb__RangeRequest__SortOrder order);
/* A transaction that does one thing if a key still is the one that some revision created. */
struct api_conditional_txn {
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__Compare conditions[3];
    Etcdserverpb__Compare *compares[3];
    Etcdserverpb__RequestOp *then[1];
    Etcdserverpb__RequestOp *otherwise[2];
};
/* Make one that does @then. @revision 0: if there is no such key. @conditional points to itself, so
 * it must not move. */
void api_conditional_txn_init(struct api_conditional_txn *conditional, ProtobufCBinaryData key,
                              int64_t revision, Etcdserverpb__RequestOp *then);

static inline ProtobufCBinaryData api_binary_data(const struct sr_buf *buf)
{
    return (ProtobufCBinaryData){buf->size, buf->data};
}

#endif
