/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a store, which is one node's copy of the replicated state. storage/mvcc
 * implements its tables, but must not depend on the commands and system records of storage/state.
 * So the two are connected here.
 *
 * Opening creates the structures in memory, opens LMDB, verifies it, and loads the state of the
 * last flush. The caller then applies the later entries of the Raft log again. No other thread uses
 * the store meanwhile, so its fields are set without the mutex. A failed open ends in
 * sr_store_close, which must therefore accept a store that is only partly built.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "proto/level.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/open_requests.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/history/hold_rows.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/lease/lease_table.h"
#include "storage/mvcc/lmdb/index_check.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/apply_internal.h"
#include "storage/state/state.h"
#include "storage/state/system_records.h"

static void set_options(struct sr_store *store, const struct sr_store_options *options)
{
    /* This lets a function that has a const store lock its mutex. */
    store->self = store;
    store->dir = sr_strdup(options->dir);
    store->options = *options;
    store->options.dir = store->dir;
    /* The limits are options so that a node can fit them to its memory, and so that tests can reach
     * them with little data. */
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

/* Returns the size of a block of the count index, which caches the number of keys in each block so
 * that a range need not scan them. A store with small memtables gets small blocks too. The size
 * affects only speed and memory, which is about 6 MiB at 256. The addition keeps it above 0 for the
 * smallest memtables. */
static size_t count_block_keys(const struct sr_store *store)
{
    size_t keys = store->options.memtable_entries_max / 16 + 2;

    return keys < 256 ? keys : 256;
}

/* Loads the state of the last flush, and rebuilds the tables that are kept in memory. */
static int load(struct sr_store *store, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_txn_abort) MDB_txn *txn = NULL;
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);

    if (code != 0) {
        return sr_lmdb_failed(code, "load state", err);
    }
    /* The state comes first, because decrypting it proves that the keyring is the right one. With a
     * wrong key, LMDB would compare the encrypted names of the other tables wrongly. */
    SR_TRY(sr_state_read(&store->decryptor, txn, &store->durable, &store->compaction,
                         &store->index_buffer.indexed, &store->lmdb.digests, err));
    /* LMDB can crash on a corrupt page, so this precedes the other reads. In a large store, it
     * checks only a part of the pages. */
    SR_TRY(sr_verify_tables(&store->lmdb, txn, store->dir, store->index_buffer.indexed, err));
    /* The table of subjects must precede the system records, since the erasure state refers to
     * it. */
    SR_TRY(sr_subject_files_load(store, txn, err));
    SR_TRY(sr_system_records_load(store, txn, err));
    /* A crash can leave files with subject keys that the durable state has already erased. */
    SR_TRY(sr_subject_files_cleanup(store, err));
    /* The index by key is written later than the versions. Without its missing entries, reads would
     * not find the most recent versions. */
    SR_TRY(sr_index_buffer_load(store, txn, err));
    /* Apply, readers, and flushes each have their own position, and all start at the same one. */
    store->frozen_index = store->durable.applied_index;
    store->apply = store->durable;
    store->published = store->durable;
    store->active->after = store->durable.revision;
    /* These are the results of recent writes. Without them, this member would execute a retry that
     * the others recognize, and diverge. */
    SR_TRY(sr_requests_load(store, txn, &store->decryptor, err));
    SR_TRY(sr_entries_load(store, txn, err));
    SR_TRY(sr_leases_load(store, txn, err));
    store->request_count = (int64_t)sr_requests_count(store);
    SR_TRY(sr_shares_load(store, txn, err));
    SR_TRY(sr_control_load_open_requests(store, txn, err));
    mdb_txn_abort(SR_TAKE(txn)); /* the holds are read in a transaction of their own */
    const Strongroom__V1__PolicyState *policy =
        sr_retention_in(store->system_records[SR_SYSTEM_POLICY]).policy;
    /* The policy record has only the count and the digest of the legal holds. Without the holds
     * themselves, compaction would remove history that they retain. */
    return policy != NULL && policy->hold_count > 0 ? sr_holds_load(store, err) : SR_OK;
}

/* Drains an oversized index buffer. The buffer holds, in memory, the entries that the database's
 * index by key still lacks. A running store has two tables of about the limit each, so three times
 * the limit suggests that several processes in a row have stopped before indexing theirs. Each
 * restart would then need more time and memory. A full disk must not keep the node from starting,
 * so later flushes then continue the work. */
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
    /* The hash tables use a secret key, so that clients cannot choose keys that collide. */
    sr_random_bytes(store->hash_key, sizeof(store->hash_key));
    store->active = sr_memtable_new(store->hash_key);
    /* No backup has requested yet that compaction keep any versions. This precedes load, in which
     * the catalog of backups can lower it. */
    store->keep_after = INT64_MAX;
    store->subjects = sr_subjects_new();
    store->open_requests = sr_open_requests_new();
    store->shares = sr_shares_new();
    store->apply_context = sr_apply_context_new();

    /* This empty state is stored only if the database is new. */
    sr_state_init(&state, &compaction);
    sr_state_pack(initial, &state, &compaction, state.revision);
    SR_TRY_PREFIX(sr_lmdb_open(&store->options, (struct sr_bytes){initial, sizeof(initial)},
                               &store->lmdb, err),
                  err, "open store");
    sr_decryptor_init(&store->decryptor, &store->lmdb);
    SR_TRY_PREFIX(load(store, err), err, "open store");
    /* Draining the buffer writes to the database. */
    if (!options->is_read_only) {
        SR_TRY_PREFIX(limit_index_buffer(store, err), err, "open store");
    }
    SR_TRY_PREFIX(sr_view_new(store, &store->writer, err), err, "open store");
    store->counts = sr_count_index_new(store->durable.revision, count_block_keys(store));
    /* A compaction that the last process began continues where its cursor was stored. The cursor's
     * own revision may be only partly processed, so just the one before it counts as compacted. */
    atomic_store(&store->compacting_to, store->compaction.target);
    atomic_store(&store->compacted_to, store->compaction.cursor.revision - 1);
    atomic_store(&store->compaction_pending,
                 sr_compaction_is_pending(&store->compaction) ||
                     sr_compaction_has_purges(&store->compaction, store->durable.purge_revision));
    /* Without this, the sizes of the database and the disk are unknown until the first flush. */
    sr_store_refresh(store);
    *ret = SR_TAKE(store);
    return SR_OK;
}

/* Releases a memtable, and what was attached to it for its flush. Its changes are not lost, because
 * the Raft log still has them. */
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
    /* A reader that still had a view or a pin would use freed memory. */
    sr_check(store->views_open == 0 && store->pins == NULL);
    /* Closed views are kept for reuse with their LMDB transactions, so they are freed before
     * LMDB. */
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
    sr_open_requests_free(store->open_requests);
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
