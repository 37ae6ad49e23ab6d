/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets and removes the retain-until dates of subjects (decision 0260).
 *
 * A subject's retention ends at its date. Without one, it ends when its period has passed since the
 * last write, or now if it has no period either. A change that moves this end to an earlier time
 * could have the person erased too early, so it waits for a second person.
 * So does one whose effect is unknown, because the last write is, or the old date is lost.
 *
 * Any other change applies at once, and cancels a waiting one. The exception is a near first date
 * that would let one person erase a subject without a period (decision 0299).
 *
 * The audit log outlives an erasure, so its entries have the direction of a change, and no date.
 */
#include "storage/state/policy_change/retention_command.h"

#include <inttypes.h>

#include "base/duration.h"
#include "proto/rejection.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/backup/backups.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/pending/validate.h"
#include "storage/state/policy_change/step_internal.h"

static bool decrypt(const struct sr_policy_step *step,
                    const Strongroom__V1__RetentionChange *request, uint64_t *ret_ms)
{
    return sr_retain_until_decrypt(step->change->view, sr_bytes_from(request->subject),
                                   sr_bytes_from(request->encrypted_date), ret_ms);
}

/* A member may have found already that nothing keeps the audit entries of @subject, which now gets
 * a date. Most dates are for new subjects. If those interrupted it too, nothing would expire. */
static int keep_audit_entries(struct sr_policy_step *step, struct sr_bytes subject)
{
    int64_t revision = sr_audit_expiring_revision(step->store);
    /* A subject with a period keeps its entries without a date. */
    if (revision == 0 || sr_subject_period(step->current, subject) > 0) {
        return SR_OK;
    }
    struct sr_retain_until old = {0};
    SR_TRY(sr_retain_until_get(step->change->view, subject, &old, step->err));
    if (old.date_ms > 0) { /* so does one that has had a date, which may be extended very often */
        return SR_OK;
    }
    bool is_old = sr_subject_info_of(step->store->subjects, subject).created <= revision;
    if (!is_old) { /* records can be older than the key of their subject */
        SR_TRY(sr_legacy_find_values(step->change, subject, &is_old, step->err));
    }
    return is_old ? sr_audit_withdraw_expiry(step->store, step->err) : SR_OK;
}

static int store_date(struct sr_policy_step *step, const Strongroom__V1__RetentionChange *request,
                      uint64_t date_ms)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    step->is_changed = true;
    SR_TRY(date_ms > 0 ? keep_audit_entries(step, subject) : SR_OK);
    if (date_ms == SR_LOST_DATE_MS) {
        return sr_retain_until_set_lost(step->change, subject, step->err);
    }
    return sr_retain_until_set(
        step->change, subject,
        date_ms > 0 ? sr_bytes_from(request->encrypted_date) : (struct sr_bytes){0}, step->err);
}

static void describe(const struct sr_policy_step *step,
                     const Strongroom__V1__RetentionChange *request, const char *reason_name)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail_text(description, reason_name, request->reason);
    sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(request->subject));
}

/* ---- Shortening ---- */

void sr_retention_describe_shortening(const struct sr_policy_step *step,
                                      const Strongroom__V1__PendingAction *action)
{
    describe(step, action->shorten_retention, "shorten_retention");
}

int sr_retention_shorten(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    uint64_t date_ms = 0;
    if (!decrypt(step, action->shorten_retention, &date_ms)) {
        return sr_reject(step->err, SR_API_RETENTION_ERASED);
    }
    /* A superseded cluster may have extended the date in backups that this cluster has not read. */
    if (sr_apply_may_lack_holds(step->store)) {
        return sr_reject(step->err, SR_API_REMAINDER_UNREAD);
    }
    /* The compliance report finds the shortenings that have taken effect by this detail. */
    sr_audit_detail(sr_step_entry(step), "shortened", "retention");
    return store_date(step, action->shorten_retention, date_ms);
}

static bool has_same_date(const Strongroom__V1__PendingAction *a,
                          const Strongroom__V1__PendingAction *b)
{
    return sr_bytes_equal(sr_bytes_from(a->shorten_retention->encrypted_date),
                          sr_bytes_from(b->shorten_retention->encrypted_date));
}

