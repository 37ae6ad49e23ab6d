/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the versions among threads. Each reads a batch of consecutive ones under the mutex, so a
 * source sees them in order. It then decrypts and parses them, and adds their rows to its own input
 * of the sorter. The rows of a record depend on no other record, so the timing of the threads
 * cannot affect the result.
 *
 * A source also has versions that are superseded, or that no index covers. The sorted records are
 * in the same order, so comparing each version with the next record distinguishes them.
 *
 * The item of a record has its revision u64 and its sub u32 as the key, and its key as the value.
 */
#include "storage/state/index/derive.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/thread.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/index/loader.h"
#include "storage/state/index/update.h"

#define POSITION_BYTES 12

struct job {
    const struct sr_derive_options *options;
    struct sr_derive_source source;
    _Atomic uint64_t taken; /* records */
    pthread_mutex_t mutex;  /* guards source.read, options->records, and what follows */
    /* The next record, which points into the sorter. Its position is empty after the last one. */
    struct sr_bytes next_position;
    struct sr_bytes next_key;
    bool has_ended; /* the source has no more versions */
    uint64_t conflicting;
    struct sr_err failure; /* the first one; status SR_OK: none */
};

/* Precedes the key and the value of a version in a batch. */
struct item {
    struct sr_version version;
    size_t key_size;
    bool is_record; /* it is live, and an index covers it */
};

struct sr_derive_batch {
    struct job *job;
    struct sr_buf items;
    size_t bytes; /* of all versions that it was given, including those that need no work */
};

struct deriver {
    struct job *job;
    size_t number; /* 0: the caller's thread */
    pthread_t thread;
    struct sr_derive_batch batch;
    struct sr_buf plain; /* the last value that was decrypted */
    uint64_t conflicting;
};

static struct sr_bytes pack_position(const struct sr_version *version, uint8_t ret[POSITION_BYTES])
{
    sr_put_u64(ret, (uint64_t)version->mod_revision);
    sr_put_u32(ret + 8, version->sub);
    return (struct sr_bytes){ret, POSITION_BYTES};
}

int sr_derive_add_record(struct sr_sorter *records, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err)
{
    uint8_t position[POSITION_BYTES];
    return sr_sorter_add(records, 0, pack_position(version, position), key, err);
}

/* ---- Reading, under the mutex ---- */

static int advance(struct job *job, struct sr_err *err)
{
    int status = sr_sorter_next(job->options->records, &job->next_position, &job->next_key, err);
    if (status == SR_NOT_FOUND) {
        job->next_position = (struct sr_bytes){0};
        return SR_OK;
    }
    return status;
}

static int report_missing(const struct job *job, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "the log lacks a record of revision %" PRIu64,
                      sr_get_u64(job->next_position.data));
}

int sr_derive_batch_add(struct sr_derive_batch *batch, const struct sr_event *event,
                        struct sr_err *err)
{
    struct job *job = batch->job;
    uint8_t position[POSITION_BYTES];
    int order =
        job->next_position.size == 0
            ? -1
            : sr_bytes_compare(pack_position(&event->version, position), job->next_position);
    if (order > 0 || (order == 0 && !sr_bytes_equal(event->key, job->next_key))) {
        return report_missing(job, err);
    }
    const struct item item = {event->version, event->key.size, .is_record = order == 0};
    size_t size = sizeof(item) + event->key.size + event->value.size;
    batch->bytes += size;
    if (item.is_record || job->source.inspect != NULL) {
        sr_check(event->value.size == event->version.value_size);
        sr_buf_reserve_wiping(&batch->items, size);
        sr_buf_append(&batch->items, &item, sizeof(item));
        sr_buf_append(&batch->items, event->key.data, event->key.size);
        sr_buf_append(&batch->items, event->value.data, event->value.size);
    }
    job->taken += item.is_record;
    return item.is_record ? advance(job, err) : SR_OK;
}

bool sr_derive_batch_is_full(const struct sr_derive_batch *batch)
{
    return batch->bytes >= batch->job->options->batch_bytes;
}

/* The source for a caller without one. It skips from each record to the next. */
static int read_records(void *arg, struct sr_view *view, struct sr_derive_batch *batch,
                        struct sr_err *err)
{
    const struct job *job = arg;
    while (job->next_position.size > 0 && !sr_derive_batch_is_full(batch)) {
        const uint8_t *position = job->next_position.data;
        SR_AUTO(sr_events_close) struct sr_events events;
        sr_events_open(&events, view, (int64_t)sr_get_u64(position), sr_get_u32(position + 8),
                       NULL);
        SR_TRY(sr_events_next(&events, &(struct sr_work){.left = SIZE_MAX}, err));
        const struct sr_event event = {
            .key = events.key, .version = events.version, .value = events.value};
        SR_TRY(sr_derive_batch_add(batch, &event, err));
    }
    return job->next_position.size > 0 ? SR_OK : SR_NOT_FOUND;
}

static int fill_batch(struct sr_derive_batch *batch, struct sr_view *view, struct sr_err *err)
{
    struct job *job = batch->job;
    int status = job->source.read(job->source.arg, view, batch, err);
    if (status != SR_NOT_FOUND) {
        return status;
    }
    job->has_ended = true;
    return job->next_position.size == 0 ? SR_OK : report_missing(job, err);
}

/* Returns false at the end, or if any thread has failed. A failure is recorded before the mutex is
 * released, because no other thread may read from the source or the sorter then. */
