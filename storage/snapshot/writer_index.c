/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the index by key (the table `idx`) of a staged state. Versions arrive in the order of
 * their revisions, which is random in that table. The index buffer of a running store would rewrite
 * most of its pages each time it fills. Nothing reads a staged state before it is complete, so its
 * headers are sorted instead, and each page is written once (decision 0291).
 *
 * 1. Each flush passes its headers to an external sorter.
 * 2. After the last one, they are appended to the table in order.
 *
 * The sorter survives neither the process nor a full disk. Without it, step 2 first collects the
 * headers from the log table. The stored state counts no version as indexed until the flush that
 * completes it, so an interrupted build is simply dropped and repeated.
 *
 *    an item's key    whether the name is long u8, the name
 *    its value        the inverted revision u64, so that the newest comes first; the header
 *
 * The rows of long names are not in the order of those names (name_cipher.h), and cannot be
 * appended. They come last, so that all others can.
 */
#include "storage/mvcc/flush.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/lmdb/index_row.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/sort/sorter.h"

/* The sorter gets as much memory as this many memtables. */
#define SORTER_MEMTABLES 2
/* About what a row takes beyond its name. */
#define ROW_OVERHEAD_BYTES 80

/* ---- Collecting ---- */

static void open_sorter(struct sr_snapshot_writer *writer)
{
    writer->headers = sr_sorter_new(&(struct sr_sorter_options){
        .dir = writer->dir,
        .disk_reserve_bytes = writer->options.disk_reserve_bytes,
        .memory_bytes = SORTER_MEMTABLES * writer->store->options.memtable_bytes_max,
        .proceed = sr_snapshot_writer_proceed,
        .arg = writer});
}

static int add_header(struct sr_sorter *sorter, struct sr_bytes name,
                      const struct sr_version *version, struct sr_buf *scratch, struct sr_err *err)
{
    uint8_t value[8 + SR_ANY_HEADER_BYTES];

    sr_buf_clear(scratch);
    sr_buf_append_u8(scratch, name.size > SR_SHORT_NAME_BYTES_MAX);
    sr_buf_append(scratch, name.data, name.size);
    sr_put_u64(value, ~(uint64_t)version->mod_revision);
    size_t size = 8 + sr_header_pack_index(value + 8, version);
    return sr_sorter_add(sorter, 0, sr_buf_bytes(scratch), (struct sr_bytes){value, size}, err);
}

int sr_snapshot_writer_collect(struct sr_snapshot_writer *writer,
                               const struct sr_memtable *memtable, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    const struct sr_memtable_entry *entry = sr_memtable_log(memtable, 0, 0);
    int status = SR_OK;

    /* Only a sorter that starts with the first flush gets all headers. */
    if (writer->headers == NULL && writer->durable.chunk == 0) {
        open_sorter(writer);
    }
    while (writer->headers != NULL && entry != NULL) {
        status =
            add_header(writer->headers, sr_memtable_key(entry), &entry->version, &scratch, err);
        if (status != SR_OK) {
            sr_sorter_free(SR_TAKE(writer->headers));
        }
        entry = sr_memtable_log_next(entry);
    }
    /* The flush has succeeded, and must not be repeated. The next one reports the full disk. */
    return status == SR_NO_SPACE ? SR_OK : status;
}

static int check_canceled(struct sr_snapshot_writer *writer, size_t bytes, struct sr_err *err)
{
    return sr_snapshot_writer_proceed(writer, bytes) ? SR_OK
                                                     : sr_err_set(err, SR_CLOSED, "canceled");
}

