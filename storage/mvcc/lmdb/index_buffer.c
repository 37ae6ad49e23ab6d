/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills the index buffer and writes it to the index. Each flush writes only one batch, so that
 * transactions take similar time.
 *
 * A flush appends records to LMDB's log table, which is cheap. Their headers belong at random
 * positions of the index, where each would dirty a page. So headers collect in the table
 * `filling`. When that is full, it becomes `flushing`, and is written in key order, so that
 * neighbors share a page. Views read both tables.
 *
 * The buffer is not durable. Startup rebuilds it from the records after the revision `indexed`,
 * and must decrypt their values for that. Its limits therefore include the bytes of those
 * values. A key that is too long for LMDB needs further index rows, called links. Flush thread,
 * or while the store opens.
 *
 * The buffer stays empty while a snapshot is staged in the store. Its writer builds the whole index
 * at the end (storage/snapshot/writer_index.c), and no key can be found until then.
 */
#include "storage/mvcc/lmdb/index_buffer.h"

#include "base/check.h"
#include "proto/budgets.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/lmdb/index_row.h"
#include "storage/mvcc/store_internal.h"

/* How many leaf pages of the index one transaction should change at most. LMDB holds them in memory
 * until the commit, which takes 8 MiB with pages of 4 KiB. */
#define BATCH_LEAVES ((size_t)2048)

/* A relaxed load suffices, because this thread fills the two tables itself, and a memtable that it
 * flushes no longer changes. */
static size_t entries_of(const struct sr_memtable *memtable)
{
    return atomic_load_explicit(&memtable->entries, memory_order_relaxed);
}

/* Returns what an entry counts toward SR_INDEX_BUFFER_VALUE_BYTES_MAX. Long keys count several
 * times, because the entry limit bounds neither their memory nor the pages that their links
 * dirty. */
static size_t cost_of(size_t key_size, const struct sr_version *version)
{
    return version->value_size + version->author_size +
           (key_size > SR_SHORT_NAME_BYTES_MAX ? 4 * key_size : 0);
}

/* ---- Open ---- */

static int load_headers(struct sr_store *store, struct sr_event_reader *reader, struct sr_err *err)
{
    int64_t last = store->durable.revision;
    int64_t revision = store->index_buffer.indexed + 1;
    struct sr_event event;
    uint32_t sub = 0;

    /* A snapshot writer stores its position, and sets the applied index only at its end. */
    if (store->durable.applied_index == 0) {
        size_t size = 0;
        int status = sr_meta_plaintext_size(&store->lmdb, mdb_cursor_txn(reader->cursor),
                                            "incoming", &size, err);
        if (status != SR_NOT_FOUND) {
            return status;
        }
    }
    for (;;) {
        int status = sr_event_read(reader, revision, sub, &event, err);
        if (status != SR_OK) {
            return status == SR_NOT_FOUND ? SR_OK : status;
        }
        revision = event.version.mod_revision;
        sub = event.version.sub + 1;
        /* Records and the state are committed together, so no crash can leave a later record. */
        if (revision > last) {
            return sr_err_set(err, SR_CORRUPT, "log: revision %lld is beyond the last one, %lld",
                              (long long)revision, (long long)last);
        }
        sr_memtable_add_header(store->index_buffer.filling, event.key, &event.version);
        store->index_buffer.filling_value_bytes += cost_of(event.key.size, &event.version);
    }
}

int sr_index_buffer_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    sr_check(store->index_buffer.filling == NULL); /* only once */
    struct sr_event_reader reader = {.decryptor = &store->decryptor};
    int status = mdb_cursor_open(txn, store->lmdb.log, &reader.cursor);

    if (status != 0) {
        return sr_lmdb_failed(status, "read log", err);
    }
    /* All headers go into this table, whatever its limits, because views would not find a version
     * that was left out. After an error, sr_index_buffer_close releases it. */
    store->index_buffer.filling = sr_memtable_new(store->hash_key);
    store->index_buffer.rebuilt = store->durable.revision;
    status = load_headers(store, &reader, err);
    mdb_cursor_close(reader.cursor);
    sr_event_reader_close(&reader);
    return status;
}

void sr_index_buffer_close(struct sr_index_buffer *index_buffer)
{
    sr_memtable_unref(index_buffer->filling);
    sr_memtable_unref(index_buffer->flushing);
    *index_buffer = (struct sr_index_buffer){0};
}

/* ---- Buffering ---- */

/* Whether `filling` should be written. The second limit is twice the budget of a memtable, and
 * applies only on a node with little memory. Elsewhere sr_budget_cap returns its argument, which is
 * halved so that the product cannot overflow. */
