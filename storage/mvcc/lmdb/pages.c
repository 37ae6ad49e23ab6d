/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks LMDB's file: the tree that lists the tables, the tree of each table, and the free list.
 * pages_walk.c walks through each of these trees.
 *
 * LMDB has no checksums, and a corrupt page can hide a key or crash the process. So this code
 * reads the file without LMDB. Each walk marks its pages in a bitmap, which reveals a page that
 * is used twice. There are three kinds of checks:
 *
 *    1. A full check walks every table.
 *    2. A quick check skips most of the largest tables, which would delay a start by seconds per
 *       gigabyte. The background scrub covers them.
 *    3. A check of one table walks it with the caller's visitor, after the tables that the
 *       visitor needs to decrypt rows.
 */
#include "storage/mvcc/lmdb/pages.h"

#include <string.h>

#include "storage/mvcc/lmdb/pages_impl.h"

/* ---- Tables ---- */

int sr_page_compare_bytes(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = memcmp(a.data, b.data, size);

    (void)arg;
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

struct tables {
    struct sr_page_file *file;
    const char *wanted;       /* the table to find; NULL: check all tables */
    struct sr_page_tree tree; /* of the wanted table */
    bool found;
    bool quick; /* of the tables that grow with the data, check the first leaf only */
    const struct sr_pages_visitor *log; /* for that table in a full check; NULL: only its order */
};

/* SR_AGAIN ends a walk without an error. The walk has then checked the pages from the root to the
 * first leaf. */
static int stop_immediately(void *arg, struct sr_bytes key, struct sr_bytes value,
                            struct sr_err *err)
{
    (void)arg;
    (void)key;
    (void)value;
    (void)err;
    return SR_AGAIN;
}

/* The order of these tables depends on an encryption key, which is not available before the file
 * is open. index_check.c and the scrub verify it later. */
static bool has_encrypted_names(const char *name)
{
    return strcmp(name, "idx") == 0 || strcmp(name, "entries") == 0;
}

/* Whether a quick check skips this table, and relies on its readers until the scrub reaches it.
 * Index lookups and scans check the leaves of the rows that they use, and the event reader checks
 * each leaf in which it finds the start of an event. A get does not check the leaves of `log`, but
 * it knows from the index which record must be there, and authenticates that. `attached` and
 * `control` grow too, but are always checked, because their readers would not notice a hidden row.
 * The readers of `audit` and `audit_index` do not check leaves either, so those tables are also
 * checked, although a large audit log then delays the start. */
static bool grows_with_data(const char *name)
{
    return has_encrypted_names(name) || strcmp(name, "log") == 0;
}

/* Whether the check of another table may read this one through LMDB, which must not meet a corrupt
 * page. `epoch` has the salts that decrypt rows, and `meta` has the state. */
static bool is_basic(const char *name)
{
    return strcmp(name, "meta") == 0 || strcmp(name, "epoch") == 0;
}

static int visit_table(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct tables *tables = arg;
    static const struct sr_pages_visitor ordered = {.compare = sr_page_compare_bytes};
    static const struct sr_pages_visitor in_any_order = {0};
    static const struct sr_pages_visitor first_leaf = {.entry = stop_immediately};
    bool same = tables->wanted != NULL && sr_bytes_equal(key, sr_bytes_of(tables->wanted));
    struct sr_page_tree tree;
    /* This is ample for the name of any of our tables, so a longer name is corrupt. */
    char text[32];

    if (value.size != TREE_BYTES || key.size >= sizeof(text)) {
        return sr_err_set(err, SR_CORRUPT, "not a table");
    }
    memcpy(text, key.data, key.size);
    text[key.size] = '\0';
    sr_page_tree_read(value.data, &tree);
    /* No table is created with flags. One would make LMDB interpret the pages differently. */
    if (tree.flags != 0) {
        return sr_err_set(err, SR_CORRUPT, "table %s: flags %#x", text, tree.flags);
    }
    if (tables->quick && grows_with_data(text)) {
        /* This reads only one page of each level, but verifies the table's depth and its root,
         * through which every search passes. */
        int status = sr_page_tree_walk(tables->file, &tree, &first_leaf, text, err);
        return status == SR_AGAIN ? SR_OK : status;
    }
    if (tables->log != NULL && strcmp(text, "log") == 0) {
        return sr_page_tree_walk(tables->file, &tree, tables->log, text, err);
    }
    if (tables->wanted == NULL || (!same && is_basic(text))) {
        return sr_page_tree_walk(tables->file, &tree,
                                 has_encrypted_names(text) ? &in_any_order : &ordered, text, err);
    }
    /* The caller walks this table. Walking it here too would report its pages as used twice. */
    if (same) {
        tables->tree = tree;
        tables->found = true;
    }
    return SR_OK;
}

static int walk_tables(struct tables *tables, struct sr_err *err)
{
    struct sr_pages_visitor visitor = {
        .compare = sr_page_compare_bytes, .entry = visit_table, .arg = tables};

    if (tables->file->main.flags != 0) {
        return sr_err_set(err, SR_CORRUPT, "flags %#x", tables->file->main.flags);
    }
    return sr_page_tree_walk(tables->file, &tables->file->main, &visitor, "main", err);
}

/* ---- The free list ---- */

/* The keys of the free list are native integers. visit_free rejects those of another size. */
static int compare_numbers(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    uint64_t x = a.size == sizeof(x) ? sr_page_u64(a.data) : 0;
    uint64_t y = b.size == sizeof(y) ? sr_page_u64(b.data) : 0;

    (void)arg;
    return (x > y) - (x < y);
}

/* The key is a transaction number u64. The value is a count u64, then that many pages, descending.
 * The transaction is the one that freed the pages. LMDB numbers transactions from 1, and none can
 * be later than the last commit. LMDB reserves some values before it knows their final counts, so a
 * value may have unused space. */
static int visit_free(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct sr_page_file *file = arg;
    uint64_t count = value.size >= 8 ? sr_page_u64(value.data) : 0;
    uint64_t above = UINT64_MAX;

    if (key.size != 8 || sr_page_u64(key.data) == 0 || sr_page_u64(key.data) > file->transaction ||
        value.size < 8 || value.size % 8 != 0 || count > value.size / 8 - 1) {
        return sr_err_set(err, SR_CORRUPT, "corrupt free list entry");
    }
    for (uint64_t i = 1; i <= count; i++) {
        uint64_t page = sr_page_u64(value.data + 8 * i);
        /* LMDB merges these lists and searches them for consecutive pages, both of which rely on
         * their order. */
        if (page >= above) {
            return sr_err_set(err, SR_CORRUPT, "pages are not in order");
        }
        SR_TRY(sr_page_mark_used(file, page, err));
        above = page;
    }
    return SR_OK;
}

/* Marks the free pages and those of the list itself, so that a page that is both free and in a tree
 * is reported as used twice, whichever is walked first. LMDB would overwrite such a page with its
 * next writes. A page that is neither free nor in a tree is not reported, because it only wastes
 * space. */
static int check_free(struct sr_page_file *file, struct sr_err *err)
{
    struct sr_pages_visitor visitor = {
        .compare = compare_numbers, .entry = visit_free, .arg = file};

    if (file->free.flags != TREE_INTEGER_KEY) {
        return sr_err_set(err, SR_CORRUPT, "free pages: flags %#x", file->free.flags);
    }
    return sr_page_tree_walk(file, &file->free, &visitor, "of free pages", err);
}

/* ---- Entry points ---- */

int sr_page_file_find(struct sr_page_file *file, const char *name, struct sr_page_tree *ret,
                      struct sr_err *err)
{
    /* Some tables are created on first use, so a missing one counts as empty. */
    struct tables tables = {.file = file, .wanted = name, .tree = {.root = PAGE_NONE}};
    SR_TRY(walk_tables(&tables, err));

    *ret = tables.tree;
    return check_free(file, err);
}

static int check_all(const char *path, const struct sr_pages_visitor *log, bool *ret_empty,
                     struct sr_err *err)
{
    SR_AUTO(sr_page_file_close) struct sr_page_file file = {.fd = -1};
    struct tables tables = {.file = &file, .log = log};
    SR_TRY_PREFIX(sr_page_file_open(&file, path, ret_empty, err), err, "%s", path);

    if (!*ret_empty) {
        SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
        SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
    }
    return SR_OK;
}

int sr_pages_check(const char *path, bool *ret_empty, struct sr_err *err)
{
    return check_all(path, NULL, ret_empty, err);
}

int sr_pages_check_with_log(const char *path, const struct sr_pages_visitor *visitor,
                            struct sr_err *err)
{
    struct sr_pages_visitor log = *visitor;
    bool empty = false;

    log.compare = sr_page_compare_bytes;
    SR_TRY(check_all(path, &log, &empty, err));
    return empty ? sr_err_set(err, SR_CORRUPT, "%s is empty", path) : SR_OK;
}

int sr_pages_check_start(const char *path, uint64_t bytes_max, bool *ret_fully_checked,
                         struct sr_err *err)
{
    SR_AUTO(sr_page_file_close) struct sr_page_file file = {.fd = -1};
    struct tables tables = {.file = &file, .quick = true};
    bool empty = false;
    SR_TRY_PREFIX(sr_page_file_open(&file, path, &empty, err), err, "%s", path);

    /* The limit 0 requests a full check at any size. A missing or empty file has no pages, and so
     * goes to sr_pages_check, which accepts it as that of a new node. */
    *ret_fully_checked = bytes_max == 0 || file.pages * file.page_size <= bytes_max;
    if (!*ret_fully_checked) {
        SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
        SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
        /* Pages beyond the end of the file are legitimate only if they are free. Otherwise the
         * file appears truncated, and a full check decides whether a table needs them. */
        *ret_fully_checked = !sr_page_file_end_is_marked(&file);
    }
    /* The full check opens the file again, because it needs a bitmap without the marks of the quick
     * check. */
    return *ret_fully_checked ? sr_pages_check(path, &empty, err) : SR_OK;
}

/* After a quick check, startup uses this for the end of the log, which it must read to rebuild the
 * rest of the index. */
int sr_pages_check_tail(const char *path, const char *name, struct sr_bytes from,
                        struct sr_err *err)
{
    struct sr_pages_visitor visitor = {.compare = sr_page_compare_bytes, .from = from};

    return sr_pages_check_table(path, name, &visitor, err);
}

int sr_pages_check_table(const char *path, const char *name, const struct sr_pages_visitor *visitor,
                         struct sr_err *err)
{
    SR_AUTO(sr_page_file_close) struct sr_page_file file = {.fd = -1};
    struct tables tables = {.file = &file, .wanted = name};
    bool empty = false;
    SR_TRY_PREFIX(sr_page_file_open(&file, path, &empty, err), err, "%s", path);

    /* Callers have already opened the database, so the file cannot be that of a new node. */
    if (empty) {
        return sr_err_set(err, SR_CORRUPT, "%s is empty", path);
    }
    SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
    /* Unlike the scrub, which uses sr_page_file_find, callers name only tables that every database
     * has. */
    if (!tables.found) {
        return sr_err_set(err, SR_CORRUPT, "%s: table %s is missing", path, name);
    }
    SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
    SR_TRY_PREFIX(sr_page_tree_walk(&file, &tables.tree, visitor, name, err), err, "%s", path);
    return SR_OK;
}
