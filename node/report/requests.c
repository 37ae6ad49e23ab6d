/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the register of erasures (decision 0401), as a part of the section on erasure. The
 * register is kept forever and survives takeovers, so none of this depends on the audit log.
 */
#include <inttypes.h>
#include <string.h>

#include "base/hex.h"
#include "node/report/report.h"
#include "storage/erasure/subject_table.h"

#define STATE(NAME) STRONGROOM__ERASURE_RECORD__STATE__##NAME

enum timeliness {
    IN_TIME,
    DELAYED, /* past its deadline, but within the same time from its approval after a suspension */
    LATE
};

/* Grades @record, which was still open at @time_ms. The register does not have the length of a
 * suspension. So a delay after one is neither graded nor hidden, unless the approval was long ago.
 */
static enum timeliness timeliness_of(const Strongroom__ErasureRecord *record, uint64_t time_ms)
{
    if (record->deadline_ms == 0 || time_ms <= record->deadline_ms) {
        return IN_TIME;
    }
    if (record->suspension == NULL || record->request == NULL ||
        record->suspension->time_ms > record->deadline_ms ||
        record->state == STATE(AWAITING_APPROVAL)) {
        return LATE;
    }
    uint64_t allowed_ms = record->deadline_ms - record->request->time_ms;
    return record->approval != NULL && time_ms > record->approval->time_ms + allowed_ms ? LATE
                                                                                        : DELAYED;
}

static void add_undecided(json_t *rows, const Strongroom__ErasureRecord *record)
{
    report_add_row(rows, "{so ss so so so so}", "subject",
                   report_json_bytes(record->subject.data, record->subject.len), "state",
                   record->state == STATE(SUSPENDED) ? "suspended by a legal hold"
                                                     : "awaits an approval",
                   "reference", report_json_text(record->reference), "requester",
                   report_json_text(record->request->author), "requested",
                   report_json_time(record->request->time_ms), "deadline",
                   report_json_time(record->deadline_ms));
}

uint64_t report_open_requests(struct report *report,
                              const Strongroom__V1__ErasureStatusResponse *status)
{
    json_t *rows =
        report_add_table(report, "Undecided requests for erasure", "strongroom pending list");
    json_t *late = report_new_names(report);
    json_t *delayed = report_new_names(report);
    size_t awaiting = 0;
    uint64_t in_time = 0;
    for (size_t i = 0; i < status->n_requests; i++) {
        const Strongroom__ErasureRecord *record = status->requests[i];
        bool awaits = record->state == STATE(AWAITING_APPROVAL);
        if (record->request != NULL && (awaits || record->state == STATE(SUSPENDED))) {
            add_undecided(rows, record);
            awaiting += awaits;
        }
        /* A legal hold outranks the deadline, but does not excuse the time before it was placed. */
        enum timeliness timeliness = timeliness_of(record, report->now_ms);
        bool is_held_throughout = record->state == STATE(SUSPENDED) && record->suspension != NULL &&
                                  record->suspension->time_ms < report->query.since_ms;
        if (timeliness == LATE && !is_held_throughout) {
            report_add_name(late, sr_bytes_from(record->subject));
        } else if (timeliness != IN_TIME) {
            report_add_name(delayed, sr_bytes_from(record->subject));
        }
        /* Without a deadline, an erasure is not known to be in time. check_incomplete grades it. */
        in_time +=
            record->state == STATE(DESTROYING) && record->deadline_ms != 0 && timeliness != LATE;
    }
    if (json_object_size(delayed) > 0) {
        report_event(report, "Open after their deadline, and suspended now or earlier: %s.",
                     report_names(report, delayed));
    }
    if (awaiting > 0) {
        report_event(report, "Requests for erasure that await an approval: %zu.", awaiting);
    }
    if (json_object_size(late) > 0) {
        report_not_met(report, "Decide or finish each; see `strongroom erase status`.",
                       "Requests for erasure that are still open after their deadline: %s.",
                       report_names(report, late));
    }
    if (status->next_requests_after.len > 0) {
        report_not_verifiable(report, "See `strongroom pending list`.",
                              "Only the first %zu open requests for erasure were examined.",
                              status->n_requests);
    }
    return in_time;
}

struct closed_listing {
    struct report *report;
    json_t *rows; /* the newest, in the order of their closing */
    uint64_t complete, canceled, expired;
    uint64_t late, delayed; /* the requests that were open past their deadline within the period */
    json_t *expired_subjects; /* a set of names: those without a later request */
};

static json_t *author_of(const Strongroom__ErasureStep *step)
{
    return step != NULL && step->author[0] != 0 ? report_json_text(step->author) : json_null();
}

