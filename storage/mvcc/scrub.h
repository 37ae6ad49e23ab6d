/* SPDX-License-Identifier: Apache-2.0
 *
 * The scrub checks the database while it is in use (decision 0050). A pass goes through all tables
 * in slices. Each slice has a short read transaction of its own, and goes on at a key. It checks
 *
 *   pages     as pages.h says, before LMDB looks at them; none may be in the free list
 *   entries   each header and each record is authentic
 *   tables    `meta` matches its digest; index and log have the versions that were written,
 *             unless compaction worked during the pass
 *
 * Any thread, one at a time.
 */
#ifndef SR_STORAGE_MVCC_SCRUB_H
#define SR_STORAGE_MVCC_SCRUB_H

#include "storage/mvcc/store.h"

#define SR_SCRUB_KEY_BYTES_MAX 511

/* How far a pass is. All zeros: at its beginning. It stays valid when the store is opened again. */
struct sr_scrub {
    uint32_t table; /* how many are done */
    uint32_t key_size;
    uint8_t key[SR_SCRUB_KEY_BYTES_MAX]; /* where to go on; names in it are encrypted */
    uint64_t done_bytes;
    int64_t revision;    /* when the pass began: later records are for the next one */
    int64_t indexed;     /* index and log are compared up to this revision; 0: not at all */
    uint64_t compaction; /* a hash of where it stood when the pass began */
    uint64_t balance;    /* of the hashes of versions; 0 at the end of a pass */
};

/* Check about @bytes_max more, for about 100 ms at most, and advance @scrub. @ret_bytes is what was
 * read. SR_AGAIN: there is more. SR_OK: the pass is complete. SR_LIMIT: nothing was done, try
 * again. With any other error the store has failed. */
int sr_scrub_step(struct sr_store *store, struct sr_scrub *scrub, uint64_t bytes_max,
                  uint64_t *ret_bytes, struct sr_err *err);
/* A whole pass, as fast as it goes, over a store that nobody writes to. Errors as above. */
int sr_scrub_all(struct sr_store *store, struct sr_err *err);
/* Show in the store's metrics how far @scrub is (NULL: no pass runs), that @bytes more were read,
 * and when the last pass ended (0: never). */
void sr_scrub_update_metrics(struct sr_store *store, const struct sr_scrub *scrub, uint64_t bytes,
                             uint64_t completed_ms);

#endif
