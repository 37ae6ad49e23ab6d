/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a frozen memtable to LMDB. One transaction appends its records to the log table and stores
 * the applied index, so after a crash LMDB is complete up to that index and the Raft log has the
 * rest. The index table is updated in batches by later transactions (index_buffer.h).
 *
 * A commit for each Raft log entry would be too slow. So the apply thread collects changes in a
 * memtable, and freezes it when it is due. The flush thread then takes these steps:
 *
 *    1. It copies the store's progress into a struct flush.
 *    2. It fills one transaction with the memtable, a batch of the index buffer (the headers
 *       that the index still lacks), a batch of compaction, and finally the state.
 *    3. It commits.
 *    4. It installs the new progress, and releases the memtable.
 *
 * The durable state and the progress of compaction and indexing change only after the commit. A
 * flush that fails because the disk is full can therefore be repeated with the same memtable. While
 * a snapshot or backup holds a pin (pin.c), a transaction removes no old versions, request IDs, or
 * audit blocks.
 */
#include "storage/mvcc/flush.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/huge.h"
#include "storage/mvcc/audit/audit_index.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/index/entries.h"
#include "storage/mvcc/lease/lease_table.h"
#include "storage/mvcc/lmdb/lmdb_format.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* Below this much free space, a failed write is attributed to a full disk. */
#define DISK_FULL_BELOW_BYTES (UINT64_C(1) << 20)

/* The transaction that is being written. */
struct flush {
    struct sr_store *store;
    struct sr_memtable *memtable; /* NULL: only background work, such as compaction */
    MDB_txn *txn;
    struct sr_state state;
    struct sr_compaction compaction;
    struct sr_index_buffer index_buffer;
    struct sr_subject_files subject_files;
    struct sr_buf scratch;
    size_t events_max;   /* that compaction may process */
    bool may_remove;     /* no pin is held */
    int64_t limit;       /* how far compaction may go */
    int64_t purge_limit; /* likewise, for purges */
    /* Optional. It writes the rows of a bulk load. */
    sr_store_write_cb *write_cb;
    void *write_arg;
};

static int put_record(struct flush *flush, MDB_cursor *cursor,
                      const struct sr_memtable_entry *entry, struct sr_buf *plain,
                      struct sr_err *err)
{
    const struct sr_version *version = &entry->version;

    /* Encryption appends a header and padding to its input, and readers still use the entry, so
     * the value is copied. */
    sr_buf_clear(plain);
    sr_buf_append(plain, entry->value, version->value_size);
    sr_buf_append(plain, entry->author, version->author_size);
    SR_TRY(sr_record_encrypt(&flush->store->lmdb, flush->txn, sr_memtable_key(entry), version,
                             plain, &flush->scratch, err));
    /* The digest lets startup and the scrub detect a record that was removed from the file. */
    struct sr_table_digests *digests = &flush->store->lmdb.digests;
    digests->sums[SR_DIGEST_LOG] +=
        sr_table_digest_version(digests, version->mod_revision, version->sub);
    return sr_record_append(&flush->store->lmdb, cursor, version, sr_buf_bytes(&flush->scratch),
                            err);
}

static int put_log(struct flush *flush, struct sr_err *err)
{
    const struct sr_memtable_entry *entry = sr_memtable_log(flush->memtable, 0, 0);
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(flush->txn, flush->store->lmdb.log, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "write log", err);
    }
    for (; entry != NULL; entry = sr_memtable_log_next(entry)) {
        /* Startup treats later revisions as corruption. */
        sr_check(entry->version.mod_revision <= flush->state.revision);
        SR_TRY(put_record(flush, cursor, entry, &plain, err));
    }
    return SR_OK;
}

/* Returns up to which revision the purges of @state may be carried out. Like compaction, they wait
 * until the next incremental backup no longer needs the versions. An import or a restore has no
 * applied index until its end, and reads back all that it has written. */
static int64_t purge_limit_of(struct sr_store *store, const struct sr_state *state)
{
    return state->applied_index > 0 ? sr_pin_limit(store, state->purge_revision) : 0;
}

