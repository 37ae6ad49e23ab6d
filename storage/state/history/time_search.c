/* SPDX-License-Identifier: Apache-2.0
 *
 * Bisects the events from the compact revision on. Their times never decrease, and compaction has
 * removed none of them. A restore leaves revisions without events, so a probe reads the first event
 * at or after its revision.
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
    search->oldest_ms = status == SR_OK ? first.time_ms : state->timeline.commit_ms;
    if (search->oldest_ms <= search->time_ms) {
        search->revision = first.mod_revision;
        search->later = state->revision + 1;
        return SR_OK;
    }
    search->revision = 1; /* the empty store */
    search->later = 2;
    if (search->includes_retained && state->compact_revision > 1) {
        search->later = state->compact_revision;
        return SR_OK;
    }
    return state->compact_revision <= 1 ? SR_OK : SR_NOT_FOUND;
}

/* Compaction may have removed the event at which a retention begins, so that the search ended
 * before it. This passes no stored event, whatever the clocks were. */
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

    if (search->time_ms >= view->state.timeline.commit_ms) {
        search->revision = view->state.revision;
        return SR_OK;
    }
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
            search->later = middle;
        }
        if (work.left == 0) {
            return SR_AGAIN;
        }
    }
    return search->includes_retained ? reach_retained(search, view, &work, err) : SR_OK;
}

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
    for (size_t i = 0; i < SR_GAPS_MAX && revision < gaps[i].until; i++) {
        revision -= gaps[i].until - gaps[i].after;
    }
    return revision;
}
