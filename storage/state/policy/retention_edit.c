/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds and removes retained patterns and legal holds. A pattern that the policy has dropped stays
 * while it retains older history of some keys than a hold or a listed pattern does.
 */
#include "storage/state/policy/retention_edit.h"

#include "base/alloc.h"
#include "base/check.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "proto/subject.h"

void sr_retention_edit_close(struct sr_retention_edit *edit)
{
    sr_free(edit->patterns);
    sr_free(edit->holds);
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Gives @state lists of its own, without the hold on @subject, and with space for @more
 * further items in each. */
static void copy_lists(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                       struct sr_bytes subject, size_t more)
{
    size_t kept = 0;
    sr_check(edit->holds == NULL);
    edit->patterns =
        sr_calloc(state->n_retained + more + 1, sizeof(Strongroom__V1__RetainedKeys *));
    edit->holds = sr_calloc(state->n_holds + more + 1, sizeof(Strongroom__V1__LegalHold *));
    for (size_t i = 0; i < state->n_retained; i++) {
        edit->patterns[i] = state->retained[i];
    }
    for (size_t i = 0; i < state->n_holds; i++) {
        edit->holds[kept] = state->holds[i];
        kept += !sr_bytes_equal(sr_bytes_from(state->holds[i]->subject), subject);
    }
    state->retained = edit->patterns;
    state->holds = edit->holds;
    state->n_holds = kept;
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

static bool is_needed(const Strongroom__V1__PolicyState *state,
                      const Strongroom__V1__RetainedKeys *pattern)
{
    struct sr_bytes keys = sr_bytes_of(pattern->keys);
    bool needed = !pattern->removed;
    for (size_t i = 0; !needed && i < state->n_retained; i++) {
        const Strongroom__V1__RetainedKeys *other = state->retained[i];
        needed = !other->removed && other->revision > pattern->revision &&
                 sr_key_patterns_overlap(keys, sr_bytes_of(other->keys));
    }
    for (size_t i = 0; !needed && i < state->n_holds; i++) {
        needed = state->holds[i]->revision > pattern->revision &&
                 sr_key_patterns_overlap(keys, sr_bytes_from(state->holds[i]->subject));
    }
    return needed;
}

static void drop_unneeded(Strongroom__V1__PolicyState *state)
{
    for (size_t i = state->n_retained; i-- > 0;) {
        if (!is_needed(state, state->retained[i])) {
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
    return added == 0 || state->n_retained + added <= SR_RETAINED_PATTERNS_MAX;
}

void sr_retention_follow(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                         const struct sr_policy *from, const struct sr_policy *to,
                         int64_t compact_revision, uint64_t wall_ms)
{
    copy_lists(edit, state, (struct sr_bytes){0}, to->storage.retention_count);
    for (unsigned i = 0; i < from->storage.retention_count; i++) {
        Strongroom__V1__RetainedKeys *pattern =
            find_pattern(state, from->storage.retention[i].keys);
        if (pattern != NULL) {
            pattern->removed = true;
        }
    }
    for (unsigned i = 0; i < to->storage.retention_count; i++) {
        char *keys = to->storage.retention[i].keys;
        Strongroom__V1__RetainedKeys *pattern = find_pattern(state, keys);
        if (pattern == NULL) {
            pattern = &edit->added[i];
            strongroom__v1__retained_keys__init(pattern);
            pattern->keys = keys;
            pattern->time_ms = wall_ms;
            pattern->revision =
                smaller(compact_revision, sr_retained_from(state, sr_bytes_of(keys)));
            state->retained[state->n_retained++] = pattern;
        }
        pattern->removed = false;
    }
    drop_unneeded(state);
}

/* False: it would exceed SR_HOLDS_BYTES_MAX. */
static bool insert_hold(Strongroom__V1__PolicyState *state, Strongroom__V1__LegalHold *hold)
{
    size_t bytes = 4 + strongroom__v1__legal_hold__get_packed_size(hold);
    for (size_t i = 0; i < state->n_holds; i++) {
        bytes += 4 + strongroom__v1__legal_hold__get_packed_size(state->holds[i]);
    }
    if (bytes > SR_HOLDS_BYTES_MAX) {
        return false;
    }
    size_t at = sr_holds_up_to(state, sr_bytes_from(hold->subject));
    for (size_t i = state->n_holds++; i > at; i--) {
        state->holds[i] = state->holds[i - 1];
    }
    state->holds[at] = hold;
    return true;
}

bool sr_retention_hold(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                       int64_t compact_revision)
{
    struct sr_bytes subject = sr_bytes_from(edit->hold.subject);
    edit->hold.revision = smaller(compact_revision, sr_retained_from(state, subject));
    copy_lists(edit, state, subject, 1);
    return insert_hold(state, &edit->hold);
}

void sr_retention_release(struct sr_retention_edit *edit, Strongroom__V1__PolicyState *state,
                          struct sr_bytes subject)
{
    copy_lists(edit, state, subject, 0);
    drop_unneeded(state);
}

/* ---- Restoring ---- */

/* Extends the patterns and holds of @later to all history that the restored point has. */
static void cover_point(Strongroom__V1__PolicyState *later,
                        const Strongroom__V1__PolicyState *point, int64_t compact_revision)
{
    for (size_t i = 0; i < later->n_retained; i++) {
        Strongroom__V1__RetainedKeys *pattern = later->retained[i];
        pattern->revision = smaller(smaller(pattern->revision, compact_revision),
                                    sr_retained_from(point, sr_bytes_of(pattern->keys)));
    }
    for (size_t i = 0; i < later->n_holds; i++) {
        Strongroom__V1__LegalHold *hold = later->holds[i];
        hold->revision = smaller(smaller(hold->revision, compact_revision),
                                 sr_retained_from(point, sr_bytes_from(hold->subject)));
    }
}

struct sr_bytes sr_retention_restore(struct sr_bytes later, struct sr_bytes point,
                                     int64_t compact_revision, struct sr_buf *out)
{
    SR_SHARED const Strongroom__V1__PolicyState *unpacked =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor, later);
    SR_SHARED const Strongroom__V1__PolicyState *earlier =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor, point);
    if (later.size == 0) {
        return point;
    }
    if (unpacked == NULL || earlier == NULL) {
        return later; /* installing it reports the corruption */
    }
    SR_SHARED Strongroom__V1__PolicyState *covering = sr_shared_copy(&unpacked->base);
    cover_point(covering, earlier, compact_revision);

    SR_AUTO(sr_retention_edit_close) struct sr_retention_edit edit = {0};
    Strongroom__V1__PolicyState state = *covering;
    copy_lists(&edit, &state, (struct sr_bytes){0}, earlier->n_retained);
    for (size_t i = 0; i < earlier->n_retained; i++) {
        if (find_pattern(&state, earlier->retained[i]->keys) == NULL) {
            state.retained[state.n_retained++] = earlier->retained[i];
        }
    }
    sr_buf_clear(out);
    return sr_message_append(out, &state.base);
}
