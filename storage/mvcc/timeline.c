/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains and encodes the gaps of a timeline.
 */
#include "storage/mvcc/timeline.h"

#include <string.h>

#include "base/buf.h"

#define REVISIONS_PER_MS 1000
/* In the year 2223. It leaves 10^15 revisions below 2^53. */
#define CREATED_MS_MAX UINT64_C(8000000000000)
/* No cluster is this far ahead of its backups or standbys. */
#define LOST_REVISIONS_MAX 1000000000

int64_t sr_first_revision(const struct sr_timeline *timeline, int64_t revision, uint64_t time_ms)
{
    uint64_t ms = time_ms > timeline->commit_ms ? time_ms : timeline->commit_ms;
    int64_t by_time = ms <= CREATED_MS_MAX ? (int64_t)ms * REVISIONS_PER_MS : 0;

    return by_time > revision ? by_time : revision + LOST_REVISIONS_MAX;
}

void sr_timeline_add_gap(struct sr_timeline *timeline, struct sr_gap gap, int64_t *compact_revision)
{
    int64_t displaced = timeline->gaps[SR_GAPS_MAX - 1].until;

    if (displaced > 0 && displaced > *compact_revision) {
        *compact_revision = displaced;
    }
    memmove(timeline->gaps + 1, timeline->gaps, (SR_GAPS_MAX - 1) * sizeof(gap));
    timeline->gaps[0] = gap;
}

bool sr_timeline_skips(const struct sr_timeline *timeline, int64_t revision)
{
    for (size_t i = 0; i < SR_GAPS_MAX; i++) {
        if (revision > timeline->gaps[i].after && revision < timeline->gaps[i].until) {
            return true;
        }
    }
    return false;
}

int64_t sr_timeline_restored_at(const struct sr_timeline *timeline)
{
    return timeline->gaps[0].until > 0 ? timeline->gaps[0].until : -1;
}

void sr_timeline_pack(const struct sr_timeline *timeline, uint8_t out[SR_TIMELINE_BYTES])
{
    sr_put_u64(out, timeline->commit_ms);
    for (size_t i = 0; i < SR_GAPS_MAX; i++) {
        sr_put_u64(out + 8 + 16 * i, (uint64_t)timeline->gaps[i].after);
        sr_put_u64(out + 16 + 16 * i, (uint64_t)timeline->gaps[i].until);
    }
}

bool sr_timeline_unpack(const uint8_t in[SR_TIMELINE_BYTES], int64_t revision,
                        struct sr_timeline *ret)
{
    ret->commit_ms = sr_get_u64(in);
    for (size_t i = 0; i < SR_GAPS_MAX; i++) {
        struct sr_gap gap = {(int64_t)sr_get_u64(in + 8 + 16 * i),
                             (int64_t)sr_get_u64(in + 16 + 16 * i)};
        bool is_unused = gap.after == 0 && gap.until == 0;
        if (!is_unused && (gap.after < 1 || gap.after >= gap.until || gap.until > revision)) {
            return false;
        }
        ret->gaps[i] = gap;
        revision = gap.after;
    }
    return true;
}
