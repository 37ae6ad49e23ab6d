/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the markers that a restore owes to the change feed (decision 0421). A marker is the event
 * that hides, shows, or erases a subject, which is one person's records.
 *
 * A takeover repeats later changes as ordinary commands, which write their markers. But a restore
 * imports the newest table of subject keys as a whole, and that also shows who is hidden. A
 * consumer that continues from before the fork would keep a person who is now hidden, or never get
 * one back whose erasure was canceled. So this ensures that the last marker of these subjects has
 * their state:
 *
 *   1. those that are hidden now;
 *   2. those whose control row `hidden` had a request before the install;
 *   3. those whose row was removed after the fork. A restore that stops within an archive has the
 *      rows of its end, so they may still have been hidden at the fork.
 *
 * The markers alone do not show who was hidden at the fork, because compaction removes them. If a
 * subject has none left, it gets one. A needless marker is harmless: the consumer drops records
 * that it does not have, or gets those again that it has.
 */
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/kv/revision.h"
#include "storage/state/takeover/subjects_internal.h"

static enum sr_marker_kind state_of(struct sr_subject_info info)
{
    if (info.is_hidden) {
        return SR_MARKER_HIDE;
    }
    return info.erased != 0 && !info.has_key ? SR_MARKER_ERASE : SR_MARKER_RESTORE;
}

/* Sets @ret to the kind of the last marker of @subject, or to SR_MARKER_NONE. */
static int find_last_marker(struct sr_view *view, struct sr_bytes subject, enum sr_marker_kind *ret,
                            struct sr_err *err)
{
    static const enum sr_marker_kind kinds[] = {SR_MARKER_HIDE, SR_MARKER_RESTORE, SR_MARKER_ERASE};
    int64_t last = 0;
    *ret = SR_MARKER_NONE;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        int64_t earlier = last;
        SR_TRY(sr_view_marker_bound(view, kinds[i], subject, INT64_MAX, &last, err));
        *ret = last > earlier ? kinds[i] : *ret;
    }
    return SR_OK;
}

/* Each marker gets a revision of its own, on which the feed relies when it lists a subject. */
static int ensure_marker(struct sr_control_install *install, struct sr_bytes subject,
                         struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_change change = sr_change_begin(store, store->apply_context->hash);
    /* A row can have a pattern that conflicts with the store's, and has then had no effect. Its
     * marker would make a consumer drop the records of other subjects. */
    if (subject.size == 0 || sr_view_subject(change.view, subject).size != subject.size) {
        return SR_OK;
    }
    enum sr_marker_kind state = state_of(sr_subject_info_of(store->subjects, subject));
    enum sr_marker_kind last = SR_MARKER_NONE;
    SR_TRY(find_last_marker(change.view, subject, &last, err));
    if (last == state) {
        return SR_OK;
    }
    sr_change_mark(&change, state, subject, INT64_MAX);
    SR_TRY(sr_change_end(&change, err));
    return sr_control_install_flush_if_full(install, err);
}

static int mark_hidden(struct sr_control_install *install, struct sr_err *err)
{
    struct sr_subjects *table = install->store->subjects;
    for (uint32_t row = 0, count = sr_subjects_point(table).rows; row < count; row++) {
        if (sr_subjects_row_info(table, row).is_hidden) {
            const struct sr_hidden_subject *hidden = sr_subjects_row_hidden(table, row);
            int status = ensure_marker(install, hidden->prefix, err);
            sr_hidden_subject_unref(hidden);
            SR_TRY(status);
        }
    }
    return SR_OK;
}

static int mark_requested(struct sr_control_install *install, struct sr_control_rows rows,
                          struct sr_err *err)
{
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            sr_arena_reset(&install->arena);
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            SR_TRY(ensure_marker(install, sr_bytes_from(value->hidden->request->subject), err));
        }
    }
    return SR_OK;
}

/* An erasure removes the row too, but has got its marker when its records were deleted. A row can
 * have the revision before that of its marker, so one at @fork counts. */
static bool is_later_cancellation(const struct sr_control_install *install,
                                  const struct sr_control_row *row, int64_t fork)
{
    return row->value.size == 0 && row->revision >= fork &&
           state_of(sr_install_subject_info(install, row)) == SR_MARKER_RESTORE;
}

/* A removed row has only a hash of its subject. Finding that takes a scan of all keys, which most
 * restores do not need. */
static int mark_canceled(struct sr_control_install *install, struct sr_control_rows rows,
                         int64_t fork, struct sr_err *err)
{
    bool is_needed = false;
    for (size_t i = 0; !is_needed && i < rows.count; i++) {
        is_needed = is_later_cancellation(install, &rows.list[i], fork);
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf found = {0};
    SR_TRY(is_needed ? sr_control_find_requested(install, &found, err) : SR_OK);
    struct sr_reader reader = sr_reader_of(found.data, found.size);
    while (sr_reader_left(&reader) > 0) {
        struct sr_bytes subject = sr_read_bytes(&reader, sr_read_u16(&reader));
        uint8_t id[SR_CONTROL_ID_BYTES];
        sr_control_id(SR_CONTROL_KIND(HIDDEN), subject, id);
        if (is_later_cancellation(install, sr_control_index_find(&install->own, id), fork)) {
            SR_TRY(ensure_marker(install, subject, err));
        }
    }
    return SR_OK;
}

int sr_control_install_markers(struct sr_control_install *install, int64_t fork, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->own, SR_CONTROL_KIND(HIDDEN), SR_CONTROL_KIND(HIDDEN));
    int64_t revision = install->store->apply.revision;
    SR_TRY(mark_hidden(install, err));
    SR_TRY(mark_requested(install, rows, err));
    SR_TRY(mark_canceled(install, rows, fork, err));
    return install->store->apply.revision > revision ? sr_control_install_flush(install, err)
                                                     : SR_OK;
}
