/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares a later cluster's table of subject keys with a restored store, and derives the control
 * rows that the store lacks. A subject, one person's records, has the row `hidden` while its
 * erasure is requested, and the row `erasure` afterward.
 *
 * The table shows a state, and not when it was reached. So a derived row has no time, and has the
 * stamp of the keys. That is a true statement about that log entry, which any later row overrides.
 * Only final erasures get one, because that stamp could rank another above a person's return.
 * The rows are installed like those of a backup, so legal holds and the audit log apply to them.
 */
#include "storage/state/takeover/later_keys.h"

#include <string.h>

#include "storage/state/control/values.h"
#include "storage/state/core/context.h"
#include "storage/state/takeover/from_keys.h"

struct selection {
    struct sr_store *store;
    struct sr_known_rows known;
    const struct sr_later_keys *later;
    const Strongroom__ErasureState *state; /* of the later cluster; it has a pattern */
    struct sr_subjects *table;             /* likewise */
    bool has_other_patterns;               /* that state has one that the store lacks */
    struct sr_buf *out;
    uint64_t undecided;
};

/* One subject of the later table, and what the restore has of it. A missing row is a tombstone. */
struct subject {
    struct sr_subject_info later, own;
    struct sr_control_row request, erasure;
};

/* Whether the later keys are more recent than the known @row. */
static bool follows(const struct selection *selection, const struct sr_control_row *row)
{
    return sr_control_stamp_compare(selection->later->stamp, row->stamp) > 0;
}

/* Adds a successor of @old with the packed @value, which is empty for a tombstone. */
static void add_row(const struct selection *selection, const struct sr_control_row *old,
                    struct sr_bytes value)
{
    struct sr_control_row row = {.stamp = selection->later->stamp, .value = value};
    memcpy(row.id, old->id, sizeof(row.id));
    sr_control_row_pack(&row, selection->out);
}

/* The keys have only the subject's ID, so the first pattern stands in, as in from_keys.c. */
static void add_erasure(const struct selection *selection, const struct subject *subject)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    Strongroom__ControlErasure row = STRONGROOM__CONTROL_ERASURE__INIT;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(ERASURE, erasure, &row);
    row.pattern = selection->state->patterns[0]->text;
    row.is_final = true;
    add_row(selection, &subject->erasure, sr_message_append(&packed, &value.base));
    /* The request would otherwise hide the subject again, and a second erasure would follow. */
    if (subject->request.value.size > 0 && follows(selection, &subject->request)) {
        add_row(selection, &subject->request, (struct sr_bytes){0});
    }
}

static void add_request(const struct selection *selection, const struct sr_control_row *old,
                        uint32_t number)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(selection->table, number);
    /* The later cluster may have inherited this request without its cancellation. The stamps cannot
     * show that, because the keys do not have the request's own. */
    if (old->time_ms < hidden->time_ms) {
        add_row(selection, old, sr_control_pack_request(selection->state, hidden, &packed));
    }
    sr_hidden_subject_unref(hidden);
}

static bool is_destroyed(struct sr_subject_info info)
{
    return info.erased != 0 && !info.has_key;
}

/* Whether the restore already accounts for the last erasure that the later keys show. */
static bool knows_erasure(const struct selection *selection, const struct subject *subject)
{
    const struct sr_control_row *row = &subject->erasure;
    /* An inherited erasure keeps its epoch. But two clusters can also reach one epoch
     * independently, so that counts only if the person has returned in both. */
    bool is_inherited = subject->own.erased == subject->later.erased && subject->later.has_key;
    /* A later tombstone shows that a hold has kept the subject. */
    if (is_destroyed(subject->own) || is_inherited || !follows(selection, row)) {
        return true;
    }
    /* A row that the store has carried out does not cover a person who has returned since. */
    return row->value.size > 0 && (!subject->own.has_key ||
                                   sr_control_index_find(selection->known.newer, row->id) != NULL);
}

