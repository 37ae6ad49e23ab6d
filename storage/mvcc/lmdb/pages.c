/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks LMDB's file: the tree that lists the tables, the tree of each table, and the free list.
 * pages_walk.c walks through each of these trees.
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
    const char *wanted;       /* or find this one */
    struct sr_page_tree tree; /* found */
    bool found;
    bool quick; /* of the tables that grow with the data, check the first leaf only */
};

static int stop_immediately(void *arg, struct sr_bytes key, struct sr_bytes value,
                            struct sr_err *err)
{
    (void)arg;
    (void)key;
    (void)value;
    (void)err;
    return SR_AGAIN;
}

static bool has_encrypted_names(const char *name)
{
    return strcmp(name, "idx") == 0 || strcmp(name, "entries") == 0;
}

/* The other tables are bounded, and startup loads them anyway. `attached` and `control` grow too,
 * but their readers would not notice a hidden row. */
static bool grows_with_data(const char *name)
{
    return has_encrypted_names(name) || strcmp(name, "log") == 0;
}

/* Whether this table is needed to decrypt any value. */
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
    char text[32];

    if (value.size != TREE_BYTES || key.size >= sizeof(text)) {
        return sr_err_set(err, SR_CORRUPT, "not a table");
    }
    memcpy(text, key.data, key.size);
    text[key.size] = '\0';
    sr_page_tree_read(value.data, &tree);
    if (tree.flags != 0) {
        return sr_err_set(err, SR_CORRUPT, "table %s: flags %#x", text, tree.flags);
    }
    if (tables->quick && grows_with_data(text)) {
        int status = sr_page_tree_walk(tables->file, &tree, &first_leaf, text, err);
        return status == SR_AGAIN ? SR_OK : status;
    }
    if (tables->wanted == NULL || (!same && is_basic(text))) {
        return sr_page_tree_walk(tables->file, &tree,
                                 has_encrypted_names(text) ? &in_any_order : &ordered, text, err);
    }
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

static int compare_numbers(void *arg, struct sr_bytes a, struct sr_bytes b)
{
    uint64_t x = a.size == sizeof(x) ? sr_page_u64(a.data) : 0;
    uint64_t y = b.size == sizeof(y) ? sr_page_u64(b.data) : 0;

    (void)arg;
    return (x > y) - (x < y);
}

/* The key is a transaction number u64. The value is a count u64, then that many pages,
 * descending. */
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
        if (page >= above) {
            return sr_err_set(err, SR_CORRUPT, "pages are not in order");
        }
        SR_TRY(sr_page_mark_used(file, page, err));
        above = page;
    }
    return SR_OK;
}

/* Marks the free pages and those of the list itself, so that a page that is both free and in a tree
 * is reported as used twice, whichever is walked first. */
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
    struct tables tables = {.file = file, .wanted = name, .tree = {.root = PAGE_NONE}};
    SR_TRY(walk_tables(&tables, err));

    *ret = tables.tree;
    return check_free(file, err);
}

int sr_pages_check(const char *path, bool *ret_empty, struct sr_err *err)
{
    SR_AUTO(sr_page_file_close) struct sr_page_file file = {.fd = -1};
    struct tables tables = {.file = &file};
    SR_TRY_PREFIX(sr_page_file_open(&file, path, ret_empty, err), err, "%s", path);

    if (!*ret_empty) {
        SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
        SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
    }
    return SR_OK;
}

int sr_pages_check_start(const char *path, uint64_t bytes_max, bool *ret_fully_checked,
                         struct sr_err *err)
{
    SR_AUTO(sr_page_file_close) struct sr_page_file file = {.fd = -1};
    struct tables tables = {.file = &file, .quick = true};
    bool empty = false;
    SR_TRY_PREFIX(sr_page_file_open(&file, path, &empty, err), err, "%s", path);

    *ret_fully_checked = bytes_max == 0 || file.pages * file.page_size <= bytes_max;
    if (!*ret_fully_checked) {
        SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
        SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
        /* The file appears truncated. A full check confirms it. */
        *ret_fully_checked = !sr_page_file_end_is_marked(&file);
    }
    return *ret_fully_checked ? sr_pages_check(path, &empty, err) : SR_OK;
}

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

    if (empty) {
        return sr_err_set(err, SR_CORRUPT, "%s is empty", path);
    }
    SR_TRY_PREFIX(walk_tables(&tables, err), err, "%s", path);
    if (!tables.found) {
        return sr_err_set(err, SR_CORRUPT, "%s: table %s is missing", path, name);
    }
    SR_TRY_PREFIX(check_free(&file, err), err, "%s", path);
    SR_TRY_PREFIX(sr_page_tree_walk(&file, &tables.tree, visitor, name, err), err, "%s", path);
    return SR_OK;
}
