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
 * A legal hold can prevent steps 3 and 4 for its subject. This file selects and orders the changes;
 * subjects_internal.h lists the files that decide about holds, scan the records, and make each
 * change.
 */
#include <string.h>

#include "base/secret.h"
#include "proto/level.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/erasure/register.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/takeover/subjects_internal.h"

/* ---- Erasures ---- */

/* Whether @prefix is a subject in this store. False if its pattern conflicts with the store's,
 * which sr_install_add_pattern has reported. */
static bool is_subject(const struct sr_control_install *install, struct sr_bytes prefix)
{
    struct sr_subject_patterns *patterns = install->store->apply_context->patterns;
    sr_subject_patterns_update(patterns, install->store->system_records[SR_SYSTEM_ERASURE]);
    return prefix.size > 0 &&
           sr_subject_patterns_match(patterns, prefix, UINT32_MAX) == prefix.size;
}

/* @prefix is as for sr_install_erase. Sets @is_held or @is_omitted if a hold or the budget prevents
 * the erasure. The subject then comes here again without its prefix, and must neither lose its key
 * nor be reported twice. Only the prefix shows a hold on more or less than the subject. */
static int erase_unless_held(struct sr_control_install *install, const struct sr_control_row *row,
                             struct sr_bytes prefix, bool *is_held, bool *is_omitted,
                             struct sr_err *err)
{
    *is_held = *is_held || (prefix.size > 0 && sr_install_is_prevented(install, row, prefix));
    if (*is_held) {
        return prefix.size > 0 ? sr_install_keep_held(install, prefix, err) : SR_OK;
    }
    if (*is_omitted) {
        return SR_OK;
    }
    if (sr_install_is_over_budget(install)) {
        *is_omitted = true;
        return sr_control_install_omit(install, SR_LIMIT, "erasure", prefix, err);
    }
    return sr_install_erase(install, row, prefix, err);
}

/* Sets @ret to whether the erasure @row must be repeated for a subject without records. Its key can
 * still decrypt older backups. And if its request is open, the superseded cluster has not completed
 * it. This one must, even if it never had the key. */
static int needs_destruction(const struct sr_control_install *install,
                             const struct sr_control_row *row, struct sr_keys_point keys, bool *ret,
                             struct sr_err *err)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    *ret = sr_install_needs_erasure(install, row, keys);
    if (*ret && !sr_install_subject_info(install, row).has_key) {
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
               ? sr_install_configure(install, NULL, (struct sr_bytes){known.bytes, known.size},
                                      err)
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
    sr_install_mark_held(install, rows, is_held);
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
        if (sr_install_needs_erasure(install, row, keys) && is_subject(install, prefix)) {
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

/* @row is as for sr_install_show. */
static int show_within_budget(struct sr_control_install *install, uint32_t row, struct sr_err *err)
{
    if (!sr_install_is_over_budget(install)) {
        return sr_install_show(install, row, err);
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
    struct sr_subject_info info = sr_install_subject_info(install, row);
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
        !sr_install_has_pattern(install, value->hidden->pattern) ||
        (info.is_hidden && is_same_request(install, info.row, request))) {
        return SR_OK;
    }
    /* The budget is checked once for both of the following steps. If it ran out between them, a
     * subject that is hidden in both histories would become visible. */
    if (sr_install_is_over_budget(install)) {
        return sr_control_install_omit(install, SR_LIMIT, "erasure request",
                                       sr_bytes_from(request->subject), err);
    }
    /* A repeated request keeps the first requester, so the store's own must be canceled first. */
    if (info.is_hidden) {
        SR_TRY(sr_install_show(install, info.row, err));
    }
    return sr_install_hide(install, request, err);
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
        if (!sr_install_is_in_keys(row, keys) && is_cancellation(install, row) == cancellations) {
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
        SR_TRY(all.list[i].value.size > 0 ? sr_install_add_pattern(install, &all.list[i], err)
                                          : SR_OK);
    }
    /* Without patterns, this state has no subjects. */
    if (install->store->system_records[SR_SYSTEM_ERASURE] == NULL ||
        (all.count == 0 && !has_erasure_without_row(install, keys))) {
        return SR_OK;
    }
    /* Even if no pattern was added, the erasure state must become this cluster's before the changes
     * below. That starts its own key epoch, and lists the previous cluster as a holder of the
     * keys. */
    SR_TRY(sr_install_configure(install, NULL, (struct sr_bytes){0}, err));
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
        if (row->value.size == 0 || sr_install_subject_info(install, row).is_hidden) {
            continue;
        }
        sr_arena_reset(&install->arena);
        SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
        struct sr_bytes subject = sr_bytes_from(value->hidden->request->subject);
        const struct sr_hold_set *holds = sr_control_current_holds(install);
        if (sr_hold_set_first(holds, subject) == NULL && sr_hold_set_protects(holds, subject)) {
            sr_control_stamp_hidden(install->store, row->id + 1, NULL, NULL);
            SR_TRY(sr_install_keep_held(install, subject, err));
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
            SR_TRY(sr_install_show(install, info.row, err));
        } else if (is_requested) {
            /* The request was not installed, but its row was stored. Without this tombstone, a
             * later takeover would hide the subject after the hold's release. */
            sr_control_stamp_hidden(install->store, id + 1, NULL, NULL);
        }
        if (info.is_hidden || is_requested) {
            SR_TRY(sr_install_keep_held(install, subject, err));
        }
    }
    return drop_covered_requests(install, err);
}
