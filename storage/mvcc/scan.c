/* SPDX-License-Identifier: Apache-2.0
 *
 * Scans keys by merging ordered sources: the memtables of the view, newest first, and LMDB. Each
 * source offers its next key, with the newest version at or below the revision. If several offer
 * the same key, the first source wins, as an older source never has a newer version.
 *
 * A memtable is an in-memory table of recent versions. LMDB's index has a row for each older
 * version, ordered by name and then newest first. A name that is too long for LMDB is split into
 * parts. Each part but the last is a link, and the rows that continue one link form its group,
 * which is stored after all first parts (storage/encryption/name_cipher.h).
 *
 * Tombstones, the versions of deletes, take part in the merge and are dropped afterward.
 * Otherwise an older source would bring a deleted key back.
 *
 * The keys that a scan examines are charged to a work budget. In the writer's view, which is that
 * of the apply thread, the charge decides whether a command is rejected. It must then be the same
 * on all members, however far each has flushed or compacted. Tombstones that are not charged are
 * remembered as gaps (gaps.h), so that later scans can skip them.
 */
#include "base/alloc.h"

#include "base/check.h"
#include "base/secret.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/lmdb/index_lookup.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

/* The LMDB source of a scan. For each name, in order, it finds the newest version at or below the
 * revision, and skips names without one. To keep the scan interruptible among many such names, it
 * occasionally returns one as if it were deleted. The cursor steps over a few older versions of a
 * name, and seeks again when there are more. At a link it descends into the link's group, and
 * afterward returns to the row after the link. */
struct lmdb_scan {
    struct sr_view *view;
    MDB_cursor *cursor;
    int64_t revision;
    struct sr_idx_key position;    /* of the current version */
    struct sr_buf links;           /* that lead to it */
    uint8_t group[SR_GROUP_BYTES]; /* of the last of these, if there is one */
    struct sr_buf name;
    struct sr_version version;
    bool hidden; /* the current name has no version at or below the revision */
    bool valid;  /* name and version are set; otherwise the scan is at its end */
};

/* Entries stepped over one by one before the tree is searched again. A step is cheaper than a
 * search, but a frequently written key can have thousands of versions. */
#define STEPS_MAX 4
/* How many names without a visible version are skipped before one is returned. Such names were
 * created after the revision. They have nothing to do with the hidden subjects of sr_view_hides. */
#define HIDDEN_MAX 64

/* Moves the cursor to the first row at or after @key. Returns LMDB's code, and sets @ret_status to
 * the result of the checks for corruption. */
static int seek(struct lmdb_scan *scan, MDB_val *key, MDB_val *encrypted, int *ret_status)
{
    struct sr_version version;

    return sr_index_lookup_seek(scan->view, scan->cursor, key, encrypted, &version, ret_status);
}

/* Authenticates the entry (@key, @encrypted) at the cursor and makes it the current one. */
static int load_entry(struct lmdb_scan *scan, const MDB_val *key, const MDB_val *encrypted)
{
    struct sr_view *view = scan->view;

    /* Decryption authenticates this row, but not the page around it, whose corruption could hide
     * other rows. */
    if (!sr_index_page_is_intact(view, key)) {
        return sr_err_set(&view->err, SR_CORRUPT, "index: corrupt page");
    }
    SR_TRY(sr_idx_entry_decrypt(&view->decryptor, view->txn, *key, *encrypted, &scan->version,
                                &view->err));
    scan->position.encrypted_name_size = key->mv_size - SR_IDX_SUFFIX_BYTES;
    memcpy(scan->position.bytes, key->mv_data, scan->position.encrypted_name_size);
    return SR_OK;
}

/* Decrypts the name at the current position, which the scan then returns. */
static int decode_name(struct lmdb_scan *scan)
{
    int status =
        sr_name_decrypt(scan->view->store->lmdb.codec, sr_buf_bytes(&scan->links),
                        (struct sr_bytes){scan->position.bytes, scan->position.encrypted_name_size},
                        &scan->name, &scan->view->err);

    scan->valid = status == SR_OK;
    return status;
}

