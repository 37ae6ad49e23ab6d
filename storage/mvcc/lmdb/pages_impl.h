/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the file format of LMDB 0.9, for the code that checks pages (pages.h). LMDB has no
 * checksums and can crash on a corrupt page, so the checks read the file themselves. LMDB does
 * not export this format; the constants mirror those in LMDB's mdb.c. The main tree lists the
 * tables, and the free tree lists the reusable pages.
 *
 *   page      number u64, unused 2, flags u16, then lower u16 and upper u16, or pages u32
 *   meta      page header, magic u32, version u32, address u64, map size u64, two trees (free and
 *             main), last page u64, transaction u64; in pages 0 and 1, by the transaction's parity
 *   tree      page size or 0 u32, flags u16, depth u16, branch, leaf and overflow pages u64 each,
 *             entries u64, root u64
 *   node      at offsets listed from byte 16 to lower, from upper to the end without gaps, each
 *             at an even offset: 4 + 2 bytes of value size and flags (leaf), or 6 of page
 *             number (branch), key size u16, key, and in a leaf the value or where it is
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_IMPL_H
#define SR_STORAGE_MVCC_LMDB_PAGES_IMPL_H

#include <stdbool.h>

#include "storage/mvcc/lmdb/pages.h"

#define PAGE_HEADER      16u
#define PAGE_BRANCH      0x01u
#define PAGE_LEAF        0x02u
#define PAGE_OVERFLOW    0x04u
#define PAGE_META        0x08u
#define PAGE_NONE        UINT64_MAX
#define NODE_HEADER      8u
#define NODE_BIG         0x01u /* the value is in overflow pages; the node has the first number */
#define NODE_TREE        0x02u /* the value describes a table; only in the main tree */
#define TREE_BYTES       48u
#define TREE_INTEGER_KEY 0x08u /* only the free tree, whose keys are transaction numbers */
#define DEPTH_MAX        32u   /* of LMDB's cursors; also bounds the recursion of a walk */

/* LMDB's description of one tree. A complete walk compares the counts with what it has found, which
 * reveals lost pages and rows. */
struct sr_page_tree {
    uint16_t flags;
    uint16_t depth;
    uint64_t branch_pages;
    uint64_t leaf_pages;
    uint64_t overflow_pages;
    uint64_t entries;
    uint64_t root; /* PAGE_NONE: empty */
};

/* The file as of one transaction, for one thread. Each tree can be walked only once, because its
 * pages stay marked. */
struct sr_page_file {
    int fd;
    uint32_t page_size;
    uint64_t pages; /* complete pages in the file */
    /* The highest page ever allocated. It can be beyond the end of the file, because a page that
     * was freed at once may never have been written. */
    uint64_t last_page;
    /* The transaction that wrote the meta page. An entry of the free list from a later one is
     * corrupt. */
    uint64_t transaction;
    struct sr_page_tree free;
    struct sr_page_tree main;
    /* One bit per page. A page that is reached twice reveals a cycle, or is both free and in
     * use. */
    uint8_t *used;
    uint64_t read_bytes; /* so far; the scrub limits its batches by this */
    /* LMDB's map of the file, or NULL. It is used only to query and evict cached pages. */
    uint8_t *map;
    /* The numbers (u64) of pages that were read and had not been cached. The scrub evicts them
     * again, so that they do not displace the data that clients use. */
    struct sr_buf cold;
};

/* These read in native byte order, as LMDB writes. They copy, because nodes are aligned only to
 * two bytes. */
static inline uint16_t sr_page_u16(const uint8_t *at)
{
    uint16_t value;
    __builtin_memcpy(&value, at, sizeof(value));
    return value;
}

static inline uint32_t sr_page_u32(const uint8_t *at)
{
    uint32_t value;
    __builtin_memcpy(&value, at, sizeof(value));
    return value;
}

static inline uint64_t sr_page_u64(const uint8_t *at)
{
    uint64_t value;
    __builtin_memcpy(&value, at, sizeof(value));
    return value;
}

/* Returns the address of LMDB's map, which LMDB does not expose. @inside points into a leaf in it
 * that has been checked, and that therefore starts with its page number. */
