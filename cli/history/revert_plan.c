/* SPDX-License-Identifier: Apache-2.0
 *
 * A revert must discard the selected writes, and nothing else. So a record is written only if its
 * history ends with an unbroken run of them. With S for a selected write and o for another:
 *
 *    o S S      write o again
 *    S S        delete the record, if the history proves that it did not exist before
 *    o S o      skip: the last write would be lost
 *    o S o S    skip: the first o lacks an edit, and the second may have the faulty data
 *
 * The write of an earlier revert, r, is no edit: it has returned the record to the nearest version
 * with the same state, and has already discarded those in between. That version is the *origin* of
 * the current state, and counts as the end of the history:
 *
 *    o S o r    write the first o again, if r has the state of S, and the second o has not
 *
 * An equal state alone would not do, because a person may have entered the same value on purpose.
 *
 * The versions arrive newest first. Only two values are kept, however long the history is.
 */
#include "cli/history/revert_plan.h"

#include <string.h>

#include "proto/author.h"
#include "proto/message.h"

static bool is_selected(const struct revert_selection *selection,
                        const Strongroom__V1__Version *version)
{
    return version->kv->mod_revision >= selection->min_revision &&
           version->kv->mod_revision <= selection->max_revision &&
           (selection->author == NULL || sr_author_includes(version->author, selection->author)) &&
           (selection->end_user == NULL || strcmp(version->on_behalf_of, selection->end_user) == 0);
}

static struct revert_state state_of(const Strongroom__V1__Version *version)
{
    struct revert_state state = {.exists = !version->deleted,
                                 .is_purge_pending = version->purge_pending,
                                 .revision = version->kv->mod_revision,
                                 .lease = version->kv->lease};
    sr_buf_append(&state.value, version->kv->value.data, version->kv->value.len);
    return state;
}

/* Whether @version has replaced a value, and one that it derives from may be from the period. */
static bool may_follow_selected(const struct revert_selection *selection,
                                const Strongroom__V1__Version *version)
{
    return version->kv->version > 1 && version->kv->mod_revision > selection->min_revision &&
           version->kv->create_revision <= selection->max_revision;
}

void revert_record_add(struct revert_record *record, const struct revert_selection *selection,
                       const Strongroom__V1__Version *version)
{
    bool selected = is_selected(selection, version);
    if (record->key.size == 0) {
        sr_buf_append(&record->key, version->kv->key.data, version->kv->key.len);
        record->current = state_of(version);
    }
    if (!record->has_origin &&
        revert_state_matches(&record->current, version->deleted ? NULL : version->kv)) {
        record->has_origin = selected || strcmp(version->purpose, REVERT_PURPOSE) != 0;
        record->is_changed_since = !selected;
    }
    record->may_lack_selected = may_follow_selected(selection, version);
    record->is_compacted |= version->compact_revision >= selection->min_revision;
    if (selected) {
        record->is_edited_between |= record->earlier.revision != 0;
        sr_buf_close(&record->earlier.value);
        record->earlier = (struct revert_state){0};
        record->has_selected = true;
        record->is_created = version->kv->version == 1;
    } else if (record->has_selected && record->earlier.revision == 0) {
        record->earlier = state_of(version);
    }
}

bool revert_state_matches(const struct revert_state *state, const Mvccpb__KeyValue *kv)
{
    return kv == NULL ? !state->exists
                      : state->exists && state->lease == kv->lease &&
                            sr_bytes_equal(sr_buf_bytes(&state->value), sr_bytes_from(kv->value));
}

static bool states_equal(const struct revert_state *a, const struct revert_state *b)
{
    return a->exists == b->exists && a->lease == b->lease &&
           sr_bytes_equal(sr_buf_bytes(&a->value), sr_buf_bytes(&b->value));
}

enum revert_plan revert_record_plan(const struct revert_record *record)
{
    if (!record->has_selected) {
        /* The selected write itself may be gone, while a later version still has its data. */
        return record->is_compacted && record->may_lack_selected ? REVERT_UNAVAILABLE
                                                                 : REVERT_NOT_SELECTED;
    }
    /* In a compacted period, even a creation proves nothing. The record may have existed before,
     * and its deletion may be gone. */
    if (record->is_compacted || (!record->earlier.exists && !record->is_created)) {
        return REVERT_UNAVAILABLE;
    }
    /* This precedes the conflicts, so that a second run does not list the writes of the first. */
    if (states_equal(&record->current, &record->earlier)) {
        return REVERT_UNCHANGED;
    }
    /* So does this, or the operator might merge that value by hand. */
    if (record->earlier.exists && record->earlier.is_purge_pending) {
        return REVERT_PURGE_PENDING;
    }
    if (record->is_changed_since) {
        return REVERT_CHANGED_SINCE;
    }
    return record->is_edited_between ? REVERT_EDITED_BETWEEN : REVERT_WRITE;
}

void revert_record_close(struct revert_record *record)
{
    sr_buf_close(&record->key);
    sr_buf_close(&record->current.value);
    sr_buf_close(&record->earlier.value);
    *record = (struct revert_record){0};
}