static bool take_batch(struct sr_derive_batch *batch, struct sr_view *view)
{
    struct job *job = batch->job;
    struct sr_err err = {0};
    sr_buf_clear(&batch->items);
    batch->bytes = 0;
    pthread_mutex_lock(&job->mutex);
    bool is_taken = job->failure.status == SR_OK && !job->has_ended;
    if (is_taken && (err.status = fill_batch(batch, view, &err)) != SR_OK) {
        job->failure = err;
        is_taken = false;
    }
    pthread_mutex_unlock(&job->mutex);
    return is_taken;
}

/* ---- Deriving, on all threads at once ---- */

/* Replaces the value of @event by its plaintext, and returns whether its subject's key decrypts it.
 * If not, the value becomes empty, so that indexes skip the record as they do in apply. */
static bool decrypt(struct deriver *deriver, struct sr_view *view, struct sr_event *event)
{
    if (!event->version.encrypted) {
        return true;
    }
    sr_buf_reserve_wiping(&deriver->plain, event->value.size);
    bool is_decrypted = sr_subject_decrypt(sr_view_cipher(view), event->key, event->value,
                                           deriver->plain.data, NULL) == SR_OK;
    event->value = (struct sr_bytes){
        deriver->plain.data, is_decrypted ? event->value.size - SR_SUBJECT_OVERHEAD_BYTES : 0};
    event->version.encrypted = false;
    event->version.plain_size = is_decrypted ? event->version.plain_size : 0;
    return is_decrypted;
}

static int derive_version(struct deriver *deriver, struct sr_view *view,
                          const struct sr_event *stored, bool is_record, struct sr_err *err)
{
    const struct sr_derive_options *options = deriver->job->options;
    const struct sr_derive_source *source = &deriver->job->source;
    struct sr_event plain = *stored;
    bool is_readable = decrypt(deriver, view, &plain);
    if (source->inspect != NULL) {
        SR_TRY(source->inspect(source->arg, view, stored, is_readable, err));
    }
    if (!is_record) {
        return SR_OK;
    }
    SR_AUTO(sr_index_names_close) struct sr_index_names names = {0};
    sr_index_derive(view, options->state, plain.key, &plain.version, plain.value,
                    &deriver->conflicting, &names);
    return sr_entries_sort_record(options->rows, deriver->number, plain.key,
                                  sr_buf_bytes(&names.list), sr_buf_bytes(&names.claims), err);
}

static int derive_batch(struct deriver *deriver, struct sr_view *view, struct sr_err *err)
{
    struct sr_reader items = sr_reader_of(deriver->batch.items.data, deriver->batch.items.size);
    while (sr_reader_left(&items) > 0) {
        struct item item;
        sr_read_copy(&items, &item, sizeof(item));
        struct sr_event event = {.version = item.version};
        event.key = sr_read_bytes(&items, item.key_size);
        event.value = sr_read_bytes(&items, item.version.value_size);
        SR_TRY(derive_version(deriver, view, &event, item.is_record, err));
    }
    return SR_OK;
}

static int derive_batches(struct deriver *deriver, struct sr_err *err)
{
    const struct sr_derive_options *options = deriver->job->options;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(options->store, &view, err));
    deriver->batch.job = deriver->job;
    while (take_batch(&deriver->batch, view)) {
        SR_TRY(derive_batch(deriver, view, err));
        if (deriver->number == 0 && options->report != NULL) {
            SR_TRY(options->report(options->arg, deriver->job->taken, deriver->batch.bytes, err));
        }
    }
    return SR_OK;
}

static void *run_deriver(void *arg)
{
    struct deriver *deriver = arg;
    struct job *job = deriver->job;
    struct sr_err err = {0};
    err.status = derive_batches(deriver, &err);
    sr_buf_wipe(&deriver->batch.items);
    sr_buf_wipe(&deriver->plain);
    pthread_mutex_lock(&job->mutex);
    job->conflicting |= deriver->conflicting;
    if (job->failure.status == SR_OK) {
        job->failure = err;
    }
    pthread_mutex_unlock(&job->mutex);
    return NULL;
}

int sr_derive_rows(const struct sr_derive_options *options, uint64_t *ret_conflicting,
                   struct sr_err *err)
{
    sr_check(options->threads <= SR_DERIVE_THREADS_MAX && options->batch_bytes > 0);
    struct job job = {.options = options, .source = {.read = read_records, .arg = &job}};
    if (options->source != NULL) {
        job.source = *options->source;
    }
    SR_TRY(advance(&job, err));
    struct deriver derivers[SR_DERIVE_THREADS_MAX] = {{.job = &job}};
    sr_check(pthread_mutex_init(&job.mutex, NULL) == 0);
    size_t count = 1;
    for (; count < options->threads; count++) {
        struct deriver *deriver = &derivers[count];
        *deriver = (struct deriver){.job = &job, .number = count};
        if (sr_thread_start(&deriver->thread, "sr-derive", run_deriver, deriver) != 0) {
            break; /* the others do its work */
        }
    }
    (void)run_deriver(&derivers[0]);
    for (size_t i = 1; i < count; i++) {
        sr_check(pthread_join(derivers[i].thread, NULL) == 0);
    }
    pthread_mutex_destroy(&job.mutex);
    if (job.failure.status != SR_OK && err != NULL) {
        *err = job.failure;
    }
    *ret_conflicting = job.conflicting;
    return job.failure.status;
}
