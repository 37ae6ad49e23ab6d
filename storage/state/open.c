/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a store, connecting the generic tables of storage/mvcc to the system records and
 * commands of storage/state.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "proto/level.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/lease/lease_table.h"
#include "storage/mvcc/lmdb/index_check.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/state.h"
#include "storage/state/system_records.h"

static void set_options(struct sr_store *store, const struct sr_store_options *options)
{
    store->self = store;
    store->dir = sr_strdup(options->dir);
    store->options = *options;
    store->options.dir = store->dir;
    if (store->options.memtable_entries_max == 0) {
        store->options.memtable_entries_max = SR_MEMTABLE_ENTRIES_MAX;
    }
    if (store->options.memtable_bytes_max == 0) {
        store->options.memtable_bytes_max = (size_t)SR_MEMTABLE_BYTES_MAX;
    }
    if (store->options.index_buffer_entries_max == 0) {
        store->options.index_buffer_entries_max = SR_INDEX_BUFFER_ENTRIES_MAX;
    }
    if (store->options.timed_requests_max == 0) {
        store->options.timed_requests_max = SR_DEDUP_TIMED_ENTRIES_MAX;
    }
    if (store->options.feature_level == 0) {
        store->options.feature_level = SR_FEATURE_LEVEL;
    }
}

/* A store with small memtables gets a small count index too. */
static size_t count_block_keys(const struct sr_store *store)
{
    size_t keys = store->options.memtable_entries_max / 16 + 2;

    return keys < 256 ? keys : 256;
}

/* Loads what the last flush wrote, the entries missing from its index, and the request IDs. */
static int load(struct sr_store *store, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_txn_abort) MDB_txn *txn = NULL;
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);

    if (code != 0) {
        return sr_lmdb_failed(code, "load state", err);
    }
    SR_TRY(sr_state_read(&store->decryptor, txn, &store->durable, &store->compaction,
                         &store->index_buffer.indexed, &store->lmdb.digests, err));
    SR_TRY(sr_verify_tables(&store->lmdb, txn, store->dir, store->index_buffer.indexed, err));
    SR_TRY(sr_subject_files_load(store, txn, err)); /* the erasure state refers to the table */
    SR_TRY(sr_system_records_load(store, txn, err));
    SR_TRY(sr_subject_files_cleanup(store, err));
    SR_TRY(sr_index_buffer_load(store, txn, err));
    store->frozen_index = store->durable.applied_index;
    store->apply = store->durable;
    store->published = store->durable;
    store->active->after = store->durable.revision;
    SR_TRY(sr_requests_load(store, txn, &store->decryptor, err));
    SR_TRY(sr_entries_load(store, txn, err));
    SR_TRY(sr_leases_load(store, txn, err));
    store->request_count = (int64_t)sr_requests_count(store);
    SR_TRY(sr_shares_load(store, txn, err));
    mdb_txn_abort(SR_TAKE(txn)); /* the holds are read in a transaction of their own */
    const Strongroom__V1__PolicyState *policy =
        sr_retention_in(store->system_records[SR_SYSTEM_POLICY]).policy;
    return policy != NULL && policy->hold_count > 0 ? sr_holds_load(store, err) : SR_OK;
}

/* Drains an oversized index buffer. One process never leaves this many entries, so several in a row
 * must have stopped before indexing theirs. If the disk is full, later flushes continue. */
static int limit_index_buffer(struct sr_store *store, struct sr_err *err)
{
    int status = SR_OK;

    if (sr_index_buffer_count(&store->index_buffer) > 3 * store->options.index_buffer_entries_max) {
        status = sr_store_drain_index_buffer(store, err);
    }
    return status == SR_NO_SPACE ? SR_OK : status;
}

int sr_store_open(const struct sr_store_options *options, struct sr_store **ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_store_close) struct sr_store *store = sr_zalloc(sizeof(*store));
    uint8_t initial[SR_STATE_BYTES];
    struct sr_state state;
    struct sr_compaction compaction;

    set_options(store, options);
    store->record_types = sr_system_record_types;
    pthread_mutex_init(&store->mutex, NULL);
    pthread_cond_init(&store->removed, NULL);
    sr_random_bytes(store->hash_key, sizeof(store->hash_key));
    store->active = sr_memtable_new(store->hash_key);
    store->keep_after = INT64_MAX;
    store->subjects = sr_subjects_new();
    store->shares = sr_shares_new();

    sr_state_init(&state, &compaction);
    sr_state_pack(initial, &state, &compaction, state.revision);
    SR_TRY_PREFIX(sr_lmdb_open(&store->options, (struct sr_bytes){initial, sizeof(initial)},
                               &store->lmdb, err),
                  err, "open store");
    sr_decryptor_init(&store->decryptor, &store->lmdb);
    SR_TRY_PREFIX(load(store, err), err, "open store");
    if (!options->is_read_only) {
        SR_TRY_PREFIX(limit_index_buffer(store, err), err, "open store");
    }
    SR_TRY_PREFIX(sr_view_new(store, &store->writer, err), err, "open store");
    store->counts = sr_count_index_new(store->durable.revision, count_block_keys(store));
    atomic_store(&store->compacting_to, store->compaction.target);
    atomic_store(&store->compacted_to, store->compaction.cursor_rev - 1);
    atomic_store(&store->compaction_pending, sr_compaction_is_pending(&store->compaction));
    sr_store_refresh(store);
    *ret = SR_TAKE(store);
    return SR_OK;
}

static void drop_memtable(struct sr_memtable *memtable)
{
    if (memtable == NULL) {
        return;
    }
    sr_requests_release(memtable->dedup);
    memtable->dedup = NULL;
    sr_lease_changes_free(memtable->leases);
    sr_buf_wipe(&memtable->control_rows);
    sr_system_records_unref(memtable->system_records);
    sr_memtable_unref(memtable);
}

void sr_store_close(struct sr_store *store)
{
    if (store == NULL) {
        return;
    }
    sr_check(store->views_open == 0 && store->pins == NULL);
    while (store->idle_views != NULL) {
        struct sr_view *view = store->idle_views;
        store->idle_views = view->next_idle;
        sr_view_free(view);
    }
    sr_view_free(store->writer);
    drop_memtable(store->frozen);
    drop_memtable(store->active);
    sr_index_buffer_close(&store->index_buffer);
    sr_apply_context_free(store->apply_context);
    sr_requests_free(store->requests);
    sr_leases_free(store->leases);
    sr_shares_free(store->shares);
    sr_count_index_free(store->counts);
    sr_gaps_clear(&store->deleted_gaps);
    sr_gaps_clear(&store->compacted_gaps);
    sr_subject_files_close(&store->subject_files);
    sr_subjects_free(store->subjects);
    sr_system_records_unref(store->system_records);
    sr_system_records_unref(store->published_records);
    sr_system_records_unref(store->durable_records);
    sr_decryptor_close(&store->decryptor);
    sr_lmdb_close(&store->lmdb);
    pthread_cond_destroy(&store->removed);
    pthread_mutex_destroy(&store->mutex);
    sr_buf_close(&store->incoming);
    sr_free(store->dir);
    sr_free(store);
}