static bool at_limit(const struct sr_store *store)
{
    const struct sr_index_buffer *index_buffer = &store->index_buffer;

    return entries_of(index_buffer->filling) >= store->options.index_buffer_entries_max ||
           atomic_load(&index_buffer->filling->bytes) >=
               sr_budget_cap(SR_BUDGET_MEMTABLE, SIZE_MAX / 2) * 2 ||
           index_buffer->filling_value_bytes >= SR_INDEX_BUFFER_VALUE_BYTES_MAX;
}

/* While this holds, the next memtable waits, which bounds the buffer's memory and the time to
 * rebuild it. Without a `flushing` table there is no need to wait, because the next rotation
 * replaces `filling`. */
bool sr_index_buffer_is_full(const struct sr_store *store)
{
    return store->index_buffer.flushing != NULL && at_limit(store);
}

bool sr_index_buffer_is_lagging(const struct sr_store *store)
{
    const struct sr_index_buffer *index_buffer = &store->index_buffer;

    /* Writing should stay one and a half times as fast as filling. If `filling` became full
     * first, memtables would wait, and with them all writes. A small index needs no extra
     * batches, because each batch covers many entries per page. */
    return index_buffer->flushing != NULL && store->idx_leaves > BATCH_LEAVES &&
           index_buffer->flushed < entries_of(index_buffer->filling) / 2 * 3;
}

void sr_index_buffer_fill(struct sr_store *store, const struct sr_memtable *memtable)
{
    const struct sr_memtable_entry *entry = sr_memtable_log(memtable, 0, 0);

    if (memtable->state.applied_index == 0 && store->incoming.size > 0) {
        return; /* a snapshot is being staged */
    }
    sr_memtable_add_headers(store->index_buffer.filling, memtable);
    for (; entry != NULL; entry = sr_memtable_log_next(entry)) {
        store->index_buffer.filling_value_bytes += cost_of(entry->key_size, &entry->version);
    }
}

size_t sr_index_buffer_count(const struct sr_index_buffer *index_buffer)
{
    size_t count = entries_of(index_buffer->filling);

    /* Written entries stay in `flushing` until the whole table is released, but the index already
     * counts them. */
    if (index_buffer->flushing != NULL) {
        count += entries_of(index_buffer->flushing) - index_buffer->flushed;
    }
    return count;
}

/* ---- Flush ---- */

static int put_header(struct sr_store *store, MDB_cursor *cursor, struct sr_buf *scratch,
                      const struct sr_memtable_entry *entry, struct sr_err *err)
{
    /* Each version is written once. If it is there already, the applied index cannot be trusted.
     * The exception is a version that startup has rebuilt. The position within `flushing` is not
     * stored, so the batches that were committed before a restart are written again. */
    unsigned flags =
        entry->version.mod_revision <= store->index_buffer.rebuilt ? 0 : MDB_NOOVERWRITE;
    return sr_index_row_put(&store->lmdb, cursor, sr_memtable_key(entry), &entry->version, flags,
                            scratch, err);
}

/* Returns how many entries of @flushing to write with @memtable, so that it is drained before
 * `filling` reaches about half of its limit on entries or on value bytes. */
static size_t proportional_batch(const struct sr_memtable *flushing,
                                 const struct sr_memtable *memtable)
{
    size_t by_bytes =
        entries_of(flushing) * atomic_load(&memtable->bytes) / SR_INDEX_BUFFER_VALUE_BYTES_MAX;

    return 2 * (entries_of(memtable) > by_bytes ? entries_of(memtable) : by_bytes);
}

/* Returns a batch size that dirties about BATCH_LEAVES leaf pages, assuming one page per entry
 * until there are more entries than pages. A batch is at most about a quarter of the buffer's
 * limit. When written with a memtable, it is proportional to that memtable, so that a few puts do
 * not wait for a large backlog. A memtable without entries is exempt, because its batch could be
 * empty. */
static size_t batch_entries(const struct sr_store *store, const struct sr_memtable *flushing,
                            const struct sr_memtable *memtable)
{
    size_t leaves = store->idx_leaves;
    size_t entries = entries_of(flushing);
    size_t batch = BATCH_LEAVES * (entries > leaves && leaves > 0 ? entries / leaves : 1);
    /* Adding 1 keeps a batch from being empty if the limit is below 4. */
    size_t max_entries = store->options.index_buffer_entries_max / 4 + 1;

    if (memtable != NULL && entries_of(memtable) > 0 &&
        proportional_batch(flushing, memtable) < max_entries) {
        max_entries = proportional_batch(flushing, memtable);
    }
    return batch < max_entries ? batch : max_entries;
}

