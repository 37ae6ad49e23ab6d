/* SPDX-License-Identifier: Apache-2.0
 *
 * Descends from the root of the log table to the branch page above a leaf, and requests that page's
 * children. LMDB's cursors reveal a leaf only by reading it, so this reads the branch pages in its
 * map. They are those that the scan's own cursor uses next. The read transaction keeps them
 * unchanged, but they may be corrupt, in which case nothing is requested.
 */
#include "storage/mvcc/lmdb/log_ahead.h"

#include <string.h>
#include <sys/mman.h>

#include "storage/mvcc/lmdb/pages_impl.h"

#define MAIN_DBI  1  /* LMDB's handle of the tree that lists the tables */
#define RUN_PAGES 32 /* the kernel may truncate longer advice */
#define SAMPLES   8  /* of the children of one page, to check whether they are cached */

struct table {
    uint8_t *map;
    size_t page_bytes;
    uint64_t last_page;
    struct sr_page_tree tree;
};

/* The children of one branch page, from the one that has a certain key. */
struct children {
    const uint8_t *page;
    size_t first;
    size_t count;                  /* of all in the page */
    uint8_t end[SR_LOG_KEY_BYTES]; /* the first key after them; all ones at the table's end */
};

static bool find_table(const struct sr_lmdb *lmdb, MDB_txn *txn, struct table *ret)
{
    MDB_val name = sr_lmdb_val(sr_bytes_of("log"));
    MDB_val value;
    MDB_envinfo info;

    if (mdb_get(txn, MAIN_DBI, &name, &value) != 0 || value.mv_size != TREE_BYTES ||
        mdb_env_info(lmdb->env, &info) != 0) {
        return false;
    }
    *ret = (struct table){.map = sr_page_map_of(value.mv_data, lmdb->page_bytes),
                          .page_bytes = lmdb->page_bytes,
                          .last_page = info.me_last_pgno};
    sr_page_tree_read(value.mv_data, &ret->tree);
    return ret->tree.depth > 1 && ret->tree.depth <= DEPTH_MAX;
}

/* Sets children->first to the child that has @key. Returns the separator after it, or NULL if there
 * is none. */
static const uint8_t *find_child(const struct table *table, const uint8_t key[SR_LOG_KEY_BYTES],
                                 struct children *children)
{
    for (children->first = 0; children->first + 1 < children->count; children->first++) {
        struct sr_bytes next;
        (void)sr_page_child(children->page, table->page_bytes, children->first + 1, &next);
        if (next.size == SR_LOG_KEY_BYTES && memcmp(next.data, key, next.size) > 0) {
            return next.data;
        }
    }
    return NULL;
}

/* False: a page on the way is corrupt. */
static bool find_leaves(const struct table *table, const uint8_t key[SR_LOG_KEY_BYTES],
                        struct children *ret)
{
    uint64_t number = table->tree.root;

    memset(ret->end, UINT8_MAX, sizeof(ret->end));
    for (unsigned level = 1; level < table->tree.depth; level++) {
        if (number > table->last_page) {
            return false;
        }
        ret->page = table->map + number * table->page_bytes;
        ret->count = sr_page_count_children(ret->page, table->page_bytes);
        if (ret->count == 0) {
            return false;
        }
        const uint8_t *next = find_child(table, key, ret);
        /* All children of the lowest branch page are requested, so its keys end nothing. */
        if (next != NULL && level + 1 < table->tree.depth) {
            memcpy(ret->end, next, sizeof(ret->end));
        }
        number = sr_page_child(ret->page, table->page_bytes, ret->first, NULL);
    }
    return true;
}

/* The limit keeps the address of a corrupt number within the map. */
static uint64_t leaf_of(const struct table *table, const struct children *leaves, size_t i)
{
    uint64_t number = sr_page_child(leaves->page, table->page_bytes, i, NULL);
    return number < table->last_page ? number : table->last_page;
}

/* Advice for a cached page costs a system call too, which would slow a store that fits in memory.
 * If the samples mislead, a few leaves are read one by one. */
static bool seem_cached(const struct table *table, const struct children *leaves)
{
    for (size_t i = 0; i < SAMPLES; i++) {
        size_t at = leaves->first + (leaves->count - 1 - leaves->first) * i / (SAMPLES - 1);
        unsigned char cached = 0;
        if (mincore(table->map + leaf_of(table, leaves, at) * table->page_bytes, 1, &cached) != 0 ||
            (cached & 1) == 0) {
            return false;
        }
    }
    return true;
}

/* Adjacent leaves become one read. */
static void request(const struct table *table, const struct children *leaves)
{
    for (size_t i = leaves->first, run; i < leaves->count; i += run) {
        uint64_t start = leaf_of(table, leaves, i);
        run = 1;
        while (run < RUN_PAGES && i + run < leaves->count &&
               leaf_of(table, leaves, i + run) == start + run) {
            run++;
        }
        (void)madvise(table->map + start * table->page_bytes, run * table->page_bytes,
                      MADV_WILLNEED);
    }
}

void sr_log_ahead(struct sr_log_ahead *ahead, struct sr_decryptor *decryptor, MDB_txn *txn,
                  int64_t revision, uint32_t sub)
{
    uint8_t position[SR_LOG_KEY_BYTES];
    struct table table;
    struct children leaves;

    decryptor->log_ahead.only_prefetches = true;
    sr_log_key_pack(position, revision, sub, 0);
    if (memcmp(position, ahead->due_at, sizeof(position)) < 0) {
        return;
    }
    /* The next request is due when the scan arrives at the leaves of this one. */
    bool is_behind = memcmp(ahead->requested, position, sizeof(position)) < 0;
    memcpy(ahead->due_at, is_behind ? position : ahead->requested, sizeof(position));
    bool is_at_end = ahead->due_at[0] == UINT8_MAX; /* no revision is negative */
    if (is_at_end || !find_table(decryptor->lmdb, txn, &table) ||
        !find_leaves(&table, ahead->due_at, &leaves)) {
        memset(ahead->due_at, UINT8_MAX, sizeof(position));
        return;
    }
    if (!seem_cached(&table, &leaves)) {
        request(&table, &leaves);
    }
    memcpy(ahead->requested, leaves.end, sizeof(position));
}