static bool can_repeat_erasure(const struct selection *selection, const struct subject *subject)
{
    bool may_have_returned =
        subject->later.has_key || subject->own.erased != 0 || subject->erasure.value.size > 0;
    /* The install finds a subject by the store's patterns, and a key shows that one matches. */
    bool can_be_found = subject->own.has_key || !selection->has_other_patterns;
    return !may_have_returned && can_be_found;
}

static bool lacks_request(const struct selection *selection, const struct subject *subject)
{
    bool is_over = is_destroyed(subject->own) || sr_control_is_final_erasure(&subject->erasure) ||
                   !follows(selection, &subject->erasure) || !follows(selection, &subject->request);
    return !is_over && subject->request.value.size == 0 && !subject->own.is_hidden;
}

static void compare_subject(struct selection *selection, uint32_t number)
{
    struct subject subject = {.later = sr_subjects_row_info(selection->table, number)};
    if (subject.later.erased == 0 && !subject.later.is_hidden) {
        return;
    }
    uint8_t id[SR_SUBJECT_ID_BYTES];
    sr_subjects_row_id(selection->table, number, id);
    const struct sr_control_index *rows = selection->known.merged;
    subject.own = sr_subjects_info(selection->store->subjects, id);
    subject.request = sr_control_row_or_absent(rows, SR_CONTROL_KIND(HIDDEN), id);
    subject.erasure = sr_control_row_or_absent(rows, SR_CONTROL_KIND(ERASURE), id);
    bool lacks_erasure = subject.later.erased != 0 && !knows_erasure(selection, &subject);
    if (!lacks_erasure && !(subject.later.is_hidden && lacks_request(selection, &subject))) {
        return;
    }
    if (selection->later->has_ambiguous_erasures ||
        (lacks_erasure && !can_repeat_erasure(selection, &subject))) {
        selection->undecided++;
    } else if (lacks_erasure) {
        add_erasure(selection, &subject);
    } else {
        add_request(selection, &subject.request, number);
    }
}

static bool has_other_patterns(struct sr_store *store, const Strongroom__ErasureState *later)
{
    SR_SHARED const Strongroom__ErasureState *own =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    size_t shared = 0;
    for (size_t i = 0; i < later->n_patterns; i++) {
        for (size_t j = 0; j < own->n_patterns; j++) {
            shared += strcmp(later->patterns[i]->text, own->patterns[j]->text) == 0;
        }
    }
    return shared < later->n_patterns;
}

static int compare_tables(struct selection *selection, struct sr_bytes parts, struct sr_err *err)
{
    struct sr_subjects_point point = {.epoch = selection->state->key_epoch};
    SR_TRY(sr_subjects_unpack(selection->table, point, parts, err));
    for (uint32_t number = 0; number < sr_subjects_rows(selection->table); number++) {
        compare_subject(selection, number);
    }
    return SR_OK;
}

int sr_later_keys_select(struct sr_store *store, struct sr_known_rows known,
                         const struct sr_later_keys *later, struct sr_buf *out, uint64_t *undecided,
                         struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(later->keys.data, later->keys.size);
    struct sr_bytes packed = sr_read_bytes(&reader, sr_read_u32(&reader));
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const Strongroom__ErasureState *state = (const void *)sr_message_unpack(
        &strongroom__erasure_state__descriptor, &arena, packed.data, packed.size, err);
    if (state == NULL) {
        return sr_err_set(err, SR_CORRUPT, "the subject keys of a later cluster are malformed");
    }
    /* Without a pattern there are no subjects, and a row could not name one. */
    if (state->n_patterns == 0) {
        return SR_OK;
    }
    struct selection selection = {.store = store,
                                  .known = known,
                                  .later = later,
                                  .has_other_patterns = has_other_patterns(store, state),
                                  .state = state,
                                  .table = sr_subjects_new(),
                                  .out = out};
    int status = compare_tables(&selection, sr_read_bytes(&reader, sr_reader_left(&reader)), err);
    sr_subjects_free(selection.table);
    *undecided += selection.undecided;
    return status;
}
