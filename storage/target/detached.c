/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a target's calls on a worker thread. The caller submits a job and waits for its result. If
 * there is no progress for too long, it abandons the job; the worker then finishes the call, aborts
 * any open put, and returns to IDLE.
 *
 *    IDLE ──submit──► RUNNING ──call returns──► DONE ──the caller takes the result──► IDLE
 *                      │ ▲
 *     data or objects  ▼ │ the caller replies
 *                   CHUNK_READY
 *
 * Arguments are copied, because the caller may have returned before the worker reads them. A chunk
 * stays valid until the caller replies or abandons the job.
 *
 * The job belongs to the worker while it is RUNNING or CHUNK_READY, and to the caller otherwise.
 * Callbacks always run on the caller's thread, so none can run after its call has returned.
 */
#include "storage/target/detached.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "storage/target/target_impl.h"

enum state { IDLE, RUNNING, CHUNK_READY, DONE };
enum call { PROBE, PUT_BEGIN, PUT_WRITE, PUT_FINISH, PUT_ABORT, GET, HEAD, LIST, REMOVE, CLEAN };

struct job {
    enum call call;
    char name[SR_TARGET_NAME_MAX]; /* or prefix */
    struct sr_target_put_options options;
    uint64_t offset, size, before_ms;
    /* Results. */
    int status;
    struct sr_err err;
    struct sr_target_object object;
    uint64_t count;
};

/* Shared by both threads. The worker thread frees it, if it was started. */
struct worker {
    struct sr_target *inner;
    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t changed;
    enum state state;
    bool abandoned; /* the caller no longer waits for the job */
    bool closed;    /* no more jobs will be submitted */
    struct job job;
    struct sr_buf data;        /* to be put */
    struct sr_target_put *put; /* the open put of inner; worker thread only */
    const void *chunk;         /* to the caller: bytes, or objects */
    size_t chunk_size;
    int reply; /* the caller's */
    struct sr_err reply_err;
};

/* ---- The worker ---- */

#define OBJECTS_MAX ((size_t)1000) /* that are passed on at a time */

/* Passes @size bytes at @data to the caller and waits for its reply. */
static int send_chunk(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct worker *worker = arg;
    pthread_mutex_lock(&worker->mutex);
    if (!worker->abandoned) {
        worker->chunk = data;
        worker->chunk_size = size;
        worker->state = CHUNK_READY;
        pthread_cond_broadcast(&worker->changed);
    }
    while (worker->state == CHUNK_READY && !worker->abandoned) {
        pthread_cond_wait(&worker->changed, &worker->mutex);
    }
    int status = worker->abandoned ? SR_CLOSED : worker->reply;
    if (status != SR_OK && err != NULL) {
        *err = worker->reply_err;
    }
    pthread_mutex_unlock(&worker->mutex);
    return status;
}

/* Objects are collected, and passed on many at a time. */
struct listing {
    struct worker *worker;
    struct sr_buf objects;
};

static int flush_objects(struct listing *listing, struct sr_err *err)
{
    int status = listing->objects.size == 0 ? SR_OK
                                            : send_chunk(listing->worker, listing->objects.data,
                                                         listing->objects.size, err);
    sr_buf_clear(&listing->objects);
    return status;
}

static int collect_object(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct listing *listing = arg;
    sr_buf_append(&listing->objects, object, sizeof(*object));
    return listing->objects.size < OBJECTS_MAX * sizeof(*object) ? SR_OK
                                                                 : flush_objects(listing, err);
}

static void listing_close(struct listing *listing)
{
    sr_buf_close(&listing->objects);
}

static int list(struct worker *worker, struct job *job)
{
    SR_AUTO(listing_close) struct listing listing = {.worker = worker};
    SR_TRY(worker->inner->operations->list(worker->inner, job->name, collect_object, &listing,
                                           &job->err));
    return flush_objects(&listing, &job->err);
}

static int put_begin(struct worker *worker, struct job *job)
{
    struct sr_target *inner = worker->inner;
    SR_TRY(inner->operations->put_begin(inner, job->name, &job->options, &worker->put, &job->err));
    worker->put->target = inner;
    snprintf(worker->put->name, sizeof(worker->put->name), "%s", job->name);
    worker->put->options = job->options;
    return SR_OK;
}

static int put_write(struct worker *worker, struct job *job)
{
    int status = worker->inner->operations->put_write(worker->put, worker->data.data,
                                                      worker->data.size, &job->err);
    worker->put->size += status == SR_OK ? worker->data.size : 0;
    return status;
}

