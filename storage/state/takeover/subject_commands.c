/* SPDX-License-Identifier: Apache-2.0
 *
 * Repeats one change of a subject in a takeover: a request, a cancellation, an erasure, or a new
 * pattern. Each runs as an ordinary erasure command, so the records, the keys, and the erasure
 * state stay consistent. install->command is set in a promotion, which runs in apply on every
 * member.
 */
#include "base/hex.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/register.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/takeover/subjects_internal.h"

/* ---- Commands ---- */

/* One command, with what apply would provide for it. */
struct request {
    uint8_t random[SR_KEY_BYTES];
    Strongroom__ErasureErase message;
    struct sr_cost cost;
    struct sr_change change;
};

static void request_open(struct request *request, struct sr_control_install *install,
                         struct sr_bytes subject)
{
    struct sr_store *store = install->store;
    struct sr_apply_context *context = store->apply_context;
    sr_control_install_random(install, request->random);
    strongroom__erasure_erase__init(&request->message);
    request->message.subject = sr_binary_from(subject);
    request->message.reason = sr_unconst(SR_TAKEOVER_REASON);
    request->message.random = (ProtobufCBinaryData){sizeof(request->random), request->random};
    /* An earlier request of this install may have added a pattern. */
    sr_subject_patterns_update(context->patterns, store->system_records[SR_SYSTEM_ERASURE]);
    /* The source has accepted this change, so the limit on the cost of one command does not apply.
     * The cost is only counted, for the budget of a promotion. The work of a cost starts at its
     * budget plus one, so this is the largest budget. */
    request->cost = (struct sr_cost){
        .view = sr_writer_view(store), .work = {.left = SIZE_MAX}, .budget = SIZE_MAX - 1};
    request->change = sr_change_begin(store, context->hash);
    request->change.patterns = context->patterns;
    request->change.cost = &request->cost;
}

static void request_close(struct request *request)
{
    sr_secret_wipe(request->random, sizeof(request->random));
    (void)sr_cost_end(&request->cost);
}

bool sr_install_is_over_budget(const struct sr_control_install *install)
{
    return install->command != NULL && install->cost > SR_PROMOTION_COST_MAX;
}

/* Handles the @status of @request. No client waits for it, so a rejection means that the sources
 * conflict: a restore then fails, and a promotion omits the change. @what is as for
 * sr_control_install_omit. */
static int finish_request(struct sr_control_install *install, const struct request *request,
                          int status, const char *what, struct sr_err *err)
{
    SR_TRY(sr_ignore_rejection(status));
    /* request_open has started the work at SIZE_MAX, so this is what the request has spent. */
    install->cost += SIZE_MAX - request->cost.work.left;
    if (status == SR_COMMAND_REJECTED) {
        status = sr_err_set(err, SR_LIMIT, "repeat a later %s: %s", what,
                            sr_api_error_text(sr_rejection(status, err)));
        return sr_control_install_omit(install, status, what,
                                       sr_bytes_from(request->message.subject), err);
    }
    return sr_control_install_flush_if_full(install, err);
}

int sr_install_hide(struct sr_control_install *install, const Strongroom__HiddenSubject *hidden,
                    struct sr_err *err)
{
    SR_AUTO(request_close) struct request request = {0};
    request_open(&request, install, sr_bytes_from(hidden->subject));
    request.message.requester = hidden->requester;
    if (hidden->reason[0] != 0) {
        request.message.reason = hidden->reason;
    }
    /* With 0, the subject would be erased at once. */
    request.message.grace_period_ms = hidden->grace_period_ms > 0 ? hidden->grace_period_ms : 1;
    /* The grace period restarts at the takeover, which leaves time to repeat a cancellation that
     * was lost. The request keeps its original time, by which is_same_request recognizes it. */
    request.message.checked_ms = install->origin->time_ms;
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(ERASE, erase, &request.message);
    int status = sr_erasure_repeat_step(&request.change, &command, hidden->time_ms, err);
    return finish_request(install, &request, status, "erasure request", err);
}

static int cancel(struct sr_control_install *install, struct sr_bytes prefix, struct sr_err *err)
{
    SR_AUTO(request_close) struct request request = {0};
    request_open(&request, install, prefix);
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(CANCEL, cancel, &request.message);
    int status = sr_erasure_repeat_step(&request.change, &command, install->origin->time_ms, err);
    return finish_request(install, &request, status, "cancellation", err);
}

int sr_install_show(struct sr_control_install *install, uint32_t row, struct sr_err *err)
{
    /* The reference keeps the prefix while the subject is shown. */
    const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(install->store->subjects, row);
    /* An erasure that has started to delete records counts as carried out in this history. */
    int status = hidden->deleted > 0 ? SR_OK : cancel(install, hidden->prefix, err);
    sr_hidden_subject_unref(hidden);
    return status;
}

