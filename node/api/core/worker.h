/* SPDX-License-Identifier: Apache-2.0
 *
 * A call that a thread of its own serves.
 */
#ifndef SR_NODE_API_CORE_WORKER_H
#define SR_NODE_API_CORE_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/api/core/core.h"

/* Its owner puts this first into an object of its own, which starts as zeros. */
struct api_worker {
    struct api_stream stream;
    const struct api_worker_kind *kind;
    struct sr_list all; /* in service.jobs */
    struct sr_store *store;
    uint64_t index;             /* that was applied when the call came */
    struct sr_mailbox *mailbox; /* of the loop: kick it when there is something to send */
    pthread_t thread;
    atomic_bool stopping; /* the call has ended: kind->stream.free sets it */
    atomic_bool exited;   /* the thread has, almost */
};

struct api_worker_kind {
    struct api_stream_kind stream;
    const char *name;                        /* of the thread */
    void (*run)(struct api_worker *worker);  /* on the thread */
    void (*free)(struct api_worker *worker); /* after its end */
};

/* Serve @call by a thread. A loop has one job of each kind at a time. False: there is one already,
 * and the call was refused; @worker stays the caller's. */
bool api_worker_start(struct sr_api *api, struct api_worker *worker, struct sr_call *call,
                      const struct api_worker_kind *kind);
/* On the thread: wait until the disk has all that was applied before the call. Who asks for the
 * state wants to find there what he has saved before. SR_AGAIN: it takes too long, or the call has
 * ended. */
int api_worker_wait_flushed(struct api_worker *worker, struct sr_err *err);
/* What a client is told when its job has ended with @status. */
enum sr_api_error api_worker_error(int status);
/* The default kind->stream.free: sets stopping. The worker is freed after its thread exits. */
void api_worker_cancel(struct sr_api *api, struct api_stream *stream);

#endif
