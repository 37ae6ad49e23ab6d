/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one batch of a scrub, the background check of the database for corruption. A batch begins
 * a read transaction, checks the next pages of one table with our own page reader, and
 * authenticates their rows. LMDB trusts its pages and can crash on a corrupt one, so pages are
 * checked before LMDB reads their rows. The position advances only if the whole batch succeeds.
 *
 * Each version has a record in the table `log`, and after a delay a header in the table `idx`. A
 * stale copy of a page is authentic by itself, but makes the two differ. Looking up each version
 * in the other table would cause random reads, so keyed hashes of the versions are summed
 * instead. One running balance tests two equalities, and must end at 0:
 *
 *    1. It starts as the stored digest of the log (table_digest.h), and each record up to the
 *       revision of the pass is subtracted.
 *    2. Each header up to the indexed revision is added, and each record up to there is
 *       subtracted again.
 */
#include "storage/mvcc/scrub.h"

#include "base/check.h"
#include "base/clock.h"
#include "storage/mvcc/audit/audit_index.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/index/block.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/lmdb/pages_live.h"
#include "storage/mvcc/store_internal.h"

/* Bounds a batch on a slow disk. While its transaction is open, LMDB cannot reuse freed pages. */
#define STEP_NS               UINT64_C(100000000)
#define FULL_SCRUB_STEP_BYTES (UINT64_C(16) << 20)

struct batch {
    const struct sr_lmdb *lmdb;
    struct sr_scrub after; /* the position, if this batch succeeds */
    struct sr_live_pages pages;
    struct sr_decryptor decryptor;
    uint64_t limit_bytes;
    uint64_t deadline_ns;
    uint64_t entries;
    int64_t indexed; /* the transaction sees all versions up to here in the index */
    bool has_audit;  /* the transaction sees its table */
    struct sr_audit_span audit;
    struct sr_table_digests digests;
    uint64_t audit_checked; /* the last entry in the checked pages */
    struct sr_buf
        events; /* positions of the events in the checked pages, SR_LOG_EVENT_BYTES each */
};

/* Returns the hash of @version, or 0 if it is after @revision or this pass compares no sums. The
 * link of a long key has the revision INT64_MAX, and so never counts. It has no record that would
 * balance it. */
static uint64_t digest_of(const struct batch *batch, const struct sr_version *version,
                          int64_t revision)
{
    return batch->after.indexed == 0 || version->mod_revision > revision
               ? 0
               : sr_table_digest_version(&batch->digests, version->mod_revision, version->sub);
}

/* ---- Entries ---- */

/* Stops the batch before @key once its budget is spent, after at least one entry. Without that
 * minimum, a pass on a slow disk might never advance. */
static int visit_any(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct batch *batch = arg;

    (void)value;
    (void)err;
    if (batch->entries++ == 0 || (batch->pages.file.read_bytes < batch->limit_bytes &&
                                  sr_clock_monotonic_ns() < batch->deadline_ns)) {
        return SR_OK;
    }
    /* A corrupt file cannot fail this check, because the walk has rejected longer keys. */
    sr_check(key.size <= sizeof(batch->after.key));
    memcpy(batch->after.key, key.data, key.size);
    batch->after.key_size = (uint32_t)key.size;
    return SR_AGAIN;
}

/* Encrypted names are not stored in the order of their bytes, so a bytewise comparison would report
 * an intact table as corrupt. */
static int compare_names(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    const struct batch *batch = arg;

    return sr_name_compare(batch->lmdb->codec, a.data, a.size, b.data, b.size);
}

static int visit_header(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct batch *batch = arg;
    struct sr_version version;
    SR_TRY(visit_any(batch, key, value, err));
    SR_TRY(sr_idx_entry_decrypt(&batch->decryptor, batch->pages.txn, sr_lmdb_val(key),
                                sr_lmdb_val(value), &version, err));
    batch->after.balance += digest_of(batch, &version, batch->after.indexed);
    return SR_OK;
}

/* Only records the event, because LMDB may read it only after the pages of all its chunks, and of
 * the next entry, are checked. A batch therefore never stops within an event. */
