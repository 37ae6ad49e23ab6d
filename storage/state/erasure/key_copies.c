/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the list of key copies. Only a recorded wipe removes an entry. A full list merges its
 * oldest entries, so it neither loses a copy nor blocks the removal of a member.
 */
#include "storage/state/erasure/key_copies.h"

#include <string.h>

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

static void remove_at(Strongroom__ErasureState *state, size_t position)
{
    state->n_copies--;
    for (size_t i = position; i < state->n_copies; i++) {
        *state->copies[i] = *state->copies[i + 1];
    }
}

static void merge_oldest(Strongroom__ErasureState *state)
{
    const Strongroom__KeyCopy *first = state->copies[0];
    const Strongroom__KeyCopy *second = state->copies[1];
    Strongroom__KeyCopy merged = STRONGROOM__KEY_COPY__INIT;
    merged.id = ~second->id; /* a command for one of the two must not apply to both */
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
    copy->destroyed = state->completed;
    return copy;
}

static void raise_destroyed(Strongroom__KeyCopy *copy, uint64_t destroyed)
{
    copy->destroyed = destroyed > copy->destroyed ? destroyed : copy->destroyed;
}

void sr_key_copies_add_removed(Strongroom__ErasureState *state, const Strongroom__ErasureState *old)
{
    for (size_t i = 0; i < old->n_members; i++) {
        const Strongroom__ErasureMember *member = old->members[i];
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
    if (location->destroyed > state->erasures ||
        strlen(location->name) > SR_ERASURE_TEXT_BYTES_MAX ||
        strlen(location->target) > SR_BACKUP_NAME_BYTES_MAX ||
        (copy != NULL && copy->kind != STRONGROOM__KEY_COPY__KIND__LOCATION)) {
        return SR_API_ERASURE_INVALID;
    }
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
    if (wiped->reason[0] == 0 || strlen(wiped->reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        return SR_API_ERASURE_REASON;
    }
    for (size_t i = 0; i < state->n_copies; i++) {
        if (state->copies[i]->id == wiped->id &&
            !sr_key_holders_have_target(holders, state->copies[i]->target)) {
            remove_at(state, i);
            return SR_API_NONE;
        }
    }
    return SR_API_NOT_A_FORMER_HOLDER;
}
