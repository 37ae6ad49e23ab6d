/* SPDX-License-Identifier: Apache-2.0
 *
 * Repeats the erasures, the requests for them, and the cancellations that other sources have, so
 * that a takeover from an old state neither revives a person nor erases one by mistake. A subject
 * is the key prefix of one person's records, and is hidden while its erasure is requested. It can
 * have two control rows, `hidden` and `erasure`, whose IDs are one byte for the kind and the
 * subject's ID, a hash of the prefix. A row without a value is a tombstone. The steps are:
 *
 *   1. add the subject patterns that those rows name;
 *   2. show each subject whose erasure was canceled;
 *   3. erase: the row has only the subject's ID, so the records are scanned for its prefix. In a
 *      promotion, the source has done that;
 *   4. hide each subject that has a newer request.
 *
 * From feature level 2 on, an erasure is final, so its subject's key is destroyed wherever it comes
 * from (decision 0399). Below that level, a person could return. legacy_erasures.c decides which of
 * those erasures to repeat.
 *
 * A legal hold prevents steps 3 and 4 for its subject, as it does in a running cluster: records
 * that were kept can still be erased, but erased ones cannot be kept. That does not apply to an
 * erasure that the hold's cluster had already carried out.
 *
 * Each change runs as an ordinary erasure command, so the records, the keys, and the erasure state
 * stay consistent. install->command is set in a promotion, which runs in apply on every member.
 */
#include <string.h>

#include "base/hex.h"
#include "base/secret.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/audit/key_list.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/erasure/register.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/takeover/install_internal.h"

/* The reason that is recorded for a repeated change whose row supplies none. */
#define REASON "merged in a takeover"

static struct sr_subject_info info_of(const struct sr_control_install *install,
                                      const struct sr_control_row *row)
{
    return sr_subjects_info(install->store->subjects, row->id + 1);
}

/* Whether the subject keys already have the change of @row, which must then not be repeated. A
 * restore gets the subject keys separately, and they are stored more often than backups. They show
 * the state of each subject as of their own log entry, which can be later than the row. A row
 * without a time was itself derived from subject keys, and its stamp is too low to show whose
 * (from_keys.h). */
static bool is_in_keys(const struct sr_control_row *row, struct sr_keys_point keys)
{
    return row->time_ms != 0 && row->stamp.cluster_id == keys.cluster_id &&
           row->stamp.index <= keys.index;
}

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
    request->message.reason = sr_unconst(REASON);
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

/* All requests of a promotion are in one log entry, whose changes stay in memory until it ends. So
 * their cost is limited, and further changes are omitted and reported. */
static bool is_over_budget(const struct sr_control_install *install)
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

static int hide(struct sr_control_install *install, const Strongroom__HiddenSubject *hidden,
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

/* @row is in the subject table, and hidden. The reference keeps its prefix while it is shown. */
static int show(struct sr_control_install *install, uint32_t row, struct sr_err *err)
{
    const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(install->store->subjects, row);
    /* An erasure that has begun to delete records counts as carried out in this history. */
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
                                             SR_REQUESTER_USER_PREFIX "unknown", REASON));
        request.record.erased_ms = install->origin->time_ms;
        request.record.expires_ms = 0;
        sr_register_store(store, &request);
    }
    return SR_OK;
}

/* @prefix is empty if the store has no record of the subject. Only its key is destroyed then, so
 * there is no deletion to audit. */
static int erase(struct sr_control_install *install, const struct sr_control_row *row,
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

static bool has_pattern(const struct sr_control_install *install, const char *pattern)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(install->store, SR_SYSTEM_ERASURE);
    return sr_erasure_has_pattern(state, pattern);
}

/* Starts the new cluster's own key epoch, unless it has one, and adds @pattern, which may be NULL.
 * A pattern that overlaps one of the store's, or exceeds their limit, is left out without an error,
 * and add_pattern reports that. @merged is a list of known erasures, and may be empty. */
