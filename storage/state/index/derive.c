/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the records among threads. Each takes a batch of consecutive records under the mutex. It
 * then reads, decrypts, and parses them through its own view, and adds their rows to its own input
 * of the sorter. The rows of a record depend on no other record, so the timing of the threads
 * cannot affect the result.
 *
 * The item of a record has its revision u64, its sub u32, and its key as the key. The value is its
 * struct sr_version, which needs no encoding, because only this process reads it.
 */
#include "storage/state/index/derive.h"

#include "base/check.h"
#include "base/thread.h"
#include "storage/mvcc/index/loader.h"
#include "storage/state/index/update.h"

#define POSITION_BYTES 12

struct job {
    const struct sr_derive_options *options;
    _Atomic uint64_t taken; /* records */
    pthread_mutex_t mutex;  /* guards options->records, and what follows */
    uint64_t conflicting;
    struct sr_err failure; /* the first one; status SR_OK: none */
};

struct deriver {
    struct job *job;
    size_t number; /* 0: the caller's thread */
    pthread_t thread;
    struct sr_buf batch; /* for each record: its version, the size of its key u32, and the key */
    size_t batch_bytes;  /* including the values */
    uint64_t conflicting;
};

int sr_derive_add_record(struct sr_sorter *records, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    sr_buf_append_u64(&name, (uint64_t)version->mod_revision);
    sr_buf_append_u32(&name, version->sub);
    sr_buf_append(&name, key.data, key.size);
    return sr_sorter_add(records, 0, sr_buf_bytes(&name),
                         (struct sr_bytes){(const uint8_t *)version, sizeof(*version)}, err);
}

/* The caller holds the mutex. */
static int fill_batch(struct deriver *deriver, struct sr_err *err)
{
    struct job *job = deriver->job;
    const uint64_t count = sr_sorter_count(job->options->records);
    for (; job->taken < count && deriver->batch_bytes < job->options->batch_bytes; job->taken++) {
        struct sr_bytes name;
        struct sr_bytes value;
        struct sr_version version;
        SR_TRY(sr_sorter_next(job->options->records, &name, &value, err));
        sr_check(name.size > POSITION_BYTES && value.size == sizeof(version));
        memcpy(&version, value.data, sizeof(version));
        sr_buf_reserve_wiping(&deriver->batch, value.size + name.size);
        sr_buf_append(&deriver->batch, value.data, value.size);
        sr_buf_append_u32(&deriver->batch, (uint32_t)(name.size - POSITION_BYTES));
        sr_buf_append(&deriver->batch, name.data + POSITION_BYTES, name.size - POSITION_BYTES);
        deriver->batch_bytes += value.size + name.size + sr_version_plain_size(&version);
    }
    return SR_OK;
}

/* Returns false at the end, or if any thread has failed. A failure of the sorter is recorded before
 * the mutex is released, because no other thread may read from it then. */
static bool take_batch(struct deriver *deriver)
{
    struct job *job = deriver->job;
    sr_buf_clear(&deriver->batch);
    deriver->batch_bytes = 0;
    pthread_mutex_lock(&job->mutex);
    bool is_taken = job->failure.status == SR_OK && fill_batch(deriver, &job->failure) == SR_OK;
    pthread_mutex_unlock(&job->mutex);
    return is_taken && deriver->batch.size > 0;
}

static int derive_batch(struct deriver *deriver, struct sr_view *view, struct sr_err *err)
{
    const struct sr_derive_options *options = deriver->job->options;
    struct sr_reader batch = sr_reader_of(deriver->batch.data, deriver->batch.size);
    while (sr_reader_left(&batch) > 0) {
        SR_AUTO(sr_index_names_close) struct sr_index_names names = {0};
        struct sr_version version;
        sr_read_copy(&batch, &version, sizeof(version));
        struct sr_bytes key = sr_read_bytes(&batch, sr_read_u32(&batch));
        SR_TRY(sr_index_derive(view, options->state, key, &version, &deriver->conflicting, &names,
                               err));
        SR_TRY(sr_entries_sort_record(options->rows, deriver->number, key,
                                      sr_buf_bytes(&names.list), sr_buf_bytes(&names.claims), err));
    }
    return SR_OK;
}

static int derive_batches(struct deriver *deriver, struct sr_err *err)
{
    const struct sr_derive_options *options = deriver->job->options;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(options->store, &view, err));
    while (take_batch(deriver)) {
        SR_TRY(derive_batch(deriver, view, err));
        if (deriver->number == 0) {
            SR_TRY(options->report(options->arg, deriver->job->taken, deriver->batch_bytes, err));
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
    sr_buf_wipe(&deriver->batch);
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
    struct job job = {.options = options};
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