static int visit_chunk(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct batch *batch = arg;
    struct sr_buf *events = &batch->events;

    if (key.size < SR_LOG_EVENT_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "invalid key size %zu", key.size);
    }
    if (events->size > 0 && memcmp(events->data + events->size - SR_LOG_EVENT_BYTES, key.data,
                                   SR_LOG_EVENT_BYTES) == 0) {
        return SR_OK;
    }
    SR_TRY(visit_any(batch, key, value, err));
    sr_buf_append(events, key.data, SR_LOG_EVENT_BYTES);
    return SR_OK;
}

/* Authenticates the recorded events. @ret_last is the revision of the last one, if any. */
static int read_events(struct batch *batch, int64_t *ret_last, struct sr_err *err)
{
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    int code = mdb_cursor_open(batch->pages.txn, batch->lmdb->log, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "read log", err);
    }
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader reader = {.decryptor = &batch->decryptor, .cursor = cursor};
    struct sr_event event;
    for (size_t at = 0; at < batch->events.size; at += SR_LOG_EVENT_BYTES) {
        int64_t revision = (int64_t)sr_get_u64(batch->events.data + at);
        uint32_t sub = sr_get_u32(batch->events.data + at + 8);
        int status = sr_event_read(&reader, revision, sub, &event, err);
        /* The walk has seen this event in a page. If LMDB's search misses it, so would a reader. */
        if (status == SR_NOT_FOUND || (status == SR_OK && (event.version.mod_revision != revision ||
                                                           event.version.sub != sub))) {
            return sr_err_set(err, SR_CORRUPT, "log: revision %lld is out of order",
                              (long long)revision);
        }
        SR_TRY(status);
        batch->after.balance -= digest_of(batch, &event.version, batch->after.indexed) +
                                digest_of(batch, &event.version, batch->after.revision);
        *ret_last = revision;
        /* The links of a long key are index rows that are written with its header. A record that
         * is not indexed yet may still lack them. */
        if (revision <= batch->indexed) {
            SR_TRY(sr_links_verify(batch->lmdb, batch->pages.txn, reader.fields.links, err));
        }
    }
    return SR_OK;
}

static int visit_index_row(void *arg, struct sr_bytes key, struct sr_bytes value,
                           struct sr_err *err)
{
    struct batch *batch = arg;
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    SR_TRY(visit_any(batch, key, value, err));
    return sr_audit_index_decrypt(&batch->decryptor, batch->pages.txn, key, value, &plain, err);
}

static int visit_entry(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct batch *batch = arg;
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    SR_TRY(visit_any(batch, key, value, err));
    return sr_block_decrypt(&batch->decryptor, batch->pages.txn, sr_lmdb_val(key),
                            sr_lmdb_val(value), &plain, err);
}

static int visit_control_row(void *arg, struct sr_bytes key, struct sr_bytes value,
                             struct sr_err *err)
{
    struct batch *batch = arg;
    SR_AUTO(sr_buf_wipe) struct sr_buf plain = {0};
    SR_TRY(visit_any(batch, key, value, err));
    return sr_control_decrypt(&batch->decryptor, batch->pages.txn, key, value, &plain, err);
}

/* A row of the audit log is a block, whose key is the number of its last entry. This only notes
 * how far the pages are checked; read_blocks then verifies the hash chain. */
static int visit_block(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct batch *batch = arg;
    int status = visit_any(batch, key, value, err);
    if (status == SR_OK && key.size == 8) {
        batch->audit_checked = sr_get_u64(key.data);
    } else if (status == SR_AGAIN && key.size == 8) {
        /* Resume at the first unchecked entry. @key is the last entry of its block, and starting
         * the chain there would miss a gap before that block. */
        sr_put_u64(batch->after.key, batch->audit_checked + 1);
    }
    return status;
}

/* Verifies the audit chain through the checked pages, starting at @from. After the last page it
 * must be at its head. */