static int configure(struct sr_control_install *install, char *pattern, struct sr_bytes merged,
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

/* @row is of a hidden or an erased subject, and no tombstone. */
static int add_pattern(struct sr_control_install *install, const struct sr_control_row *row,
                       struct sr_err *err)
{
    Strongroom__ControlValue *value = NULL;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
    char *pattern = value->kind_case == SR_CONTROL_KIND(HIDDEN) ? value->hidden->pattern
                                                                : value->erasure->pattern;
    if (has_pattern(install, pattern)) {
        return SR_OK;
    }
    SR_TRY(configure(install, pattern, (struct sr_bytes){0}, err));
    return has_pattern(install, pattern) ? SR_OK : report_conflict(install, row, pattern, err);
}

/* ---- Holds ---- */

/* Returns the row of @hold in @index, or NULL if that has none or a tombstone. */
static const struct sr_control_row *find_hold(const struct sr_control_index *index,
                                              const Strongroom__V1__LegalHold *hold)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_hold_id(hold->subject, hold->case_name, id);
    const struct sr_control_row *row = sr_control_index_find(index, id);
    return row != NULL && row->value.size > 0 ? row : NULL;
}

/* Makes the request for the erasure of the held @subject wait for a new decision. The person has
 * not withdrawn it, so it must not be forgotten. */
static int suspend_request(struct sr_control_install *install, struct sr_bytes subject,
                           struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_view *view = sr_writer_view(store);
    struct sr_subject named = sr_subject_named(sr_view_cipher(view), subject);
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    SR_TRY(sr_register_load(view, named.id, &request, err));
    SR_TRY(sr_register_certificate(view, named.id, &certificate, err));
    SR_SHARED const Strongroom__ErasureRecord *completed =
        certificate != NULL ? sr_erasure_certificate_record(certificate) : NULL;
    if (!request.exists && completed != NULL) { /* a diverged cluster has erased the subject */
        sr_register_begin(store, &request, subject, *completed->request);
        request.record.reference = completed->reference;
    } else if (!request.exists && sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES) {
        /* No one can approve the request of this author, so it still takes two people. */
        sr_register_begin(store, &request, subject,
                          sr_erasure_step_of(install->origin->time_ms,
                                             SR_REQUESTER_USER_PREFIX "unknown", REASON));
    } else if (!request.exists) {
        return SR_OK;
    }
    /* The subject has not been examined, so its review must not show that nothing retains it. */
    request.record.retention_unknown |= !request.exists;
    request.record.has_more_records |= !request.exists;
    request.record.revision = store->apply.revision;
    /* A later time would make a request that was suspended before its deadline appear late. */
    bool is_suspended = request.record.suspension != NULL && request.record.approval == NULL;
    sr_register_suspend(store, &request,
                        is_suspended
                            ? *request.record.suspension
                            : sr_erasure_step_of(install->origin->time_ms, "", SR_REASON_HELD));
    return SR_OK;
}

/* The audit log has the merged row, and must also show that it has had no effect. */
static int keep_held(struct sr_control_install *install, struct sr_bytes subject,
                     struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    install->held_erasures++;
    SR_TRY(suspend_request(install, subject, err));
    sr_audit_detail(&description, "not_erased", "held");
    sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}

/* A person can return after an erasure and then get a hold, which is no reason to revive the erased
 * records. A hold records the key epoch of its subject's last erasure, so a higher one than this
 * store has shows that order. The epoch is missing in a hold on a prefix, or if the erased subject
 * had been removed from the table. The stamps then show the order, but only if one cluster has made
 * both rows, because another cluster may not have known of the erasure.
 *
 * A hold on a prefix covers everyone who was ever erased below it. So it also follows the erasures
 * that its cluster had taken over, or any stale disk would bring all those people back. */
static bool follows_erasure(const struct sr_control_install *install,
                            const Strongroom__V1__LegalHold *hold,
                            const struct sr_control_row *erasure)
{
    const struct sr_control_row *row = find_hold(&install->merged, hold);
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(ERASURE), sr_bytes_from(hold->subject), id);
    bool is_same_subject = memcmp(id, erasure->id, sizeof(id)) == 0;
    struct sr_control_stamp origin = sr_control_erasure_origin(erasure);
    return (is_same_subject && hold->erased_epoch > info_of(install, erasure).erased) ||
           sr_known_erasures_include(sr_bytes_from(hold->known_erasures), origin.cluster_id,
                                     origin.index) ||
           (row != NULL && row->stamp.cluster_id == origin.cluster_id &&
            row->stamp.index > origin.index);
}

/* Whether @hold, which covers the subject of @erasure, prevents it.
 *
 * A hold that follows the erasure can have replaced the store's own, which covers the records here.
 * That one still counts, unless the erasing cluster had placed it, and so must have released it, or
 * unless the later hold records a release that would have superseded it. */
