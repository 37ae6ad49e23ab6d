/* SPDX-License-Identifier: Apache-2.0
 *
 * The thread of a detached target. It waits for a job, calls the real target, and passes bytes and
 * objects to the caller. If the caller has given up, it aborts the put that nobody will finish.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/target/detached_internal.h"

#define OBJECTS_MAX ((size_t)1000) /* that are passed on at a time */

/* Passes @size bytes at @data to the caller and waits for its reply. */
static int send_chunk(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct sr_detached_worker *worker = arg;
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
    struct sr_detached_worker *worker;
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

static int list(struct sr_detached_worker *worker, struct job *job)
{
    struct listing listing = {.worker = worker};
    int status =
        worker->inner->kind->list(worker->inner, job->name, collect_object, &listing, &job->err);
    if (status == SR_OK) {
        status = flush_objects(&listing, &job->err);
    }
    sr_buf_close(&listing.objects);
    return status;
}

static int put_begin(struct sr_detached_worker *worker, struct job *job)
{
    struct sr_target *inner = worker->inner;
    int status = inner->kind->put_begin(inner, job->name, &job->options, &worker->put, &job->err);
    if (status == SR_OK) {
        worker->put->target = inner;
        snprintf(worker->put->name, sizeof(worker->put->name), "%s", job->name);
        worker->put->options = job->options;
    }
    return status;
}

static int put_write(struct sr_detached_worker *worker, struct job *job)
{
    int status = worker->inner->kind->put_write(worker->put, worker->data.data, worker->data.size,
                                                &job->err);
    worker->put->size += status == SR_OK ? worker->data.size : 0;
    return status;
}

static void put_abort(struct sr_detached_worker *worker)
{
    if (worker->put != NULL) {
        worker->inner->kind->put_abort(worker->put);
        worker->put = NULL;
    }
}

static int put_finish(struct sr_detached_worker *worker, struct job *job)
{
    struct sr_target_put *put = worker->put;
    worker->put = NULL; /* it is freed in any case */
    return worker->inner->kind->put_finish(put, &job->object, &job->err);
}

static int perform(struct sr_detached_worker *worker, struct job *job)
{
    struct sr_target *inner = worker->inner;
    const struct sr_target_kind *kind = inner->kind;
    switch (job->call) {
    case PROBE:
        return kind->probe(inner, &job->err);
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
        return kind->get(inner, job->name, job->offset, job->size, send_chunk, worker, &job->err);
    case HEAD:
        return kind->head(inner, job->name, &job->object, &job->err);
    case LIST:
        return list(worker, job);
    case REMOVE:
        return kind->remove(inner, job->name, &job->err);
    case CLEAN:
        return kind->clean(inner, job->name, job->before_ms, &job->count, &job->err);
    }
    return SR_INVALID;
}

void sr_detached_worker_free(struct sr_detached_worker *worker)
{
    put_abort(worker);
    worker->inner->kind->close(worker->inner);
    sr_buf_close(&worker->data);
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->mutex);
    sr_free(worker);
}

void *sr_detached_run(void *arg)
{
    struct sr_detached_worker *worker = arg;
    pthread_mutex_lock(&worker->mutex);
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
    sr_detached_worker_free(worker);
    return NULL;
}
