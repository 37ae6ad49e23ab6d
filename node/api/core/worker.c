/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs calls that block, such as those that read the entire state, on dedicated threads. On the
 * client loop, they would stall all of its connections.
 *
 * The thread never uses the call. That stays on the loop as a stream, whose callbacks send what the
 * thread has produced. Either can finish first: a client can cancel while the thread runs, and the
 * thread can exit before its result is sent. So a worker is freed only when its call has finished
 * (stopping) and its thread has too (exited).
 */
#include "node/api/core/worker.h"

#include "base/clock.h"
#include "base/thread.h"
#include "node/api/core/internal.h"

/* The flush thread does not wake workers, so they poll its progress. The interval only limits the
 * added latency. */
#define FLUSH_POLL_MS 5

/* Applied writes stay in memory for a while. A worker that reads only the database would miss those
 * that its client has just made. The wait is limited, because the disk may be full or hung. */
int api_worker_wait_flushed(struct api_worker *worker, struct sr_err *err)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + SR_REQUEST_TIMEOUT_MS * UINT64_C(1000000);
    while (sr_store_durable_index(worker->store) < worker->index) {
        if (!sr_clock_sleep(FLUSH_POLL_MS, &worker->stopping) ||
            sr_clock_monotonic_ns() > deadline_ns) {
            return sr_err_set(err, SR_AGAIN,
                              "timed out waiting for the state to be flushed to disk");
        }
    }
    return SR_OK;
}

static void *worker_main(void *arg)
{
    struct api_worker *worker = arg;
    worker->kind->run(worker);
    /* The flag is set first, so that the loop finds the result when it wakes. */
    atomic_store(&worker->exited, true);
    sr_mailbox_wake(worker->mailbox);
    return NULL;
}

bool api_worker_start(struct sr_api *api, struct api_worker *worker, struct sr_call *call,
                      const struct api_worker_kind *kind)
{
    /* One thread of each kind limits what clients can start. That of a canceled call counts too, or
     * a client could start any number by canceling. One that has exited does not count: it stays
     * listed until a tick reaps it, and would reject a call that immediately follows its own. */
    for (struct sr_list *at = api->workers.next; at != &api->workers; at = at->next) {
        const struct api_worker *other = sr_container(at, struct api_worker, all);
        if (other->kind == kind && !atomic_load(&other->exited)) {
            sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
            return false;
        }
    }
    worker->kind = kind;
    worker->store = api->env->store;
    /* The index is fixed now. Under constant writes, the flush might never reach the current
     * one. */
    worker->index = sr_store_applied_index(worker->store);
    /* Otherwise api_worker_wait_flushed would wait for the next periodic flush. */
    sr_consensus_flush(api->env->consensus, worker->index);
    worker->mailbox = api->mailbox;
    /* The process may be at its limit of threads. The thread starts before the stream is opened, so
     * that a failure leaves nothing to undo. This loop handles its wakeup only after the return. */
    if (sr_thread_start(&worker->thread, kind->name, worker_main, worker) != 0) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return false;
    }
    sr_list_init(&worker->all);
    sr_list_append(&api->workers, &worker->all);
    api_stream_open(api, &worker->stream, call, &kind->stream);
    return true;
}

void api_workers_reap(struct sr_api *api, bool all)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->workers.next; at != &api->workers; at = next) {
        next = at->next;
        struct api_worker *worker = sr_container(at, struct api_worker, all);
        /* Joining a running thread blocks the loop, so that is done only at shutdown, with @all.
         * The thread wakes the loop's mailbox, so it must exit before that is freed. Even then, the
         * call must have finished, because its stream is part of the worker. */
        if (atomic_load(&worker->stopping) && (all || atomic_load(&worker->exited))) {
            pthread_join(worker->thread, NULL);
            sr_list_remove(&worker->all);
            worker->kind->free(worker);
        }
    }
}

/* The thread may still use the worker, so this only signals it to stop. api_workers_reap frees the
 * worker later. */
void api_worker_cancel(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    atomic_store(&sr_container(stream, struct api_worker, stream)->stopping, true);
}
