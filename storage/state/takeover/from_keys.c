/* SPDX-License-Identifier: Apache-2.0
 *
 * Completes the control rows of a restored store from its subject keys. Control rows record what a
 * later takeover must not roll back, and the one with the higher stamp wins. A subject, one
 * person's records, has the row `hidden` while its erasure is requested, and the row `erasure`
 * afterward.
 *
 * The table of subject keys is uploaded more often than backups, so it can show a request, a
 * cancellation, or an erasure that has no row. A later recovery from an old disk would undo that
 * change. So this compares each subject in the table with its two rows, and adds what is missing.
 *
 * The real stamp is unknown, so a new row gets the lowest one that replaces the store's own. With a
 * higher one, a takeover could repeat an erasure on a person who has returned since.
 */
#include "storage/state/takeover/from_keys.h"

#include <string.h>

#include "proto/level.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/control/values.h"
#include "storage/state/core/context.h"

/* Bounds the changes in memory, because the store has no flush thread yet. The resulting rows do
 * not depend on this number. */
#define ROWS_PER_FLUSH 20000

struct comparison {
    struct sr_store *store;
    const Strongroom__ErasureState *state; /* it has a pattern */
    struct sr_keys_point keys;
    /* The rows before the comparison. They need no update, because each subject is visited once. */
    struct sr_control_index rows;
    struct sr_arena arena;
    size_t unflushed; /* rows */
};

struct sr_control_row sr_control_row_or_absent(const struct sr_control_index *rows,
                                               Strongroom__ControlValue__KindCase kind,
                                               const uint8_t subject_id[SR_SUBJECT_ID_BYTES])
{
    struct sr_control_row absent = {.id = {(uint8_t)kind}};
    memcpy(absent.id + 1, subject_id, SR_SUBJECT_ID_BYTES);
    const struct sr_control_row *row = sr_control_index_find(rows, absent.id);
    return row != NULL ? *row : absent;
}

/* Replaces @old by the packed @value, or by a tombstone if that is empty. The change followed the
 * stamp @after. The row has no time, so the original wins even if it has the same stamp. */
static void replace_row(struct comparison *comparison, const struct sr_control_row *old,
                        struct sr_control_stamp after, struct sr_bytes value)
{
    /* The revision is no part of the stamp. It selects the rows of an incremental backup, so it
     * must be one of this store. */
    struct sr_control_row row = {
        .stamp = after, .revision = comparison->store->apply.revision, .value = value};
    memcpy(row.id, old->id, sizeof(row.id));
    row.stamp.index++;
    sr_control_put(comparison->store, &row);
    comparison->unflushed++;
}

struct sr_bytes sr_control_pack_request(const Strongroom__ErasureState *state,
                                        const struct sr_hidden_subject *hidden, struct sr_buf *out)
{
    Strongroom__HiddenSubject request = sr_control_request_of(hidden);
    Strongroom__ControlHidden row = STRONGROOM__CONTROL_HIDDEN__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(HIDDEN, hidden, &row);
    row.request = &request;
    for (size_t i = 0; i < state->n_patterns; i++) {
        char *pattern = state->patterns[i]->text;
        if (sr_subject_size(pattern, hidden->prefix) == hidden->prefix.size) {
            row.pattern = pattern;
        }
    }
    return sr_message_append(out, &value.base);
}

/* The keys have only the subject's ID, so its pattern is known only from a @request. Otherwise the
 * first one stands in. A takeover then finds the subject by its store's own patterns. */
