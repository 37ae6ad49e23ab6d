/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the membership: the members, the IDs of removed members, which are never reused, and the
 * alarms (proto/cluster.proto, decision 0009). Only Raft commands change it, and each change
 * increments its epoch. The state hash covers it, and each flush stores it with the applied index.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_H

#include <stdint.h>

#include "proto/cluster.pb-c.h"
#include "proto/member.h"
#include "proto/shared.h"
#include "storage/mvcc/store.h"

/* Any thread: returns the membership's epoch; 0 if there is none yet. Costs one atomic read. */
uint64_t sr_store_membership_epoch(const struct sr_store *store);

/* Returns sr_cluster_feature_level of the current membership. Any thread. */
unsigned sr_store_feature_level(struct sr_store *store);

/* Any thread: returns a reference to the membership (proto/shared.h). If there is none yet, it is
 * empty and has epoch 0. */
const Strongroom__Membership *sr_store_membership(struct sr_store *store);

/* Returns the cluster's feature level (proto/level.h): the highest that all members of @membership
 * support, ignoring those that have not joined yet. 0 if no member has reported a level. */
unsigned sr_cluster_feature_level(const Strongroom__Membership *membership);

/* Whether @id belongs to a removed member, which can never rejoin. */
bool sr_cluster_has_removed(const Strongroom__Membership *membership, uint64_t id);

/* Any thread: the active alarms, as bits. Costs one atomic read. */
enum {
    SR_ALARM_NO_SPACE = 1,
    SR_ALARM_CORRUPT = 2,
    SR_ALARM_CORRUPT_HERE = 4, /* raised against this member, which must not serve */
    SR_ALARM_NO_PUTS = 8       /* too few voters have disk space (decision 0015) */
};
unsigned sr_store_alarms(const struct sr_store *store);

/* Any thread: the result of the last Check. */
void sr_store_last_check(struct sr_store *store, struct sr_store_check *ret);

#endif