/* ---- Groups ---- */

/* Derives the prefix that all rows in the group of the last link share. */
static void update_group(struct lmdb_scan *scan)
{
    if (scan->links.size > 0) {
        sr_name_group(scan->view->store->lmdb.codec,
                      scan->links.data + scan->links.size - SR_LINK_BYTES, scan->group);
    }
}

/* Whether the current row is on the level that is being scanned. Without links, that is the top
 * level, which ends where the first group begins. */
static bool is_in_group(const struct lmdb_scan *scan)
{
    if (scan->links.size == 0) {
        return !sr_name_is_grouped(scan->view->store->lmdb.codec, scan->position.bytes);
    }
    return scan->position.encrypted_name_size > SR_GROUP_BYTES &&
           memcmp(scan->position.bytes, scan->group, SR_GROUP_BYTES) == 0;
}

/* Moves the current position from a link to the start of its group. */
static void enter_group(struct lmdb_scan *scan)
{
    sr_buf_append(&scan->links, scan->position.bytes, SR_LINK_BYTES);
    update_group(scan);
    memcpy(scan->position.bytes, scan->group, SR_GROUP_BYTES);
    scan->position.encrypted_name_size = SR_GROUP_BYTES;
    sr_idx_key_set_first(&scan->position);
}

/* Moves the current position past the link of its group. */
static void leave_group(struct lmdb_scan *scan)
{
    scan->links.size -= SR_LINK_BYTES;
    memcpy(scan->position.bytes, scan->links.data + scan->links.size, SR_LINK_BYTES);
    scan->position.encrypted_name_size = SR_LINK_BYTES;
    sr_idx_key_set_last(&scan->position);
    update_group(scan);
}

/* ---- The scan ---- */

/* Find the first name with a visible version, starting with the entry (@key, @encrypted) at the
 * cursor. @code and @status are the results of moving the cursor there. */
static int find_visible(struct lmdb_scan *scan, int code, int status, MDB_val *key,
                        MDB_val *encrypted)
{
    size_t hidden = 0;

    scan->valid = false;
    for (;;) {
        SR_TRY(status);
        if (code != MDB_NOTFOUND) {
            SR_TRY(code == 0 ? load_entry(scan, key, encrypted)
                             : sr_lmdb_failed(code, "scan index", &scan->view->err));
        }
        bool is_too_new = false;
        if (code == MDB_NOTFOUND || !is_in_group(scan)) {
            if (scan->links.size == 0) {
                return SR_OK;
            }
            leave_group(scan);
        } else if (scan->version.mod_revision == SR_LINK_REVISION) {
            enter_group(scan);
        } else if (scan->version.mod_revision <= scan->revision) {
            return decode_name(scan);
        } else {
            /* Seek to the newest version of this name that is old enough, or else to the next
             * name. */
            is_too_new = true;
            sr_idx_key_set_revision(&scan->position, scan->revision);
        }
        *key = sr_idx_key_val(&scan->position);
        code = seek(scan, key, encrypted, &status);
        if (is_too_new && code == 0 && status == SR_OK && !sr_idx_key_same(&scan->position, key)) {
            /* A long name counts for more, because each of its links takes further searches. */
            hidden += 1 + scan->links.size / SR_LINK_BYTES;
        }
        /* Return the name as if it had been deleted, so that sr_scan_step charges it and can yield.
         * This conceals no key: LMDB has no visible version of it, and one in a memtable wins the
         * merge. */
        if (hidden >= HIDDEN_MAX) {
            scan->version =
                (struct sr_version){.mod_revision = scan->version.mod_revision, .tombstone = true};
            scan->hidden = true;
            return decode_name(scan);
        }
    }
}