/* Removes a batch of purged values, under the same conditions as a batch of compaction. */
static int remove_purged(struct flush *flush, struct sr_err *err)
{
    struct sr_store *store = flush->store;
    struct sr_compaction *compaction = &flush->compaction;
    /* If all earlier purges are done, only this memtable can have a marker. Otherwise a purge would
     * have to examine all events since the previous one. */
    if (flush->memtable != NULL && compaction->purge_cursor.revision <= flush->memtable->after &&
        !sr_compaction_has_purges(compaction, store->durable.purge_revision)) {
        compaction->purge_cursor = (struct sr_log_cursor){.revision = flush->memtable->after + 1};
    }
    flush->purge_limit = purge_limit_of(store, &flush->state);
    if (!flush->may_remove || flush->events_max == 0 ||
        !sr_compaction_has_purges(compaction, flush->purge_limit) ||
        flush->index_buffer.indexed < flush->purge_limit) {
        return SR_OK;
    }
    atomic_store(&store->purging_to, flush->state.purge_revision);
    return sr_compaction_purge_step(store, flush->txn, compaction, flush->purge_limit,
                                    flush->events_max, err);
}

static int fill(struct flush *flush, struct sr_err *err)
{
    struct sr_store *store = flush->store;
    uint8_t packed[SR_STATE_BYTES];

    SR_TRY(flush->write_cb != NULL ? flush->write_cb(flush->write_arg, flush->txn, err) : SR_OK);
    if (flush->memtable != NULL) {
        /* Memtables are flushed in order, and none is skipped. */
        sr_check(flush->memtable->after == flush->state.revision);
        flush->state = flush->memtable->state;
        SR_TRY(put_log(flush, err));
        SR_TRY(sr_audit_write(store, flush->txn, flush->memtable, flush->may_remove, err));
        /* The audit index follows the blocks, whose write creates its table and counts their
         * bytes. */
        SR_TRY(sr_audit_index_write(&store->lmdb, flush->txn, flush->memtable, err));
        SR_TRY(sr_requests_write(store, flush->txn, flush->memtable->dedup, &flush->state.requests,
                                 flush->may_remove, err));
        SR_TRY(sr_leases_write(store, flush->txn, flush->memtable, err));
        SR_TRY(sr_control_write(store, flush->txn, flush->memtable, err));
        SR_TRY(sr_shares_write(store, flush->txn, err));
        SR_TRY(sr_subject_files_write(store, flush->txn, flush->state.subjects,
                                      &flush->subject_files, err));
        SR_TRY(sr_system_records_write(store, flush->txn, flush->memtable->system_records, err));
    }
    /* These two have a backlog of their own, so they also run without a memtable. */
    SR_TRY(sr_entries_write(store, flush->txn, flush->memtable, err));
    SR_TRY(sr_index_buffer_flush(store, flush->txn, flush->memtable, &flush->index_buffer, err));
    /* Compaction has skipped the history that the policy retained. If this memtable ends a
     * retention or a legal hold, it must go back, or that history would stay forever. It uses the
     * policy that is durable with this transaction, and not apply's newer one, so that the stored
     * history always matches the stored policy. */
    const struct sr_system_record *durable = store->durable_records[SR_SYSTEM_POLICY];
    const struct sr_system_record *policy =
        flush->memtable != NULL ? flush->memtable->system_records[SR_SYSTEM_POLICY] : durable;
    sr_compaction_rewind(&flush->compaction,
                         sr_released_from(sr_retention_in(durable), sr_retention_in(policy)));
    sr_compaction_set_target(&flush->compaction, flush->state.compact_revision);
    /* Compaction stops short of its target while the next incremental backup still needs the
     * versions in between. */
    flush->limit = sr_pin_limit(store, flush->compaction.target);
    /* Compaction uses the index to find older versions. So the index must have all events up to the
     * limit. */
    if (flush->may_remove && flush->events_max > 0 &&
        sr_compaction_has_work(&flush->compaction, flush->limit) &&
        flush->index_buffer.indexed >= flush->limit) {
        /* This must precede the commit. A view that opens concurrently with an older compact
         * revision then starts again, instead of missing versions (view.c). */
        atomic_store(&store->compacting_to, flush->compaction.target);
        SR_TRY(sr_compaction_step(store, flush->txn, &flush->compaction, policy, flush->limit,
                                  flush->events_max, err));
    }
    SR_TRY(remove_purged(flush, err));
    /* The import of a snapshot stores its progress with its data, so that it can resume. */
    if (store->incoming.size > 0) {
        SR_TRY(sr_meta_put_encrypted(&store->lmdb, flush->txn, "incoming",
                                     sr_buf_bytes(&store->incoming), err));
    }
    /* The state is written last, because it contains the digests of all other writes. */
    sr_state_pack(packed, &flush->state, &flush->compaction, flush->index_buffer.indexed);
    return sr_meta_put_state(&store->lmdb, flush->txn, (struct sr_bytes){packed, sizeof(packed)},
                             err);
}