static size_t count_shortenings(const Strongroom__V1__PolicyState *state)
{
    size_t count = 0;
    for (size_t i = 0; i < state->n_pending; i++) {
        count += state->pending[i]->kind_case == SR_ACTION_KIND(SHORTEN_RETENTION);
    }
    return count;
}

static int request_shortening(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted,
                              uint64_t date_ms)
{
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    uint64_t earlier_ms = 0;
    if (earlier == NULL && count_shortenings(&step->next) >= SR_PENDING_SHORTENINGS_MAX) {
        return sr_reject(step->err, SR_API_TOO_MANY_SHORTENINGS);
    }
    /* Each request has its own nonce, so a repeated one would otherwise restart the grace period.
     */
    if (earlier != NULL && decrypt(step, earlier->shorten_retention, &earlier_ms) &&
        earlier_ms == date_ms) {
        wanted.shorten_retention = earlier->shorten_retention;
    }
    return sr_step_request_action(step, wanted, has_same_date, sr_retention_shorten);
}

/* ---- The direction of a change ---- */

enum effect { EFFECT_NONE, EFFECT_EXTENDS, EFFECT_SHORTENS, EFFECT_UNKNOWN };

/* As the audit log names them. */
static const char *const effect_names[] = {[EFFECT_NONE] = "none",
                                           [EFFECT_EXTENDS] = "extends",
                                           [EFFECT_SHORTENS] = "shortens",
                                           [EFFECT_UNKNOWN] = "unknown"};

