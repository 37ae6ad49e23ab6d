/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits ErasureState.copies, the list of storage other than current members that has received
 * subject keys (decision 0134). Apply thread. The list borrows the strings that it is given.
 */
#ifndef SR_STORAGE_STATE_ERASURE_KEY_COPIES_H
#define SR_STORAGE_STATE_ERASURE_KEY_COPIES_H

#include "proto/api_error.h"
#include "storage/state/erasure/erasure.h"

struct sr_key_copies {
    Strongroom__KeyCopy entries[SR_KEY_COPIES_MAX];
    Strongroom__KeyCopy *pointers[SR_KEY_COPIES_MAX];
};

/* Moves the list of @state into @space, as the other functions require. */
void sr_key_copies_edit(Strongroom__ErasureState *state, struct sr_key_copies *space);
/* Appends and returns an entry that may have the keys of all erasures that are not complete. */
Strongroom__KeyCopy *sr_key_copies_add(Strongroom__ErasureState *state,
                                       Strongroom__KeyCopy__Kind kind, uint64_t id);
/* Adds the members of @old that @state no longer has. */
void sr_key_copies_add_removed(Strongroom__ErasureState *state,
                               const Strongroom__ErasureState *old);
/* Adds or updates @location, as the one that its target uses now. SR_API_ERASURE_INVALID. */
enum sr_api_error sr_key_copies_set_location(Strongroom__ErasureState *state,
                                             const Strongroom__KeyCopy *location);
/* Removes a former key holder. SR_API_ERASURE_REASON, SR_API_NOT_A_FORMER_HOLDER. */
enum sr_api_error sr_key_copies_remove(Strongroom__ErasureState *state,
                                       const struct sr_key_holders *holders,
                                       const Strongroom__ErasureWiped *wiped);

#endif