static int commit(struct flush *flush, struct sr_err *err)
{
    struct sr_store *store = flush->store;
    uint64_t start_ns = sr_clock_monotonic_ns();
    int status = mdb_txn_commit(flush->txn);

    /* LMDB frees the transaction even if the commit fails. */
    flush->txn = NULL;
    sr_histogram_observe(&store->metrics.commit_duration, sr_clock_monotonic_ns() - start_ns);
    /* The audit and lease tables are created on first use. Other threads may use their handles
     * only once the creating transaction has committed. */
    if (status == 0 && flush->state.audit.head.number > 0) {
        atomic_store(&store->lmdb.has_audit, true);
    }
    if (status == 0 && flush->state.leases_granted > 0) {
        sr_leases_written(store);
    }
    if (status == 0 && flush->memtable != NULL) {
        sr_subject_files_committed(store, &flush->subject_files);
    }
    return status == 0 ? SR_OK : sr_lmdb_failed(status, "commit", err);
}

/* After the commit, moves the memtable's headers to the index buffer, so that new views no longer
 * need the memtable. */
static void finish_flush(struct flush *flush)
{
    struct sr_store *store = flush->store;
    struct sr_memtable *memtable = flush->memtable;
    struct sr_memtable *drained;
    bool compacting = sr_compaction_has_work(&flush->compaction, flush->limit);
    bool purging = sr_compaction_has_purges(&flush->compaction, flush->purge_limit);
    bool awaits_index = (compacting && flush->index_buffer.indexed < flush->limit) ||
                        (purging && flush->index_buffer.indexed < flush->purge_limit);

    sr_check(flush->txn == NULL);
    store->compaction = flush->compaction;
    /* Other threads must not read store->compaction, and get these copies. An erasure, for example,
     * learns from compacted_to that its versions are removed. The cursor's own revision may be only
     * partly compacted, and so is not reported. */
    atomic_store(&store->compacted_to, store->compaction.cursor.revision - 1);
    atomic_store(&store->compaction_batches, store->compaction.batches);
    atomic_store(&store->compaction_pending, (compacting || purging) && flush->may_remove);
    if (memtable != NULL) {
        /* This precedes clearing `frozen`. In between, a view would find these versions nowhere. */
        sr_index_buffer_fill(store, memtable);
    }
    pthread_mutex_lock(&store->mutex);
    store->durable = flush->state;
    if (memtable != NULL) {
        sr_check(store->frozen == memtable); /* only this thread clears it */
        store->frozen = NULL;
    }
    /* If compaction waits for the index, the buffer is written even if it is not full. On an
     * idle store, it would never fill. */
    drained = sr_index_buffer_rotate(store, &flush->index_buffer, awaits_index);
    pthread_mutex_unlock(&store->mutex);
    /* Freeing a table wipes its memory, which takes too long to do under the mutex. */
    sr_memtable_unref(drained);
    if (memtable == NULL) {
        return;
    }
    /* Open views may keep the memtable alive, but they read none of the following parts. */
    sr_requests_release(memtable->dedup);
    memtable->dedup = NULL;
    sr_lease_changes_free(memtable->leases);
    memtable->leases = NULL;
    sr_buf_wipe(&memtable->control_rows);
    /* The next flush compares its system records with these, to find what has changed. */
    sr_system_records_unref(store->durable_records);
    memcpy(store->durable_records, memtable->system_records, sizeof(memtable->system_records));
    memset(memtable->system_records, 0, sizeof(memtable->system_records));
    sr_memtable_unref(memtable);
}