/* Opens a request for the subject @prefix, whose erasure @row has been repeated, unless the
 * register has it. A diverged cluster's cancellation can have replaced the real request, and
 * without one, the erasure would never get a certificate. */
static int ensure_request(struct sr_control_install *install, const struct sr_control_row *row,
                          struct sr_bytes prefix, struct sr_err *err)
{
    struct sr_store *store = install->store;
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    if (!sr_control_is_final_erasure(row) ||
        sr_apply_feature_level(store) < SR_LEVEL_FINAL_ERASURES) {
        return SR_OK;
    }
    SR_TRY(sr_register_load(sr_writer_view(store), row->id + 1, &request, err));
    SR_TRY(sr_register_certificate(sr_writer_view(store), row->id + 1, &certificate, err));
    if (!request.exists && certificate == NULL) {
        sr_register_begin(store, &request, prefix,
                          sr_erasure_step_of(install->origin->time_ms,
                                             SR_REQUESTER_USER_PREFIX "unknown",
                                             SR_TAKEOVER_REASON));
        request.record.erased_ms = install->origin->time_ms;
        request.record.expires_ms = 0;
        sr_register_store(store, &request);
    }
    return SR_OK;
}

int sr_install_erase(struct sr_control_install *install, const struct sr_control_row *row,
                     struct sr_bytes prefix, struct sr_err *err)
{
    SR_AUTO(request_close) struct request request = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    request_open(&request, install, prefix);
    int status = sr_erasure_repeat(&request.change, row->id + 1, &request.message,
                                   install->origin->time_ms, err);
    if (status == SR_OK && prefix.size > 0) {
        SR_TRY(ensure_request(install, row, prefix, err));
        sr_audit_keys_add_prefix(&keys, SR_AUDIT_DELETE, prefix);
        SR_TRY(sr_audit_record_deletion(install->store, install->origin, "erased",
                                        sr_buf_bytes(&keys), err));
    }
    return finish_request(install, &request, status, "erasure", err);
}

/* ---- Patterns ---- */

bool sr_install_has_pattern(const struct sr_control_install *install, const char *pattern)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(install->store, SR_SYSTEM_ERASURE);
    return sr_erasure_has_pattern(state, pattern);
}

int sr_install_configure(struct sr_control_install *install, char *pattern, struct sr_bytes merged,
                         struct sr_err *err)
{
    SR_AUTO(request_close) struct request request = {0};
    request_open(&request, install, (struct sr_bytes){0});
    Strongroom__ErasureConfigure patterns = STRONGROOM__ERASURE_CONFIGURE__INIT;
    patterns.patterns = &pattern;
    patterns.n_patterns = pattern != NULL;
    patterns.random = request.message.random;
    patterns.known_erasures = sr_binary_from(merged);
    /* The lineage names the folder of the subject keys at the backup targets, and is used only if
     * the store has no erasure state yet. It is public, so it must not share bytes with the secret
     * above. Nothing depends on its lowest bit being set. */
    uint8_t lineage[SR_KEY_BYTES];
    sr_control_install_random(install, lineage);
    patterns.lineage = sr_get_u64(lineage) | 1;
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(CONFIGURE, configure, &patterns);
    int status = sr_erasure_apply(&request.change, &command, install->origin->time_ms,
                                  &(struct sr_reply){0}, err);
    return sr_rejection(status, err) == SR_API_SUBJECT_PATTERN
               ? SR_OK
               : finish_request(install, &request, status, "subject pattern", err);
}

/* Records that @row has no effect, because the store cannot have its @pattern. Failing instead
 * would leave the operator without any way to take over. */
static int report_conflict(struct sr_control_install *install, const struct sr_control_row *row,
                           const char *pattern, struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    char id[2 * SR_CONTROL_ID_BYTES + 1];
    install->conflicting_erasures++;
    sr_audit_detail(&description, "not_erased", "conflict");
    sr_audit_detail_text(&description, "pattern", pattern);
    sr_audit_detail(&description, "row", "%s", sr_hex(row->id, sizeof(row->id), id));
    SR_TRY(sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 (struct sr_bytes){0}, err));
    return sr_control_install_flush_if_full(install, err);
}

int sr_install_add_pattern(struct sr_control_install *install, const struct sr_control_row *row,
                           struct sr_err *err)
{
    Strongroom__ControlValue *value = NULL;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
    char *pattern = value->kind_case == SR_CONTROL_KIND(HIDDEN) ? value->hidden->pattern
                                                                : value->erasure->pattern;
    if (sr_install_has_pattern(install, pattern)) {
        return SR_OK;
    }
    SR_TRY(sr_install_configure(install, pattern, (struct sr_bytes){0}, err));
    return sr_install_has_pattern(install, pattern) ? SR_OK
                                                    : report_conflict(install, row, pattern, err);
}