static int add_erasure(struct comparison *comparison, const struct sr_control_row *old,
                       const struct sr_control_row *request, bool has_key, struct sr_err *err)
{
    Strongroom__ControlErasure row = STRONGROOM__CONTROL_ERASURE__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(ERASURE, erasure, &row);
    struct sr_control_stamp after = old->stamp;
    row.pattern = comparison->state->patterns[0]->text;
    row.is_final = !has_key && sr_apply_feature_level(comparison->store) >= SR_LEVEL_FINAL_ERASURES;
    if (request->value.size > 0) {
        Strongroom__ControlValue *requested = NULL;
        sr_arena_reset(&comparison->arena);
        SR_TRY(sr_control_value_unpack(request, &comparison->arena, &requested, err));
        row.pattern = requested->hidden->pattern;
        /* The erasure has followed its request, so its stamp must be above that too. */
        after = sr_control_stamp_compare(request->stamp, after) > 0 ? request->stamp : after;
    }
    /* The stamp only ranks the row. Whether the cluster of a hold had this erasure follows from the
     * point of the keys (known_erasures.h). */
    if (row.is_final && comparison->keys.index > 0) {
        row.keys_cluster_id = comparison->keys.cluster_id;
        row.keys_index = comparison->keys.index;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    replace_row(comparison, old, after, sr_message_append(&packed, &value.base));
    return SR_OK;
}

static int compare_subject(struct comparison *comparison, uint32_t number, struct sr_err *err)
{
    struct sr_subjects *table = comparison->store->subjects;
    struct sr_subject_info info = sr_subjects_row_info(table, number);
    uint8_t id[SR_SUBJECT_ID_BYTES];
    sr_subjects_row_id(table, number, id);
    struct sr_control_row request =
        sr_control_row_or_absent(&comparison->rows, SR_CONTROL_KIND(HIDDEN), id);
    struct sr_control_row erasure =
        sr_control_row_or_absent(&comparison->rows, SR_CONTROL_KIND(ERASURE), id);
    /* The request was either canceled or carried out. Both leave a tombstone, a row without a
     * value. */
    bool is_request_over = request.value.size > 0 && !info.is_hidden;
    if (info.is_hidden && request.value.size == 0) {
        const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(table, number);
        SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
        replace_row(comparison, &request, request.stamp,
                    sr_control_pack_request(comparison->state, hidden, &packed));
        sr_hidden_subject_unref(hidden);
    } else if (is_request_over) {
        replace_row(comparison, &request, request.stamp, (struct sr_bytes){0});
    }
    /* The row of an earlier erasure does not cover the records of a person who had returned. A
     * request that is gone without leaving a key shows such a second erasure, because a
     * cancellation keeps the key. */
    if (info.erased != 0 && (erasure.value.size == 0 || (is_request_over && !info.has_key))) {
        SR_TRY(add_erasure(comparison, &erasure, &request, info.has_key, err));
    }
    return SR_OK;
}

static void comparison_close(struct comparison *comparison)
{
    sr_control_index_close(&comparison->rows);
    sr_arena_close(&comparison->arena);
}

/* Copies the rows, so that no view stays open while the comparison changes and flushes the store.
 * The caller wipes the copy, which has password hashes and people's names. */
static int read_rows(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    return sr_control_read_without_dates(view, out, err);
}

int sr_control_add_from_keys(struct sr_store *store, struct sr_keys_point keys, struct sr_err *err)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    /* Every new row of a request or an erasure must name a pattern, the rule that makes a key
     * prefix a subject. Without one, there is nothing to add. */
    uint32_t count = state->n_patterns > 0 ? sr_subjects_point(store->subjects).rows : 0;
    SR_AUTO(sr_buf_wipe) struct sr_buf list = {0};
    SR_TRY(count > 0 ? read_rows(store, &list, err) : SR_OK);
    SR_AUTO(comparison_close)
    struct comparison comparison = {.store = store,
                                    .state = state,
                                    .keys = keys,
                                    .rows = sr_control_index_of(sr_buf_bytes(&list))};
    sr_arena_init(&comparison.arena, SR_UNPACK_BYTES_MAX);
    for (uint32_t number = 0; number < count; number++) {
        SR_TRY(compare_subject(&comparison, number, err));
        /* After the last subject, even one row is flushed, because the caller expects a flushed
         * store. */
        if (comparison.unflushed >= (number + 1 < count ? ROWS_PER_FLUSH : 1)) {
            SR_TRY(sr_store_flush_offline(store, err));
            comparison.unflushed = 0;
        }
    }
    return SR_OK;
}
