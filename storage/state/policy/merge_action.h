/* SPDX-License-Identifier: Apache-2.0
 *
 * The pending action that finishes `strongroom access merge` (decision 0211).
 *
 * The members cannot decrypt a remainder, so they cannot check that its legal holds have been
 * carried over. One administrator could otherwise claim that, and have a held person erased. Nor
 * can they check a revocation without its CRL, and a false one would lock out the administrators
 * who could cancel it. So both wait, like anything else that weakens protection.
 *
 * Apply thread, unless a function is pure.
 */
#ifndef SR_STORAGE_STATE_POLICY_MERGE_ACTION_H
#define SR_STORAGE_STATE_POLICY_MERGE_ACTION_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* Whether @merge is within its limits. Pure. The other functions require that. */
bool sr_merge_action_is_valid(const Strongroom__V1__PendingMerge *merge);
/* Whether both have the same digests and revocations, in the same order. Pure. */
bool sr_merge_action_equals(const Strongroom__V1__PendingMerge *a,
                            const Strongroom__V1__PendingMerge *b);
/* Whether @merge names a backup that is still unread, or a revocation that @state lacks. */
bool sr_merge_action_has_effect(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                                const Strongroom__V1__PendingMerge *merge);
/* Adds @merge to the command's audit entry. */
void sr_merge_action_describe(struct sr_store *store, const Strongroom__V1__PendingMerge *merge);
/* Records that the cluster has the control rows of its backups. Fails only if the store fails. */
int sr_merge_action_inherit(struct sr_store *store, const Strongroom__V1__PendingMerge *merge,
                            struct sr_err *err);

#endif