static int read_blocks(struct batch *batch, struct sr_bytes from, bool is_last, struct sr_err *err)
{
    const struct sr_audit_span *span = &batch->audit;
    SR_AUTO(sr_audit_cursor_close)
    struct sr_audit_cursor cursor = {
        .span = *span, .decryptor = &batch->decryptor, .txn = batch->pages.txn, .has_table = true};
    struct sr_audit_block block;
    uint64_t first = from.size == 8 ? sr_get_u64(from.data) : 0;
    /* Blocks and the head are committed together, so no crash can leave a block after the head. */
    if (batch->audit_checked > span->head.number) {
        (void)sr_audit_corrupt(
            err, span->head.number + 1,
            "replayed, or the head was rolled back: blocks exist after the head");
        return sr_err_prefix(err, "audit log");
    }
    /* The blocks up to the base are pruned, even if their rows have not been deleted yet. */
    SR_TRY(sr_audit_seek(&cursor, first > span->base.number ? first - 1 : span->base.number, err));
    while (cursor.at.number < (is_last ? span->head.number : batch->audit_checked)) {
        SR_TRY(sr_audit_next(&cursor, &block, err));
    }
    return SR_OK;
}

/* ---- Tables ---- */

/* The index is checked first, because corruption there most easily hides a key. Every batch checks
 * `meta` and `epoch`. Of the tables with visit_any, only the pages are checked; startup compares
 * their rows with their digests. */
static const struct table {
    const char *name;
    struct sr_pages_visitor visitor;
} tables[] = {
    {"idx", {.compare = compare_names, .entry = visit_header}},
    {"log", {.compare = sr_page_compare_bytes, .entry = visit_chunk}},
    {"entries", {.compare = compare_names, .entry = visit_entry}},
    {"attached", {.compare = sr_page_compare_bytes, .entry = visit_any}},
    {"lease", {.compare = sr_page_compare_bytes, .entry = visit_any}},
    {"request", {.compare = sr_page_compare_bytes, .entry = visit_any}},
    {"control", {.compare = sr_page_compare_bytes, .entry = visit_control_row}},
    {"audit_index", {.compare = sr_page_compare_bytes, .entry = visit_index_row}},
    {"audit", {.compare = sr_page_compare_bytes, .entry = visit_block}},
};
#define TABLES (sizeof(tables) / sizeof(tables[0]))

/* Reads the state that this transaction sees, because the one in memory may be ahead of it. The
 * first batch fixes the revisions of the pass. Up to those, only compaction changes the index and
 * the log, so sums from different transactions can be combined unless it has run. */
static int load_state(struct batch *batch, struct sr_err *err)
{
    struct sr_scrub *scrub = &batch->after;
    struct sr_compaction compaction;
    struct sr_state state;
    int64_t indexed = 0;
    SR_TRY(sr_state_read(&batch->decryptor, batch->pages.txn, &state, &compaction, &indexed,
                         &batch->digests, err));
    batch->audit = state.audit;
    batch->indexed = indexed;
    uint64_t now = compaction.batches;
    if (scrub->table == 0 && scrub->key_size == 0) {
        *scrub = (struct sr_scrub){.revision = state.revision,
                                   .indexed = indexed,
                                   .compaction = now,
                                   .balance = batch->digests.sums[SR_DIGEST_LOG]};
    } else if (now != scrub->compaction || indexed < scrub->indexed) {
        /* A version may have been added to the balance and then removed before it was subtracted,
         * which would look like corruption. The indexed revision of one database never falls, so a
         * lower one means that the saved position does not belong to this file. The rest of the
         * pass still checks pages and rows. */
        scrub->indexed = 0;
        scrub->balance = 0;
    }
    return SR_OK;
}

static int walk_table(struct batch *batch, const struct sr_scrub *from, struct sr_err *err)
{
    const struct table *table = &tables[from->table];
    struct sr_pages_visitor visitor = table->visitor;
    struct sr_page_file *file = &batch->pages.file;
    uint64_t before_bytes = file->read_bytes;
    int64_t last = 0;

    visitor.arg = batch;
    visitor.from = (struct sr_bytes){from->key, from->key_size};
    int walked = sr_page_tree_walk(file, &batch->pages.tree, &visitor, table->name, err);
    if (walked != SR_OK && walked != SR_AGAIN) {
        return walked;
    }
    int status = batch->events.size > 0 ? read_events(batch, &last, err) : SR_OK;
    if (visitor.entry == visit_block && batch->has_audit) {
        status = read_blocks(batch, visitor.from, walked == SR_OK, err);
    }
    batch->after.done_bytes += file->read_bytes - before_bytes;
    /* The log may grow faster than it is checked, so stop at the pass's starting revision. */
    if (walked == SR_OK || last > batch->after.revision) {
        batch->after.table++;
        batch->after.key_size = 0;
    }
    return status;
}