/* One view suffices, because nothing writes to the store meanwhile. */
static int collect_from_log(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(writer->store, &view, err));
    SR_AUTO(sr_event_reader_close)
    struct sr_event_reader events = {.decryptor = &view->decryptor, .cursor = view->log};
    struct sr_event event;

    open_sorter(writer);
    int status = sr_event_read(&events, 0, 0, &event, err);
    while (status == SR_OK) {
        SR_TRY(add_header(writer->headers, event.key, &event.version, &scratch, err));
        SR_TRY(check_canceled(writer, event.key.size + event.value.size, err));
        status =
            sr_event_read(&events, event.version.mod_revision, event.version.sub + 1, &event, err);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* ---- Loading ---- */

struct load {
    struct sr_snapshot_writer *writer;
    uint64_t rows; /* written so far */
    uint64_t total;
    size_t batch_bytes; /* about what the current transaction has changed */
};

static int put_next_row(struct load *load, MDB_cursor *cursor, struct sr_buf *scratch,
                        struct sr_err *err)
{
    struct sr_lmdb *lmdb = &load->writer->store->lmdb;
    struct sr_bytes key;
    struct sr_bytes value;
    SR_TRY(sr_sorter_next(load->writer->headers, &key, &value, err));

    struct sr_bytes name = {key.data + 1, key.size - 1};
    struct sr_version version = {.mod_revision = (int64_t)~sr_get_u64(value.data)};
    unsigned flags = name.size > SR_SHORT_NAME_BYTES_MAX ? MDB_NOOVERWRITE : MDB_APPEND;
    uint64_t old_links = lmdb->digests.sums[SR_DIGEST_LINK_COUNT];
    SR_TRY(
        sr_header_unpack_index((struct sr_bytes){value.data + 8, value.size - 8}, &version, err));
    SR_TRY(sr_index_row_put(lmdb, cursor, name, &version, flags, scratch, err));
    /* Each new link changes a random leaf. Counting those that the name shares with the previous
     * one would throttle a rotation for writes that it does not make. */
    uint64_t new_links = lmdb->digests.sums[SR_DIGEST_LINK_COUNT] - old_links;
    load->rows++;
    load->batch_bytes += name.size + ROW_OVERHEAD_BYTES + new_links * lmdb->page_bytes;
    return SR_OK;
}

/* Removes the rows of an interrupted build. */
static int clear_index(struct sr_lmdb *lmdb, MDB_txn *txn, struct sr_err *err)
{
    int code = mdb_drop(txn, lmdb->idx, 0);

    lmdb->digests.sums[SR_DIGEST_LINKS] = 0;
    lmdb->digests.sums[SR_DIGEST_LINK_COUNT] = 0;
    return code == 0 ? SR_OK : sr_lmdb_failed(code, "clear index", err);
}

static int put_batch(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct load *load = arg;
    struct sr_store *store = load->writer->store;
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;

    if (load->rows == 0) {
        SR_TRY(clear_index(&store->lmdb, txn, err));
    }
    int code = mdb_cursor_open(txn, store->lmdb.idx, &cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "write index", err);
    }
    /* A transaction changes at least one page, so a smaller one would save nothing. */
    size_t bytes_max = store->options.memtable_bytes_max + store->lmdb.page_bytes;
    for (load->batch_bytes = 0; load->rows < load->total && load->batch_bytes < bytes_max;) {
        SR_TRY(put_next_row(load, cursor, &scratch, err));
    }
    return SR_OK;
}

static int load_index(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    sr_staging_report(&writer->progress, SR_STAGING_KEY_INDEX, 0, 1);
    if (writer->headers == NULL) {
        SR_TRY(collect_from_log(writer, err));
    }
    struct load load = {.writer = writer, .total = sr_sorter_count(writer->headers)};
    SR_TRY(sr_sorter_finish(writer->headers, err));
    while (load.rows < load.total) {
        SR_TRY(sr_snapshot_writer_check_space(writer, err));
        SR_TRY(sr_store_write_direct(writer->store, put_batch, &load, err));
        SR_TRY(sr_snapshot_writer_write_behind(writer, err));
        SR_TRY(check_canceled(writer, load.batch_bytes, err));
        sr_staging_report(&writer->progress, SR_STAGING_KEY_INDEX, load.rows, load.total);
    }
    return SR_OK;
}

int sr_snapshot_writer_build_index(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct sr_store *store = writer->store;

    SR_TRY(sr_snapshot_writer_flush(writer, false, err)); /* finish a flush that ran out of space */
    /* An earlier call has built the index, and the state has been set since. */
    if (store->apply.applied_index != 0) {
        return SR_OK;
    }
    /* A freeze can be forced only if the applied index differs from this, and that stays 0. */
    store->frozen_index = UINT64_MAX;
    SR_TRY(sr_snapshot_writer_flush(writer, true, err));
    int status = load_index(writer, err);
    sr_sorter_free(SR_TAKE(writer->headers));
    return status;
}
