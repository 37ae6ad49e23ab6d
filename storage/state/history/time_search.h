/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the revision that was current at a given time, or some revisions ago (decision 0089).
 *
 * Each version stores its commit time, and those never decrease, so the search is a bisection. It
 * runs in steps, because each probe may read the disk. The revisions of one log entry have the same
 * time, and the last of them is the result.
 *
 * Commit times also distinguish histories. After a rollback of disks, a backup or another member
 * can have the same revision with different writes.
 */
#ifndef SR_STORAGE_STATE_HISTORY_TIME_SEARCH_H
#define SR_STORAGE_STATE_HISTORY_TIME_SEARCH_H

#include "storage/mvcc/view.h"

/* Set the first two fields, and zero the rest. It owns no memory. Retained keys are those whose
 * history the policy or a legal hold exempts from compaction. Without includes_retained, their past
 * could not be read by time beyond a compaction. With it, the result may be a compacted revision,
 * which is valid only for those keys.
 *
 * `revision` and `later` are the bounds that the bisection keeps between steps. oldest_ms lets the
 * error state how far back a client can go. */
struct sr_time_search {
    uint64_t time_ms;       /* since 1970 */
    bool includes_retained; /* also search before the compact revision */
    int64_t revision;       /* the latest one known to be committed by then; 0: none yet */
    int64_t later;          /* this revision and all after it were committed later */
    uint64_t oldest_ms;     /* after SR_NOT_FOUND: the earliest time whose revision can be read */
};

/* Continues the search in @view, for about the work of examining @work_max keys. Each step makes
 * progress, however small @work_max is.
 *
 * SR_OK: search->revision is the result. That is the current revision for a future time, and 1, the
 * empty store, for a time before the first write of an uncompacted store. SR_AGAIN: call again with
 * a new view, because one that stays open keeps the database from reusing pages. SR_NOT_FOUND,
 * without @err: the revision is compacted. Any other error means that the store has failed. */
int sr_time_search_step(struct sr_time_search *search, struct sr_view *view, size_t work_max,
                        struct sr_err *err);
/* Returns the commit time of @revision, or 0 if the store does not have it or cannot be read. Any
 * thread; blocks on the disk. It dates the oldest write that has no backup yet, and identifies this
 * node's history in its request for a snapshot. */
uint64_t sr_commit_time_of(struct sr_store *store, int64_t revision);
/* Whether it is certain that the history of @store has no @revision that was committed at
 * @commit_ms (0: unknown). A revision beyond the store's is lacking whatever its time. False if
 * compaction has removed all events of that revision, since its time is then unknown. Any thread;
 * blocks on the disk. A node uses it so that its snapshot does not replace writes that only the
 * receiver has. */
bool sr_history_lacks(struct sr_store *store, int64_t revision, uint64_t commit_ms);
/* Whether it is certain that the history has that commit. This is not the negation of
 * sr_history_lacks: both can be false if a time is unknown, so a caller chooses the one that is
 * safe for it. The time of the last revision is known even without an event. Revision 1 is the
 * empty store, which every history has. Any thread; blocks on the disk.
 *
 * A takeover needs this certainty before it treats the records of another cluster's backup as its
 * own. */
bool sr_history_has(struct sr_store *store, int64_t revision, uint64_t commit_ms);
/* Returns the revision that precedes that of @view by @count, not counting those that a restore or
 * a promotion has skipped. It is below 1 if there are not that many. With a plain subtraction,
 * keeping the last @count revisions would compact all history after a restore. */
int64_t sr_revision_before(const struct sr_view *view, int64_t count);

/* Whether a time that maps to @revision may be before the last takeover, whose own time is not
 * stored. */
bool sr_time_may_precede_takeover(const struct sr_view *view, int64_t revision);

#endif
