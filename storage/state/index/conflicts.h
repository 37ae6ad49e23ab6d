/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the list of records that a failed index cannot take, from which an operator corrects
 * them. The list is part of the policy record, which each change rewrites in full, so it is bounded
 * in number and in the size of its keys. Apply thread.
 */
#ifndef SR_STORAGE_STATE_INDEX_CONFLICTS_H
#define SR_STORAGE_STATE_INDEX_CONFLICTS_H

#include "base/buf.h"
#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* The memory of the conflicts that one command adds to one index. */
struct sr_conflict_list;

/* Counts a conflict of the record @key in @index, which is a shallow copy in @state, and lists it
 * if the limits allow. @duplicate is empty unless @cause is DUPLICATE. The keys are copied into
 * *@list, which is NULL at first, and from which @index then borrows. */
void sr_conflicts_add(struct sr_conflict_list **list, const Strongroom__V1__PolicyState *state,
                      Strongroom__V1__IndexStatus *index, struct sr_bytes key,
                      Strongroom__V1__IndexConflict__Cause cause, struct sr_bytes duplicate);
void sr_conflict_list_free(struct sr_conflict_list *list); /* wipes it; accepts NULL */

/* Whether a conflict of @index may name an erased record. That is one with the prefix @subject, or
 * if that is empty, one of any subject that @store has erased, or has no key for. */
bool sr_conflicts_name(const Strongroom__V1__IndexStatus *index, struct sr_store *store,
                       struct sr_bytes subject);
/* Removes and frees those conflicts. @index must own its members, as an unpacked message does. */
void sr_conflicts_forget(Strongroom__V1__IndexStatus *index, struct sr_store *store,
                         struct sr_bytes subject);

#endif
