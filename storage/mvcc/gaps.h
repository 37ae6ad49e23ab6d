/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers gaps: key intervals in which a scan found only tombstones, so that later scans can skip
 * them (decision 0125). This is a cache of bounded size, on which no result depends. Apply thread.
 *
 * A tombstone is the version that a delete leaves. A lock, for example, leaves one for each
 * holder. Apply does not charge a command for all tombstones in its range, so without this
 * cache, each such command could delay all writes by scanning them again (scan.c). A scan skips
 * only tombstones that it is not charged for, so members with different gaps still agree on a
 * command's cost.
 */
#ifndef SR_STORAGE_MVCC_GAPS_H
#define SR_STORAGE_MVCC_GAPS_H

#include "base/buf.h"

/* The zero value is empty. */
struct sr_gaps {
    /* A tree of tsearch(3), and the total size of its gaps, to which the limit applies. */
    void *root;
    size_t bytes;
};

/* Records that the keys between @low and @high, excluding both, are a gap. Both are copied. The
 * bounds are excluded because they may be live keys. If the cache exceeds 4 MiB, it first forgets
 * all other gaps. Clients decide which keys are deleted, so the cache needs that bound, and a
 * forgotten gap only costs another scan. Only a scan of the current state may add a gap, because
 * one at an earlier revision misses the keys that were written since. Nothing is added unless @low
 * is below @high. */
void sr_gaps_add(struct sr_gaps *gaps, struct sr_bytes low, struct sr_bytes high);
/* Whether a gap follows @key. That is so if @key is its lower bound or inside it. *@ret_high is
 * then its upper bound, valid until @gaps changes. The lower bound counts because a scan calls this
 * after it has examined @key, and can then continue at the upper bound. */
bool sr_gaps_find(const struct sr_gaps *gaps, struct sr_bytes key, struct sr_bytes *ret_high);
/* Removes @key from its gap, if any. Call it for every key that is written. Otherwise scans on
 * this node would skip that key, and its state would diverge. */
void sr_gaps_split(struct sr_gaps *gaps, struct sr_bytes key);
/* Forgets all gaps and frees their memory. @gaps remains usable. */
void sr_gaps_clear(struct sr_gaps *gaps);

#endif
