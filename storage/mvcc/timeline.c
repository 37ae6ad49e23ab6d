/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the revision at which a restored, recovered, or promoted cluster continues, and
 * maintains the gaps that such jumps leave.
 *
 * Clients use revisions as fencing tokens, so the new cluster must not repeat any that the old
 * one issued and then lost. A fixed jump would repeat revisions if one backup were restored
 * twice. The new cluster therefore continues at the current time in microseconds (decision
 * 0147). A read at a revision in a gap fails as compacted.
 */
#include "storage/mvcc/timeline.h"

#include <string.h>

#include "base/buf.h"

/* The first revision then exceeds those of any earlier cluster that averaged fewer than a million
 * revisions per second. */
#define REVISIONS_PER_MS 1000
/* A later time, after the year 2223, is ignored. This leaves 10^15 revisions below 2^53, up to
 * which a JSON number is exact. */
#define CREATED_MS_MAX UINT64_C(8000000000000)
/* The fixed jump assumes that the old cluster was less than this far ahead of its backups or
 * standbys. */
#define LOST_REVISIONS_MAX 1000000000

int64_t sr_first_revision(const struct sr_timeline *timeline, int64_t revision, uint64_t time_ms)
{
    /* A clock that is behind the last commit would shorten the jump, so the later time counts. */
    uint64_t ms = time_ms > timeline->commit_ms ? time_ms : timeline->commit_ms;
    int64_t by_time = ms <= CREATED_MS_MAX ? (int64_t)ms * REVISIONS_PER_MS : 0;

    /* If the time is unusable or would not advance the revision, fall back to a fixed jump.
     * Revisions then still increase, but two restores of one backup can issue the same ones. */
    return by_time > revision ? by_time : revision + LOST_REVISIONS_MAX;
}

void sr_timeline_add_gap(struct sr_timeline *timeline, struct sr_gap gap, int64_t *compact_revision)
{
    /* The timeline is part of a state of fixed size, so it keeps only the latest gaps. */
    int64_t displaced = timeline->gaps[SR_GAPS_MAX - 1].until;

    /* The oldest gap is about to be forgotten. Compacting past it keeps its revisions
     * unreadable. An unused slot has 0, which must not replace the compact revision -1. */
    if (displaced > 0 && displaced > *compact_revision) {
        *compact_revision = displaced;
    }
    memmove(timeline->gaps + 1, timeline->gaps, (SR_GAPS_MAX - 1) * sizeof(gap));
    timeline->gaps[0] = gap;
}

bool sr_timeline_skips(const struct sr_timeline *timeline, int64_t revision)
{
    for (size_t i = 0; i < SR_GAPS_MAX; i++) {
        /* Both bounds exist: one is the restored revision, and the other the first of the new
         * cluster. */
        if (revision > timeline->gaps[i].after && revision < timeline->gaps[i].until) {
            return true;
        }
    }
    return false;
}

/* The oldest gap comes first, because two are adjacent if a cluster has had no write. */
int64_t sr_timeline_pass_gaps(const struct sr_timeline *timeline, int64_t revision)
{
    for (size_t i = SR_GAPS_MAX; i-- > 0;) {
        if (timeline->gaps[i].after == revision) {
            revision = timeline->gaps[i].until;
        }
    }
    return revision;
}

/* A watch may not start before this revision, because its client may have seen changes that the
 * restore lost. Callers combine it with the compact revision, for which -1 also means none. */
int64_t sr_timeline_restored_at(const struct sr_timeline *timeline)
{
    return timeline->gaps[0].until > 0 ? timeline->gaps[0].until : -1;
}

/* The commit time is stored too. It is the lower bound of the next one, which a restarted member
 * must compute like all others. */
void sr_timeline_pack(const struct sr_timeline *timeline, uint8_t out[SR_TIMELINE_BYTES])
{
    sr_put_u64(out, timeline->commit_ms);
    for (size_t i = 0; i < SR_GAPS_MAX; i++) {
        sr_put_u64(out + 8 + 16 * i, (uint64_t)timeline->gaps[i].after);
        sr_put_u64(out + 16 + 16 * i, (uint64_t)timeline->gaps[i].until);
    }
}

/* @in comes from a disk or a snapshot, so invalid gaps are an error and not an assertion. The
 * functions above rely on the newest gap being first. An empty store has revision 1, so no gap
 * starts below that, and zeros can mark an unused slot. */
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
        /* The next gap is older, so it must end by the start of this one. After an unused slot,
         * this permits only unused ones. */
        revision = gap.after;
    }
    return true;
}