/* Detects a full disk, which first causes a short write that LMDB reports as EIO, like a disk
 * failure. Retrying is safe: nothing refers to the pages of a failed transaction, and the next one
 * rewrites them all. If the disk has really failed, the retry reveals it. */
static int classify_short_write(struct sr_store *store, int status, struct sr_err *err)
{
    if (status == SR_IO && sr_store_measure_disk(store) &&
        (uint64_t)sr_gauge_read(&store->metrics.disk_free_bytes) < DISK_FULL_BELOW_BYTES) {
        return sr_err_set(err, SR_NO_SPACE, "the disk is full");
    }
    return status;
}

static int write_transaction(struct flush *flush, struct sr_err *err)
{
    struct sr_lmdb *lmdb = &flush->store->lmdb;
    struct sr_table_digests committed = lmdb->digests;
    int code = mdb_txn_begin(lmdb->env, NULL, 0, &flush->txn);
    if (code != 0) {
        return sr_lmdb_failed(code, "begin", err);
    }
    int status = fill(flush, err);
    if (status == SR_OK) {
        status = commit(flush, err);
    } else {
        mdb_txn_abort(flush->txn);
    }
    sr_subject_files_close(&flush->subject_files);
    /* The salt of a new encryption key is stored by the first transaction that uses it. If that one
     * has failed, the next one must store it again. */
    sr_value_txn_end(lmdb, status == SR_OK);
    if (status != SR_OK) {
        /* The digests were updated in place, and would count the aborted rows again in a retry.
         * Their key must not be written, because views read it. */
        memcpy(lmdb->digests.sums, committed.sums, sizeof(committed.sums));
    }
    return status;
}

static int flush_once(struct flush *flush, struct sr_err *err)
{
    struct sr_store *store = flush->store;

    /* LMDB passes no context to the comparator of encrypted names, so a thread must select its
     * store before it calls LMDB. */
    sr_lmdb_enter(&store->lmdb);
    /* If this transaction may remove versions, new pins wait until it ends. A snapshot that began
     * in between could otherwise lose versions that it needs. */
    flush->may_remove = sr_pin_remove_begin(store);
    int status = write_transaction(flush, err);
    sr_pin_remove_end(store);
    return classify_short_write(store, status, err);
}

/* No other thread uses the store yet, so the buffer is rotated without the mutex. The open calls
 * this if the rebuilt buffer is far above its limit. */
int sr_store_drain_index_buffer(struct sr_store *store, struct sr_err *err)
{
    (void)sr_index_buffer_rotate(store, &store->index_buffer, true); /* releases no table */
    while (store->index_buffer.flushing != NULL) {
        struct flush flush = {.store = store,
                              .state = store->durable,
                              .compaction = store->compaction,
                              .index_buffer = store->index_buffer,
                              .events_max = SR_COMPACTION_BATCH_EVENTS};
        int status = flush_once(&flush, err);
        sr_buf_close(&flush.scratch);
        SR_TRY(status);
        finish_flush(&flush);
        /* Continue with the headers buffered in the meantime. */
        (void)sr_index_buffer_rotate(store, &store->index_buffer, true);
    }
    return SR_OK;
}

int sr_store_write_direct(struct sr_store *store, sr_store_write_cb *write_cb, void *arg,
                          struct sr_err *err)
{
    SR_TRY(sr_store_failure(store, err));
    struct flush flush = {.store = store,
                          .state = store->durable,
                          .compaction = store->compaction,
                          .index_buffer = store->index_buffer,
                          .write_cb = write_cb,
                          .write_arg = arg};
    SR_TRY(flush_once(&flush, err));
    finish_flush(&flush);
    sr_store_refresh(store);
    return SR_OK;
}