static inline uint8_t *sr_page_map_of(void *inside, size_t page_bytes)
{
    uint8_t *page = (uint8_t *)inside - (uintptr_t)inside % page_bytes;
    return page - sr_page_u64(page) * page_bytes;
}

/* Open @path and read its meta pages. The newer one selects the trees, so the file must not be
 * written while it is open. @ret_empty is set if the file is missing or empty, as on a new node. In
 * that case and after an error, @file is already closed, and closing it again is harmless. */
int sr_page_file_open(struct sr_page_file *file, const char *path, bool *ret_empty,
                      struct sr_err *err);
void sr_page_file_close(struct sr_page_file *file);
/* For a file that LMDB has open, with fd and page_size set: read the meta page of @transaction. The
 * caller holds a read transaction, which keeps the trees unchanged, but not the meta page. So the
 * result counts only if no later transaction has committed by the time that this call returns. The
 * caller frees file->used. */
int sr_page_file_load(struct sr_page_file *file, uint64_t transaction, struct sr_err *err);
/* Whether all pages past the end of the file are marked, as free pages are. Call it after the free
 * list is walked. False suggests that the file is truncated. A check that skips the large tables
 * would not notice that otherwise, and LMDB would get SIGBUS from a missing page. */
bool sr_page_file_end_is_marked(const struct sr_page_file *file);
/* Parses the description of a tree, without validating it. sr_page_tree_walk does that. */
void sr_page_tree_read(const uint8_t bytes[TREE_BYTES], struct sr_page_tree *ret);
/* Mark @page as used. SR_CORRUPT if it is a meta page, is above last_page, or is used already. It
 * may be beyond the end of the file, as a free page can be. */
int sr_page_mark_used(struct sr_page_file *file, uint64_t page, struct sr_err *err);
/* Mark @page as used and read it to @out (page_size bytes). */
int sr_page_read(struct sr_page_file *file, uint64_t page, uint8_t *out, struct sr_err *err);
/* Read a value of @size bytes from the overflow pages that start at @page, and append it to @out.
 * They are marked as used. @ret_pages is their number. It can exceed what @size needs, because LMDB
 * can overwrite a value in place with a smaller one. The walk compares the sum of these numbers
 * with the tree's count. */
int sr_page_read_overflow(struct sr_page_file *file, uint64_t page, size_t size, struct sr_buf *out,
                          uint64_t *ret_pages, struct sr_err *err);

/* ---- pages.c ---- */

/* LMDB's own order of keys. @arg is unused, and exists so that this can be the comparator of a
 * visitor. */
int sr_page_compare_bytes(void *arg, struct sr_bytes a, struct sr_bytes b);
/* Check the list of tables, the tables `meta` and `epoch` and the free list, and find the tree
 * of table @name. It is an empty one if there is no such table. Some tables exist only after their
 * first use. `meta` and `epoch` are checked because the caller goes on to read them through LMDB,
 * for the state and for the salts that decrypt rows. */
int sr_page_file_find(struct sr_page_file *file, const char *name, struct sr_page_tree *ret,
                      struct sr_err *err);

/* ---- pages_walk.c ---- */

/* Returns the number of children of @page, or 0 if it is not an intact branch page. */
size_t sr_page_count_children(const uint8_t *page, size_t page_bytes);
/* Returns the page number of child @i, which must be below that count. @ret_key, unless it is NULL,
 * gets the separator before the child, which points into @page. That of child 0 has no meaning. */
uint64_t sr_page_child(const uint8_t *page, size_t page_bytes, size_t i, struct sr_bytes *ret_key);

/* Checks the pages of @tree from visitor->from on, marks them as used, and passes their entries to
 * @visitor. Returns SR_AGAIN if the visitor has stopped the walk. @name is used in errors. The
 * tree's counts are verified only if the walk covers the entire tree. */
int sr_page_tree_walk(struct sr_page_file *file, const struct sr_page_tree *tree,
                      const struct sr_pages_visitor *visitor, const char *name, struct sr_err *err);

#endif
