/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps samples of the commit index. When the array is full, it drops the sample whose loss causes
 * the smallest relative error. The entries of that sample then get the time of the previous one.
 */
#include "node/consensus/core/commit_times.h"

#include <string.h>

#define RESOLUTION_MS 10

static double error_without(const struct sr_commit_time *sample, uint64_t now_ms)
{
    return (double)(sample[1].ms - sample[-1].ms) / (double)(now_ms - sample->ms);
}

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
    if (committed <= times->committed) {
        return;
    }
    if (times->count == 0 || now_ms >= times->samples[times->count - 1].ms + RESOLUTION_MS) {
        if (times->count == SR_COMMIT_TIMES_MAX) {
            drop_sample(times, now_ms);
        }
        times->samples[times->count++] = (struct sr_commit_time){times->committed + 1, now_ms};
    }
    times->committed = committed;
}

uint64_t sr_commit_times_age(const struct sr_commit_times *times, uint64_t index, uint64_t now_ms)
{
    if (times->count == 0 || index > times->committed) {
        return 0;
    }
    size_t at = times->count - 1;
    while (at > 0 && times->samples[at].index > index) {
        at--;
    }
    return now_ms - times->samples[at].ms + 1;
}