static json_t *row_of(const Strongroom__ErasureRecord *record)
{
    char id[2 * SR_SUBJECT_ID_BYTES + 1] = "";
    if (record->subject_id.len == SR_SUBJECT_ID_BYTES) {
        (void)sr_hex(record->subject_id.data, SR_SUBJECT_ID_BYTES, id);
    }
    return json_pack("{ss ss so so so so so so}", "subject_id", id, "state",
                     record->state == STATE(COMPLETE)   ? "complete"
                     : record->state == STATE(CANCELED) ? "canceled"
                                                        : "expired",
                     "reference", report_json_text(record->reference), "requester",
                     author_of(record->request), "requested",
                     report_json_time(record->request->time_ms), "approver",
                     author_of(record->approval), "deadline", report_json_time(record->deadline_ms),
                     "closed", report_json_time(record->end->time_ms));
}

/* Times in RFC 3339 sort as text. */
static const char *closing_time(const json_t *row)
{
    const char *text = json_string_value(json_object_get(row, "closed"));
    return text != NULL ? text : "";
}

/* Takes ownership of @row. The register is not sorted, so the oldest row is dropped only here. */
static void insert_row(json_t *rows, json_t *row)
{
    size_t low = 0;
    for (size_t high = json_array_size(rows); low < high;) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(closing_time(json_array_get(rows, middle)), closing_time(row)) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    json_array_insert_new(rows, low, row);
    if (json_array_size(rows) > REPORT_ENTRIES_MAX) {
        json_array_remove(rows, 0);
    }
}

static void add_closed(void *arg, const Strongroom__ErasureRecord *record)
{
    struct closed_listing *listing = arg;
    const struct sr_audit_query *period = &listing->report->query;
    uint64_t time_ms = record->end->time_ms;
    uint64_t until_ms = period->until_ms != 0 ? period->until_ms : UINT64_MAX;
    /* A request that was closed after the period can have been overdue within it. */
    if (time_ms >= period->since_ms && record->deadline_ms < until_ms) {
        enum timeliness timeliness = timeliness_of(record, time_ms);
        listing->late += timeliness == LATE;
        listing->delayed += timeliness == DELAYED;
    }
    /* The person still waits for a decision, also in all later periods. */
    if (record->state == STATE(EXPIRED) && record->subject.len > 0 && time_ms <= until_ms) {
        report_add_name(listing->expired_subjects, sr_bytes_from(record->subject));
    }
    if (time_ms < period->since_ms || time_ms > until_ms) {
        return;
    }
    listing->complete += record->state == STATE(COMPLETE);
    listing->canceled += record->state == STATE(CANCELED);
    listing->expired += record->state == STATE(EXPIRED);
    if (record->state == STATE(CANCELED) && record->subject.len > 0) {
        report_add_name(listing->report->history.canceled, sr_bytes_from(record->subject));
    }
    insert_row(listing->rows, row_of(record));
}

uint64_t report_closed_requests(struct report *report)
{
    struct sr_err err = {0};
    struct closed_listing listing = {
        .report = report,
        .rows = report_add_table(report, "Closed requests for erasure", "strongroom erase closed"),
        .expired_subjects = report_new_names(report)};
    /* The pages must come from one node, and must not invalidate the report's other responses. */
    SR_AUTO_PTR(report_source_close)
    struct report_source *node = report->source->operations->open_responder(report->source);
    if (!report_each_closed_request(node, add_closed, &listing, &err)) {
        (void)report_check_request(report, &err);
        return 0;
    }
    uint64_t count = listing.complete + listing.canceled + listing.expired;
    if (count > 0) {
        report_conclude(report,
                        "Requests closed in the period: %" PRIu64 " complete, %" PRIu64
                        " canceled, and %" PRIu64 " expired.",
                        listing.complete, listing.canceled, listing.expired);
    }
    if (listing.late > 0) {
        report_not_met(report, "File the reason for each delay with this report.",
                       "Requests for erasure that were closed after their deadline: %" PRIu64 ".",
                       listing.late);
    }
    if (listing.delayed > 0) {
        report_event(report,
                     "Requests that were suspended, and closed after their deadline: %" PRIu64 ".",
                     listing.delayed);
    }
    if (count > json_array_size(listing.rows)) {
        report_note(report, "Closed requests for erasure: these are the newest %zu of %" PRIu64 ".",
                    json_array_size(listing.rows), count);
    }
    if (json_object_size(listing.expired_subjects) > 0) {
        report_not_verifiable(
            report, "Request each again. If it was unwanted, then cancel it with a reason.",
            "Requests that expired without an approval: %s.",
            report_names(report, listing.expired_subjects));
    }
    return listing.complete;
}
