/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers gaps: key intervals in which a scan found only tombstones, so that later scans can skip
 * them (decision 0125). This is a cache of bounded size, on which no result depends. Apply thread.
 */
#ifndef SR_STORAGE_MVCC_GAPS_H
#define SR_STORAGE_MVCC_GAPS_H

#include "base/buf.h"

/* The zero value is empty. */
struct sr_gaps {
    void *root;
    size_t bytes;
};

/* Records that the keys between @low and @high, excluding both, are a gap. Both are copied. */
void sr_gaps_add(struct sr_gaps *gaps, struct sr_bytes low, struct sr_bytes high);
/* Whether a gap follows @key. *@ret_high is then its upper bound, valid until @gaps changes. */
bool sr_gaps_find(const struct sr_gaps *gaps, struct sr_bytes key, struct sr_bytes *ret_high);
/* Removes @key from its gap, if any. Call it for every key that is written. */
void sr_gaps_split(struct sr_gaps *gaps, struct sr_bytes key);
void sr_gaps_clear(struct sr_gaps *gaps);

#endif
