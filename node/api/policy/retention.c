/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts retain-until dates between the text that clients use and the ciphertext that the cluster
 * stores (storage/state/erasure/retain_until.h). Apply decides whether a change must wait.
 */
#include "node/api/policy/retention.h"

#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "node/api/core/subject_reads.h"
#include "proto/pending_action.h"
#include "proto/shared.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/subject/erasure.h"

#define YEAR_MS (UINT64_C(31556952) * 1000) /* the average in the Gregorian calendar */

static enum sr_api_error error_of_read(int status)
{
    return status == SR_OK      ? SR_API_NONE
           : status == SR_LIMIT ? SR_API_TOO_MANY_REQUESTS
                                : SR_API_STOPPED;
}

/* Opens @ret_view, which the caller closes in any case, and checks that @subject can have a date.
 */
static enum sr_api_error open_subject(struct sr_api *api, struct sr_bytes subject,
                                      struct sr_view **ret_view)
{
    struct sr_store *store = api->env->store;
    int status = sr_view_open(store, ret_view, NULL);
    if (status != SR_OK) {
        return error_of_read(status);
    }
    if (subject.size == 0 || subject.size > SR_HOLD_NAME_BYTES_MAX ||
        sr_view_subject(*ret_view, subject).size != subject.size) {
        return SR_API_NOT_A_SUBJECT;
    }
    return SR_API_NONE;
}

/* Only a whole date is accepted. A number could be in any unit, and the day of a time depends on
 * its zone. */
static bool parse_date(const char *text, uint64_t *ret_ms)
{
    return strlen(text) == strlen("2051-03-14") && sr_rfc3339_parse_bound(text, true, ret_ms) &&
           *ret_ms <= sr_clock_wall_ms() + SR_RETAIN_UNTIL_YEARS_MAX * YEAR_MS;
}

/* Sets @ret_ms to the date in another cluster's row. If that cluster has another key for @subject,
 * the date is lost, as in a takeover: skipping it could make the person due early. */
static enum sr_api_error merged_date(struct sr_view *view, struct sr_subject_info info,
                                     struct sr_bytes subject, struct sr_bytes stored,
                                     uint64_t *ret_ms)
{
    if (stored.size != SR_ENCRYPTED_DATE_BYTES && stored.size != SR_LOST_DATE_BYTES) {
        return SR_API_RETENTION_DATE;
    }
    if (info.erased != 0 && !info.has_key) {
        return SR_API_RETENTION_ERASED;
    }
    if (!info.has_key || !sr_retain_until_decrypt(view, subject, stored, ret_ms)) {
        *ret_ms = SR_LOST_DATE_MS;
    }
    return SR_API_NONE;
}

enum sr_api_error api_retention_prepare(struct sr_api *api,
                                        const Strongroom__V1__SetRetentionRequest *request,
                                        struct api_retention_change *ret)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    bool has_text = request->retain_until[0] != 0;
    bool is_encrypted = request->encrypted_date.len > 0;
    uint64_t date_ms = 0;
    /* A removal is explicit, so that a missing or misspelled field is not taken for one. */
    if (has_text + is_encrypted + (request->remove != 0) != 1 ||
        (has_text && !parse_date(request->retain_until, &date_ms))) {
        return SR_API_RETENTION_DATE;
    }
    if (request->reason[0] == 0 || strlen(request->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_REASON_INVALID;
    }
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    enum sr_api_error error = open_subject(api, subject, &view);
    if (error == SR_API_NONE && is_encrypted) {
        error = merged_date(view, sr_subject_info_of(sr_store_subjects(api->env->store), subject),
                            subject, sr_bytes_from(request->encrypted_date), &date_ms);
    }
    if (error != SR_API_NONE) {
        return error;
    }
    /* Each change adds a version, as a put does. */
    if (!api_accepts_puts(api)) {
        return SR_API_NO_SPACE;
    }
    sr_retain_until_encrypt(view, subject, date_ms, ret->encrypted_date);
    strongroom__v1__retention_change__init(&ret->message);
    ret->message.subject = request->subject;
    ret->message.reason = request->reason;
    ret->message.encrypted_date =
        (ProtobufCBinaryData){sizeof(ret->encrypted_date), ret->encrypted_date};
    return SR_API_NONE;
}

