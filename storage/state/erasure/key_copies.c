/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the list of key copies: storage other than a current member that has received subject
 * keys, such as a removed member's disk or a backup target's bucket (decision 0134). An erasure
 * destroys one person's key, and is complete only when no copy has that key. Erasures are numbered,
 * and `destroyed` is the number up to which a copy has carried them out.
 *
 * If an entry were lost, the cluster would falsely report erasures as complete. So only a recorded
 * wipe removes one. An administrator records that, or a member whose listing of a former location
 * shows no keys. A full list merges its oldest entries, so it neither loses a copy nor blocks the
 * removal of a member.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 7.
 */
#include "storage/state/erasure/key_copies.h"

#include <string.h>

/* An unpacked list has no space to grow, so it is copied. Unused entries get pointers too, so that
 * sr_key_copies_add can append without allocating. For the same reason, a removal moves the
 * entries, and leaves the pointers alone. */
void sr_key_copies_edit(Strongroom__ErasureState *state, struct sr_key_copies *space)
{
    for (size_t i = 0; i < SR_KEY_COPIES_MAX; i++) {
        if (i < state->n_copies) {
            space->entries[i] = *state->copies[i];
        }
        space->pointers[i] = &space->entries[i];
    }
    state->copies = space->pointers;
}

/* Keeps the order, because merge_oldest expects the oldest entries first. */
static void remove_at(Strongroom__ErasureState *state, size_t position)
{
    state->n_copies--;
    for (size_t i = position; i < state->n_copies; i++) {
        *state->copies[i] = *state->copies[i + 1];
    }
}

/* Replaces the two oldest entries by one, which has the progress of the slower, so a merge can
 * delay an erasure but never completes one. The result has no target and accepts no reports, so it
 * delays later erasures until its wipe is recorded. */
static void merge_oldest(Strongroom__ErasureState *state)
{
    const Strongroom__KeyCopy *first = state->copies[0];
    const Strongroom__KeyCopy *second = state->copies[1];
    Strongroom__KeyCopy merged = STRONGROOM__KEY_COPY__INIT;
    /* With the ID of either entry, a wipe of that storage alone would remove both. The new ID is
     * derived, and not random, because all members must choose the same one. */
    merged.id = ~second->id;
    merged.kind = STRONGROOM__KEY_COPY__KIND__OTHERS;
    merged.destroyed = first->destroyed < second->destroyed ? first->destroyed : second->destroyed;
    *state->copies[0] = merged;
    remove_at(state, 1);
}

Strongroom__KeyCopy *sr_key_copies_add(Strongroom__ErasureState *state,
                                       Strongroom__KeyCopy__Kind kind, uint64_t id)
{
    if (state->n_copies == SR_KEY_COPIES_MAX) {
        merge_oldest(state);
    }
    Strongroom__KeyCopy *copy = state->copies[state->n_copies++];
    strongroom__key_copy__init(copy);
    copy->id = id;
    copy->kind = kind;
    /* A complete erasure has already been carried out by every holder that was known then, so the
     * new entry delays only later ones. */
    copy->destroyed = state->completed;
    return copy;
}

/* A delayed report must not take back the progress that is already recorded. */
static void raise_destroyed(Strongroom__KeyCopy *copy, uint64_t destroyed)
{
    copy->destroyed = destroyed > copy->destroyed ? destroyed : copy->destroyed;
}

void sr_key_copies_add_removed(Strongroom__ErasureState *state, const Strongroom__ErasureState *old)
{
    for (size_t i = 0; i < old->n_members; i++) {
        const Strongroom__ErasureMember *member = old->members[i];
        /* A member without a name is a slot that no node has claimed, so no disk has its keys. For
         * a member that @state lacks, sr_erasure_member returns an empty entry, with the ID 0. */
        if (member->name[0] != 0 && sr_erasure_member(state, member->id)->id == 0) {
            Strongroom__KeyCopy *copy =
                sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__MEMBER, member->id);
            copy->name = member->name;
            raise_destroyed(copy, member->destroyed);
        }
    }
}

enum sr_api_error sr_key_copies_set_location(Strongroom__ErasureState *state,
                                             const Strongroom__KeyCopy *location)
{
    static char no_target[] = "";
    Strongroom__KeyCopy *copy = sr_erasure_copy(state, location->id);
    /* Progress beyond the last erasure would make future ones count as done. A report with the ID
     * of another kind of entry would credit its progress to storage that still has the keys, such
     * as a removed member's disk. The texts are limited because each erasure command rewrites the
     * entire state. */
    if (location->destroyed > state->erasures ||
        strlen(location->name) > SR_ERASURE_TEXT_BYTES_MAX ||
        strlen(location->target) > SR_BACKUP_NAME_BYTES_MAX ||
        (copy != NULL && copy->kind != STRONGROOM__KEY_COPY__KIND__LOCATION)) {
        return SR_API_ERASURE_INVALID;
    }
    /* A target uses one location at a time. Its previous one, such as a replaced disk, still has
     * keys, so it stays listed as a former key holder. If the location is unchanged, it gets its
     * target back below. */
    for (size_t i = 0; i < state->n_copies; i++) {
        if (strcmp(state->copies[i]->target, location->target) == 0) {
            state->copies[i]->target = no_target;
        }
    }
    if (copy == NULL) {
        copy = sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__LOCATION, location->id);
    }
    copy->name = location->name;
    copy->target = location->target;
    raise_destroyed(copy, location->destroyed);
    return SR_API_NONE;
}

enum sr_api_error sr_key_copies_remove(Strongroom__ErasureState *state,
                                       const struct sr_key_holders *holders,
                                       const Strongroom__ErasureWiped *wiped)
{
    /* Apply cannot verify a wipe, so the command must give a reason, which the audit
     * log records. */
    if (wiped->reason[0] == 0 || strlen(wiped->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_REASON_INVALID;
    }
    for (size_t i = 0; i < state->n_copies; i++) {
        /* A location that a target still uses cannot be declared wiped, because it keeps receiving
         * keys. */
        if (state->copies[i]->id == wiped->id &&
            !sr_key_holders_have_target(holders, state->copies[i]->target)) {
            remove_at(state, i);
            return SR_API_NONE;
        }
    }
    return SR_API_NOT_A_FORMER_HOLDER;
}
