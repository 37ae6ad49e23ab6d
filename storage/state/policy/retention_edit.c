/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds and removes what exempts history from compaction: the key patterns of storage.retention, and
 * the legal holds on subjects. Each has the revision from which it retains every version.
 *
 * A new pattern or hold starts at the oldest revision that can still be read for its keys. That is
 * the store's compact revision, or an earlier one if they are retained already. It cannot start
 * before that, because some members have removed the older versions, and reads would differ.
 *
 * A pattern that the policy has dropped is only marked as removed. It stays while it retains older
 * history of some keys than a hold or a listed pattern does. Otherwise those keys would lose
 * history although they are still meant to keep it.
 */
#include "storage/state/policy/retention_edit.h"

#include "base/alloc.h"
#include "base/check.h"
#include "proto/control.pb-c.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "proto/subject.h"
#include "storage/mvcc/history/hold_rows.h"

struct sr_retention_edit sr_retention_edit_of(const struct sr_store *store)
{
    struct sr_retention current = sr_retention_in(store->system_records[SR_SYSTEM_POLICY]);
    return (struct sr_retention_edit){.holds = sr_hold_set_ref(current.holds)};
}

void sr_retention_edit_close(struct sr_retention_edit *edit)
{
    sr_free(edit->patterns);
    sr_hold_set_unref(edit->holds);
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Gives @state a list of patterns of its own, with space for @more. The unpacked list cannot grow.
 * The previous copy is freed last, because it may be the source. Nothing depends on the spare
 * element. */
static void copy_patterns(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          size_t more)
{
    Strongroom__V1__RetainedKeys **patterns =
        sr_calloc(state->n_retained + more + 1, sizeof(Strongroom__V1__RetainedKeys *));
    for (size_t i = 0; i < state->n_retained; i++) {
        patterns[i] = state->retained[i];
    }
    sr_free(edit->patterns);
    state->retained = edit->patterns = patterns;
}

static Strongroom__V1__RetainedKeys *find_pattern(const Strongroom__V1__PolicyState *state,
                                                  const char *keys)
{
    for (size_t i = 0; i < state->n_retained; i++) {
        if (strcmp(state->retained[i]->keys, keys) == 0) {
            return state->retained[i];
        }
    }
    return NULL;
}

static bool is_needed(const Strongroom__V1__PolicyState *state, const struct sr_hold_set *holds,
                      const Strongroom__V1__RetainedKeys *pattern)
{
    struct sr_bytes keys = sr_bytes_of(pattern->keys);
    bool needed = !pattern->removed;
    for (size_t i = 0; !needed && i < state->n_retained; i++) {
        const Strongroom__V1__RetainedKeys *other = state->retained[i];
        needed = !other->removed && other->revision > pattern->revision &&
                 sr_key_patterns_overlap(keys, sr_bytes_of(other->keys));
    }
    return needed || sr_hold_set_overlaps(holds, keys, pattern->revision);
}

/* The loop runs backward, so the last pattern, which fills a hole, has been examined already. One
 * pass suffices, because a removed pattern never keeps another one. */
static void drop_unneeded(Strongroom__V1__PolicyState *state, const struct sr_hold_set *holds)
{
    for (size_t i = state->n_retained; i-- > 0;) {
        if (!is_needed(state, holds, state->retained[i])) {
            state->retained[i] = state->retained[--state->n_retained];
        }
    }
}

bool sr_retention_fits(const Strongroom__V1__PolicyState *state, const struct sr_policy *to)
{
    size_t added = 0;
    for (unsigned i = 0; i < to->storage.retention_count; i++) {
        added += find_pattern(state, to->storage.retention[i].keys) == NULL;
    }
    /* Removed patterns that are still needed take space too. A restore can leave more than the
     * limit, which must not block a policy that adds none. */
    return added == 0 || state->n_retained + added <= SR_RETAINED_PATTERNS_MAX;
}

void sr_retention_follow(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                         const struct sr_policy *from, const struct sr_policy *to,
                         int64_t compact_revision, uint64_t wall_ms)
{
    copy_patterns(edit, state, to->storage.retention_count);
    /* Only the patterns of @from are marked, and not all of @state. A restore can leave patterns
     * that no policy lists, and the history that it has brought back depends on them. */
    for (unsigned i = 0; i < from->storage.retention_count; i++) {
        Strongroom__V1__RetainedKeys *pattern =
            find_pattern(state, from->storage.retention[i].keys);
        if (pattern != NULL) {
            /* The next loop clears this for the patterns that stay, so those keep their
             * revisions. */
            pattern->removed = true;
        }
    }
    for (unsigned i = 0; i < to->storage.retention_count; i++) {
        char *keys = to->storage.retention[i].keys;
        Strongroom__V1__RetainedKeys *pattern = find_pattern(state, keys);
        if (pattern == NULL) {
            /* The state only points to the pattern, so it must live in the edit until the state is
             * installed. */
            pattern = &edit->added[i];
            strongroom__v1__retained_keys__init(pattern);
            pattern->keys = keys;
            /* A read as of a time needs this, because compaction may have removed the event that
             * dates the pattern's revision. */
            pattern->time_ms = wall_ms;
            pattern->revision = smaller(
                compact_revision,
                sr_retained_from((struct sr_retention){state, edit->holds}, sr_bytes_of(keys)));
            state->retained[state->n_retained++] = pattern;
        }
        pattern->removed = false;
    }
    drop_unneeded(state, edit->holds);
}

void sr_retention_hold(struct sr_retention_edit *edit, const Strongroom__V1__PolicyState *state,
                       Strongroom__V1__LegalHold hold, int64_t compact_revision)
{
    struct sr_retention retention = {state, edit->holds};
    hold.revision =
        smaller(compact_revision, sr_retained_from(retention, sr_bytes_from(hold.subject)));
    sr_hold_set_put(&edit->holds, &hold);
}

void sr_retention_release(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          struct sr_bytes subject, const char *case_name)
{
    sr_hold_set_remove(&edit->holds, subject, case_name);
    /* This hold may have been the last reason to keep a removed pattern. */
    copy_patterns(edit, state, 0);
    drop_unneeded(state, edit->holds);
}

/* ---- Restoring ---- */

/* Returns the revision from which the restored point has the history of @keys, or @revision if that
 * is earlier. */
static int64_t cover(struct sr_retention point, int64_t compact_revision, struct sr_bytes keys,
                     int64_t revision)
{
    return smaller(smaller(revision, compact_revision), sr_retained_from(point, keys));
}

/* Extends the holds of @store to the history of @point, and adds them to @holds. Their control rows
 * keep their stamps, which date the holds for a merge, because no hold is placed or released
 * here. */
static int cover_holds(struct sr_store *store, struct sr_retention point, int64_t compact_revision,
                       struct sr_hold_set **holds, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    SR_TRY(sr_hold_rows_read(store, &rows, err));
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        SR_SHARED const Strongroom__ControlValue *value =
            sr_shared_unpack(&strongroom__control_value__descriptor, row.value);
        if (value == NULL || value->kind_case != STRONGROOM__CONTROL_VALUE__KIND_HOLD) {
            return sr_err_set(err, SR_CORRUPT, "control: malformed legal hold");
        }
        Strongroom__V1__LegalHold hold = *value->hold;
        hold.revision =
            cover(point, compact_revision, sr_bytes_from(hold.subject), row.retained_from);
        if (hold.revision != row.retained_from) {
            row.retained_from = hold.revision;
            sr_control_put(store, &row);
        }
        sr_hold_set_put(holds, &hold);
    }
    return SR_OK;
}

