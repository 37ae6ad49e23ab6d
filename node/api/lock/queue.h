/* SPDX-License-Identifier: Apache-2.0
 *
 * The wait queue behind locks and elections, as in etcd. Each waiter has a key with its lease under
 * the queue's prefix, and watches only its predecessor. The oldest key is served first.
 */
#ifndef SR_NODE_API_LOCK_QUEUE_H
#define SR_NODE_API_LOCK_QUEUE_H

#include "node/api/core/subrequest.h"
#include "proto/watch.pb-c.h"

/* A waiter in a lock or election queue. Zero it, set the fields up to on_done, and call
 * api_queue_enter. */
struct api_waiter {
    struct api_subrequest subrequest;
    int64_t lease;                   /* 0: grant a one-minute lease, as in etcd */
    struct sr_buf prefix;            /* see api_queue_prefix */
    struct sr_buf value;             /* of the key */
    bool keeps_value;                /* a key that exists keeps its value */
    enum sr_api_error expired_error; /* if the lease expires while waiting */
    /* The key is first in the queue, or was released, at @revision: respond to the client. */
    void (*on_done)(struct api_waiter *waiter, int64_t revision);

    struct sr_buf key;
    int64_t revision;             /* that created the key */
    int64_t mod_revision;         /* mod revision of the key, as this call wrote or read it */
    bool is_new;                  /* this call created the key */
    struct sr_buf predecessor;    /* the predecessor that this call waits for; empty: none */
    int64_t predecessor_revision; /* that created it */
};

static inline struct api_waiter *api_waiter_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct api_waiter, subrequest);
}

void api_queue_enter(struct sr_api *api, struct api_waiter *waiter, struct sr_call *call);

/* Frees a waiter's buffers. For subrequest.close. */
void api_queue_close(struct api_subrequest *subrequest);
/* The first step of Unlock and Resign: deletes the waiter's key, and calls on_done. The key must
 * have been created at the waiter's revision, unless that is API_ANY_REVISION. */
void api_queue_release(struct api_subrequest *subrequest);
#define API_ANY_REVISION INT64_MIN
/* Watches keys, starting at @revision. */
void api_queue_watch(struct api_subrequest *subrequest, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end, int64_t revision, api_subrequest_step *step);
/* Consumes the messages of a watch started by api_queue_watch. */
struct api_watch_reader {
    /* Whether it can take a message now. NULL: always. */
    bool (*is_ready)(struct api_subrequest *subrequest);
    /* Handles the events of @message. True: the watch is no longer needed. */
    bool (*on_events)(struct api_subrequest *subrequest,
                      const Etcdserverpb__WatchResponse *message);
    /* Runs after that, or after the watch was canceled. The watch is closed by then. */
    api_subrequest_step *then;
};
/* Passes the received messages to @reader. May fail the call, so call it last in a step. */
void api_queue_read_watch(struct api_subrequest *subrequest, const struct api_watch_reader *reader);

/* Appends the key prefix of the queue @name. */
void api_queue_prefix(struct sr_buf *prefix, ProtobufCBinaryData name);
/* Builds a request for the first key with @prefix in @order of creation. It points into @prefix and
 * @end, which receives the range end. */
Etcdserverpb__RangeRequest api_queue_range(const struct sr_buf *prefix, struct sr_buf *end,
                                           Etcdserverpb__RangeRequest__SortOrder order);
/* A transaction that is conditional on a key's create revision. */
struct api_conditional_txn {
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__Compare conditions[3];
    Etcdserverpb__Compare *compares[3];
    Etcdserverpb__RequestOp *then[1];
    Etcdserverpb__RequestOp *otherwise[2];
};
/* Builds a transaction that is conditional on @key. @revision 0 requires that the key is absent.
 * @conditional points to itself, and must not move. */
void api_conditional_txn_init(struct api_conditional_txn *conditional, ProtobufCBinaryData key,
                              int64_t revision, Etcdserverpb__RequestOp *then);

static inline ProtobufCBinaryData api_binary_data(const struct sr_buf *buf)
{
    return (ProtobufCBinaryData){buf->size, buf->data};
}

#endif
