/* SPDX-License-Identifier: Apache-2.0
 *
 * Records when this node learned that each entry is committed, in constant memory. The resolution
 * is 10 ms for recent entries, and falls in proportion to their age.
 */
#ifndef SR_NODE_CONSENSUS_CORE_COMMIT_TIMES_H
#define SR_NODE_CONSENSUS_CORE_COMMIT_TIMES_H

#include <stddef.h>
#include <stdint.h>

#define SR_COMMIT_TIMES_MAX 256

/* Initialize to zero. */
struct sr_commit_times {
    struct sr_commit_time {
        uint64_t index; /* the entries from here on were committed at or after ms */
        uint64_t ms;
    } samples[SR_COMMIT_TIMES_MAX]; /* ascending */
    size_t count;
    uint64_t committed;
};

/* Records that the entries up to @committed are committed at @now_ms. */
void sr_commit_times_add(struct sr_commit_times *times, uint64_t committed, uint64_t now_ms);
/* Returns the time since entry @index was committed, rounded up. 0 if and only if it was not. */
uint64_t sr_commit_times_age(const struct sr_commit_times *times, uint64_t index, uint64_t now_ms);

#endif
