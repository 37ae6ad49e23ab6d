/* SPDX-License-Identifier: Apache-2.0
 *
 * LMDB's file format, and reading the file page by page.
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
#define NODE_BIG         0x01u
#define NODE_TREE        0x02u
#define TREE_BYTES       48u
#define TREE_INTEGER_KEY 0x08u
#define DEPTH_MAX        32u

struct sr_page_tree {
    uint16_t flags;
    uint16_t depth;
    uint64_t branch_pages;
    uint64_t leaf_pages;
    uint64_t overflow_pages;
    uint64_t entries;
    uint64_t root; /* PAGE_NONE: empty */
};

struct sr_page_file {
    int fd;
    uint32_t page_size;
    uint64_t pages;     /* complete pages in the file */
    uint64_t last_page; /* highest page ever used */
    uint64_t transaction;
    struct sr_page_tree free;
    struct sr_page_tree main;
    uint8_t *used; /* one bit per page */
    uint64_t read_bytes;
    uint8_t *map;       /* LMDB's map of the file, or NULL. With it, ... */
    struct sr_buf cold; /* ... the numbers (u64) of pages that were read and had not been cached */
};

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

/* Open @path and read its meta pages. @ret_empty: the file has no content yet, and need not be
 * closed. */
int sr_page_file_open(struct sr_page_file *file, const char *path, bool *ret_empty,
                      struct sr_err *err);
void sr_page_file_close(struct sr_page_file *file);
/* For a file that LMDB has open, with fd and page_size set: read the meta page of @transaction. It
 * is valid only as long as no later transaction has committed. The caller frees file->used. */
int sr_page_file_load(struct sr_page_file *file, uint64_t transaction, struct sr_err *err);
/* Whether all pages past the end of the file are marked, as free pages are. */
bool sr_page_file_end_is_marked(const struct sr_page_file *file);
void sr_page_tree_read(const uint8_t bytes[TREE_BYTES], struct sr_page_tree *ret);
/* Mark @page as used. SR_CORRUPT when it is not in the file, or is used already. */
int sr_page_mark_used(struct sr_page_file *file, uint64_t page, struct sr_err *err);
/* Mark @page as used and read it to @out (page_size bytes). */
int sr_page_read(struct sr_page_file *file, uint64_t page, uint8_t *out, struct sr_err *err);
/* Read a value of @size bytes from the overflow pages that start at @page, and append it to @out.
 * They are marked as used. @ret_pages is their number. */
int sr_page_read_overflow(struct sr_page_file *file, uint64_t page, size_t size, struct sr_buf *out,
                          uint64_t *ret_pages, struct sr_err *err);

/* ---- pages.c ---- */

/* LMDB's own order of keys. @arg is not used. */
int sr_page_compare_bytes(void *arg, struct sr_bytes a, struct sr_bytes b);
/* Check the list of tables, the tables `meta` and `epoch` and the free list, and find the tree of
 * table @name. It is an empty one if there is no such table. */
int sr_page_file_find(struct sr_page_file *file, const char *name, struct sr_page_tree *ret,
                      struct sr_err *err);

/* ---- pages_walk.c ---- */

/* Checks all pages of @tree, marks them as used, and passes its entries to @visitor. @name is used
 * in errors. The tree's counts are verified only if the walk covers the entire tree. */
int sr_page_tree_walk(struct sr_page_file *file, const struct sr_page_tree *tree,
                      const struct sr_pages_visitor *visitor, const char *name, struct sr_err *err);

#endif
