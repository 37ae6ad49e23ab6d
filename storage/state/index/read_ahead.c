/* SPDX-License-Identifier: Apache-2.0
 *
 * For each record, a step reads its value and its list of entries, and then it and the flush search
 * for each entry. Those pages are at random positions, so several threads read a batch, and their
 * waits for the disk overlap:
 *
 *    1. Scan the keys of the batch.
 *    2. Each thread takes some of them, and derives their entries in this index alone.
 *    3. It seeks each of those entries.
 */
#include "storage/state/index/read_ahead.h"

#include "base/check.h"
#include "base/thread.h"
#include "proto/message.h"
#include "storage/mvcc/mvcc.h"
#include "storage/state/index/update.h"

#define THREADS 8

struct batch {
    struct sr_store *store;
    /* A copy in the state READY, so that it covers the keys after its position. */
    Strongroom__V1__IndexStatus index;
    bool is_drop;
    struct sr_buf keys[SR_INDEX_READ_AHEAD_RECORDS];
    size_t count;
    _Atomic size_t next; /* the first key that no thread has taken */
};

static void batch_close(struct batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        sr_buf_wipe(&batch->keys[i]);
    }
}

static void replace(struct sr_buf *buf, struct sr_bytes content)
{
    sr_buf_wipe(buf);
    sr_buf_append(buf, content.data, content.size);
}

/* Fills @batch with the keys after ahead->batch_end, and advances that. SR_NOT_FOUND: they are the
 * last. */
static int scan_keys(struct sr_index_read_ahead *ahead, struct batch *batch, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf bounds = {0};
    const struct sr_interval keys = sr_index_interval(&batch->index, (struct sr_bytes){0}, &bounds);
    const struct sr_bytes after = sr_buf_bytes(&ahead->batch_end);
    struct sr_work work = {.left = SR_INDEX_STEP_COST};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_view_open(batch->store, &view, err));
    SR_TRY(sr_scan_open(view, &keys, INT64_MAX, after.size > 0 ? &after : NULL, &scan, err));
    int status = SR_OK;
    while (status == SR_OK && batch->count < SR_INDEX_READ_AHEAD_RECORDS) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_step(scan, &work, &key, &version, err);
        if (status == SR_OK && sr_index_matches(&batch->index, key)) {
            replace(&batch->keys[batch->count++], key);
        }
    }
    if (sr_scan_position(scan).size > 0) {
        replace(&ahead->batch_end, sr_scan_position(scan));
    }
    return status;
}

static int seek_entries(struct sr_view *view, unsigned id, const struct sr_buf *list,
                        struct sr_err *err)
{
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    struct sr_reader reader = sr_reader_of(list->data, list->size);
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name);) {
        if (name.data[0] == id && name.data[1] > SR_ENTRY_SKIPPED) {
            SR_TRY(sr_entries_seek(view, name, false, &entry, err));
        }
    }
    return SR_OK;
}

static int read_record(struct batch *batch, struct sr_view *view, struct sr_bytes key,
                       struct sr_err *err)
{
    Strongroom__V1__IndexStatus *indexes[] = {&batch->index};
    Strongroom__V1__PolicyState state = STRONGROOM__V1__POLICY_STATE__INIT;
    state.indexes = indexes;
    state.n_indexes = 1;
    SR_AUTO(sr_buf_wipe) struct sr_buf stored = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    SR_AUTO(sr_index_names_close) struct sr_index_names names = {0};
    struct sr_version version;
    SR_TRY(sr_entries_list(view, key, &stored, err));
    SR_TRY(sr_view_get(view, key, INT64_MAX, &version, err));
    /* A drop reads the value too, because it derives the entries of the other indexes again. */
    SR_TRY(sr_view_value(view, key, &version, &value, err));
    sr_index_derive(view, &state, key, &version, sr_buf_bytes(&value), &(uint64_t){0}, &names);
    return seek_entries(view, batch->index.id, batch->is_drop ? &stored : &names.list, err);
}

static void *read_records(void *arg)
{
    struct batch *batch = arg;
    struct sr_err ignored;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    if (sr_view_open(batch->store, &view, &ignored) != SR_OK) {
        return NULL;
    }
    for (size_t at; (at = atomic_fetch_add(&batch->next, 1)) < batch->count;) {
        (void)read_record(batch, view, sr_buf_bytes(&batch->keys[at]), &ignored);
    }
    return NULL;
}

static void read_in_parallel(struct batch *batch)
{
    pthread_t threads[THREADS - 1];
    size_t started = 0;
    while (started < THREADS - 1 && started + 1 < batch->count &&
           sr_thread_start(&threads[started], "sr-read-ahead", read_records, batch) == 0) {
        started++;
    }
    (void)read_records(batch);
    for (size_t i = 0; i < started; i++) {
        sr_check(pthread_join(threads[i], NULL) == 0);
    }
}

size_t sr_index_read_ahead(struct sr_index_read_ahead *ahead, struct sr_store *store,
                           const Strongroom__V1__IndexStatus *index)
{
    const struct sr_bytes position = sr_bytes_from(index->position);
    /* A scan returns to its start when its build fails, and when a drop interrupts it. */
    if (index->id != ahead->id || sr_bytes_compare(position, sr_buf_bytes(&ahead->position)) < 0 ||
        sr_bytes_compare(position, sr_buf_bytes(&ahead->batch_end)) > 0) {
        sr_index_read_ahead_close(ahead);
        ahead->id = index->id;
        replace(&ahead->batch_end, position);
    }
    replace(&ahead->position, position);
    if (ahead->is_at_end || sr_bytes_compare(position, sr_buf_bytes(&ahead->batch_start)) < 0) {
        return 0;
    }
    SR_AUTO(batch_close) struct batch batch = {.store = store, .index = *index};
    batch.is_drop = index->state == STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING;
    batch.index.state = STRONGROOM__V1__INDEX_STATUS__STATE__READY;
    replace(&ahead->batch_start, sr_buf_bytes(&ahead->batch_end));
    ahead->is_at_end = scan_keys(ahead, &batch, &(struct sr_err){0}) == SR_NOT_FOUND;
    read_in_parallel(&batch);
    return batch.count;
}

void sr_index_read_ahead_close(struct sr_index_read_ahead *ahead)
{
    sr_buf_wipe(&ahead->position);
    sr_buf_wipe(&ahead->batch_start);
    sr_buf_wipe(&ahead->batch_end);
    *ahead = (struct sr_index_read_ahead){0};
}