static bool prevents(const struct sr_control_install *install,
                     const Strongroom__V1__LegalHold *hold, const struct sr_control_row *erasure)
{
    const struct sr_control_row *own = find_hold(&install->own, hold);
    return !follows_erasure(install, hold, erasure) ||
           (own != NULL && own->stamp.cluster_id != sr_control_erasure_origin(erasure).cluster_id &&
            sr_control_stamp_compare(sr_control_stamp_unpack(sr_bytes_from(hold->release_stamp)),
                                     own->stamp) <= 0);
}

/* Whether any hold prevents the @erasure of @subject. A cluster with an overlapping pattern can
 * have held a part of it. */
static bool is_prevented(const struct sr_control_install *install,
                         const struct sr_control_row *erasure, struct sr_bytes subject)
{
    const struct sr_hold_set *holds = sr_control_current_holds(install);
    const Strongroom__V1__LegalHold *hold = sr_hold_of(holds, subject);
    while (hold != NULL && !prevents(install, hold, erasure)) {
        hold = sr_hold_next_covering(holds, hold);
    }
    return hold != NULL || sr_hold_set_has_within(holds, subject);
}

/* Sets @is_held for each of the newer @erasures that is prevented, and whose subject a hold names.
 * An erasure has only an ID, so only a hold can supply the name of a subject without records. */
static void mark_held(const struct sr_control_install *install, struct sr_control_rows erasures,
                      bool *is_held)
{
    const struct sr_hold_set *holds = sr_control_current_holds(install);
    struct sr_bytes subject = {0};
    const Strongroom__V1__LegalHold *hold = NULL;
    while (erasures.count > 0 && (hold = sr_hold_set_after(holds, subject)) != NULL) {
        uint8_t id[SR_CONTROL_ID_BYTES];
        subject = sr_bytes_from(hold->subject);
        sr_control_id(SR_CONTROL_KIND(ERASURE), subject, id);
        const struct sr_control_row *erasure = sr_control_index_find(&install->newer, id);
        if (erasure != NULL && info_of(install, erasure).has_key) {
            is_held[erasure - erasures.list] = is_prevented(install, erasure, subject);
        }
    }
}

/* ---- Erasures ---- */

static bool needs_erasure(const struct sr_control_install *install,
                          const struct sr_control_row *row, struct sr_keys_point keys)
{
    if (row == NULL || row->value.size == 0) {
        return false;
    }
    struct sr_subject_info info = info_of(install, row);
    if (info.has_key) {
        return sr_control_is_final_erasure(row) ||
               (!is_in_keys(row, keys) && !sr_legacy_has_returned(install, row, keys));
    }
    /* A subject without a key can still have records that are older than its pattern. */
    return info.erased == 0 && !is_in_keys(row, keys);
}

/* The patterns of the subjects to look for. They are borrowed from the arena or from a policy. */
struct wanted_patterns {
    const char *list[SR_SUBJECT_PATTERNS_MAX];
    size_t count;
};

/* They come from the rows, because the source of a promotion may not have the pattern yet. */
static int list_patterns(struct sr_control_install *install, struct sr_keys_point keys,
                         struct wanted_patterns *ret, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE));
    sr_arena_reset(&install->arena);
    for (size_t i = 0; i < rows.count && ret->count < SR_SUBJECT_PATTERNS_MAX; i++) {
        Strongroom__ControlValue *value = NULL;
        if (!needs_erasure(install, &rows.list[i], keys)) {
            continue;
        }
        SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
        /* The row comes from another source, and sr_subject_size requires a valid pattern. */
        bool is_new = sr_subject_pattern_is_valid(value->erasure->pattern);
        for (size_t k = 0; is_new && k < ret->count; k++) {
            is_new = strcmp(ret->list[k], value->erasure->pattern) != 0;
        }
        if (is_new) {
            ret->list[ret->count++] = value->erasure->pattern;
        }
    }
    return SR_OK;
}

/* Returns the subject of @key by the store's patterns, or else by @wanted; empty if it has none.
 * The store's patterns come first, because a wanted one that overlaps them will not be added.
 * UINT32_MAX selects the patterns of all key epochs. */
