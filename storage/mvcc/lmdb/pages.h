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
 * The format is that of LMDB 0.9 with 64-bit little-endian words.
 * Single-threaded; the file must not be written to during a check.
 */
#ifndef SR_STORAGE_MVCC_LMDB_PAGES_H
#define SR_STORAGE_MVCC_LMDB_PAGES_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/* How to check one table. */
struct sr_pages_visitor {
    /* The order of the table's keys. If it is NULL, the order is not checked, and @from must be
     * empty. */
    int (*compare)(void *arg, struct sr_bytes a, struct sr_bytes b);
    /* Optional; called for each entry in order. Any status but SR_OK stops the walk and is returned
     * from it. SR_AGAIN is not an error. @key and @value are valid only during the call, because
     * the walk reuses its buffers. */
    int (*entry)(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err);
    void *arg;
    /* The walk starts at the first key at or after this one, or at the table's first if it is
     * empty. The scrub thus resumes where its previous batch stopped with SR_AGAIN. */
    struct sr_bytes from;
};

/* Check the file @path. The order of encrypted names is not checked, as their comparator is not
 * known yet. A missing or empty file only sets @ret_empty, because a new node has none, and only
 * the caller knows whether one must exist. SR_CORRUPT, SR_FORMAT (not what LMDB 0.9 writes here),
 * SR_IO, or SR_LIMIT or SR_NO_SPACE for a lack of memory or descriptors. */
int sr_pages_check(const char *path, bool *ret_empty, struct sr_err *err);
/* The same for a file that exists, which also passes each row of the table `log` to @visitor. A
 * caller that needs those rows avoids reading most of the file twice. */
int sr_pages_check_with_log(const char *path, const struct sr_pages_visitor *visitor,
                            struct sr_err *err);
/* Like sr_pages_check if @bytes_max is 0 or the file is no larger. Otherwise the tables that grow
 * with the data are checked only from the root to the first leaf. A file that looks truncated gets
 * the full check at any size, to find out whether a table has lost pages. @ret_fully_checked
 * reports which was done. A full check takes seconds per gigabyte, so the rest of a large file is
 * left to the scrub. Until then, readers authenticate each row that they use, and check leaves with
 * the last two functions below. A stale but well-formed page can pass both checks. */
int sr_pages_check_start(const char *path, uint64_t bytes_max, bool *ret_fully_checked,
                         struct sr_err *err);
/* Check table @name, whose keys are ordered as bytes, from the key @from to its end. Startup uses
 * this for the end of the log in a large file, which it must read through LMDB to rebuild the rest
 * of the index. A partial walk cannot verify the stored counts. */
int sr_pages_check_tail(const char *path, const char *name, struct sr_bytes from,
                        struct sr_err *err);
/* Check the order and the entries of table @name. This also checks the free list and the tables
 * `meta` and `epoch`, but no others. The free list reveals a page of the table that LMDB would
 * overwrite. A missing table is SR_CORRUPT. Startup uses it for the tables with encrypted names,
 * once their comparator is known. A visitor that decrypts rows reads their salts from `epoch`
 * through LMDB, so those pages are checked first. */
int sr_pages_check_table(const char *path, const char *name, const struct sr_pages_visitor *visitor,
                         struct sr_err *err);
/* Whether a leaf page in LMDB's map has a valid structure. @inside points to a key in it, from a
 * read transaction. Takes only some nanoseconds for each node. Readers on any thread use it for
 * pages that startup has skipped, or that became corrupt later. A write transaction will not do,
 * because its changed pages are outside the map. */
bool sr_pages_leaf_is_intact(const void *inside, size_t page_bytes);
/* The same, and whether its keys ascend as bytes. The reader of the log needs that, because
 * compaction leaves holes between revisions, so an event that a corrupt key hides would go
 * unnoticed. It does not suit the index, whose encrypted names are not in byte order. */
bool sr_pages_leaf_ascends(const void *inside, size_t page_bytes);

#endif