static void put_abort(struct worker *worker)
{
    if (worker->put != NULL) {
        worker->inner->operations->put_abort(worker->put);
        worker->put = NULL;
    }
}

static int put_finish(struct worker *worker, struct job *job)
{
    struct sr_target_put *put = worker->put;
    worker->put = NULL; /* it is freed in any case */
    return worker->inner->operations->put_finish(put, &job->object, &job->err);
}

static int perform(struct worker *worker, struct job *job)
{
    struct sr_target *inner = worker->inner;
    const struct sr_target_operations *operations = inner->operations;
    switch (job->call) {
    case PROBE:
        return operations->probe(inner, &job->err);
    case PUT_BEGIN:
        return put_begin(worker, job);
    case PUT_WRITE:
        return put_write(worker, job);
    case PUT_FINISH:
        return put_finish(worker, job);
    case PUT_ABORT:
        put_abort(worker);
        return SR_OK;
    case GET:
        return operations->get(inner, job->name, job->offset, job->size, send_chunk, worker,
                               &job->err);
    case HEAD:
        return operations->head(inner, job->name, &job->object, &job->err);
    case LIST:
        return list(worker, job);
    case REMOVE:
        return operations->remove(inner, job->name, &job->err);
    case CLEAN:
        return operations->clean(inner, job->name, job->before_ms, &job->count, &job->err);
    }
    return SR_INVALID;
}

static void free_worker(struct worker *worker)
{
    put_abort(worker);
    worker->inner->operations->close(worker->inner);
    sr_buf_close(&worker->data);
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->mutex);
    sr_free(worker);
}

static void *run_worker(void *arg)
{
    struct worker *worker = arg;
    pthread_mutex_lock(&worker->mutex);
    /* A job that was submitted before the close is still performed. */
    while (worker->state == RUNNING || !worker->closed) {
        if (worker->state != RUNNING) {
            pthread_cond_wait(&worker->changed, &worker->mutex);
            continue;
        }
        pthread_mutex_unlock(&worker->mutex);
        worker->job.status = perform(worker, &worker->job);
        pthread_mutex_lock(&worker->mutex);
        if (worker->abandoned) { /* the caller will never finish an open put */
            pthread_mutex_unlock(&worker->mutex);
            put_abort(worker);
            pthread_mutex_lock(&worker->mutex);
        }
        worker->state = worker->abandoned ? IDLE : DONE;
        worker->abandoned = false;
        pthread_cond_broadcast(&worker->changed);
    }
    pthread_mutex_unlock(&worker->mutex);
    free_worker(worker);
    return NULL;
}

/* The time that a canceled call still gets to finish or clean up. */
#define CANCEL_GRACE_MS 2000
#define POLL_MS         200 /* interval for checking progress and cancellation */

struct detached {
    struct sr_target base;
    struct worker *worker;
    pthread_t thread;
    bool has_thread;
    unsigned timeout_ms;
};

/* ---- The caller ---- */

/* Receives bytes or objects from the thread. */
typedef int (*chunk_cb)(void *arg, const void *data, size_t size, struct sr_err *err);

static struct detached *detached_of(struct sr_target *target)
{
    return (struct detached *)target;
}

/* The remaining time to wait for a result. Used with the lock held. */
struct timer {
    unsigned left_ms;
    uint64_t poll_ns; /* when the current interval of POLL_MS ends; 0: none has begun */
    unsigned long long moved_bytes;
    bool is_canceled;
};

static void wait_for_progress(struct detached *detached, struct timer *timer)
{
    struct worker *worker = detached->worker;
    unsigned long long moved = atomic_load(&worker->inner->moved_bytes);
    if (timer->poll_ns == 0) {
        timer->poll_ns = sr_clock_monotonic_ns() + POLL_MS * UINT64_C(1000000);
    }
    /* Only intervals that this thread has waited out count. A pause of the entire process thus
     * costs one interval, and is not taken for a hung mount. */
    if (!sr_clock_wait(&worker->changed, &worker->mutex, timer->poll_ns)) {
        timer->poll_ns = 0;
        timer->left_ms -= timer->left_ms < POLL_MS ? timer->left_ms : POLL_MS;
    }
    if (atomic_load(&detached->base.canceled) && !timer->is_canceled) {
        timer->is_canceled = true;
        timer->left_ms = timer->left_ms < CANCEL_GRACE_MS ? timer->left_ms : CANCEL_GRACE_MS;
    } else if (moved != timer->moved_bytes && !timer->is_canceled) {
        timer->moved_bytes = moved;
        timer->left_ms = detached->timeout_ms;
    }
}

