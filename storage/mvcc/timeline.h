/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the part of the replicated state that relates revisions to time (decision 0089): the
 * latest commit time, and the revisions that restores have skipped. No function has shared state.
 *
 *    packed: commit time u64, then for each of SR_GAPS_MAX gaps: after u64, until u64; big-endian
 */
#ifndef SR_STORAGE_MVCC_TIMELINE_H
#define SR_STORAGE_MVCC_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

#define SR_GAPS_MAX       4
#define SR_TIMELINE_BYTES (8 + SR_GAPS_MAX * 16)

/* A restore continued at revision @until with the state of revision @after. The revisions strictly
 * between them may have existed in the old cluster, but not in this one. */
struct sr_gap {
    int64_t after;
    int64_t until;
};

struct sr_timeline {
    uint64_t commit_ms;              /* of the latest revision, since 1970; 0: there is none */
    struct sr_gap gaps[SR_GAPS_MAX]; /* the newest first; zeros: unused */
};

/* Returns the commit time of a revision that is created at @time_ms: the later of that and the
 * previous commit time. */
static inline uint64_t sr_timeline_commit(struct sr_timeline *timeline, uint64_t time_ms)
{
    timeline->commit_ms = time_ms > timeline->commit_ms ? time_ms : timeline->commit_ms;
    return timeline->commit_ms;
}

/* Returns the revision at which a cluster that is created at @time_ms continues the state of
 * @revision, which must be below INT64_MAX / 2 (decision 0147). It is greater than @revision. */
int64_t sr_first_revision(const struct sr_timeline *timeline, int64_t revision, uint64_t time_ms);
/* Adds the newest gap. If that displaces the oldest one, raises @compact_revision past it. */
void sr_timeline_add_gap(struct sr_timeline *timeline, struct sr_gap gap,
                         int64_t *compact_revision);
/* Whether @revision is in a gap. */
bool sr_timeline_skips(const struct sr_timeline *timeline, int64_t revision);
/* The revision at which the last restore continued; -1: there was none. */
int64_t sr_timeline_restored_at(const struct sr_timeline *timeline);

void sr_timeline_pack(const struct sr_timeline *timeline, uint8_t out[SR_TIMELINE_BYTES]);
/* Returns false unless @in is a valid timeline of a store at @revision. */
bool sr_timeline_unpack(const uint8_t in[SR_TIMELINE_BYTES], int64_t revision,
                        struct sr_timeline *ret);

#endif
