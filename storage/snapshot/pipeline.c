/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the pipeline as a ring of slots. The slots from `consumed` to `produced` belong to the
 * consumer, and the others to the producer, so chunks are copied and used without the mutex.
 */
#include "storage/snapshot/pipeline.h"

#include "base/check.h"
#include "base/thread.h"
#include "storage/snapshot/format.h"

struct slot {
    struct sr_snapshot_chunk chunk;
    struct sr_buf data; /* plaintext */
    int status;         /* of the producer; not SR_OK: there is no chunk */
};

struct queue {
    const struct sr_pipeline *pipeline;
    struct slot slots[SR_PIPELINE_CHUNKS_MAX];
    struct sr_err err; /* of the slot that failed */

    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t changed;
    size_t produced;
    size_t consumed;
    size_t bytes;
    bool is_closed; /* the consumer has returned */
};

/* Returns the next free slot, or NULL if the queue is closed. */
static struct slot *await_space(struct queue *queue)
{
    pthread_mutex_lock(&queue->mutex);
    while (!queue->is_closed && (queue->produced - queue->consumed == SR_PIPELINE_CHUNKS_MAX ||
                                 queue->bytes >= SR_PIPELINE_BYTES_MAX)) {
        pthread_cond_wait(&queue->changed, &queue->mutex);
    }
    struct slot *slot =
        queue->is_closed ? NULL : &queue->slots[queue->produced % SR_PIPELINE_CHUNKS_MAX];
    pthread_mutex_unlock(&queue->mutex);
    return slot;
}

static void *run_producer(void *arg)
{
    struct queue *queue = arg;
    const struct sr_pipeline *pipeline = queue->pipeline;
    struct slot *slot = NULL;
    for (bool more = true; more && (slot = await_space(queue)) != NULL;) {
        slot->status = pipeline->produce(pipeline->producer, &slot->chunk, &queue->err);
        more = slot->status == SR_OK && !slot->chunk.last;
        if (slot->status == SR_OK) {
            sr_buf_append(&slot->data, slot->chunk.data.data, slot->chunk.data.size);
            slot->chunk.data.data = slot->data.data;
        }
        pthread_mutex_lock(&queue->mutex);
        queue->produced++;
        queue->bytes += slot->data.size;
        pthread_cond_signal(&queue->changed);
        pthread_mutex_unlock(&queue->mutex);
    }
    return NULL;
}

static struct slot *await_chunk(struct queue *queue)
{
    pthread_mutex_lock(&queue->mutex);
    while (queue->consumed == queue->produced) {
        pthread_cond_wait(&queue->changed, &queue->mutex);
    }
    struct slot *slot = &queue->slots[queue->consumed % SR_PIPELINE_CHUNKS_MAX];
    pthread_mutex_unlock(&queue->mutex);
    return slot;
}

static void release(struct queue *queue, struct slot *slot, bool closes)
{
    size_t size = slot->data.size;
    if (size > SR_SNAPSHOT_CHUNK_FILL) { /* or every slot would grow to the largest chunk */
        sr_buf_wipe(&slot->data);
    }
    sr_buf_clear(&slot->data);
    pthread_mutex_lock(&queue->mutex);
    queue->consumed++;
    queue->bytes -= size;
    queue->is_closed = closes;
    pthread_cond_signal(&queue->changed);
    pthread_mutex_unlock(&queue->mutex);
}

static int consume_queued(struct queue *queue, struct sr_err *err)
{
    const struct sr_pipeline *pipeline = queue->pipeline;
    int status = SR_OK;
    for (bool done = false; !done;) {
        struct slot *slot = await_chunk(queue);
        status = slot->status;
        if (status == SR_OK) {
            status = pipeline->consume(pipeline->consumer, &slot->chunk, err);
        } else if (err != NULL) {
            *err = queue->err;
        }
        done = status != SR_OK || slot->chunk.last;
        release(queue, slot, done);
    }
    return status;
}

/* Passes the rest of the stream. Returns false if no thread could be started. */
static bool run_concurrently(const struct sr_pipeline *pipeline, int *ret_status,
                             struct sr_err *err)
{
    struct queue queue = {.pipeline = pipeline};
    pthread_t thread;
    sr_check(pthread_mutex_init(&queue.mutex, NULL) == 0);
    sr_check(pthread_cond_init(&queue.changed, NULL) == 0);
    bool is_started = sr_thread_start(&thread, "sr-pipeline", run_producer, &queue) == 0;
    if (is_started) {
        *ret_status = consume_queued(&queue, err);
        sr_check(pthread_join(thread, NULL) == 0);
    }
    for (size_t i = 0; i < SR_PIPELINE_CHUNKS_MAX; i++) {
        sr_buf_wipe(&queue.slots[i].data);
    }
    pthread_cond_destroy(&queue.changed);
    pthread_mutex_destroy(&queue.mutex);
    return is_started;
}

int sr_pipeline_run(const struct sr_pipeline *pipeline, struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    int status = SR_OK;
    for (uint64_t bytes = 0; !chunk.last; bytes += chunk.data.size) {
        if (bytes >= SR_PIPELINE_SERIAL_BYTES && run_concurrently(pipeline, &status, err)) {
            break;
        }
        SR_TRY(pipeline->produce(pipeline->producer, &chunk, err));
        SR_TRY(pipeline->consume(pipeline->consumer, &chunk, err));
    }
    return status;
}