/* ---- Reading ---- */

static uint64_t pending_id_of(struct sr_store *store, struct sr_bytes subject)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        if (action->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION) &&
            sr_bytes_equal(sr_bytes_from(action->shorten_retention->subject), subject)) {
            return action->id;
        }
    }
    return 0;
}

static enum sr_api_error read_date(struct sr_api *api, struct sr_bytes subject,
                                   struct sr_retain_until *ret)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    enum sr_api_error error = open_subject(api, subject, &view);
    if (error != SR_API_NONE) {
        return error;
    }
    struct sr_subject_info info = sr_subject_info_of(sr_store_subjects(api->env->store), subject);
    if (info.is_hidden) { /* the date is hidden with the records */
        return SR_API_RETENTION_HIDDEN;
    }
    error = error_of_read(sr_retain_until_get(view, subject, ret, NULL));
    bool is_known = info.has_key || ret->date_ms == SR_LOST_DATE_MS;
    return error != SR_API_NONE || is_known ? error : SR_API_RETENTION_NO_SUBJECT;
}

void api_retention_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    struct sr_bytes subject =
        sr_bytes_from(((const Strongroom__V1__GetRetentionRequest *)message)->subject);
    Strongroom__V1__GetRetentionResponse response = STRONGROOM__V1__GET_RETENTION_RESPONSE__INIT;
    /* This comes first, so that a concurrent confirmation cannot look like a cancellation. */
    response.pending_id = pending_id_of(api->env->store, subject);
    struct sr_retain_until own = {0};
    enum sr_api_error error = read_date(api, subject, &own);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    /* A date can reveal a birthday, and administrators read it without a grant. */
    api_count_subject_of(call, subject);
    char date[SR_RFC3339_CHARS];
    response.retain_until = sr_rfc3339_date(own.date_ms, date);
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

/* ---- Reviews ---- */

static int review_purge(struct sr_store *store, Strongroom__V1__PendingPurge *purge)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_retain_until own = {0};
    SR_TRY(sr_view_open(store, &view, NULL));
    SR_TRY(sr_retain_until_get(view, sr_view_subject(view, sr_bytes_from(purge->key)), &own, NULL));
    if (own.date_ms > 0) {
        purge->retained_until_ms = own.date_ms;
        purge->retention_unknown = own.date_ms == SR_LOST_DATE_MS;
    }
    return SR_OK;
}

static int review_shortening(struct sr_store *store, Strongroom__V1__RetentionChange *change)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_bytes subject = sr_bytes_from(change->subject);
    struct sr_retain_until own = {0};
    SR_TRY(sr_view_open(store, &view, NULL));
    SR_TRY(sr_retain_until_get(view, subject, &own, NULL));
    change->current_ms = own.date_ms;
    /* This leaves 0 if an erasure has dropped the action since it was listed. */
    (void)sr_retain_until_decrypt(view, subject, sr_bytes_from(change->encrypted_date),
                                  &change->requested_ms);
    return SR_OK;
}

enum sr_api_error api_retention_review_actions(struct sr_api *api,
                                               Strongroom__V1__PolicyState *state)
{
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < state->n_pending; i++) {
        Strongroom__V1__PendingAction *action = state->pending[i];
        if (action->kind_case == SR_ACTION_KIND(PURGE)) {
            status = review_purge(api->env->store, action->purge);
        } else if (action->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION)) {
            status = review_shortening(api->env->store, action->shorten_retention);
        }
    }
    return error_of_read(status);
}

enum sr_api_error api_retention_review_erasures(struct sr_view *view,
                                                Strongroom__HiddenSubject *requests, size_t count)
{
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < count; i++) {
        struct sr_retain_until own = {0};
        status = sr_retain_until_get(view, sr_bytes_from(requests[i].subject), &own, NULL);
        if (own.date_ms > 0) {
            bool is_lost = own.date_ms == SR_LOST_DATE_MS; /* it may have passed or not */
            requests[i].own_date =
                sr_retain_until_state(is_lost ? 0 : own.date_ms, sr_clock_wall_ms());
            requests[i].retained_until_ms = own.date_ms;
            requests[i].retention_unknown = is_lost;
        }
    }
    return error_of_read(status);
}
