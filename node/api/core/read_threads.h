/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the disk reads of calls off a client loop (decision 0102). The database is mapped into
 * memory, so an uncached page would block all connections of the loop.
 *
 * The loop opens a view, and authorizes a batch of a read. A read thread then takes the step of
 * that batch (api_pending_ops.step), and the loop continues with its result. The threads thus share
 * no budget, list, or call with the loop. Handing over takes longer than a cached get, so small
 * reads stay on the loop until one of their size has had a major page fault.
 *
 * Each loop has its own threads. Only that loop may call these functions.
 */
#ifndef SR_NODE_API_CORE_READ_THREADS_H
#define SR_NODE_API_CORE_READ_THREADS_H

#include "node/api/core/core.h"

/* Each running batch has one of the store's limited number of views, and there are up to eight
 * loops. Batches of other sizes leave two threads to gets, which would otherwise wait for them. */
#define API_READ_THREADS_MAX      8
#define API_READ_THREADS_FOR_GETS 2
/* After this many batches without a major fault, reads of that size return to the loop. A fault
 * costs about as much as handing over 32 gets, and a scan can have a fault for each key. */
#define API_WARM_GETS  32
#define API_WARM_SCANS 1024

/* One batch for a thread. The loop owns it, except from api_read_job_start until
 * api_read_threads_take returns it. */
struct api_read_job {
    struct api_pending *pending; /* NULL for a task */
    struct api_read_task *task;
    uint64_t resume_count; /* of the loop, at the start */
    enum api_read_size size;
    struct sr_view *view; /* the thread closes it */
    struct api_batch batch;
    int status;      /* of the step */
    uint64_t cpu_ns; /* that the step has used, which excludes waiting for the disk */
};

struct api_read_threads;

/* The threads are started when they are first needed. They wake @mailbox when a job has finished,
 * so free them before the mailbox. */
struct api_read_threads *api_read_threads_new(struct sr_mailbox *mailbox);
/* Waits for the running jobs, and passes those that were not taken to @discard. Accepts NULL. */
void api_read_threads_free(struct api_read_threads *threads,
                           void (*discard)(struct api_read_job *job));

/* Whether a batch of @size should run on a thread. If not, this notes that the loop runs it. That
 * is also the result while no thread can be started. */
bool api_read_threads_want(struct api_read_threads *threads, enum api_read_size size);
/* Checks whether the batches that the loop has run since the last call have had a major fault. This
 * is a system call, so the loop makes it once for many reads. */
void api_read_threads_check_faults(struct api_read_threads *threads);

/* Returns the job of an idle thread that may take a batch of @size, or NULL. Its size and its batch
 * are initialized. It stays idle unless it is started before the next call. */
struct api_read_job *api_read_threads_idle(struct api_read_threads *threads,
                                           enum api_read_size size);
/* Runs @job, which has a view, and a pending call or a task. */
void api_read_job_start(struct api_read_job *job);
bool api_read_threads_have_finished(const struct api_read_threads *threads);
/* Returns a finished job, or NULL. It is valid until the next api_read_threads_idle. */
struct api_read_job *api_read_threads_take(struct api_read_threads *threads);

#endif