static struct sr_bytes subject_of(const struct sr_subject_patterns *own,
                                  const struct wanted_patterns *wanted, struct sr_bytes key)
{
    size_t size = sr_subject_patterns_match(own, key, UINT32_MAX);
    for (size_t i = 0; size == 0 && i < wanted->count; i++) {
        size = sr_subject_size(wanted->list[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

/* Whether a scan lists the subject @prefix. */
typedef bool selects_fn(const struct sr_control_install *install, struct sr_keys_point keys,
                        struct sr_bytes prefix);

/* Scans the records, and appends the prefix of each selected subject to @out, after its size u16.
 */
static int list_subjects(struct sr_control_install *install, struct sr_keys_point keys,
                         const struct wanted_patterns *wanted, selects_fn *selects,
                         struct sr_buf *out, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_subject_patterns *patterns = store->apply_context->patterns;
    struct sr_view *view = sr_writer_view(store);
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf last = {0};
    struct sr_bytes key;
    struct sr_version version;
    sr_subject_patterns_update(patterns, store->system_records[SR_SYSTEM_ERASURE]);
    SR_TRY(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, err));
    /* Deleted and hidden records must be found too, because their versions are still stored. */
    sr_scan_include_compacted(scan);
    view->shows_hidden = true;
    int status = SR_OK;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        struct sr_bytes prefix = subject_of(patterns, wanted, key);
        /* The keys of a subject are consecutive, so each is hashed and listed only once. */
        if (prefix.size == 0 || sr_bytes_equal(prefix, sr_buf_bytes(&last))) {
            continue;
        }
        sr_buf_clear(&last);
        sr_buf_append(&last, prefix.data, prefix.size);
        if (selects(install, keys, prefix)) {
            sr_buf_append_u16(out, (uint16_t)prefix.size);
            sr_buf_append(out, prefix.data, prefix.size);
        }
    }
    view->shows_hidden = false;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static bool has_newer_erasure(const struct sr_control_install *install, struct sr_keys_point keys,
                              struct sr_bytes prefix)
{
    return needs_erasure(install, sr_control_find_newer(install, SR_CONTROL_KIND(ERASURE), prefix),
                         keys);
}

/* The scan is needed even for a subject without a key, which can have records that are older than
 * its pattern. */
int sr_control_find_erased(struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_buf *out, struct sr_err *err)
{
    struct wanted_patterns wanted = {0};
    SR_TRY(list_patterns(install, keys, &wanted, err));
    return wanted.count > 0 ? list_subjects(install, keys, &wanted, has_newer_erasure, out, err)
                            : SR_OK;
}

static bool has_newer_date(const struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_bytes prefix)
{
    (void)keys; /* they have no dates */
    return sr_control_find_newer(install, SR_CONTROL_KIND(RETAIN_UNTIL), prefix) != NULL;
}

int sr_control_find_dated(struct sr_control_install *install, struct sr_buf *out,
                          struct sr_err *err)
{
    if (sr_control_newer_dates(install).count == 0) {
        return SR_OK;
    }
    /* The store may not have the pattern of a date yet. Only the merged policy names that, and a
     * subject that the scan missed would lose its date without a warning. */
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    struct wanted_patterns wanted = {0};
    bool is_valid = sr_control_later_policy(sr_buf_bytes(&install->merged_list),
                                            &(struct sr_control_stamp){0}, &policy);
    for (size_t i = 0; is_valid && i < policy.erasure.subjects_count; i++) {
        wanted.list[wanted.count++] = policy.erasure.subjects[i];
    }
    return list_subjects(install, (struct sr_keys_point){0}, &wanted, has_newer_date, out, err);
}

/* Whether @prefix is a subject in this store. False if its pattern conflicts with the store's,
 * which add_pattern has reported. */
static bool is_subject(const struct sr_control_install *install, struct sr_bytes prefix)
{
    struct sr_subject_patterns *patterns = install->store->apply_context->patterns;
    sr_subject_patterns_update(patterns, install->store->system_records[SR_SYSTEM_ERASURE]);
    return prefix.size > 0 &&
           sr_subject_patterns_match(patterns, prefix, UINT32_MAX) == prefix.size;
}

/* @prefix is as for erase. Sets @is_held or @is_omitted if a hold or the budget prevents the
 * erasure. The subject then comes here again without its prefix, and must neither lose its key nor
 * be reported twice. Only the prefix shows a hold on more or less than the subject. */
static int erase_unless_held(struct sr_control_install *install, const struct sr_control_row *row,
                             struct sr_bytes prefix, bool *is_held, bool *is_omitted,
                             struct sr_err *err)
{
    *is_held = *is_held || (prefix.size > 0 && is_prevented(install, row, prefix));
    if (*is_held) {
        return prefix.size > 0 ? keep_held(install, prefix, err) : SR_OK;
    }
    if (*is_omitted) {
        return SR_OK;
    }
    if (is_over_budget(install)) {
        *is_omitted = true;
        return sr_control_install_omit(install, SR_LIMIT, "erasure", prefix, err);
    }
    return erase(install, row, prefix, err);
}

/* Sets @ret to whether the erasure @row must be repeated for a subject without records. Its key can
 * still decrypt older backups. And if its request is open, the superseded cluster has not completed
 * it. This one must, even if it never had the key. */
static int needs_destruction(const struct sr_control_install *install,
                             const struct sr_control_row *row, struct sr_keys_point keys, bool *ret,
                             struct sr_err *err)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    *ret = needs_erasure(install, row, keys);
    if (*ret && !info_of(install, row).has_key) {
        SR_TRY(sr_register_load(sr_writer_view(install->store), row->id + 1, &request, err));
        *ret = request.record.erased_ms != 0 &&
               sr_subjects_has_space(install->store->subjects, row->id + 1);
    }
    return SR_OK;
}

/* Whether the subject @keys of a restore have an erasure that has no row (from_keys.h). */
static bool has_erasure_without_row(const struct sr_control_install *install,
                                    struct sr_keys_point keys)
{
    struct sr_subjects *table = install->store->subjects;
    uint32_t count = keys.index > 0 ? sr_subjects_point(table).rows : 0;
    for (uint32_t number = 0; number < count; number++) {
        uint8_t id[SR_CONTROL_ID_BYTES] = {SR_CONTROL_KIND(ERASURE)};
        sr_subjects_row_id(table, number, id + 1);
        if (sr_subjects_row_info(table, number).erased != 0 &&
            sr_control_index_find(&install->merged, id) == NULL) {
            return true;
        }
    }
    return false;
}

/* Records that the store now has the erasures in @rows, and those in its subject @keys. That is not
 * so if it has omitted a change. */
static int note_known(struct sr_control_install *install, struct sr_control_rows rows,
                      struct sr_keys_point keys, struct sr_err *err)
{
    struct sr_known_erasures known = {0};
    if (install->omitted == 0 && keys.index > 0) {
        sr_known_erasures_add(&known, keys.cluster_id, keys.index);
    }
    for (size_t i = 0; install->omitted == 0 && i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        if (sr_control_is_final_erasure(row)) {
            struct sr_control_stamp origin = sr_control_erasure_origin(row);
            sr_known_erasures_add(&known, origin.cluster_id, origin.index);
        }
    }
    return known.size > 0 && sr_apply_feature_level(install->store) >= SR_LEVEL_FINAL_ERASURES
               ? configure(install, NULL, (struct sr_bytes){known.bytes, known.size}, err)
               : SR_OK;
}

static int install_erasures(struct sr_control_install *install, struct sr_keys_point keys,
                            struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE));
    SR_AUTO(sr_buf_wipe) struct sr_buf found = {0};
    SR_AUTO_PTR(sr_free)
    bool *is_omitted = sr_calloc(rows.count + 1, sizeof(*is_omitted)); /* by row */
    bool *is_held = install->is_erasure_held = sr_calloc(rows.count + 1, sizeof(*is_held));
    uint8_t id[SR_CONTROL_ID_BYTES];
    mark_held(install, rows, is_held);
    /* A scan of all keys would take too long in apply, so the command of a promotion has its
     * result. */
    SR_TRY(install->command == NULL ? sr_control_find_erased(install, keys, &found, err) : SR_OK);
    struct sr_bytes prefixes = install->command == NULL
                                   ? sr_buf_bytes(&found)
                                   : sr_bytes_from(install->command->erased_subjects);
    struct sr_reader reader = sr_reader_of(prefixes.data, prefixes.size);
    while (!reader.failed && sr_reader_left(&reader) > 0) {
        struct sr_bytes prefix = sr_read_bytes(&reader, sr_read_u16(&reader));
        sr_control_id(SR_CONTROL_KIND(ERASURE), prefix, id);
        const struct sr_control_row *row = sr_control_index_find(&install->newer, id);
        if (needs_erasure(install, row, keys) && is_subject(install, prefix)) {
            size_t at = (size_t)(row - rows.list);
            SR_TRY(erase_unless_held(install, row, prefix, &is_held[at], &is_omitted[at], err));
        }
    }
    for (size_t i = 0; i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        bool is_needed = false;
        SR_TRY(needs_destruction(install, row, keys, &is_needed, err));
        if (is_needed) {
            SR_TRY(erase_unless_held(install, row, (struct sr_bytes){0}, &is_held[i],
                                     &is_omitted[i], err));
        }
    }
    return note_known(install, rows, keys, err);
}