/* Lock held on entry and return, but not while @on_chunk runs. The thread waits meanwhile. */
static void deliver_chunk(struct worker *worker, chunk_cb on_chunk, void *arg)
{
    struct sr_err err = {0};
    const void *data = worker->chunk;
    size_t size = worker->chunk_size;
    sr_check(on_chunk != NULL); /* only GET and LIST produce chunks */
    pthread_mutex_unlock(&worker->mutex);
    int status = on_chunk(arg, data, size, &err);
    pthread_mutex_lock(&worker->mutex);
    worker->reply = status;
    worker->reply_err = err;
    worker->state = RUNNING;
    pthread_cond_broadcast(&worker->changed);
}

static int abandon_job(struct detached *detached, const struct timer *timer, struct sr_err *err)
{
    detached->worker->abandoned = true;
    pthread_cond_broadcast(&detached->worker->changed);
    return timer->is_canceled ? sr_err_set(err, SR_CLOSED, "the node is shutting down")
                              : sr_err_set(err, SR_TIMEOUT, "the file system is not responding");
}

/* Lock held. */
static int await(struct detached *detached, chunk_cb on_chunk, void *arg, struct sr_err *err)
{
    struct worker *worker = detached->worker;
    struct timer timer = {.left_ms = detached->timeout_ms};
    while (worker->state != DONE) {
        if (worker->state == CHUNK_READY) {
            deliver_chunk(worker, on_chunk, arg);
            /* The worker has waited for the callback, so that time is no stall. */
            timer.left_ms = detached->timeout_ms;
            timer.poll_ns = 0;
        } else if (timer.left_ms == 0) {
            return abandon_job(detached, &timer, err);
        } else {
            wait_for_progress(detached, &timer);
        }
    }
    worker->state = IDLE;
    detached->base.stats = worker->inner->stats;
    if (worker->job.status != SR_OK && err != NULL) {
        *err = worker->job.err;
    }
    return worker->job.status;
}

/* The caller holds the worker's mutex. */
static int submit_job(struct detached *detached, struct job *job, chunk_cb on_chunk, void *arg,
                      struct sr_err *err)
{
    struct worker *worker = detached->worker;
    if (!detached->has_thread) {
        detached->has_thread =
            sr_thread_start(&detached->thread, "sr-target", run_worker, worker) == 0;
        if (!detached->has_thread) {
            return sr_err_set(err, SR_LIMIT, "failed to start the worker thread");
        }
    }
    /* An abandoned call still hangs. Starting another thread for each call could exhaust them. */
    if (worker->state != IDLE) {
        return sr_err_set(err, SR_TIMEOUT, "the file system is still not responding");
    }
    worker->job = *job;
    worker->state = RUNNING;
    pthread_cond_broadcast(&worker->changed);
    int status = await(detached, on_chunk, arg, err);
    /* The worker may still be writing the results of an abandoned job. */
    *job = worker->abandoned ? *job : worker->job;
    return status;
}

/* Runs @job on the worker and waits for its results. @on_chunk and @arg are for GET and LIST. */
static int run_on_worker(struct sr_target *target, struct job *job, chunk_cb on_chunk, void *arg,
                         struct sr_err *err)
{
    struct detached *detached = detached_of(target);
    struct worker *worker = detached->worker;
    pthread_mutex_lock(&worker->mutex);
    int status = submit_job(detached, job, on_chunk, arg, err);
    atomic_store(&target->moved_bytes, atomic_load(&worker->inner->moved_bytes));
    pthread_mutex_unlock(&worker->mutex);
    return status;
}

static struct job job_of(enum call call, const char *name)
{
    struct job job = {.call = call};
    snprintf(job.name, sizeof(job.name), "%s", name);
    return job;
}

/* ---- Target operations ---- */

static int detached_probe(struct sr_target *target, struct sr_err *err)
{
    struct job job = {.call = PROBE};
    return run_on_worker(target, &job, NULL, NULL, err);
}

static int detached_put_begin(struct sr_target *target, const char *name,
                              const struct sr_target_put_options *options,
                              struct sr_target_put **ret, struct sr_err *err)
{
    struct job job = job_of(PUT_BEGIN, name);
    job.options = *options;
    SR_TRY(run_on_worker(target, &job, NULL, NULL, err));
    *ret = sr_zalloc(sizeof(**ret));
    return SR_OK;
}

