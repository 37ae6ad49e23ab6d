/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the first entry of a promoted cluster (decision 0119). A promotion makes the standbys of
 * one region a new cluster, which continues the log of its predecessor, and so need not copy any
 * data. A lineage lists the promotions that have led to a cluster, oldest first.
 *
 * The entry replaces the members. It also skips the revisions that the predecessor may have issued
 * since, as a restore does, because clients use revisions as fencing tokens (decision 0147).
 * Finally, it starts new chains of backups, because the predecessor may still be extending the
 * existing ones.
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_PROMOTION_H
#define SR_STORAGE_STATE_TAKEOVER_PROMOTION_H

#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store.h"

/* Sets the fields of @promotion that depend on the state after its last_index, the predecessor's
 * last entry that the new cluster has: the @revision, its time @commit_ms, and the members of
 * @before that are kept without having taken part, and so may follow the new cluster later. Their
 * IDs are stored in @others, which must outlive @promotion. Pure.
 *
 * It is exported because the members need these fields before the entry is applied, to decide
 * whether they follow, and to find the writes that are lost, which are the predecessor's after
 * @revision. */
void sr_promotion_complete(Strongroom__Promotion *promotion, const Strongroom__Membership *before,
                           int64_t revision, uint64_t commit_ms, uint64_t others[SR_MEMBERS_MAX]);

/* Apply thread: executes the last promotion of @lineage. Returns SR_COMMAND_REJECTED with
 * SR_API_PROMOTION_INVALID, and changes nothing, if it is malformed, leaves no voter, or is not in
 * the entry that it names, as a replayed one would be. Any other error means that the store has
 * failed.
 *
 * It takes the entire lineage because this log may lack an earlier promotion, whose cluster's
 * revisions must be skipped too. The new records are added to the state hash @hash, which members
 * compare. */
int sr_promotion_apply(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__Lineage *lineage, struct sr_err *err);

#endif
