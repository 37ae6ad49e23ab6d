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

/* Selects the records whose conflicts must go. @listed is a key in a conflict, and is never empty.
 * If it has SR_INDEX_CONFLICT_KEY_BYTES_MAX, it may be truncated, and should be selected if it can
 * match: that only loses the details of a failure. */
struct sr_conflict_filter {
    bool (*selects)(void *arg, struct sr_bytes listed);
    void *arg;
};

/* These borrow their arguments. They select the records below @subject, the record @key, and the
 * records of any subject that @store has erased, or has no key for. */
struct sr_conflict_filter sr_conflicts_of_subject(struct sr_bytes *subject);
struct sr_conflict_filter sr_conflicts_of_key(struct sr_bytes *key);
struct sr_conflict_filter sr_conflicts_of_erased(struct sr_store *store);

/* Whether a conflict of @index names a record that @filter selects. */
bool sr_conflicts_name(const Strongroom__V1__IndexStatus *index, struct sr_conflict_filter filter);
/* Removes those conflicts from @index, which is a shallow copy. That reorders the array of the
 * original, which still owns all of them, and which no other thread may read. */
void sr_conflicts_forget(Strongroom__V1__IndexStatus *index, struct sr_conflict_filter filter);

#endif