static int detached_put_write(struct sr_target_put *put, const void *data, size_t size,
                              struct sr_err *err)
{
    struct worker *worker = detached_of(put->target)->worker;
    struct job job = {.call = PUT_WRITE};
    sr_buf_clear(&worker->data); /* it is idle: the put before has succeeded */
    sr_buf_append(&worker->data, data, size);
    return run_on_worker(put->target, &job, NULL, NULL, err);
}

static int detached_put_finish(struct sr_target_put *put, struct sr_target_object *ret,
                               struct sr_err *err)
{
    struct job job = {.call = PUT_FINISH};
    int status = run_on_worker(put->target, &job, NULL, NULL, err);
    *ret = job.object;
    sr_free(put);
    return status;
}

static void detached_put_abort(struct sr_target_put *put)
{
    struct job job = {.call = PUT_ABORT};
    (void)run_on_worker(put->target, &job, NULL, NULL, NULL); /* or later by the worker */
    sr_free(put);
}

static int detached_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                        sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct job job = job_of(GET, name);
    job.offset = offset;
    job.size = size;
    return run_on_worker(target, &job, on_data, arg, err);
}

static int detached_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                         struct sr_err *err)
{
    struct job job = job_of(HEAD, name);
    int status = run_on_worker(target, &job, NULL, NULL, err);
    *ret = job.object;
    return status;
}

struct each {
    sr_target_each_cb call;
    void *arg;
};

static int each_object(void *arg, const void *data, size_t size, struct sr_err *err)
{
    const struct each *each = arg;
    const struct sr_target_object *objects = data;
    for (size_t i = 0; i < size / sizeof(*objects); i++) {
        SR_TRY(each->call(each->arg, &objects[i], err));
    }
    return SR_OK;
}

static int detached_list(struct sr_target *target, const char *prefix, sr_target_each_cb call,
                         void *arg, struct sr_err *err)
{
    struct each each = {call, arg};
    struct job job = job_of(LIST, prefix);
    return run_on_worker(target, &job, each_object, &each, err);
}

static int detached_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct job job = job_of(REMOVE, name);
    return run_on_worker(target, &job, NULL, NULL, err);
}

static int detached_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                          uint64_t *ret_count, struct sr_err *err)
{
    struct job job = job_of(CLEAN, prefix);
    job.before_ms = before_ms;
    int status = run_on_worker(target, &job, NULL, NULL, err);
    *ret_count = job.count;
    return status;
}

/* ---- Open and close ---- */

static void detached_wake(struct sr_target *target)
{
    atomic_store(&detached_of(target)->worker->inner->canceled, true);
}

/* A hung worker is detached, and frees everything if its call ever returns. */
static void detached_close(struct sr_target *target)
{
    struct detached *detached = detached_of(target);
    struct worker *worker = detached->worker;
    if (!detached->has_thread) {
        free_worker(worker);
        sr_free(detached);
        return;
    }
    pthread_mutex_lock(&worker->mutex);
    bool is_idle = worker->state == IDLE;
    worker->closed = true;
    atomic_store(&worker->inner->canceled, true);
    pthread_cond_broadcast(&worker->changed);
    pthread_mutex_unlock(&worker->mutex);
    sr_check((is_idle ? pthread_join(detached->thread, NULL) : pthread_detach(detached->thread)) ==
             0);
    sr_free(detached);
}

static const struct sr_target_operations detached_operations = {
    .close = detached_close,
    .wake = detached_wake,
    .probe = detached_probe,
    .put_begin = detached_put_begin,
    .put_write = detached_put_write,
    .put_finish = detached_put_finish,
    .put_abort = detached_put_abort,
    .get = detached_get,
    .head = detached_head,
    .list = detached_list,
    .remove = detached_remove,
    .clean = detached_clean,
};

struct sr_target *sr_target_detach(struct sr_target *inner, unsigned timeout_ms)
{
    struct detached *detached = sr_zalloc(sizeof(*detached));
    struct worker *worker = sr_zalloc(sizeof(*worker));
    sr_cond_init(&worker->changed);
    pthread_mutex_init(&worker->mutex, NULL);
    worker->inner = inner;
    detached->base.operations = &detached_operations;
    memcpy(detached->base.region, inner->region, sizeof(inner->region));
    detached->worker = worker;
    detached->timeout_ms = timeout_ms;
    return &detached->base;
}