/* Start @scan, which is zeroed, at the first name at or after @begin; with @above, after it. Errors
 * are in view->err. */
static int lmdb_scan_open(struct lmdb_scan *scan, struct sr_view *view, struct sr_bytes begin,
                          bool above, int64_t revision)
{
    MDB_val key;
    MDB_val encrypted;
    int status;
    int code;

    scan->view = view;
    scan->revision = revision;
    scan->valid = false;
    /* The writer's view is handed out even if it has failed to open, so its reads report that
     * error. */
    if (view->open_status != SR_OK) {
        return view->open_status;
    }
    /* LMDB passes no context to the comparator of encrypted names, so a thread must select its
     * store before it calls LMDB. */
    sr_lmdb_enter(&view->store->lmdb);
    /* The view's own cursor would not do, because a get between two steps would move it. */
    code = mdb_cursor_open(view->txn, view->store->lmdb.idx, &scan->cursor);
    if (code != 0) {
        return sr_lmdb_failed(code, "open scan", &view->err);
    }
    /* No stored name is as long as this bound, so truncate it: the names after the bound are those
     * after its first SR_KEY_BYTES_MAX bytes. */
    if (begin.size > SR_KEY_BYTES_MAX) {
        begin.size = SR_KEY_BYTES_MAX;
        above = true;
    }
    scan->position.encrypted_name_size =
        sr_name_encrypt_links(view->store->lmdb.codec, begin, &scan->links, scan->position.bytes);
    update_group(scan);
    if (above) {
        sr_idx_key_set_last(&scan->position);
    } else {
        sr_idx_key_set_first(&scan->position);
    }
    key = sr_idx_key_val(&scan->position);
    code = seek(scan, &key, &encrypted, &status);
    return find_visible(scan, code, status, &key, &encrypted);
}

/* Move to the next name that has a version at or below the revision. */
static int lmdb_scan_next(struct lmdb_scan *scan)
{
    MDB_val key;
    MDB_val encrypted;
    int status;
    int code;

    sr_lmdb_enter(&scan->view->store->lmdb);
    /* After a name without a visible version, the cursor is already at the next name. A step
     * would skip that row, so this case always seeks. */
    for (int steps = 0; steps < STEPS_MAX && !scan->hidden; steps++) {
        code = mdb_cursor_get(scan->cursor, &key, &encrypted, MDB_NEXT);
        if (code != 0 || !sr_idx_key_same(&scan->position, &key)) {
            return find_visible(scan, code, SR_OK, &key, &encrypted);
        }
    }
    scan->hidden = false;
    sr_idx_key_set_last(&scan->position);
    key = sr_idx_key_val(&scan->position);
    code = seek(scan, &key, &encrypted, &status);
    return find_visible(scan, code, status, &key, &encrypted);
}

static void lmdb_scan_close(struct lmdb_scan *scan)
{
    if (scan->cursor != NULL) {
        mdb_cursor_close(scan->cursor);
    }
    scan->cursor = NULL;
    sr_buf_close(&scan->links);
    sr_buf_wipe(&scan->name);
}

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
    struct lmdb_scan lmdb;
    /* The key examined last, in key_bytes. If `started` is set, the sources are still at it, and
     * the next step moves them on. */
    struct sr_bytes key;
    bool started;
    bool includes_deleted;
    bool includes_compacted;
    bool includes_internal;
    bool includes_hidden;
    struct sr_buf key_bytes;
    /* In the writer's view. */
    size_t opening_cost;  /* not charged yet */
    size_t run_cost;      /* charged for tombstones since the last live key */
    struct sr_gaps *gaps; /* where the current gap belongs; NULL: the scan is in none */
    struct sr_buf gap_low;
    size_t gap_weight; /* of the tombstones that were examined in it */
};

