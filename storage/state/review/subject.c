/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the records and versions of a subject, and finds its retention and its legal holds, for
 * Review.DescribeSubject. The versions come from History.List, as those of the subject's export do,
 * so they are those of the first batch's revision. No value is read.
 */
#include "storage/state/review/subject.h"

#include "base/check.h"
#include "proto/access_change.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/history/versions.h"

#define HOLDS_MAX       256
#define RETENTION(name) STRONGROOM__V1__DESCRIBE_SUBJECT_RESPONSE__RETENTION__##name

struct totals {
    uint64_t revision, erased_epoch; /* of the first batch */
    uint64_t records, versions, last_write_ms;
    struct sr_buf list_token; /* for sr_versions_list */
    struct sr_buf last_key;
};

static void totals_close(struct totals *totals)
{
    sr_buf_wipe(&totals->list_token);
    sr_buf_wipe(&totals->last_key);
}

static void code_position(struct sr_review_codec *codec, void *fields)
{
    struct totals *totals = fields;
    sr_review_code_number(codec, &totals->revision);
    sr_review_code_number(codec, &totals->erased_epoch);
    sr_review_code_number(codec, &totals->records);
    sr_review_code_number(codec, &totals->versions);
    sr_review_code_number(codec, &totals->last_write_ms);
    sr_review_code_bytes(codec, &totals->list_token);
    sr_review_code_bytes(codec, &totals->last_key);
}

/* The versions of each key come newest first. As in Erasure.ListDue, only that one counts as a
 * write, unless it is a delete of the erasure at the revision @erased. */
static void add_version(struct totals *totals, const Strongroom__V1__Version *version,
                        int64_t erased)
{
    struct sr_bytes key = sr_bytes_from(version->kv->key);
    totals->versions++;
    if (sr_bytes_equal(key, sr_buf_bytes(&totals->last_key))) {
        return;
    }
    sr_buf_clear(&totals->last_key);
    sr_buf_append(&totals->last_key, key.data, key.size);
    totals->records += !version->deleted;
    uint64_t written_ms = version->origin != NULL ? version->origin->time_ms : version->time_ms;
    if ((!version->deleted || version->kv->mod_revision > erased) &&
        written_ms > totals->last_write_ms) {
        totals->last_write_ms = written_ms;
    }
}

static int add_versions(struct totals *totals, struct sr_view *view, struct sr_bytes subject,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf body = {0};
    sr_append_prefix_end(subject, &end);
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    request.key = sr_binary_from(subject);
    request.range_end = sr_binary_from(sr_buf_bytes(&end));
    request.limit = SR_READ_BATCH_KEYS;
    request.page_token = sr_binary_from(sr_buf_bytes(&totals->list_token));
    int64_t erased = 0;
    SR_TRY(sr_view_last_purge(view, subject, INT64_MAX, &erased, err));
    SR_TRY(sr_versions_list(&request, view, &body, err));
    SR_AUTO_PTR(sr_message_free)
    Strongroom__V1__HistoryResponse *list =
        strongroom__v1__history_response__unpack(NULL, body.size, body.data);
    sr_check(list != NULL);
    for (size_t i = 0; i < list->n_versions; i++) {
        add_version(totals, list->versions[i], erased);
    }
    sr_buf_clear(&totals->list_token);
    sr_buf_append(&totals->list_token, list->next_page_token.data, list->next_page_token.len);
    return SR_OK;
}

static int set_retention(const struct sr_review_subject *subject, struct sr_view *view,
                         Strongroom__V1__DescribeSubjectResponse *response, struct sr_err *err)
{
    struct sr_retain_until own = {0};
    SR_TRY(sr_retain_until_get(view, subject->name, &own, err));
    uint64_t period_ms = sr_due_period(subject->policy, subject->name);
    if (own.date_ms == SR_LOST_DATE_MS) {
        response->retention = RETENTION(UNKNOWN);
    } else if (response->last_write_ms > 0 && own.date_ms > 0) {
        response->retention = RETENTION(DATE);
        response->retained_until_ms = own.date_ms;
    } else if (response->last_write_ms > 0 && period_ms > 0) {
        response->retention = RETENTION(PERIOD);
        response->retained_until_ms = response->last_write_ms + period_ms;
    }
    return SR_OK;
}

/* Returns false if the list is full. */
static bool add_hold(Strongroom__V1__DescribeSubjectResponse *response,
                     const Strongroom__V1__LegalHold *hold)
{
    response->more_holds = response->n_holds == HOLDS_MAX;
    if (!response->more_holds) {
        response->holds[response->n_holds++] = sr_unconst(hold);
    }
    return !response->more_holds;
}

/* A hold on a part of the subject also prevents its erasure, so those follow the covering ones. */
static void list_holds(const struct sr_hold_set *set, struct sr_bytes subject,
                       Strongroom__V1__DescribeSubjectResponse *response)
{
    const Strongroom__V1__LegalHold *hold = sr_hold_of(set, subject);
    while (hold != NULL && add_hold(response, hold)) {
        hold = sr_hold_next_covering(set, hold);
    }
    hold = sr_hold_set_after(set, subject);
    while (hold != NULL && hold->subject.len > subject.size &&
           memcmp(hold->subject.data, subject.data, subject.size) == 0 &&
           add_hold(response, hold)) {
        hold = sr_hold_set_next(set, sr_bytes_from(hold->subject), hold->case_name);
    }
}

int sr_review_describe_subject(const struct sr_review_subject *subject, struct sr_view *view,
                               struct sr_review_page *page, struct sr_err *err)
{
    uint32_t erased_epoch = sr_view_erased_epoch(view, subject->name);
    SR_AUTO(totals_close)
    struct totals totals = {.revision = (uint64_t)sr_view_revision(view),
                            .erased_epoch = erased_epoch};
    struct sr_review_position position = {code_position, &totals, subject->name};
    SR_TRY(sr_review_load(page, subject->page_token, position, err));
    if (erased_epoch > totals.erased_epoch) {
        return sr_reject(err, SR_API_READ_ERASED);
    }
    bool is_hidden = subject->erasure->request != NULL;
    if (!is_hidden && sr_view_hides(view, subject->name) != NULL) { /* it would seem empty */
        return sr_err_set(err, SR_LIMIT, "the view is older than the state of the erasure");
    }
    Strongroom__V1__DescribeSubjectResponse response =
        STRONGROOM__V1__DESCRIBE_SUBJECT_RESPONSE__INIT;
    if (is_hidden) {
        response.retention = RETENTION(UNKNOWN);
    } else {
        SR_TRY(add_versions(&totals, view, subject->name, err));
        response.records = totals.records;
        response.versions = totals.versions;
        response.last_write_ms = totals.last_write_ms;
        if (totals.list_token.size > 0) {
            response.next_page_token = sr_review_save(page, position);
        } else {
            SR_TRY(set_retention(subject, view, &response, err));
        }
    }
    if (response.next_page_token.len > 0 && !page->must_end) {
        return SR_AGAIN;
    }
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    Strongroom__V1__LegalHold *holds[HOLDS_MAX];
    response.holds = holds;
    list_holds(retention.holds, subject->name, &response);
    response.erasure = subject->erasure;
    response.may_read = subject->may_read;
    response.revision = (int64_t)totals.revision;
    sr_message_append(&page->body, &response.base);
    return SR_OK;
}
