/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the register of erasures (decision 0401), as a part of the section on erasure. The
 * register is kept forever and survives takeovers. The audit log is needed only for a past period,
 * to find the holds that have been released since.
 *
 * A request is graded by its deadline, whether it is open or closed. Its subject is named only
 * while the register has the name. The closed requests are therefore listed by the IDs of their
 * subjects.
 *
 * The register also names the requester of a confirmed erasure for the sections that use the audit
 * log, because a hold can put any time between the two entries (decision 0495).
 */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "node/report/report.h"
#include "storage/encryption/curves.h"
#include "storage/erasure/subject_table.h"

#define STATE(NAME) STRONGROOM__ERASURE_RECORD__STATE__##NAME

/* ---- The requesters of confirmed erasures ---- */

/* A subject can have several requests, so the time of the confirmation is a part of the key. */
#define CONFIRMATION_KEY_BYTES (SR_SUBJECT_ID_BYTES + sizeof(uint64_t))

void report_subject_id(struct sr_bytes subject, uint8_t *out)
{
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(subject, digest, NULL) == SR_OK);
    memcpy(out, digest, SR_SUBJECT_ID_BYTES);
}

static void confirmation_key(const uint8_t id[SR_SUBJECT_ID_BYTES], uint64_t time_ms,
                             char out[CONFIRMATION_KEY_BYTES])
{
    memcpy(out, id, SR_SUBJECT_ID_BYTES);
    memcpy(out + SR_SUBJECT_ID_BYTES, &time_ms, sizeof(time_ms));
}

static uint64_t period_end_ms(const struct report *report)
{
    return report->query.until_ms != 0 ? report->query.until_ms : UINT64_MAX;
}

static void add_requester(void *arg, const Strongroom__ErasureRecord *record)
{
    struct report *report = arg;
    const Strongroom__ErasureStep *step = record->destruction;
    char key[CONFIRMATION_KEY_BYTES];
    bool is_full = report->unfinished_max > 0 &&
                   json_object_size(report->registered_requesters) >= report->unfinished_max;
    if (record->request == NULL || record->request->author[0] == 0 ||
        record->subject_id.len != SR_SUBJECT_ID_BYTES || step == NULL || step->author[0] == 0 ||
        step->time_ms < report->query.since_ms || step->time_ms > period_end_ms(report)) {
        return;
    }
    if (is_full) {
        report->lacks_requesters = true;
        return;
    }
    confirmation_key(record->subject_id.data, step->time_ms, key);
    json_object_setn_new_nocheck(report->registered_requesters, key, sizeof(key),
                                 json_string_nocheck(record->request->author));
}

void report_read_requesters(struct report *report)
{
    Strongroom__V1__ErasureStatusRequest request = STRONGROOM__V1__ERASURE_STATUS_REQUEST__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf after = {0};
    struct sr_err err = {0}; /* a failure shows as an unknown requester */
    SR_AUTO_PTR(report_source_close)
    struct report_source *node = report->source->operations->open_responder(report->source);
    report->registered_requesters = report_new_names(report);
    /* The open requests come first, so that one which closes in between is not missed. */
    do {
        request.requests_after = sr_binary_from(sr_buf_bytes(&after));
        const Strongroom__V1__ErasureStatusResponse *page =
            report_source_call(node, SR_METHOD_ERASURE_STATUS, &request.base, &err);
        if (page == NULL) {
            report->lacks_requesters = true;
            return;
        }
        for (size_t i = 0; i < page->n_requests; i++) {
            add_requester(report, page->requests[i]);
        }
        sr_buf_clear(&after);
        sr_buf_append(&after, page->next_requests_after.data, page->next_requests_after.len);
    } while (after.size > 0);
    if (!report_each_closed_request(node, add_requester, report, &err)) {
        report->lacks_requesters = true;
    }
}

const char *report_registered_requester(const struct report *report,
                                        const struct sr_audit_event *event)
{
    uint8_t id[SR_SUBJECT_ID_BYTES];
    char key[CONFIRMATION_KEY_BYTES];
    report_subject_id(event->subject, id);
    confirmation_key(id, event->entry->time_ms, key);
    const json_t *name = json_object_getn(report->registered_requesters, key, sizeof(key));
    /* The log is no substitute for a register that could not be read (decision 0495). */
    return name == NULL && report->lacks_requesters ? REPORT_UNKNOWN_ACTOR
                                                    : json_string_value(name);
}

/* ---- Deadlines ---- */

enum timeliness {
    IN_TIME,
    DELAYED, /* past its deadline, but within the same time from its approval after a suspension */
    LATE
};

/* Whether a hold can have suspended @record at the end of the period. The register has only the
 * present state, so the audit log supplies the releases since then. */
static bool may_have_been_held(const struct report *report, const Strongroom__ErasureRecord *record)
{
    const json_t *releases = report->history.later_releases;
    if (record->state == STATE(SUSPENDED) ||
        (report->query.until_ms != 0 && report->log_err.status != SR_OK) ||
        json_object_getn(releases, (const char *)record->subject_id.data, record->subject_id.len) !=
            NULL) {
        return true;
    }
    /* A hold can also be on a prefix of the subject. */
    for (size_t size = 1; json_object_size(releases) > 0 && size < record->subject.len; size++) {
        uint8_t id[SR_SUBJECT_ID_BYTES];
        report_subject_id((struct sr_bytes){record->subject.data, size}, id);
        if (json_object_getn(releases, (const char *)id, sizeof(id)) != NULL) {
            return true;
        }
    }
    return false;
}

/* Grades @record, which was still open at @time_ms. The register does not have the length of a
 * suspension. So a delay after one is neither graded nor hidden, unless the approval was long ago.
 * What has followed a suspension counts only up to the end of the period (decision 0496). */
static enum timeliness timeliness_of(const struct report *report,
                                     const Strongroom__ErasureRecord *record, uint64_t time_ms)
{
    /* A deadline after the period belongs to the report on a later one. */
    if (record->deadline_ms == 0 || time_ms <= record->deadline_ms ||
        record->deadline_ms >= period_end_ms(report)) {
        return IN_TIME;
    }
    if (record->suspension == NULL || record->request == NULL) {
        return LATE;
    }
    /* A legal hold outranks the deadline, but does not excuse the time before it was placed. */
    if (record->suspension->time_ms > record->deadline_ms) {
        bool is_held_throughout = record->suspension->time_ms < report->query.since_ms &&
                                  may_have_been_held(report, record);
        return is_held_throughout ? DELAYED : LATE;
    }
    /* Nor does it excuse a request that is free again, and that no one has decided. */
    if (record->state == STATE(AWAITING_APPROVAL) && !may_have_been_held(report, record)) {
        return LATE;
    }
    uint64_t allowed_ms = record->deadline_ms - record->request->time_ms;
    uint64_t graded_ms = time_ms < period_end_ms(report) ? time_ms : period_end_ms(report);
    return record->approval != NULL && graded_ms > record->approval->time_ms + allowed_ms ? LATE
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
        enum timeliness timeliness = timeliness_of(report, record, report->now_ms);
        if (timeliness == LATE) {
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
    /* A late request could be among the others. */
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
    uint64_t until_ms = period_end_ms(listing->report);
    /* A request that was closed after the period can have been overdue within it. */
    if (time_ms >= period->since_ms) {
        enum timeliness timeliness = timeliness_of(listing->report, record, time_ms);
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
