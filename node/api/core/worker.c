/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs calls that block, such as those that read the entire state, on dedicated threads. A thread
 * outlives its call briefly, so a worker is freed only after its thread has exited.
 */
#include "node/api/core/worker.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "node/api/core/internal.h"

#define FLUSH_POLL_MS 5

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
    atomic_store(&worker->exited, true);
    sr_mailbox_wake(worker->mailbox);
    return NULL;
}

bool api_worker_start(struct sr_api *api, struct api_worker *worker, struct sr_call *call,
                      const struct api_worker_kind *kind)
{
    for (struct sr_list *at = api->workers.next; at != &api->workers; at = at->next) {
        const struct api_worker *other = sr_container(at, struct api_worker, all);
        if (other->kind == kind && !atomic_load(&other->exited)) {
            sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
            return false;
        }
    }
    worker->kind = kind;
    worker->store = api->env->store;
    worker->index = sr_store_applied_index(worker->store);
    sr_consensus_flush(api->env->consensus, worker->index);
    worker->mailbox = api->mailbox;
    sr_list_init(&worker->all);
    sr_list_append(&api->workers, &worker->all);
    api_stream_open(api, &worker->stream, call, &kind->stream);
    sr_check(sr_thread_start(&worker->thread, kind->name, worker_main, worker) == 0);
    return true;
}

void api_workers_reap(struct sr_api *api, bool all)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = api->workers.next; at != &api->workers; at = next) {
        next = at->next;
        struct api_worker *worker = sr_container(at, struct api_worker, all);
        if (atomic_load(&worker->stopping) && (all || atomic_load(&worker->exited))) {
            pthread_join(worker->thread, NULL);
            sr_list_remove(&worker->all);
            worker->kind->free(worker);
        }
    }
}

void api_worker_cancel(struct sr_api *api, struct api_stream *stream)
{
    (void)api;
    atomic_store(&sr_container(stream, struct api_worker, stream)->stopping, true);
}
