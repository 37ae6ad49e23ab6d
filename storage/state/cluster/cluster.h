/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the membership: the members, the IDs of recently removed members, and the alarms
 * (proto/cluster.proto, decision 0009). In a running cluster, only Raft commands change it, and
 * each change increments its epoch. The state hash covers it, and each flush stores it with the
 * applied index.
 *
 * The membership is replicated because all nodes must agree on zones, addresses, and alarms, for
 * which Raft's configuration has no fields. It is the desired state: the leader changes the Raft
 * configuration to match it, one server at a time, so the two can differ for a while.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_H

#include <stdint.h>

#include "proto/cluster.pb-c.h"
#include "proto/member.h"
#include "proto/shared.h"
#include "storage/mvcc/store.h"

/* Any thread: returns the membership's epoch; 0 if there is none yet. Costs one atomic read. A
 * caller can thus poll it, and get the membership itself only after a change. */
uint64_t sr_store_membership_epoch(const struct sr_store *store);

/* Returns sr_cluster_feature_level of the current membership. Any thread. A starting node compares
 * it with the level of its own version. */
unsigned sr_store_feature_level(struct sr_store *store);

/* Any thread: returns a reference to the membership (proto/shared.h). If there is none yet, it is
 * empty and has epoch 0. Apply replaces a membership and never edits it, so the caller reads it
 * without a lock until it releases the reference. */
const Strongroom__Membership *sr_store_membership(struct sr_store *store);

/* Returns the cluster's feature level (proto/level.h): the highest that all members of @membership
 * support, ignoring those that have not joined yet. 0 if no member has reported a level. A node
 * that supports only a lower level may neither join nor start, because it might be unable to apply
 * the commands of the others. A member that has not joined has the level 0, so counting it would
 * suspend that check. */
unsigned sr_cluster_feature_level(const Strongroom__Membership *membership);

/* Whether @id belongs to a removed member, whose node may still be running, and must not be
 * accepted again. Only the last SR_REMOVED_MAX are remembered. An older one is rejected as unknown,
 * and so does not learn of its removal. */
bool sr_cluster_has_removed(const Strongroom__Membership *membership, uint64_t id);

/* The bits of sr_store_alarms. NO_SPACE shows that any NOSPACE alarm is active, and blocks nothing.
 * Only NO_PUTS makes the entire cluster reject puts, so that one full disk causes no outage. A
 * NOSPACE alarm with the member ID 0, which is the entire cluster, sets it too. CORRUPT blocks
 * all writes. Likewise, it needs an alarm for the entire cluster or for at least half of the
 * voters. At feature level 1, the alarm of any member but a standby sets it. */
enum {
    SR_ALARM_NO_SPACE = 1,
    SR_ALARM_CORRUPT = 2,
    SR_ALARM_CORRUPT_HERE = 4,     /* raised against this member, which must not serve */
    SR_ALARM_NO_PUTS = 8,          /* too few voters have disk space (decision 0015) */
    SR_ALARM_NO_AUDITED_READS = 16 /* too few have even the space for those (decision 0486) */
};
/* Any thread: returns the active alarms, as bits. Costs one atomic read. The API checks them when
 * it admits a call, so they are kept apart from the membership's list. They follow the last
 * published log entry. Apply must use its own membership instead, which includes the earlier
 * commands of the current entry. */
unsigned sr_store_alarms(const struct sr_store *store);
/* Any thread: whether this member has a CORRUPT alarm. Its state may be wrong, so it must not serve
 * it, copy it anywhere, or propose what follows from it. */
bool sr_store_is_quarantined(const struct sr_store *store);

/* Any thread: whether the state has reached the log entry with which this node became a member, and
 * the membership and the policy of the reply to its request. Until then, a node that has joined is
 * replaying the cluster's past, and must not act on the membership, the policy, or the revocations
 * of that time (decision 0368). */
bool sr_store_has_applied_join(struct sr_store *store);

/* Any thread: copies this member's state hash at the last consistency check, with the index of its
 * log entry. Members whose hashes differ at one index have diverged. The result is kept only in
 * memory, so its index is 0 until the store has applied a check since it was opened. */
void sr_store_last_check(struct sr_store *store, struct sr_store_check *ret);

#endif