/* Each batch reads the free list first. If that is long, the batch does an equal amount of real
 * work, or a pass would barely advance. */
static void set_budget(struct batch *batch, uint64_t bytes_max, uint64_t start_ns)
{
    uint64_t spent_bytes = batch->pages.file.read_bytes;
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t spent_ns = now_ns - start_ns;

    batch->limit_bytes = spent_bytes + (spent_bytes > bytes_max ? spent_bytes : bytes_max);
    batch->deadline_ns = now_ns + (spent_ns > STEP_NS ? spent_ns : STEP_NS);
}

static int check_batch(struct sr_scrub *scrub, uint64_t bytes_max, struct batch *batch,
                       struct sr_err *err)
{
    uint64_t start_ns = sr_clock_monotonic_ns();
    SR_TRY(sr_live_pages_begin(&batch->pages, batch->lmdb, tables[scrub->table].name, err));

    sr_decryptor_init(&batch->decryptor, batch->lmdb);
    /* The batch evicts the pages that it has brought into the page cache. Pages that were read
     * ahead would look cached, stay, and displace the data that clients use. */
    batch->decryptor.log_ahead.is_disabled = true;
    set_budget(batch, bytes_max, start_ns);
    SR_TRY(load_state(batch, err));
    SR_TRY(walk_table(batch, scrub, err));
    if (batch->after.table == TABLES && batch->after.balance != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "index and log do not contain the versions that were written");
    }
    return SR_OK;
}

int sr_scrub_step(struct sr_store *store, struct sr_scrub *scrub, uint64_t bytes_max,
                  uint64_t *ret_bytes, struct sr_err *err)
{
    sr_check(scrub->key_size <= sizeof(scrub->key));
    /* The position of a completed pass starts the next one. */
    if (scrub->table >= TABLES) {
        *scrub = (struct sr_scrub){0};
    }
    /* has_audit is read before the transaction begins, which cannot use a table created later. */
    struct batch batch = {
        .lmdb = &store->lmdb, .after = *scrub, .has_audit = atomic_load(&store->lmdb.has_audit)};
    int status = check_batch(scrub, bytes_max, &batch, err);
    *ret_bytes = batch.pages.file.read_bytes;
    sr_buf_close(&batch.events);
    sr_decryptor_close(&batch.decryptor);
    sr_live_pages_end(&batch.pages);
    if (status != SR_OK) {
        (void)sr_err_prefix(err, "scrub of %s/data.mdb", store->dir);
        /* SR_LIMIT, as after a concurrent commit, does not fail the store. It shows nothing about
         * the data. The position is unchanged, so the caller can repeat the batch. */
        return sr_store_fail(store, err);
    }
    *scrub = batch.after;
    return scrub->table == TABLES ? SR_OK : SR_AGAIN;
}

/* Startup runs this after the node has detected corruption or crashed, before it serves any
 * data. */
int sr_scrub_all(struct sr_store *store, struct sr_err *err)
{
    struct sr_scrub scrub = {0};
    uint64_t bytes = 0;
    int status = SR_AGAIN;

    while (status == SR_AGAIN) {
        status = sr_scrub_step(store, &scrub, FULL_SCRUB_STEP_BYTES, &bytes, err);
    }
    return status;
}

void sr_scrub_update_metrics(struct sr_store *store, const struct sr_scrub *scrub, uint64_t bytes,
                             uint64_t completed_ms)
{
    struct sr_store_metrics *metrics = &store->metrics;
    uint64_t percent = 100;

    if (scrub != NULL) {
        percent = 100 * scrub->done_bytes / ((uint64_t)sr_gauge_read(&metrics->in_use_bytes) + 1);
        /* The size changes during a pass, and 100 means that none is running. */
        percent = percent < 99 ? percent : 99;
    }
    sr_count(&metrics->scrub_bytes, bytes);
    sr_gauge_set(&metrics->scrub_percent, (int64_t)percent);
    sr_gauge_set(&metrics->scrub_completed_s, (int64_t)(completed_ms / 1000));
}
