/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps a time to the revision that was current then, for reads of the past and for compaction by
 * age. Each event (a put or a delete) stores its commit time, so no separate table is needed.
 *
 * The search bisects the events from the compact revision on. Their times never decrease, and
 * compaction has removed none after that revision. A restore leaves revisions without events, so a
 * probe reads the first event at or after its revision.
 *
 * The search keeps two bounds: `revision` was committed by the given time, and all from `later` on
 * after it. It is finished when they are adjacent. With includes_retained, it also searches the
 * events that compaction has left because the policy or a legal hold retains their keys.
 */
#include "storage/state/history/time_search.h"

#include "proto/shared.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"

/* Reads the first event at or after @revision. SR_NOT_FOUND: there is none. */
static int probe(struct sr_view *view, int64_t revision, struct sr_work *work,
                 struct sr_version *ret, struct sr_err *err)
{
    /* A probe cannot be resumed, so it runs without a limit and is charged afterward. */
    struct sr_work spent = {.left = SIZE_MAX};
    struct sr_events events;

    sr_events_open(&events, view, revision, 0, NULL);
    int status = sr_events_next(&events, &spent, err);
    *ret = events.version;
    sr_events_close(&events);
    sr_work_spend(work, SIZE_MAX - spent.left);
    return status;
}

/* Starts at the oldest event that can be read. */
static int start(struct sr_time_search *search, struct sr_view *view, struct sr_work *work,
                 struct sr_err *err)
{
    const struct sr_state *state = &view->state;
    struct sr_version first;
    int status =
        probe(view, state->compact_revision > 1 ? state->compact_revision : 1, work, &first, err);

    if (status != SR_OK && status != SR_NOT_FOUND) {
        return status;
    }
    /* The caller reports this time to a client that has requested an earlier one. Without any
     * event, only the state since the last commit is known. */
    search->oldest_ms = status == SR_OK ? first.time_ms : state->timeline.commit_ms;
    /* This implies that an event was found, because the caller has handled all times from the last
     * commit on. */
    if (search->oldest_ms <= search->time_ms) {
        search->revision = first.mod_revision;
        search->later = state->revision + 1;
        return SR_OK;
    }
    /* The time precedes that event. Without a compaction, the store was empty then. Otherwise, only
     * retained history can have the result. */
    search->revision = 1; /* the empty store */
    search->later = 2;
    if (search->includes_retained && state->compact_revision > 1) {
        search->later = state->compact_revision;
        return SR_OK;
    }
    return state->compact_revision <= 1 ? SR_OK : SR_NOT_FOUND;
}

/* Advances the result to the revision at which a retention began, if that existed at the given
 * time. Compaction may have removed the event of that revision, so that the search ended before it,
 * where reads are rejected. This never passes a stored event, whatever the clocks were, so the
 * retained keys have the same values at both revisions. */
static int reach_retained(struct sr_time_search *search, struct sr_view *view, struct sr_work *work,
                          struct sr_err *err)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    int64_t from = sr_retained_by_time(retention, search->time_ms);
    struct sr_version next;
    int status = from > search->revision ? probe(view, search->revision + 1, work, &next, err)
                                         : SR_NOT_FOUND;
    if (status == SR_OK && from < next.mod_revision) {
        search->revision = from;
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_time_search_step(struct sr_time_search *search, struct sr_view *view, size_t work_max,
                        struct sr_err *err)
{
    struct sr_work work = {.left = work_max};

    /* Nothing was committed after that time. The last revision may have no event to find. */
    if (search->time_ms >= view->state.timeline.commit_ms) {
        search->revision = view->state.revision;
        return SR_OK;
    }
    /* A compaction between two steps can pass the lower bound, and the search then starts again,
     * because its result might no longer be readable. With includes_retained, a compacted bound is
     * valid, and restarting at each step could keep the search from finishing. */
    if (search->revision == 0 ||
        (search->revision < view->state.compact_revision && !search->includes_retained)) {
        SR_TRY(start(search, view, &work, err));
    }
    while (search->later - search->revision > 1) {
        int64_t middle = search->revision + (search->later - search->revision) / 2;
        struct sr_version found;
        int status = probe(view, middle, &work, &found, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
        }
        if (status == SR_OK && found.time_ms <= search->time_ms) {
            search->revision = found.mod_revision;
        } else {
            /* No event from `middle` on is early enough. The revision of the found event would not
             * do as the bound: after a run without events, it can be `later` or beyond, and the
             * search would not end. */
            search->later = middle;
        }
        /* This follows the probe, so that each step makes progress. */
        if (work.left == 0) {
            return SR_AGAIN;
        }
    }
    return search->includes_retained ? reach_retained(search, view, &work, err) : SR_OK;
}

/* Returns 0 for "unknown", also if the store cannot be read. If the events of @revision are
 * compacted, the probe finds a later one, whose time would make two equal histories appear to
 * differ. */
uint64_t sr_commit_time_of(struct sr_store *store, int64_t revision)
{
    struct sr_work work = {.left = SIZE_MAX};
    struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_err err = {0};
    bool is_found = sr_view_open(store, &view, &err) == SR_OK &&
                    probe(view, revision, &work, &version, &err) == SR_OK &&
                    version.mod_revision == revision;

    sr_view_close(view);
    return is_found ? version.time_ms : 0;
}

/* After a rollback of disks, two histories can use the same revision for different writes. The
 * commit time distinguishes them. If a time is unknown (0), neither this nor sr_history_has need be
 * true. */
bool sr_history_lacks(struct sr_store *store, int64_t revision, uint64_t commit_ms)
{
    uint64_t own_ms = sr_commit_time_of(store, revision);
    return revision > sr_store_revision(store) ||
           (own_ms != 0 && commit_ms != 0 && own_ms != commit_ms);
}

/* The last revision has no event after a takeover that has skipped to it, or after a compaction of
 * its deletion. The timeline still has its time. */
static bool is_last_commit(struct sr_store *store, int64_t revision, uint64_t commit_ms)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    return sr_view_open(store, &view, &(struct sr_err){0}) == SR_OK &&
           view->state.revision == revision && view->state.timeline.commit_ms == commit_ms;
}

/* Both functions exist because doubt has a different safe side for each caller. A takeover gives up
 * the subject keys of an old backup only if it certainly has that backup's writes. A member
 * declines to send a snapshot only if it certainly lacks the receiver's. */
bool sr_history_has(struct sr_store *store, int64_t revision, uint64_t commit_ms)
{
    if (revision <= 1) {
        return true; /* the empty store */
    }
    return commit_ms != 0 && (is_last_commit(store, revision, commit_ms) ||
                              sr_commit_time_of(store, revision) == commit_ms);
}

int64_t sr_revision_before(const struct sr_view *view, int64_t count)
{
    const struct sr_gap *gaps = view->state.timeline.gaps;
    int64_t revision = view->state.revision - count;
    /* A gap is a run of revisions that a takeover has skipped, and the newest is first. If those
     * counted, keeping the last @count revisions would compact all history after a restore. */
    for (size_t i = 0; i < SR_GAPS_MAX && revision < gaps[i].until; i++) {
        revision -= gaps[i].until - gaps[i].after;
    }
    return revision;
}

bool sr_time_may_precede_takeover(const struct sr_view *view, int64_t revision)
{
    return revision <= sr_timeline_restored_at(&view->state.timeline);
}
