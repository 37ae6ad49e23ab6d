/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the first entry of a promoted cluster (decision 0119). It replaces the members, and skips
 * the revisions that the predecessor may have issued since, as a restore does (decision 0089).
 */
#ifndef SR_STORAGE_STATE_CLUSTER_PROMOTION_H
#define SR_STORAGE_STATE_CLUSTER_PROMOTION_H

#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store.h"

/* Sets the fields of @promotion that depend on the state after its last_index: the revision, its
 * time, and the other members, which are stored in @others. Pure. */
void sr_promotion_complete(Strongroom__Promotion *promotion, const Strongroom__Membership *before,
                           int64_t revision, uint64_t commit_ms, uint64_t others[SR_MEMBERS_MAX]);

/* Apply thread: executes the last promotion of @lineage. SR_API_MEMBER_INVALID: it is malformed,
 * leaves no voter, or is not in the entry that it names. Fails only if the store fails. */
int sr_promotion_apply(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__Lineage *lineage, enum sr_api_error *ret_error,
                       struct sr_err *err);

#endif
