/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a call on a dedicated thread, because work that blocks, such as reading the entire state,
 * would stall all connections of a client loop.
 *
 * Only the loop may use the call. The thread stores its results in the owner's object, and wakes
 * the loop, whose stream callbacks send them. The client can cancel at any time, so the object is
 * freed only when both the call and the thread have finished.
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
    /* In sr_api.workers, so that the loop can join the thread after the stream is closed. */
    struct sr_list all;
    /* A copy for the thread, which must not read the loop's struct sr_api. */
    struct sr_store *store;
    /* The applied index when the call arrived, which api_worker_wait_flushed waits for. Under
     * constant writes, the flush might never reach the current one. */
    uint64_t index;
    struct sr_mailbox *mailbox; /* of the loop: wake it when there is something to send */
    pthread_t thread;
    /* The call has finished, and the thread should return. kind->stream.free must set it, or the
     * worker is never freed. */
    atomic_bool stopping;
    /* kind->run has returned, so the loop can read its results, and join it without blocking. */
    atomic_bool exited;
};

/* Define each kind as a static constant, because the limit of one worker compares addresses. There
 * are two functions to free a worker: stream.free runs when the call ends, possibly while the
 * thread still runs, so only the second may release what the thread uses. */
struct api_worker_kind {
    struct api_stream_kind stream;
    const char *name;                        /* of the thread */
    void (*run)(struct api_worker *worker);  /* on the thread */
    void (*free)(struct api_worker *worker); /* after the thread is joined */
};

/* Starts a thread for @call, and takes ownership of @worker. A loop runs one worker of each kind at
 * a time, which limits the threads that clients can start. After false, one is already running or
 * no thread can be started, the call has failed, and the caller still owns @worker. */
bool api_worker_start(struct sr_api *api, struct api_worker *worker, struct sr_call *call,
                      const struct api_worker_kind *kind);
/* On the thread: waits until all that was applied before the call is on disk, so that a client
 * finds its own writes. Only a worker that reads the database directly needs this, because applied
 * writes stay in memory for a while. Returns SR_AGAIN if the call has finished, or after
 * SR_REQUEST_TIMEOUT_MS, because the disk may be full or hung. */
int api_worker_wait_flushed(struct api_worker *worker, struct sr_err *err);
/* The default kind->stream.free: sets stopping. The worker is freed after its thread exits. A kind
 * whose thread sleeps on a condition variable needs its own function, which also wakes it. */
void api_worker_cancel(struct sr_api *api, struct api_stream *stream);

#endif
