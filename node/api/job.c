/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls that read the whole state, from the disk: each has a thread of its own. It outlives its
 * call by a moment, so jobs are freed when their threads have ended.
 */
#include "node/api/job.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"

/* How often to look whether all that is applied is on the disk, too. */
#define FLUSH_POLL_MS 5

int service_job_wait_flushed(struct service_job *job, struct sr_err *err)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + SR_REQUEST_TIMEOUT_MS * UINT64_C(1000000);
    while (sr_store_durable_index(job->store) < job->index) {
        if (!sr_clock_sleep(FLUSH_POLL_MS, &job->stopping) || sr_clock_monotonic_ns() > deadline_ns) {
            return sr_err_set(err, SR_AGAIN, "the state was not written to the disk in time");
        }
    }
    return SR_OK;
}

static void *job_main(void *arg)
{
    struct service_job *job = arg;
    job->kind->run(job);
    atomic_store(&job->ended, true);
    sr_mailbox_wake(job->mailbox);
    return NULL;
}

bool service_job_begin(struct sr_service *service, struct service_job *job, struct sr_call *call,
                       const struct service_job_kind *kind)
{
    for (struct sr_list *at = service->jobs.next; at != &service->jobs; at = at->next) {
        const struct service_job *other = sr_container(at, struct service_job, all);
        if (other->kind == kind && !atomic_load(&other->ended)) {
            sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
            return false;
        }
    }
    job->kind = kind;
    job->store = service->context->store;
    job->index = sr_store_applied_index(job->store);
    sr_consensus_flush(service->context->consensus, job->index);
    job->mailbox = service->mailbox;
    sr_list_init(&job->all);
    sr_list_append(&service->jobs, &job->all);
    service_stream_begin(service, &job->stream, call, &kind->stream);
    sr_check(pthread_create(&job->thread, NULL, job_main, job) == 0);
    pthread_setname_np(job->thread, kind->name);
    return true;
}

enum sr_api_error service_job_error(int status)
{
    return status == SR_LIMIT   ? SR_API_TOO_MANY_REQUESTS
           : status == SR_AGAIN ? SR_API_TIMED_OUT_APPLY
                                : SR_API_STORE_FAILED;
}

void service_jobs_reap(struct sr_service *service, bool all)
{
    struct sr_list *next = NULL;
    for (struct sr_list *at = service->jobs.next; at != &service->jobs; at = next) {
        next = at->next;
        struct service_job *job = sr_container(at, struct service_job, all);
        if (atomic_load(&job->stopping) && (all || atomic_load(&job->ended))) {
            pthread_join(job->thread, NULL);
            sr_list_remove(&job->all);
            job->kind->free(job);
        }
    }
}
