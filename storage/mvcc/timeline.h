/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the part of the replicated state that relates revisions to time (decision 0089): the
 * latest commit time, and the revisions that restores have skipped. No function has shared state.
 *
 * Commit times let applications read records as of a time. Gaps arise because a cluster that is
 * restored from a backup jumps ahead: clients use revisions as fencing tokens, so it must not
 * repeat those that the old cluster issued after the backup. A recovery and the promotion of a
 * standby can lose writes too, and count as restores here. A read in a gap fails as compacted,
 * because this cluster does not know what the client saw there.
 *
 *    packed: commit time u64, then for each of SR_GAPS_MAX gaps: after u64, until u64; big-endian
 */
#ifndef SR_STORAGE_MVCC_TIMELINE_H
#define SR_STORAGE_MVCC_TIMELINE_H

#include <stdbool.h>
#include <stdint.h>

/* The timeline is part of a state of fixed size, so only the latest gaps are kept. The number
 * limits how many restores back the history stays readable, and not how many are possible. It is
 * part of the stored format. */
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
 * previous commit time. Also stores it. Commit times must not decrease when a clock is adjusted,
 * because a time is mapped to a revision by bisection. @time_ms must be replicated, like the
 * leader's time in a log entry, or members would store different times. */
static inline uint64_t sr_timeline_commit(struct sr_timeline *timeline, uint64_t time_ms)
{
    timeline->commit_ms = time_ms > timeline->commit_ms ? time_ms : timeline->commit_ms;
    return timeline->commit_ms;
}

/* Returns the revision at which a cluster that is created at @time_ms continues the state of
 * @revision, which must be below INT64_MAX / 2 (decision 0147). It is greater than @revision. It is
 * normally the time in microseconds, because a fixed jump would repeat revisions if one backup were
 * restored twice. The bound on @revision prevents an overflow. If the last commit time in @timeline
 * is later than @time_ms, it is used instead, so that a clock that is behind does not shorten the
 * jump. */
int64_t sr_first_revision(const struct sr_timeline *timeline, int64_t revision, uint64_t time_ms);
/* Adds the newest gap. If that displaces the oldest one, raises @compact_revision to its end. Reads
 * in the forgotten gap thus still fail, at the cost of the history before it. Reads of retained
 * history, which ignore the compact revision, find that gap in the policy record. */
void sr_timeline_add_gap(struct sr_timeline *timeline, struct sr_gap gap,
                         int64_t *compact_revision);
/* Whether @revision is in a gap. */
bool sr_timeline_skips(const struct sr_timeline *timeline, int64_t revision);
/* Returns the last revision that has the same records as @revision: the end of the gaps that
 * directly follow it, or else itself. The next write has the revision after that. */
int64_t sr_timeline_pass_gaps(const struct sr_timeline *timeline, int64_t revision);
/* The revision at which the last restore continued; -1: there was none. A watch may not start
 * before it, because its client may have seen changes that the restore lost. */
int64_t sr_timeline_restored_at(const struct sr_timeline *timeline);

/* The packed form is part of the flushed state and of snapshots. Without it, a restarted or new
 * member would serve reads in a gap, and could compute other commit times than the rest. */
void sr_timeline_pack(const struct sr_timeline *timeline, uint8_t out[SR_TIMELINE_BYTES]);
/* Returns false unless @in is a valid timeline of a store at @revision. Its gaps must be in order
 * and end by @revision, because a store cannot have skipped revisions that it has not reached.
 * After false, @ret is partly written. */
bool sr_timeline_unpack(const uint8_t in[SR_TIMELINE_BYTES], int64_t revision,
                        struct sr_timeline *ret);

#endif