/* The tombstone @row shows that a hold has kept its subject in another cluster. If this store has
 * destroyed the key, the records cannot come back. The erasure then gets its row again, or the ID
 * could be used for a new person. */
static int reinstate_if_destroyed(struct sr_control_install *install,
                                  const struct sr_control_row *row, struct sr_err *err)
{
    if (!sr_control_was_destroyed(install, row->id + 1)) {
        return SR_OK;
    }
    const struct sr_control_row *own = sr_control_index_find(&install->own, row->id);
    Strongroom__ControlValue *value = NULL;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(own, &install->arena, &value, err));
    sr_control_stamp_erasure(install->store, row->id + 1, value->erasure->pattern);
    return sr_control_install_flush_if_full(install, err);
}

int sr_control_settle_held_erasures(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE));
    for (size_t i = 0; i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        bool is_held = install->is_erasure_held != NULL && install->is_erasure_held[i];
        if (row->value.size == 0) {
            SR_TRY(reinstate_if_destroyed(install, row, err));
        } else if (is_held && sr_control_is_final_erasure(row)) {
            sr_control_stamp_removal(install->store, row->id);
            SR_TRY(sr_control_install_flush_if_full(install, err));
        }
    }
    return SR_OK;
}

/* ---- Hidden subjects ---- */

