/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps samples of the commit index. When the array is full, it drops the sample whose loss causes
 * the smallest relative error. The entries of that sample then get the time of the previous one.
 *
 * The samples give a member's lag: the age of the oldest committed entry that it lacks. A lag of
 * milliseconds needs fine samples, but one of hours does not, so the error is measured relative to
 * the age. Using an earlier time can only overstate a lag. Samples ascend in both index and time.
 */
#include "node/consensus/core/commit_times.h"

#include <string.h>

/* Commits within this time share a sample. Otherwise a busy node would search the array at each
 * commit. */
#define RESOLUTION_MS 10

/* Returns the gap that dropping @sample would leave, relative to its age. The age is never 0,
 * because a sample is dropped only when the newest is RESOLUTION_MS old. */
static double error_without(const struct sr_commit_time *sample, uint64_t now_ms)
{
    return (double)(sample[1].ms - sample[-1].ms) / (double)(now_ms - sample->ms);
}

/* The first sample stays, because no earlier one could cover its entries. The last stays, because
 * it has no successor by which to measure the gap. */
static void drop_sample(struct sr_commit_times *times, uint64_t now_ms)
{
    struct sr_commit_time *last = &times->samples[times->count - 1];
    struct sr_commit_time *best = &times->samples[1];
    for (struct sr_commit_time *sample = best + 1; sample < last; sample++) {
        best = error_without(sample, now_ms) < error_without(best, now_ms) ? sample : best;
    }
    memmove(best, best + 1, (size_t)(last - best) * sizeof(*best));
    times->count--;
}

void sr_commit_times_add(struct sr_commit_times *times, uint64_t committed, uint64_t now_ms)
{
    /* The caller reports in every iteration, even if nothing was committed. */
    if (committed <= times->committed) {
        return;
    }
    if (times->count == 0 || now_ms >= times->samples[times->count - 1].ms + RESOLUTION_MS) {
        if (times->count == SR_COMMIT_TIMES_MAX) {
            drop_sample(times, now_ms);
        }
        /* A sample names the first of the newly committed entries, and covers all up to the next
         * sample. */
        times->samples[times->count++] = (struct sr_commit_time){times->committed + 1, now_ms};
    }
    times->committed = committed;
}

uint64_t sr_commit_times_age(const struct sr_commit_times *times, uint64_t index, uint64_t now_ms)
{
    if (times->count == 0 || index > times->committed) {
        return 0;
    }
    /* The first sample begins at index 1, so it also covers the entries that were committed before
     * this node started. Their age is too low, so progress.c continues from a previously reported
     * lag. */
    size_t at = times->count - 1;
    while (at > 0 && times->samples[at].index > index) {
        at--;
    }
    /* Add 1, because 0 is reserved for an entry that is not committed. */
    return now_ms - times->samples[at].ms + 1;
}
