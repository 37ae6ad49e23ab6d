/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the revision that was current at a given time, or some revisions ago (decision 0089).
 */
#ifndef SR_STORAGE_STATE_HISTORY_TIME_SEARCH_H
#define SR_STORAGE_STATE_HISTORY_TIME_SEARCH_H

#include "storage/mvcc/view.h"

/* Set the first two fields, and zero the rest. It owns no memory. */
struct sr_time_search {
    uint64_t time_ms;       /* since 1970 */
    bool includes_retained; /* the result may be compacted: only retained keys were as at that time
                             */
    int64_t revision;       /* the latest one known to be committed by then; 0: none yet */
    int64_t later;          /* this revision and all after it were committed later */
    uint64_t oldest_ms;     /* after SR_NOT_FOUND: the earliest time whose revision can be read */
};

/* Continues the search in @view, with a budget as for sr_range_step. SR_OK: search->revision is the
 * result. SR_AGAIN: call again with a new view. SR_NOT_FOUND, without @err: the revision is
 * compacted. Any other error means that the store has failed. */
int sr_time_search_step(struct sr_time_search *search, struct sr_view *view, size_t work_max,
                        struct sr_err *err);
/* Returns the commit time of @revision, or 0 if the store does not have it or cannot be read. Any
 * thread; blocks on the disk. */
uint64_t sr_commit_time_of(struct sr_store *store, int64_t revision);
/* Whether it is certain that the history of @store has no @revision that was committed at
 * @commit_ms (0: unknown). False if that revision is compacted. Any thread; blocks on the disk. */
bool sr_history_lacks(struct sr_store *store, int64_t revision, uint64_t commit_ms);
/* Whether it is certain that it has. False if that revision is compacted, unless it is the last
 * one. Any thread; blocks on the disk. */
bool sr_history_has(struct sr_store *store, int64_t revision, uint64_t commit_ms);
/* Returns the revision that precedes that of @view by @count, not counting those that a restore or
 * a promotion has skipped. It is below 1 if there are not that many. */
int64_t sr_revision_before(const struct sr_view *view, int64_t count);

#endif