/* Whether the subject in the table's @row is already hidden by @request. Another requester means
 * another person who may confirm the erasure. */
static bool is_same_request(const struct sr_control_install *install, uint32_t row,
                            const Strongroom__HiddenSubject *request)
{
    const struct sr_hidden_subject *own = sr_subjects_row_hidden(install->store->subjects, row);
    bool is_same =
        own->time_ms == request->time_ms && strcmp(own->requester, request->requester) == 0;
    sr_hidden_subject_unref(own);
    return is_same;
}

/* @row is as for show. */
static int show_within_budget(struct sr_control_install *install, uint32_t row, struct sr_err *err)
{
    if (!is_over_budget(install)) {
        return show(install, row, err);
    }
    const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(install->store->subjects, row);
    int status = sr_control_install_omit(install, SR_LIMIT, "cancellation", hidden->prefix, err);
    sr_hidden_subject_unref(hidden);
    return status;
}

/* A held subject is left to sr_control_show_held_subjects. A missing pattern has been reported. */
static int install_hidden(struct sr_control_install *install, const struct sr_control_row *row,
                          struct sr_err *err)
{
    struct sr_subject_info info = info_of(install, row);
    Strongroom__ControlValue *value = NULL;
    if (row->value.size == 0) {
        return info.is_hidden ? show_within_budget(install, info.row, err) : SR_OK;
    }
    if (sr_control_was_destroyed(install, row->id + 1)) { /* see install_register.c */
        return SR_OK;
    }
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
    const Strongroom__HiddenSubject *request = value->hidden->request;
    if (sr_hold_set_protects(sr_control_current_holds(install), sr_bytes_from(request->subject)) ||
        !has_pattern(install, value->hidden->pattern) ||
        (info.is_hidden && is_same_request(install, info.row, request))) {
        return SR_OK;
    }
    /* The budget is checked once for both of the following steps. If it ran out between them, a
     * subject that is hidden in both histories would become visible. */
    if (is_over_budget(install)) {
        return sr_control_install_omit(install, SR_LIMIT, "erasure request",
                                       sr_bytes_from(request->subject), err);
    }
    /* A repeated request keeps the first requester, so the store's own must be canceled first. */
    if (info.is_hidden) {
        SR_TRY(show(install, info.row, err));
    }
    return hide(install, request, err);
}

/* An erasure removes the request too, so a tombstone alone does not show a cancellation. */
static bool is_cancellation(const struct sr_control_install *install,
                            const struct sr_control_row *hidden)
{
    uint8_t id[SR_CONTROL_ID_BYTES] = {SR_CONTROL_KIND(ERASURE)};
    memcpy(id + 1, hidden->id + 1, SR_SUBJECT_ID_BYTES);
    const struct sr_control_row *erasure = sr_control_index_find(&install->newer, id);
    return hidden->value.size == 0 && (erasure == NULL || erasure->value.size == 0);
}

