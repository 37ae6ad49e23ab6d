/* SPDX-License-Identifier: Apache-2.0
 *
 * A call that is served by a dedicated thread.
 */
#ifndef SR_NODE_API_CORE_WORKER_H
#define SR_NODE_API_CORE_WORKER_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/api/core/core.h"

/* Must be the first field of its owner's object, which is zeroed. */
struct api_worker {
    struct api_stream stream;
    const struct api_worker_kind *kind;
    struct sr_list all; /* in sr_api.workers */
    struct sr_store *store;
    uint64_t index;             /* the applied index when the call arrived */
    struct sr_mailbox *mailbox; /* of the loop: wake it when there is something to send */
    pthread_t thread;
    atomic_bool stopping; /* the call has finished; set by kind->stream.free */
    atomic_bool exited;   /* the thread is about to exit */
};

struct api_worker_kind {
    struct api_stream_kind stream;
    const char *name;                        /* of the thread */
    void (*run)(struct api_worker *worker);  /* on the thread */
    void (*free)(struct api_worker *worker); /* after the thread is joined */
};

/* Starts a thread for @call. A loop runs one worker of each kind at a time. False: one is already
 * running, the call has failed, and the caller still owns @worker. */
bool api_worker_start(struct sr_api *api, struct api_worker *worker, struct sr_call *call,
                      const struct api_worker_kind *kind);
/* On the thread: waits until all that was applied before the call is on disk, so that a client
 * finds its own writes. Returns SR_AGAIN on timeout, or if the call has finished. */
int api_worker_wait_flushed(struct api_worker *worker, struct sr_err *err);
/* The default kind->stream.free: sets stopping. The worker is freed after its thread exits. */
void api_worker_cancel(struct sr_api *api, struct api_stream *stream);

#endif
