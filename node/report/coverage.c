/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches the copies of the audit log, and finds the gaps that depend on a whole copy or on the
 * period of a query. storage/audit/coverage.c finds those that single entries show.
 *
 * A node whose clock was wrong has dated entries outside the period in which they were made, and a
 * search by time would silently omit them. The order of the log is reliable, so this file compares
 * it with the times. If the index may have excluded such entries, the log is read a second time.
 */
#include "node/report/audit_log.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* A query without a period covers the time from the oldest unexpired entry to the head. */
static void add_ends(struct sr_audit_coverage *coverage, const struct sr_audit_copy *copy,
                     bool omits_moved)
{
    const struct sr_audit_query *query = coverage->query;
    const struct sr_audit_checkpoint *checkpoint = &copy->checkpoint;
    uint64_t end_ms = checkpoint->message->time_ms;
    if (omits_moved) {
        sr_audit_coverage_add_moved(coverage);
    } else if (checkpoint->expiry.base.number > 0 &&
               (query->since_ms != 0 ||
                (query->until_ms != 0 && query->until_ms < coverage->first_ms))) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_EXPIRED, 0, coverage->first_ms);
    }
    if (!copy->is_current &&
        (query->until_ms != 0 ? query->until_ms > end_ms : query->since_ms != 0)) {
        sr_audit_coverage_add_gap(coverage, SR_AUDIT_GAP_EXPORTED, end_ms, UINT64_MAX);
    }
    sr_audit_coverage_add_policy(coverage, checkpoint->message->policy);
}

struct search {
    const struct sr_audit_query *filter;
    struct sr_audit_coverage *coverage;
    struct audit_log *log;
    sr_audit_each *each;
    void *arg;
    uint64_t now_ms;
    uint64_t latest_ms;   /* of the entries so far, except those that are dated in the future */
    uint64_t excluded_ms; /* the latest of those that only the end of the period excludes */
    uint64_t highest_ms;  /* of all entries so far */
    bool is_disordered;   /* entries are out of order across a bound of the period */
    size_t unreadable;    /* how many of those of the log it has passed */
};

/* Each node dates entries by its own clock. Finds those that are excluded only by their time,
 * although their position in the log is within the period. */
static void add_misdated(struct search *search, const struct sr_audit_entry *entry)
{
    const struct sr_audit_query *query = search->coverage->query;
    struct sr_audit_query any_time = *search->filter;
    uint64_t time_ms = entry->time_ms;
    any_time.since_ms = any_time.until_ms = 0;
    if (time_ms < query->since_ms && time_ms + SR_AUDIT_DISORDER_MS_MAX < search->latest_ms &&
        sr_audit_query_matches(&any_time, entry)) {
        sr_audit_coverage_add_gap(search->coverage, SR_AUDIT_GAP_MISDATED, time_ms,
                                  search->latest_ms);
    }
    if (time_ms + SR_AUDIT_DISORDER_MS_MAX < search->excluded_ms) {
        sr_audit_coverage_add_gap(search->coverage, SR_AUDIT_GAP_MISDATED, time_ms,
                                  search->excluded_ms);
    }
    if (query->until_ms != 0 && time_ms > query->until_ms && time_ms > search->excluded_ms &&
        sr_audit_query_matches(&any_time, entry)) {
        search->excluded_ms = time_ms;
    }
    search->is_disordered |= sr_audit_query_is_disordered(query, time_ms, search->highest_ms);
    search->highest_ms = time_ms > search->highest_ms ? time_ms : search->highest_ms;
    /* One entry from the future would otherwise make all later ones look misdated. */
    if (time_ms > search->latest_ms && time_ms <= search->now_ms + SR_AUDIT_DISORDER_MS_MAX) {
        search->latest_ms = time_ms;
    }
}

static void search_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct search *search = arg;
    sr_audit_coverage_add_entry(search->coverage, entry);
    add_misdated(search, entry);
    if (search->log->unbroken_since_ms == 0) {
        search->log->unbroken_since_ms = entry->time_ms;
    }
    if (search->each != NULL && sr_audit_query_matches(search->filter, entry)) {
        search->each(search->arg, entry);
    }
}

static int search_block(void *arg, const struct sr_audit_block *block, struct sr_err *err)
{
    struct search *search = arg;
    const struct audit_unreadable *list = (const void *)search->log->unreadable.data;
    size_t count = search->log->unreadable.size / sizeof(*list);
    for (; search->unreadable < count && list[search->unreadable].last < block->end.number;
         search->unreadable++) {
        sr_audit_coverage_skip(search->coverage, SR_AUDIT_GAP_MOVED);
        search->log->unbroken_since_ms = 0;
    }
    return sr_audit_block_each(block, search_entry, arg, err);
}

int audit_log_search(struct audit_log *log, const struct sr_audit_query *filter,
                     struct sr_audit_coverage *coverage, sr_audit_each *each, void *arg,
                     struct sr_err *err)
{
    struct search search = {filter, coverage, log, each, arg, .now_ms = sr_clock_wall_ms()};
    SR_TRY(audit_log_verify(log, search_block, &search, err));
    sr_check(log->count > 0);
    const struct sr_audit_copy *newest = log->copies[0];
    bool is_partial = false;
    bool omits_moved = true;
    for (size_t i = 0; i < log->count; i++) {
        is_partial |= log->copies[i]->is_partial;
        /* One copy with the moved entries is enough. */
        omits_moved &= sr_audit_checkpoint_omits_moved(&log->copies[i]->checkpoint);
        newest = log->copies[i]->at.number > newest->at.number ? log->copies[i] : newest;
    }
    if (search.is_disordered && is_partial && log->moved.missing == 0) {
        /* All matches are found, but the index may have excluded entries by their wrong times. */
        if (log->warn != NULL) {
            log->warn("a node's clock was wrong: searching again for misdated entries");
        }
        *coverage = (struct sr_audit_coverage){.query = coverage->query};
        /* This pass has no callback, or the caller would get each match twice. */
        search = (struct search){filter, coverage, log, .now_ms = search.now_ms};
        /* An index page with a future time does not show its `latest_ms`, so it is read in full. */
        audit_log_select_any_time(log, search.now_ms + SR_AUDIT_DISORDER_MS_MAX);
        SR_TRY(audit_log_verify(log, search_block, &search, err));
    }
    add_ends(coverage, newest, omits_moved);
    return SR_OK;
}