/* Whether @key is before the end of the interval. It is known to be at or after the beginning. */
static bool before_end(const struct sr_interval *interval, struct sr_bytes key)
{
    if (sr_interval_is_single(interval)) {
        return sr_bytes_equal(key, interval->begin);
    }
    return sr_interval_is_open_ended(interval) || sr_bytes_compare(key, interval->end) < 0;
}

bool sr_interval_contains(const struct sr_interval *interval, struct sr_bytes key)
{
    return sr_bytes_compare(key, interval->begin) >= 0 && before_end(interval, key);
}

bool sr_interval_narrow(struct sr_interval *interval, const struct sr_interval *other)
{
    if (sr_interval_is_single(interval)) {
        return sr_interval_contains(other, interval->begin);
    }
    if (sr_interval_is_single(other)) {
        bool is_contained = sr_interval_contains(interval, other->begin);
        *interval = *other;
        return is_contained;
    }
    if (sr_bytes_compare(other->begin, interval->begin) > 0) {
        interval->begin = other->begin;
    }
    if (!sr_interval_is_open_ended(other) && before_end(interval, other->end)) {
        interval->end = other->end;
    }
    return before_end(interval, interval->begin);
}

/* Moves all sources to the first key at or after @begin; with @above, after it. */
static int seek_sources(struct sr_scan *scan, struct sr_bytes begin, bool above)
{
    for (int i = 0; i < SR_TABLES; i++) {
        struct table *table = &scan->tables[i];
        if (scan->view->tables[i] != NULL) {
            sr_memtable_seek(&table->cursor, scan->view->tables[i], begin, above);
            table->entry = sr_memtable_next(&table->cursor, scan->revision);
        }
    }
    /* The sources will be at keys that have not been examined, so the next step must not advance
     * them. */
    scan->started = false;
    lmdb_scan_close(&scan->lmdb);
    scan->lmdb = (struct lmdb_scan){0};
    return lmdb_scan_open(&scan->lmdb, scan->view, begin, above, scan->revision);
}

int sr_scan_open(struct sr_view *view, const struct sr_interval *interval, int64_t revision,
                 const struct sr_bytes *after, struct sr_scan **ret, struct sr_err *err)
{
    struct sr_bytes begin = interval->begin;
    bool above = false;
    struct sr_scan *scan;
    int status;

    sr_check(sr_view_is_open(view) || view->open_status != SR_OK);
    /* Members remove compacted versions at their own pace, so a command that scanned them could
     * make the members diverge. Other readers may do so, to read retained history. */
    sr_check(revision >= view->state.compact_revision || view != view->store->writer);
    if (after != NULL && sr_bytes_compare(*after, begin) >= 0) {
        begin = *after;
        above = true;
    }
    scan = sr_zalloc(sizeof(*scan));
    scan->view = view;
    scan->interval = interval;
    /* The tables may have versions that are newer than the view, even of an unfinished revision. */
    scan->revision = revision < view->visible ? revision : view->visible;
    /* The seek is charged too, or a transaction with many empty ranges would cost nothing. */
    scan->opening_cost = view == view->store->writer ? SR_SCAN_COST : 0;
    status = seek_sources(scan, begin, above);
    if (status != SR_OK) {
        sr_scan_close(scan);
        return sr_view_failed(view, err);
    }
    *ret = scan;
    return SR_OK;
}

/* Moves past the current key in every source that has it. Otherwise an older version would be
 * returned as the next key. */
static int advance_sources(struct sr_scan *scan)
{
    struct lmdb_scan *lmdb = &scan->lmdb;

    for (int i = 0; i < SR_TABLES; i++) {
        struct table *table = &scan->tables[i];
        if (table->entry != NULL && sr_bytes_equal(sr_memtable_key(table->entry), scan->key)) {
            table->entry = sr_memtable_next(&table->cursor, scan->revision);
        }
    }
    if (lmdb->valid && sr_bytes_equal(sr_buf_bytes(&lmdb->name), scan->key)) {
        return lmdb_scan_next(lmdb);
    }
    return SR_OK;
}

