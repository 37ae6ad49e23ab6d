/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the database while it is in use (decision 0050). A pass covers all tables in batches; each
 * batch has its own short read transaction and resumes at a key. It checks:
 *
 *    pages     as described in pages.h, before LMDB reads them; none may be in the free list
 *    entries   each header, record, audit block, and row of an index is authentic
 *    tables    `meta` matches its digest; index and log have the versions that were written,
 *              unless compaction ran during the pass
 *
 * Any thread, one at a time.
 */
#ifndef SR_STORAGE_MVCC_SCRUB_H
#define SR_STORAGE_MVCC_SCRUB_H

#include "storage/mvcc/store.h"

#define SR_SCRUB_KEY_BYTES_MAX 511

/* The progress of a pass; all zeros at its start. Remains valid when the store is reopened. */
struct sr_scrub {
    uint32_t table; /* how many are done */
    uint32_t key_size;
    uint8_t key[SR_SCRUB_KEY_BYTES_MAX]; /* where to resume; names in it are encrypted */
    uint64_t done_bytes;
    int64_t revision;    /* at the start of the pass; later records are left for the next */
    int64_t indexed;     /* index and log are compared up to this revision; 0: not at all */
    uint64_t compaction; /* the number of its batches at the start of the pass */
    uint64_t balance;    /* of the hashes of versions; 0 at the end of a pass */
};

/* Check about @bytes_max more, for about 100 ms at most, and advance @scrub. @ret_bytes is what was
 * read. SR_AGAIN: there is more. SR_OK: the pass is complete. SR_LIMIT: nothing was done, try
 * again. With any other error the store has failed. */
int sr_scrub_step(struct sr_store *store, struct sr_scrub *scrub, uint64_t bytes_max,
                  uint64_t *ret_bytes, struct sr_err *err);
/* Runs a full pass, unthrottled, over a store that has no writers. Errors as above. */
int sr_scrub_all(struct sr_store *store, struct sr_err *err);
/* Updates the store's metrics with the progress of @scrub (NULL: no pass is running), @bytes newly
 * read, and when the last pass completed (0: never). */
void sr_scrub_update_metrics(struct sr_store *store, const struct sr_scrub *scrub, uint64_t bytes,
                             uint64_t completed_ms);

#endif
