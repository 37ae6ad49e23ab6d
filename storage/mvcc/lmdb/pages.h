/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the pages of LMDB's file before LMDB uses them.
 *
 * LMDB has no checksums: it trusts every page number, offset, and size that it reads. Values are
 * authenticated when read, but a flipped bit in a page's structure can hide a key, expose an old
 * page, or crash the process. The file is therefore checked without LMDB, at open or by the scrub
 * (scrub.h):
 *
 *    metas     both meta pages are valid, and from consecutive transactions
 *    trees     each page has the expected type, is within the file, is used once, and is not free.
 *              Its nodes fill it without gaps. Keys are in order and match the separators above.
 *              The page and entry counts match the stored ones.
 *    free      the free list is in order, and names only pages of the file, each once
 *
 * The format is that of LMDB 0.9 with 64-bit little-endian words, as on this machine.
 * Single-threaded; the file must not be written to during a check.
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_H
#define SR_STORAGE_MVCC_LMDB_PAGES_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* How to check one table. */
struct sr_pages_visitor {
    int (*compare)(void *arg, struct sr_bytes a, struct sr_bytes b);
    /* Optional; called for each entry in order. Any status but SR_OK stops the walk and is returned
     * from it. SR_AGAIN is not an error. */
    int (*entry)(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err);
    void *arg;
    struct sr_bytes from; /* start at the first key >= this; empty: at the first key */
};

/* Check the file @path. The order of encrypted names is not checked, as their comparator is not
 * known yet. A missing or empty file is fine (@ret_empty). SR_CORRUPT, SR_FORMAT (not what LMDB 0.9
 * writes here), SR_IO. */
int sr_pages_check(const char *path, bool *ret_empty, struct sr_err *err);
/* The same if @bytes_max is 0 or the file is no larger. Otherwise the tables that grow with the
 * data are checked only from the root to the first leaf. @ret_fully_checked reports which was
 * done. */
int sr_pages_check_start(const char *path, uint64_t bytes_max, bool *ret_fully_checked,
                         struct sr_err *err);
/* Check table @name, whose keys are ordered as bytes, from the key @from to its end. */
int sr_pages_check_tail(const char *path, const char *name, struct sr_bytes from,
                        struct sr_err *err);
/* Check the order and the entries of table @name. The file must have passed sr_pages_check. */
int sr_pages_check_table(const char *path, const char *name, const struct sr_pages_visitor *visitor,
                         struct sr_err *err);
/* Whether a leaf page in LMDB's map has a valid structure. @inside points to a key in it, from a
 * read transaction. Takes only some nanoseconds for each node. */
bool sr_pages_leaf_is_intact(const void *inside, size_t page_bytes);
/* The same, and whether its keys ascend as bytes. */
bool sr_pages_leaf_ascends(const void *inside, size_t page_bytes);

#endif
