/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the pages of LMDB's file before LMDB uses them.
 *
 * LMDB has no checksums: it trusts every page number, offset and size that it reads. Values are
 * encrypted and authenticated when they are read. But a flipped bit in the structure of a page can
 * hide a key, show an old page, or crash the process. So the file is checked without LMDB, when it
 * is opened or by the scrub (scrub.h):
 *
 *   metas     both meta pages are valid, and one follows the other
 *   trees     each page has the expected kind, lies within the file, is used once and is not free.
 *             Its nodes fill it without gaps. Keys are in order and fit the separators above them.
 *             The numbers of pages and entries are as stored.
 *   free      the list of free pages is in order; it names pages of the file, each once
 *
 * The format is that of LMDB 0.9 with 64-bit words, little-endian, as on this machine. One thread;
 * nobody may write to the file meanwhile.
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_H
#define SR_STORAGE_MVCC_LMDB_PAGES_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* How to check one table. */
struct sr_pages_visitor {
    int (*compare)(void *arg, struct sr_bytes a, struct sr_bytes b);
    /* Called for each entry, in order. NULL: no check of entries. The walk ends when it does not
     * return SR_OK. With SR_AGAIN that is no error, and the walk returns SR_AGAIN. */
    int (*entry)(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err);
    void *arg;
    struct sr_bytes from; /* begin at the first key that is not less; empty: at the first of all */
};

/* Check the file @path. The order of table @unordered is not checked, as its comparator is not
 * known yet. A missing or empty file is fine (@ret_empty). SR_CORRUPT, SR_FORMAT (not what LMDB 0.9
 * writes here), SR_IO. */
int sr_pages_check(const char *path, const char *unordered, bool *ret_empty, struct sr_err *err);
/* The same, if the file has at most @bytes_max, or that is 0. Otherwise the tables that grow with
 * the data are checked from their root to their first leaf only. @ret_fully_checked says which it
 * was. */
int sr_pages_check_start(const char *path, const char *unordered, uint64_t bytes_max,
                         bool *ret_fully_checked, struct sr_err *err);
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
