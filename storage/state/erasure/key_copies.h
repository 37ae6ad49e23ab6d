/* SPDX-License-Identifier: Apache-2.0
 *
 * Edits ErasureState.copies, the list of storage other than current members that has received
 * subject keys (decision 0134). Apply thread. The list borrows the strings that it is given.
 *
 * An erasure destroys one person's subject key, and is complete only when no storage has that key.
 * The cluster cannot reach a former key holder, such as a removed member's disk, so its entry keeps
 * later erasures incomplete until a command records that it was wiped.
 *
 * The functions change only the given state, which the caller then installs. After an error, the
 * list is unchanged.
 */
#ifndef SR_STORAGE_STATE_ERASURE_KEY_COPIES_H
#define SR_STORAGE_STATE_ERASURE_KEY_COPIES_H

#include "proto/api_error.h"
#include "storage/state/subject/erasure.h"

/* The memory of an edited list, with space to grow. It must stay until the state is packed.
 * `pointers` is the form in which protobuf-c needs the list of `entries`. */
struct sr_key_copies {
    Strongroom__KeyCopy entries[SR_KEY_COPIES_MAX];
    Strongroom__KeyCopy *pointers[SR_KEY_COPIES_MAX];
};

/* Moves the list of @state into @space, as the other functions require. An unpacked list has no
 * space for further entries. */
void sr_key_copies_edit(Strongroom__ErasureState *state, struct sr_key_copies *space);
/* Appends and returns an entry that may have the keys of all erasures that are not complete. It
 * does not look for an existing entry with @id. The list is limited, because each erasure command
 * rewrites it. A full list merges its two oldest entries, so this cannot fail, and never blocks the
 * removal of a member. Dropping an entry instead would report erasures as complete while that
 * storage has their keys. Entries move, so the result is valid only until the next change of the
 * list. */
Strongroom__KeyCopy *sr_key_copies_add(Strongroom__ErasureState *state,
                                       Strongroom__KeyCopy__Kind kind, uint64_t id);
/* Adds the members of @old that @state no longer has, except slots that no node had claimed, which
 * have no disk. Each keeps the progress that it has reported, so it delays only the erasures that
 * it has not carried out. */
void sr_key_copies_add_removed(Strongroom__ErasureState *state,
                               const Strongroom__ErasureState *old);
/* Adds or updates @location, as the directory or bucket that its target uses now. The target's
 * previous location becomes a former key holder. SR_API_ERASURE_INVALID: it is malformed, reports
 * an erasure that does not exist, or has the ID of another kind of entry. The last two would credit
 * storage with erasures that it has not carried out.
 *
 * Locations are listed, and not only targets, because a replaced disk keeps its keys while the
 * target's name stays the same. */
enum sr_api_error sr_key_copies_set_location(Strongroom__ErasureState *state,
                                             const Strongroom__KeyCopy *location);
/* Removes a former key holder that was wiped. SR_API_REASON_INVALID: the reason is empty or too
 * long. SR_API_NOT_A_FORMER_HOLDER: the ID is unknown, or a target in @holders still uses it. Such
 * a location keeps receiving keys. The reason is required for the audit log, because the cluster
 * cannot verify a wipe. */
enum sr_api_error sr_key_copies_remove(Strongroom__ErasureState *state,
                                       const struct sr_key_holders *holders,
                                       const Strongroom__ErasureWiped *wiped);

#endif
