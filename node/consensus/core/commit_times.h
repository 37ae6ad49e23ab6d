/* SPDX-License-Identifier: Apache-2.0
 *
 * Records when this node learned that each entry is committed, in constant memory. The resolution
 * is 10 ms for recent entries, and falls in proportion to their age.
 *
 * The leader uses these times to express a member's lag as a duration: the age of the oldest
 * committed entry that the member lacks. A member can be down for days, so one time per entry would
 * grow without bound. An entry without a sample of its own gets the time of the preceding sample,
 * so the sampling can overstate a lag, but not understate it. A node that has restarted, however,
 * learns of old commits only then; progress.c corrects for that by continuing from the lag that an
 * earlier leader reported.
 *
 * Times are milliseconds of the monotonic clock. Use the struct from one thread.
 */
#ifndef SR_NODE_CONSENSUS_CORE_COMMIT_TIMES_H
#define SR_NODE_CONSENSUS_CORE_COMMIT_TIMES_H

#include <stddef.h>
#include <stdint.h>

/* When this many samples exist, each new one replaces the old one whose loss causes the smallest
 * error relative to its age. The number thus limits the precision, and not how far back the samples
 * reach. */
#define SR_COMMIT_TIMES_MAX 256

/* Initialize to zero. */
struct sr_commit_times {
    struct sr_commit_time {
        uint64_t index; /* the entries from here on were committed at or after ms */
        uint64_t ms;
    } samples[SR_COMMIT_TIMES_MAX]; /* ascending */
    size_t count;
    /* The highest index recorded. The last sample covers the entries up to it. A sample names only
     * its first entry, so without this, later entries would appear committed too. */
    uint64_t committed;
};

/* Records that the entries up to @committed are committed at @now_ms. An index that is not above
 * the last one is ignored, so the caller can call this in every iteration. @now_ms must not
 * decrease, or the unsigned differences between times would wrap. */
void sr_commit_times_add(struct sr_commit_times *times, uint64_t committed, uint64_t now_ms);
/* Returns the milliseconds since entry @index was committed, plus 1. The result is 0 if and only if
 * the entry is not committed, so that 0 can mean "no lag". */
uint64_t sr_commit_times_age(const struct sr_commit_times *times, uint64_t index, uint64_t now_ms);

#endif