/* Installs the rows of hidden subjects that are @cancellations, or the others. */
static int install_hidden_rows(struct sr_control_install *install, struct sr_keys_point keys,
                               bool cancellations, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(HIDDEN));
    for (size_t i = 0; i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        if (!is_in_keys(row, keys) && is_cancellation(install, row) == cancellations) {
            SR_TRY(install_hidden(install, row, err));
        }
    }
    return SR_OK;
}

int sr_control_install_subjects(struct sr_control_install *install, struct sr_keys_point keys,
                                struct sr_err *err)
{
    struct sr_control_rows all =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(ERASURE));
    for (size_t i = 0; i < all.count; i++) {
        SR_TRY(all.list[i].value.size > 0 ? add_pattern(install, &all.list[i], err) : SR_OK);
    }
    /* Without patterns, this state has no subjects. */
    if (install->store->system_records[SR_SYSTEM_ERASURE] == NULL ||
        (all.count == 0 && !has_erasure_without_row(install, keys))) {
        return SR_OK;
    }
    /* Even if no pattern was added, the erasure state must become this cluster's before the changes
     * below. That starts its own key epoch, and lists the previous cluster as a holder of the
     * keys. */
    SR_TRY(configure(install, NULL, (struct sr_bytes){0}, err));
    /* Cancellations get the budget first. Without one, a person would be erased by mistake. */
    SR_TRY(install_hidden_rows(install, keys, true, err));
    SR_TRY(install_erasures(install, keys, err));
    /* Requests come last, because a person can have returned after an erasure, and requested
     * another. */
    return install_hidden_rows(install, keys, false, err);
}

/* Drops the newer requests that install_hidden has skipped for a hold on more or less than their
 * subject. Otherwise, a later takeover would hide the subject after the release. */
static int drop_covered_requests(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(HIDDEN));
    for (size_t i = 0; i < rows.count; i++) {
        const struct sr_control_row *row = &rows.list[i];
        Strongroom__ControlValue *value = NULL;
        if (row->value.size == 0 || info_of(install, row).is_hidden) {
            continue;
        }
        sr_arena_reset(&install->arena);
        SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
        struct sr_bytes subject = sr_bytes_from(value->hidden->request->subject);
        const struct sr_hold_set *holds = sr_control_current_holds(install);
        if (sr_hold_set_first(holds, subject) == NULL && sr_hold_set_protects(holds, subject)) {
            sr_control_stamp_hidden(install->store, row->id + 1, NULL, NULL);
            SR_TRY(keep_held(install, subject, err));
            SR_TRY(sr_control_install_flush_if_full(install, err));
        }
    }
    return SR_OK;
}

/* Cancels the requests for subjects that a hold names, as placing the hold does. If a request only
 * paused, the release of the hold years later would destroy the records (decision 0178). These
 * cancellations are therefore made even beyond the budget of a promotion. */
int sr_control_show_held_subjects(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO_PTR(sr_hold_set_unref)
    struct sr_hold_set *holds = sr_hold_set_ref(sr_control_current_holds(install));
    struct sr_bytes subject = {0};
    const Strongroom__V1__LegalHold *hold = NULL;
    while ((hold = sr_hold_set_after(holds, subject)) != NULL) {
        subject = sr_bytes_from(hold->subject);
        struct sr_subject_info info = sr_subject_info_of(install->store->subjects, subject);
        uint8_t id[SR_CONTROL_ID_BYTES];
        sr_control_id(SR_CONTROL_KIND(HIDDEN), subject, id);
        const struct sr_control_row *request = sr_control_index_find(&install->merged, id);
        bool is_requested = request != NULL && request->value.size > 0;
        if (info.is_hidden) {
            SR_TRY(show(install, info.row, err));
        } else if (is_requested) {
            /* The request was not installed, but its row was stored. Without this tombstone, a
             * later takeover would hide the subject after the hold's release. */
            sr_control_stamp_hidden(install->store, id + 1, NULL, NULL);
        }
        if (info.is_hidden || is_requested) {
            SR_TRY(keep_held(install, subject, err));
        }
    }
    return drop_covered_requests(install, err);
}
