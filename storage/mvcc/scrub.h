/* SPDX-License-Identifier: Apache-2.0
 *
 * LMDB has no checksums, and checking every page at startup would take seconds per gigabyte. The
 * scrub finds corruption in the background instead, also in data that no client reads. Its
 * transactions are short, because LMDB cannot reuse a page that an open transaction can still see.
 *
 * A scrub runs while the database is in use (decision 0050). A pass covers all tables in batches;
 * each batch has its own short read transaction and resumes at a key. It checks:
 *
 *    pages     as described in pages.h, before LMDB reads them; none may be in the free list
 *    entries   each header, record, audit block, control row, and row of an index is authentic
 *    tables    `meta` matches its digest; index and log have the versions that were written,
 *              unless compaction ran during the pass
 *
 * Of the tables for leases and request IDs, only the pages are checked, because every startup
 * compares their rows with their digests. The scrub repairs nothing. Corruption fails the store,
 * which could otherwise serve stale or incomplete data. Any thread, one at a time.
 */
#ifndef SR_STORAGE_MVCC_SCRUB_H
#define SR_STORAGE_MVCC_SCRUB_H

#include "storage/mvcc/store.h"

/* The longest key of LMDB. */
#define SR_SCRUB_KEY_BYTES_MAX 511

/* The progress of a pass; all zeros at its start. It remains valid when the store is reopened, so
 * that a node that restarts often can save it and still complete a pass. It resumes at a key,
 * because pages move between transactions. Index and log are compared by summing hashes of their
 * versions across batches. Compaction removes versions in between, so a change of its batch count
 * turns the comparison off for this pass. */
struct sr_scrub {
    uint32_t table; /* how many are done */
    uint32_t key_size;
    uint8_t key[SR_SCRUB_KEY_BYTES_MAX]; /* where to resume; names in it are encrypted */
    /* The bytes that the pass has checked, for the metric of its progress. */
    uint64_t done_bytes;
    /* The revision at the start of the pass. Later records are left for the next pass, because the
     * log may grow faster than it is checked. */
    int64_t revision;
    /* Index and log are compared up to this revision, or not at all if it is 0. The index is
     * written with a delay, so it may lack later versions. */
    int64_t indexed;
    uint64_t compaction; /* the number of its batches at the start of the pass */
    uint64_t balance;    /* of the hashes of versions; 0 at the end of a pass */
};

/* Check about @bytes_max more, for about 100 ms, and advance @scrub. Each batch first reads LMDB's
 * free list, in addition to those limits. If that alone exceeds a limit, the batch checks as much
 * again, or a pass would barely advance. @ret_bytes is all that was read, by which the caller paces
 * itself. SR_AGAIN: there is more. SR_OK: the pass is complete, and another call starts a new one.
 * SR_LIMIT, SR_NO_SPACE: a concurrent commit or a shortage has interrupted the batch. @scrub is
 * unchanged, so try again. With any other error the store has failed. */
int sr_scrub_step(struct sr_store *store, struct sr_scrub *scrub, uint64_t bytes_max,
                  uint64_t *ret_bytes, struct sr_err *err);
/* Runs a full pass, unthrottled, over a store that has no writers. Errors as above. Startup uses it
 * after the node has detected corruption or crashed, so that a restart does not serve the same
 * corrupt file again. A concurrent commit could end it with SR_LIMIT, because it does not retry. */
int sr_scrub_all(struct sr_store *store, struct sr_err *err);
/* Updates the store's metrics with the progress of @scrub (NULL: no pass is running), @bytes newly
 * read, and when the last pass completed (0: never). */
void sr_scrub_update_metrics(struct sr_store *store, const struct sr_scrub *scrub, uint64_t bytes,
                             uint64_t completed_ms);

#endif