int sr_retention_last_write(struct sr_policy_step *step, struct sr_bytes subject, uint64_t *ret_ms)
{
    const struct sr_hidden_subject *hidden = sr_view_find_hidden(step->change->view, subject);
    if (hidden != NULL) { /* a scan would skip its records */
        *ret_ms = hidden->last_write_ms;
        return SR_OK;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    sr_buf_append(&end, subject.data, subject.size - 1);
    sr_buf_append_u8(&end, '/' + 1); /* a subject ends with a slash */
    const struct sr_interval keys = {subject, sr_buf_bytes(&end)};
    uint64_t records = 0;
    SR_TRY(sr_cost_subject(step->change->cost, &keys, &records, step->err));
    enum sr_api_error error = sr_cost_error(step->change->cost);
    /* The search has a higher limit than a command. */
    SR_TRY(error == SR_API_TOO_EXPENSIVE ? SR_OK : sr_reject(step->err, error));
    struct sr_last_write last;
    SR_TRY(sr_due_find_last_write(step->change->view, &keys, SR_LAST_WRITE_WEIGHT_MAX, &last,
                                  step->err));
    *ret_ms = last.time_ms;
    return SR_OK;
}

/* Whether the caller acts only as an administrator or a privacy officer, and may not write the
 * records of @subject. */
static bool lacks_grant(const struct sr_policy_step *step, struct sr_bytes subject)
{
    const Strongroom__Caller *caller = step->command->user;
    return caller != NULL && sr_users_auth_enabled(step->store) &&
           !sr_access_permits_subject(sr_step_access(step), caller, SR_RIGHT_WRITE,
                                      sr_binary_from(subject));
}

/* Finds how replacing the date @old_ms by the different @new_ms moves the end of the retention of
 * @subject. */
static int find_effect(struct sr_policy_step *step, struct sr_bytes subject, uint64_t old_ms,
                       uint64_t new_ms, enum effect *ret)
{
    if (old_ms == SR_LOST_DATE_MS) {
        *ret = EFFECT_UNKNOWN;
        return SR_OK;
    }
    uint64_t period_ms = sr_subject_period(step->current, subject);
    /* Without a pattern that covers it in full, a subject is never due. With a date of today, a
     * routine job would request its erasure tomorrow, and this caller could confirm that as the
     * second person. */
    bool is_never_due = old_ms == 0 && sr_record_period(step->current, subject) == 0;
    if (is_never_due && new_ms < step->command->wall_ms + SR_YEAR_MS &&
        lacks_grant(step, subject)) {
        *ret = EFFECT_SHORTENS;
        return SR_OK;
    }
    /* No period ends later than this, so most first dates need no scan for the last write. */
    uint64_t period_end_ms = step->command->wall_ms + period_ms;
    if (period_ms > 0 && (new_ms == 0 || (old_ms == 0 && new_ms < period_end_ms))) {
        uint64_t last_write_ms = 0;
        SR_TRY(sr_retention_last_write(step, subject, &last_write_ms));
        if (last_write_ms == 0 || last_write_ms == SR_LAST_WRITE_UNKNOWN) {
            *ret = old_ms > period_end_ms ? EFFECT_SHORTENS : EFFECT_UNKNOWN;
            return SR_OK;
        }
        period_end_ms = last_write_ms + period_ms;
    }
    bool is_earlier = (new_ms > 0 ? new_ms : period_end_ms) < (old_ms > 0 ? old_ms : period_end_ms);
    *ret = is_earlier ? EFFECT_SHORTENS : EFFECT_EXTENDS;
    return SR_OK;
}

/* ---- Requests ---- */

/* Returns why @request is not possible, or sets @ret_ms to its date. */
static enum sr_api_error check_request(const struct sr_policy_step *step,
                                       const Strongroom__V1__RetentionChange *request,
                                       uint64_t *ret_ms)
{
    struct sr_bytes subject = sr_bytes_from(request->subject);
    /* A date does not stop an erasure, so accepting one would promise a retention that ends within
     * days. Nor may it cancel the erasure, which takes another permission. */
    if (sr_view_find_hidden(step->change->view, subject) != NULL) {
        return SR_API_RETENTION_HIDDEN;
    }
    bool is_decrypted = decrypt(step, request, ret_ms);
    /* The marker of a lost date is not encrypted, and so needs no key. */
    if (!sr_subject_info_of(step->store->subjects, subject).has_key && *ret_ms != SR_LOST_DATE_MS) {
        return SR_API_RETENTION_NO_SUBJECT;
    }
    return is_decrypted ? SR_API_NONE : SR_API_RETENTION_ERASED;
}

int sr_retention_request(struct sr_policy_step *step, Strongroom__V1__RetentionChange *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, "retention.set");
    struct sr_bytes subject = sr_bytes_from(request->subject);
    if (!sr_retention_change_is_valid(request)) {
        return sr_reject(step->err, SR_API_RETENTION_DATE);
    }
    describe(step, request, "reason");
    /* Opening the step has copied the policy record. */
    sr_cost_bytes(step->change->cost, step->store->system_records[SR_SYSTEM_POLICY]->size);
    SR_TRY(sr_reject(step->err, sr_cost_error(step->change->cost)));
    uint64_t date_ms = 0;
    SR_TRY(sr_reject(step->err, check_request(step, request, &date_ms)));
    struct sr_retain_until old = {0};
    SR_TRY(sr_retain_until_get(step->change->view, subject, &old, step->err));
    bool is_same = date_ms == old.date_ms;
    enum effect effect = EFFECT_NONE;
    SR_TRY(is_same ? SR_OK : find_effect(step, subject, old.date_ms, date_ms, &effect));
    sr_audit_detail(description, "date", "%s",
                    date_ms == SR_LOST_DATE_MS ? "lost"
                    : date_ms > 0              ? "set"
                                               : "removed");
    sr_audit_detail(description, "effect", "%s", effect_names[effect]);

    Strongroom__V1__PendingAction wanted = SR_ACTION(SHORTEN_RETENTION, shorten_retention, request);
    if (effect == EFFECT_SHORTENS || effect == EFFECT_UNKNOWN) {
        return request_shortening(step, wanted, date_ms);
    }
    const Strongroom__V1__PendingAction *waiting = sr_pending_like(&step->pending, &wanted);
    if (waiting != NULL) {
        sr_pending_remove(&step->pending, waiting);
        sr_audit_detail(description, "canceled_action", "%" PRIu64, waiting->id);
    }
    step->keeps_record = waiting == NULL;
    /* A lost date needs a new stamp, or the merge that has sent it would list it again. */
    return is_same && date_ms != SR_LOST_DATE_MS ? SR_OK : store_date(step, request, date_ms);
}