/* Find the smallest key of all sources, with its newest version. False at the end. */
static bool smallest(const struct sr_scan *scan, struct sr_bytes *ret_key,
                     struct sr_version *ret_version)
{
    bool found = false;

    if (scan->lmdb.valid) {
        *ret_key = sr_buf_bytes(&scan->lmdb.name);
        *ret_version = scan->lmdb.version;
        found = true;
    }
    /* The sources are visited from oldest to newest, so the newest wins if keys are equal. */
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

/* Copies @key, because its source may move on while the caller still uses it. Key names are
 * confidential, so no copy may be left in freed memory. */
static void set_key(struct sr_scan *scan, struct sr_bytes key)
{
    if (key.size >= scan->key_bytes.capacity) {
        sr_buf_wipe(&scan->key_bytes); /* reallocation would leave a copy of the last key */
    }
    sr_buf_clear(&scan->key_bytes);
    sr_buf_append(&scan->key_bytes, key.data, key.size);
    scan->key = (struct sr_bytes){scan->key_bytes.data, key.size};
}

/* ---- Gaps ---- */

/* Fewer tombstones are not worth a seek. */
#define GAP_WEIGHT_MIN 16

/* Returns the gaps by which the tombstone @version is skipped free of charge, or NULL if
 * @version is charged. The writer does not pay for two kinds of tombstones:
 *
 *    1. The rest of a long run. Every holder of a lock leaves a tombstone, and a write must not
 *       fail merely because that history has grown. This does not apply to long keys, because even
 *       one scan of them can take seconds.
 *    2. Those before the compact revision. Some members have already removed them, so the charge
 *       would differ between members. */
static struct sr_gaps *gaps_for(const struct sr_scan *scan, const struct sr_version *version)
{
    struct sr_store *store = scan->view->store;

    /* Gaps belong to the apply thread. Other readers yield when their budget is spent, and so need
     * no free tombstones. With includes_compacted, an erasure looks for retained history, which can
     * be under any tombstone. */
    if (!version->tombstone || scan->view != store->writer || scan->includes_compacted) {
        return NULL;
    }
    /* A key that is deleted now may have been live at an earlier revision, so only a scan of the
     * current state can skip these gaps. */
    if (scan->run_cost >= SR_TOMBSTONE_RUN_COST && scan->revision == INT64_MAX &&
        !scan->includes_deleted && scan->key.size <= SR_SHORT_NAME_BYTES_MAX) {
        return &store->deleted_gaps;
    }
    return version->mod_revision < store->apply.compact_revision ? &store->compacted_gaps : NULL;
}

/* Ends the current gap, if any, at the current key. */
static void end_gap(struct sr_scan *scan)
{
    if (scan->gaps == NULL) {
        return;
    }
    /* A gap must hold for the current state. A scan at an earlier revision does not see the keys
     * that were written since. */
    if (scan->gap_weight >= GAP_WEIGHT_MIN && scan->revision == INT64_MAX) {
        sr_gaps_add(scan->gaps, sr_buf_bytes(&scan->gap_low), scan->key);
    }
    sr_buf_wipe(&scan->gap_low);
    scan->gaps = NULL;
    scan->gap_weight = 0;
}

/* Passes the tombstone at the current key, and all that are known to follow it. */
static int skip_gap(struct sr_scan *scan, struct sr_gaps *gaps)
{
    struct sr_bytes high;

    if (scan->gaps != gaps) {
        end_gap(scan);
        scan->gaps = gaps;
        sr_buf_append(&scan->gap_low, scan->key.data, scan->key.size);
    }
    scan->gap_weight += sr_key_weight(scan->key);
    if (!sr_gaps_find(gaps, scan->key, &high)) {
        return SR_OK;
    }
    /* The upper bound is not part of the gap and may be live, so the seek includes it. */
    set_key(scan, high);
    return seek_sources(scan, scan->key, false);
}

/* Passes all internal keys, free of charge. They are one reserved range that no request can see.
 * The current gap ends before it, because its keys are not examined and may be live. */
static int skip_internal(struct sr_scan *scan)
{
    end_gap(scan);
    return seek_sources(scan, sr_bytes_of(SR_INTERNAL_END), false);
}

/* ---- Steps ---- */

/* Whether the scan returns @version of its current key. SR_NOT_FOUND, without @err: it does not. */
static int check_returned(struct sr_scan *scan, const struct sr_version *version,
                          struct sr_err *err)
{
    /* The records of a person whose erasure is pending are hidden. */
    if ((version->tombstone && !scan->includes_deleted) ||
        (!scan->includes_hidden && sr_view_hides(scan->view, scan->key) != NULL)) {
        return SR_NOT_FOUND;
    }
    /* As in sr_view_get, only a scan of the time before a purge can find a purged version. */
    return scan->revision < scan->view->state.purge_revision
               ? sr_view_check_purged(scan->view, INT64_MAX, scan->key, version, err)
               : SR_OK;
}

int sr_scan_next(struct sr_scan *scan, struct sr_bytes *ret_key, struct sr_version *ret_version,
                 struct sr_err *err)
{
    struct sr_work unbounded = {.left = SIZE_MAX};

