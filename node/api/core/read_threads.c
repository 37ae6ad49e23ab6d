/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the batches of reads on the threads of one client loop, and decides which batches need one.
 *
 * There is no queue here. A batch is handed to an idle thread, and the others wait in the lists of
 * the loop (read.c), where they hold no view and can be canceled. So the views and the responses
 * that no budget covers yet are bounded by the number of threads.
 */
#include "node/api/core/read_threads.h"

#include <semaphore.h>
#include <sys/resource.h>
#include <time.h>

#include "base/check.h"
#include "base/thread.h"
#include "storage/state/auth/users.h"

struct read_thread {
    struct api_read_job job;
    struct sr_mailbox *mailbox;
    pthread_t thread;
    sem_t has_job;           /* a job without a view ends the thread */
    atomic_bool is_finished; /* the loop may read the job */
    bool is_busy;            /* started, and not yet taken; only the loop uses it */
    bool has_faulted;
    struct sr_arena arena;
    struct sr_access *access; /* NULL until a batch needs it */
};

struct api_read_threads {
    struct sr_mailbox *mailbox;
    struct read_thread list[API_READ_THREADS_MAX];
    size_t count;
    long faults; /* of the loop's thread, at the last check */
    /* For gets and for scans: the batches until the cache counts as warm, and whether the loop has
     * run one since the last check. */
    unsigned cold_left[API_READ_SCAN + 1];
    bool has_run[API_READ_SCAN + 1];
};

static long major_faults(void)
{
    struct rusage usage = {0};
    /* Only this thread's faults count. Those of a backup or an export, for example, do not show
     * that gets wait for the disk. */
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_majflt;
}

static uint64_t cpu_ns(void)
{
    struct timespec time = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * UINT64_C(1000000000) + (uint64_t)time.tv_nsec;
}

/* ---- The threads ---- */

static void run_job(struct read_thread *thread)
{
    struct api_read_job *job = &thread->job;
    long faults = major_faults();
    uint64_t start_ns = cpu_ns();
    if (job->task != NULL) {
        job->task->step(job->task, job->view);
    } else {
        job->status = job->pending->ops->step(job->pending, job->view, &job->batch);
    }
    sr_view_close(SR_TAKE(job->view));
    sr_arena_reset(&thread->arena);
    job->cpu_ns = cpu_ns() - start_ns;
    thread->has_faulted = major_faults() != faults;
}

static void *run_thread(void *arg)
{
    struct read_thread *thread = arg;
    for (;;) {
        if (sem_wait(&thread->has_job) != 0) {
            continue; /* a signal has interrupted it */
        }
        if (thread->job.view == NULL) {
            return NULL;
        }
        run_job(thread);
        /* The flag is set first, so that the loop finds the result when it wakes. */
        atomic_store(&thread->is_finished, true);
        sr_mailbox_wake(thread->mailbox);
    }
}

/* ---- The loop ---- */

struct api_read_threads *api_read_threads_new(struct sr_mailbox *mailbox)
{
    struct api_read_threads *threads = sr_zalloc(sizeof(*threads));
    threads->mailbox = mailbox;
    return threads;
}

void api_read_threads_free(struct api_read_threads *threads,
                           void (*discard)(struct api_read_job *job))
{
    for (size_t i = 0; threads != NULL && i < threads->count; i++) {
        struct read_thread *thread = &threads->list[i];
        /* The job cannot be changed before the thread has finished with it. */
        while (thread->is_busy && !atomic_load(&thread->is_finished)) {
            (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
        }
        if (thread->is_busy) {
            discard(&thread->job);
        }
        sr_check(thread->job.view == NULL);
        sr_check(sem_post(&thread->has_job) == 0);
        sr_check(pthread_join(thread->thread, NULL) == 0);
        (void)sem_destroy(&thread->has_job);
        sr_arena_close(&thread->arena);
        sr_access_free(thread->access);
    }
    sr_free(threads);
}

/* False: the process may be at its limit of threads. */
static bool add_thread(struct api_read_threads *threads)
{
    struct read_thread *thread = &threads->list[threads->count];
    thread->mailbox = threads->mailbox;
    sr_arena_init(&thread->arena, (size_t)SR_UNPACK_BYTES_MAX);
    sr_check(sem_init(&thread->has_job, 0, 0) == 0);
    if (sr_thread_start(&thread->thread, "sr-read", run_thread, thread) != 0) {
        (void)sem_destroy(&thread->has_job);
        return false;
    }
    threads->count++;
    return true;
}

bool api_read_threads_want(struct api_read_threads *threads, enum api_read_size size)
{
    if (size != API_READ_BULK && threads->cold_left[size] == 0) {
        threads->has_run[size] = true;
        return false;
    }
    return threads->count > 0 || add_thread(threads);
}

static void note_fault(struct api_read_threads *threads, enum api_read_size size)
{
    threads->cold_left[size] = size == API_READ_GET ? API_WARM_GETS : API_WARM_SCANS;
}

void api_read_threads_check_faults(struct api_read_threads *threads)
{
    long faults = major_faults();
    for (enum api_read_size size = API_READ_GET; size <= API_READ_SCAN; size++) {
        if (threads->has_run[size] && faults != threads->faults) {
            note_fault(threads, size);
        }
        threads->has_run[size] = false;
    }
    threads->faults = faults;
}

struct api_read_job *api_read_threads_idle(struct api_read_threads *threads,
                                           enum api_read_size size)
{
    struct read_thread *idle = NULL;
    size_t others = 0; /* that run something other than a get */
    for (struct read_thread *at = threads->list; at < threads->list + threads->count; at++) {
        others += at->is_busy && at->job.size != API_READ_GET;
        idle = idle == NULL && !at->is_busy ? at : idle;
    }
    if (size != API_READ_GET && others == API_READ_THREADS_MAX - API_READ_THREADS_FOR_GETS) {
        return NULL;
    }
    if (idle == NULL) {
        if (threads->count == API_READ_THREADS_MAX || !add_thread(threads)) {
            return NULL;
        }
        idle = &threads->list[threads->count - 1];
    }
    idle->job = (struct api_read_job){
        .size = size,
        .batch = {.work_max = SR_READ_BATCH_KEYS, .arena = &idle->arena, .access = &idle->access}};
    return &idle->job;
}

void api_read_job_start(struct api_read_job *job)
{
    struct read_thread *thread = sr_container(job, struct read_thread, job);
    thread->is_busy = true;
    sr_check(sem_post(&thread->has_job) == 0);
}

bool api_read_threads_have_finished(const struct api_read_threads *threads)
{
    for (size_t i = 0; i < threads->count; i++) {
        if (atomic_load(&threads->list[i].is_finished)) {
            return true;
        }
    }
    return false;
}

struct api_read_job *api_read_threads_take(struct api_read_threads *threads)
{
    for (struct read_thread *at = threads->list; at < threads->list + threads->count; at++) {
        if (!atomic_load(&at->is_finished)) {
            continue;
        }
        atomic_store(&at->is_finished, false);
        at->is_busy = false;
        /* The loop itself has no faults while the threads read, so theirs keep the reads there. */
        enum api_read_size size = at->job.size;
        if (size != API_READ_BULK && at->has_faulted) {
            note_fault(threads, size);
        } else if (size != API_READ_BULK && threads->cold_left[size] > 0) {
            threads->cold_left[size]--;
        }
        return &at->job;
    }
    return NULL;
}