int sr_retention_restore(struct sr_store *store, struct sr_bytes later, struct sr_retention point,
                         int64_t compact_revision, struct sr_buf *out, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *unpacked =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor, later);
    if (unpacked == NULL || point.policy == NULL) {
        return sr_err_set(err, SR_CORRUPT, "policy: malformed");
    }
    /* The patterns are modified in this deep copy. Their list is replaced only in the shallow copy
     * below, because the edit owns the new one. */
    SR_SHARED Strongroom__V1__PolicyState *covering = sr_shared_copy(&unpacked->base);
    SR_AUTO(sr_retention_edit_close) struct sr_retention_edit edit = {0};
    /* The restore combines the records of an earlier point with a later policy. Its patterns and
     * holds may start after that point, and would not protect the restored history as they are. */
    Strongroom__V1__PolicyState state = *covering;
    for (size_t i = 0; i < state.n_retained; i++) {
        Strongroom__V1__RetainedKeys *pattern = state.retained[i];
        pattern->revision =
            cover(point, compact_revision, sr_bytes_of(pattern->keys), pattern->revision);
    }
    /* The count stays, so that loading the holds still notices a missing row. */
    SR_TRY(cover_holds(store, point, compact_revision, &edit.holds, err));
    /* The digest covers the revisions that have just changed, and loading the holds compares it. */
    state.hold_digest = sr_hold_set_summary(edit.holds).digest;

    /* The restored history also depends on patterns that the later state no longer has. */
    copy_patterns(&edit, &state, point.policy->n_retained);
    for (size_t i = 0; i < point.policy->n_retained; i++) {
        if (find_pattern(&state, point.policy->retained[i]->keys) == NULL) {
            state.retained[state.n_retained++] = point.policy->retained[i];
        }
    }
    sr_buf_clear(out);
    sr_message_append(out, &state.base);
    return SR_OK;
}