/* LMDB splits a page near the middle, unless the new key is its last. So a run of ascending names
 * that sort before an existing row of their leaf would leave a series of half-empty pages. Three of
 * five go first, and the others then fill those pages to five sixths. Both rounds walk the same
 * entries: the first writes positions 0, 2, and 4 of each five, and the second writes 1 and 3. */
static int put_batch(struct sr_store *store, MDB_cursor *cursor, struct sr_index_buffer *after,
                     size_t max_entries, struct sr_err *err)
{
    const struct sr_memtable_entry *first = after->next;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    size_t count = 0;

    for (size_t round = 0; round < 2; round++) {
        struct sr_memtable_cursor later;
        /* The cursor starts after the key of `first`, whose remaining versions are reached through
         * `older`. The previous batch may have stopped among them. */
        sr_memtable_seek(&later, after->flushing, sr_memtable_key(first), true);
        after->next = first;
        size_t links = 0; /* each changes a random leaf */
        for (count = 0; count < max_entries && links < BATCH_LEAVES && after->next != NULL;
             count++) {
            const struct sr_memtable_entry *entry = after->next;
            links += entry->key_size / (SR_SHORT_NAME_BYTES_MAX + 1);
            /* This is the order of the index: all versions of a key, newest first, and then the
             * next key. */
            after->next = entry->older != NULL ? entry->older : sr_memtable_next(&later, INT64_MAX);
            sr_memtable_prefetch(after->next);
            if (count % 5 % 2 != round) {
                continue;
            }
            SR_TRY(put_header(store, cursor, &scratch, entry, err));
        }
    }
    after->flushed += count;
    return SR_OK;
}

int sr_index_buffer_flush(struct sr_store *store, MDB_txn *txn, const struct sr_memtable *memtable,
                          struct sr_index_buffer *after, struct sr_err *err)
{
    sr_check(after != &store->index_buffer); /* a copy: the transaction may fail */
    MDB_cursor *cursor;
    int status;

    if (after->flushing == NULL) {
        return SR_OK;
    }
    status = mdb_cursor_open(txn, store->lmdb.idx, &cursor);
    if (status != 0) {
        return sr_lmdb_failed(status, "write index", err);
    }
    status = put_batch(store, cursor, after, batch_entries(store, after->flushing, memtable), err);
    mdb_cursor_close(cursor);
    SR_TRY(status);
    /* Batches go by key, so no revision is known to be complete before the last one. */
    if (after->next == NULL) {
        /* A version that the walk has missed would vanish from the index. */
        sr_check(after->flushed == entries_of(after->flushing));
        after->indexed = after->flushing->state.revision;
    }
    return SR_OK;
}

struct sr_memtable *sr_index_buffer_rotate(struct sr_store *store,
                                           const struct sr_index_buffer *after, bool force)
{
    struct sr_index_buffer *index_buffer = &store->index_buffer;
    struct sr_memtable *done = NULL;

    sr_check(after->flushing == index_buffer->flushing && after->indexed >= index_buffer->indexed);
    index_buffer->next = after->next;
    index_buffer->flushed = after->flushed;
    index_buffer->indexed = after->indexed;
    if (index_buffer->flushing != NULL && index_buffer->next == NULL) {
        /* The caller releases this table after unlocking the store, because wiping it takes too
         * long to do under the mutex. */
        done = index_buffer->flushing;
        index_buffer->flushing = NULL;
    }
    /* Compaction sets @force, because it can proceed only as far as the index is complete.
     * Otherwise a table waits until it is full, so that more headers share each dirtied page. */
    if (index_buffer->flushing != NULL || (!force && !at_limit(store))) {
        return done;
    }
    /* Nothing is buffered, so the index is complete. Recording that lets a waiting compaction
     * proceed. */
    if (entries_of(index_buffer->filling) == 0) {
        index_buffer->indexed = store->durable.revision;
        return done;
    }
    index_buffer->flushing = index_buffer->filling;
    /* This revision becomes `indexed` once the table is written. The table has all unindexed
     * headers up to it, because the caller has already added those of the committed memtable. */
    index_buffer->flushing->state = store->durable;
    struct sr_memtable_cursor all;
    sr_memtable_seek(&all, index_buffer->flushing, (struct sr_bytes){0}, false);
    index_buffer->next = sr_memtable_next(&all, INT64_MAX);
    index_buffer->flushed = 0;
    index_buffer->filling = sr_memtable_new(store->hash_key);
    index_buffer->filling_value_bytes = 0;
    return done;
}