    return sr_scan_step(scan, &unbounded, ret_key, ret_version, err);
}

int sr_scan_step(struct sr_scan *scan, struct sr_work *work, struct sr_bytes *ret_key,
                 struct sr_version *ret_version, struct sr_err *err)
{
    struct sr_version version;
    struct sr_bytes key;

    sr_work_spend(work, scan->opening_cost);
    scan->opening_cost = 0;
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
        set_key(scan, key);
        scan->started = true;
        struct sr_gaps *gaps = gaps_for(scan, &version);
        bool is_skipped = sr_key_is_internal(key) && !scan->includes_internal;
        if (is_skipped || gaps != NULL) {
            if ((is_skipped ? skip_internal(scan) : skip_gap(scan, gaps)) != SR_OK) {
                return sr_view_failed(scan->view, err);
            }
            continue;
        }
        end_gap(scan);
        sr_work_spend(work, sr_key_weight(key));
        if (version.tombstone) {
            scan->run_cost += sr_key_weight(key);
        } else if (version.mod_revision <= scan->view->state.revision) {
            /* A live key ends the run, unless the current transaction has put it. That
             * transaction's cost was measured before its puts, when the tombstones on both sides
             * were still one run. */
            scan->run_cost = 0;
        }
        /* A key that is omitted here has been charged like any other. */
        int status = check_returned(scan, &version, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
            break;
        }
    }
    *ret_key = scan->key;
    *ret_version = version;
    return SR_OK;
}

void sr_scan_include_deleted(struct sr_scan *scan)
{
    scan->includes_deleted = true;
}

void sr_scan_include_compacted(struct sr_scan *scan)
{
    scan->includes_deleted = scan->includes_compacted = true;
}

void sr_scan_include_hidden(struct sr_scan *scan)
{
    scan->includes_hidden = true;
}

void sr_scan_include_internal(struct sr_scan *scan)
{
    scan->includes_internal = true;
}

/* This may be a deleted key, so that a scan that resumes after it does not examine the same
 * tombstones again. */
struct sr_bytes sr_scan_position(const struct sr_scan *scan)
{
    return scan->started ? scan->key : (struct sr_bytes){0};
}

/* A scan that ends among tombstones still has an open gap, which is recorded here for later
 * scans. */
void sr_scan_close(struct sr_scan *scan)
{
    if (scan == NULL) {
        return;
    }
    end_gap(scan);
    lmdb_scan_close(&scan->lmdb);
    sr_buf_wipe(&scan->key_bytes);
    sr_secret_wipe(scan, sizeof(*scan));
    sr_free(scan);
}
