/* SPDX-License-Identifier: Apache-2.0
 *
 * A scan merges ordered sources: the memtables of the view, newest first, and LMDB. Each source
 * offers its next key, with the newest version at or below the revision. If several offer the same
 * key, the first source wins, as an older source never has a newer version.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/scan_lmdb.h"

/* A memtable as a source. */
struct table {
    struct sr_memtable_cursor cursor;
    const struct sr_memtable_entry *entry; /* NULL: at its end */
};

struct sr_scan {
    struct sr_view *view;
    const struct sr_interval *interval;
    int64_t revision;
    struct table tables[SR_TABLES];
    struct sr_lmdb_scan lmdb;
    struct sr_bytes key; /* the key returned last, which the next call passes; in key_bytes */
    bool started;
    struct sr_buf key_bytes;
};

static bool is_single(const struct sr_interval *interval)
{
    return interval->end.size == 0;
}

static bool is_open_ended(const struct sr_interval *interval)
{
    return interval->end.size == 1 && interval->end.data[0] == 0;
}

/* Whether @key is before the end of the interval. It is known to be at or after the beginning. */
static bool before_end(const struct sr_interval *interval, struct sr_bytes key)
{
    if (is_single(interval)) {
        return sr_bytes_equal(key, interval->begin);
    }
    return is_open_ended(interval) || sr_bytes_compare(key, interval->end) < 0;
}

bool sr_interval_contains(const struct sr_interval *interval, struct sr_bytes key)
{
    return sr_bytes_compare(key, interval->begin) >= 0 && before_end(interval, key);
}

int sr_scan_open(struct sr_view *view, const struct sr_interval *interval, int64_t revision,
                 const struct sr_bytes *after, struct sr_scan **ret, struct sr_err *err)
{
    struct sr_bytes begin = interval->begin;
    bool above = false;
    struct sr_scan *scan;
    int status;

    sr_check(sr_view_is_open(view) || view->open_status != SR_OK);
    sr_check(revision >= view->state.compact_revision); /* earlier versions may be gone */
    if (after != NULL && sr_bytes_compare(*after, begin) >= 0) {
        begin = *after;
        above = true;
    }
    scan = sr_zalloc(sizeof(*scan));
    scan->view = view;
    scan->interval = interval;
    scan->revision = revision < view->visible ? revision : view->visible;
    for (int i = 0; i < SR_TABLES; i++) {
        struct table *table = &scan->tables[i];
        if (view->tables[i] != NULL) {
            sr_memtable_seek(&table->cursor, view->tables[i], begin, above);
            table->entry = sr_memtable_next(&table->cursor, scan->revision);
        }
    }
    status = sr_lmdb_scan_open(&scan->lmdb, view, begin, above, scan->revision);
    if (status != SR_OK) {
        sr_scan_close(scan);
        return sr_view_failed(view, err);
    }
    *ret = scan;
    return SR_OK;
}

/* Move each source past the key that was returned last. */
static int advance_sources(struct sr_scan *scan)
{
    struct sr_lmdb_scan *lmdb = &scan->lmdb;

    for (int i = 0; i < SR_TABLES; i++) {
        struct table *table = &scan->tables[i];
        if (table->entry != NULL && sr_bytes_equal(sr_memtable_key(table->entry), scan->key)) {
            table->entry = sr_memtable_next(&table->cursor, scan->revision);
        }
    }
    if (lmdb->valid &&
        sr_bytes_equal((struct sr_bytes){lmdb->name.data, lmdb->name.size}, scan->key)) {
        return sr_lmdb_scan_next(lmdb);
    }
    return SR_OK;
}

/* Find the smallest key of all sources, with its newest version. False at the end. */
static bool smallest(const struct sr_scan *scan, struct sr_bytes *ret_key,
                     struct sr_version *ret_version)
{
    bool found = false;

    if (scan->lmdb.valid) {
        *ret_key = (struct sr_bytes){scan->lmdb.name.data, scan->lmdb.name.size};
        *ret_version = scan->lmdb.version;
        found = true;
    }
    for (int i = SR_TABLES - 1; i >= 0; i--) {
        const struct sr_memtable_entry *entry = scan->tables[i].entry;
        if (entry == NULL || (found && sr_bytes_compare(sr_memtable_key(entry), *ret_key) > 0)) {
            continue;
        }
        *ret_key = sr_memtable_key(entry);
        *ret_version = entry->version;
        found = true;
    }
    return found;
}

int sr_scan_next(struct sr_scan *scan, struct sr_bytes *ret_key, struct sr_version *ret_version,
                 struct sr_err *err)
{
    struct sr_work unbounded = {.left = SIZE_MAX, .compacted = INT64_MAX};

    return sr_scan_step(scan, &unbounded, ret_key, ret_version, err);
}

int sr_scan_step(struct sr_scan *scan, struct sr_work *work, struct sr_bytes *ret_key,
                 struct sr_version *ret_version, struct sr_err *err)
{
    struct sr_version version;
    struct sr_bytes key;

    for (;;) {
        if (work->left == 0) {
            return SR_AGAIN;
        }
        if (scan->started && advance_sources(scan) != SR_OK) {
            return sr_view_failed(scan->view, err);
        }
        if (!smallest(scan, &key, &version) || !before_end(scan->interval, key)) {
            return SR_NOT_FOUND;
        }
        /* Copy the key: its source may move on while the caller still uses it. */
        if (key.size >= scan->key_bytes.capacity) {
            sr_buf_wipe(&scan->key_bytes); /* reallocation would leave a copy of the last key */
        }
        sr_buf_clear(&scan->key_bytes);
        sr_buf_append(&scan->key_bytes, key.data, key.size);
        scan->key = (struct sr_bytes){scan->key_bytes.data, key.size};
        scan->started = true;
        size_t before = work->left;
        if (!version.tombstone || version.mod_revision > work->compacted) {
            sr_work_spend(work, 1);
            sr_work_spend_key(work, key);
        }
        work->on_deleted += version.tombstone ? before - work->left : 0;
        if (!version.tombstone && sr_view_hides(scan->view, key) == NULL) {
            break;
        }
    }
    *ret_key = scan->key;
    *ret_version = version;
    return SR_OK;
}

struct sr_bytes sr_scan_position(const struct sr_scan *scan)
{
    return scan->started ? scan->key : (struct sr_bytes){0};
}

void sr_scan_close(struct sr_scan *scan)
{
    if (scan == NULL) {
        return;
    }
    sr_lmdb_scan_close(&scan->lmdb);
    sr_buf_wipe(&scan->key_bytes);
    sr_secret_wipe(scan, sizeof(*scan));
    sr_free(scan);
}