/* Write one transaction. @ret_again: the frozen memtable had to wait for the index buffer. */
static int flush_step(struct sr_store *store, bool with_memtable, size_t events_max,
                      bool *ret_again, struct sr_err *err)
{
    struct flush flush = {.store = store,
                          .compaction = store->compaction,
                          .index_buffer = store->index_buffer,
                          .events_max = events_max};
    int64_t limit;

    pthread_mutex_lock(&store->mutex);
    flush.memtable = with_memtable ? store->frozen : NULL;
    flush.state = store->durable;
    pthread_mutex_unlock(&store->mutex);
    /* Flushing the memtable would add its headers to the index buffer. If that is full, this
     * transaction drains it without the memtable, which bounds its memory and the time to rebuild
     * it at startup. */
    *ret_again = flush.memtable != NULL && sr_index_buffer_is_full(store);
    limit = sr_pin_limit(store, store->compaction.target);
    /* Avoid a synced commit that has nothing to write. A lagging index buffer and deferred
     * deletions of index entries get a transaction even without a memtable, or an idle store would
     * never finish them. A compaction that a pin blocks does not count as pending, because the
     * flush thread would keep calling without any progress. */
    if (flush.memtable == NULL &&
        !(with_memtable && (sr_index_buffer_is_lagging(store) || store->entries.has_deferred))) {
        bool is_pending =
            (sr_compaction_has_work(&store->compaction, limit) ||
             sr_compaction_has_purges(&store->compaction, purge_limit_of(store, &flush.state))) &&
            !sr_pin_any_held(store);
        atomic_store(&store->compaction_pending, is_pending);
        if (!is_pending || events_max == 0) {
            return SR_OK;
        }
    }
    if (*ret_again) {
        flush.memtable = NULL;
    }
    int status = flush_once(&flush, err);
    sr_buf_close(&flush.scratch);
    SR_TRY(status);
    finish_flush(&flush);
    return SR_OK;
}

int sr_store_flush(struct sr_store *store, struct sr_err *err)
{
    return sr_store_flush_part(store, true, SR_COMPACTION_BATCH_EVENTS, err);
}

static int flush_steps(struct sr_store *store, bool with_memtable, size_t events_max,
                       struct sr_err *err)
{
    bool again = true;
    while (again) {
        SR_TRY(flush_step(store, with_memtable, events_max, &again, err));
    }
    /* The files with erased encryption keys may be destroyed only now that LMDB no longer lists
     * them. */
    return sr_subject_files_cleanup(store, err);
}

/* @with_memtable and @events_max let the caller run compaction and flushes in separate
 * transactions, so that it can measure and pace the former without delaying the latter. */
int sr_store_flush_part(struct sr_store *store, bool with_memtable, size_t events_max,
                        struct sr_err *err)
{
    /* @err may be NULL, but the store must keep the text of its failure. */
    struct sr_err local;
    SR_TRY(sr_store_failure(store, err));
    int status = flush_steps(store, with_memtable, events_max, &local);
    /* This also runs after an error or an idle call. It is how the store notices that the disk has
     * filled, or has space again. */
    sr_store_refresh(store);
    /* Released memtables leave their pages in a cache. Return those that were not reused. */
    sr_huge_trim();
    if (status == SR_OK) {
        return SR_OK;
    }
    (void)sr_err_prefix(&local, "flush");
    /* A failed write overrides the estimate of the refresh above. sr_store_fail does not fail
     * the store for this status, so the caller can retry. is_database_full also expires the pins
     * that keep compaction from freeing space. */
    if (status == SR_NO_SPACE) {
        atomic_store(&store->has_space, false);
        atomic_store(&store->has_space_for_reads, false);
        atomic_store(&store->is_database_full, true);
    }
    if (err != NULL) {
        *err = local;
    }
    return sr_store_fail(store, &local);
}
