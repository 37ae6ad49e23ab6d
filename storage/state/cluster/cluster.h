/* SPDX-License-Identifier: Apache-2.0
 *
 * The cluster record: the members, the ids of removed members, which never come back, and the
 * alarms (proto/cluster.proto, decision 0009). Only commands of the log change it, and each change
 * makes a new epoch. The state hash covers it, and each flush stores it together with the applied
 * index.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_H

#include <stdint.h>

#include "proto/cluster.pb-c.h"
#include "storage/mvcc/store.h"

/* Any thread: the epoch of the current record; 0: there is none yet. Every change of the record
 * increases it. Costs one atomic read. */
uint64_t sr_store_membership_epoch(const struct sr_store *store);

/* Returns sr_cluster_feature_level of the current membership. Any thread. */
unsigned sr_store_feature_level(struct sr_store *store);

/* Any thread: a copy of the current record; free it with
 * strongroom__membership__free_unpacked(*ret, NULL). While there is no record, the copy is
 * empty and has epoch 0. SR_CORRUPT only if memory is defective. */
int sr_store_membership(struct sr_store *store, Strongroom__Membership **ret, struct sr_err *err);

/* The feature level (proto/level.h) at which the cluster acts: the highest that all members of
 * @membership know. Members that have not joined yet do not count. 0: there is no record, or no
 * member has told its level. */
unsigned sr_cluster_feature_level(const Strongroom__Membership *membership);

/* Whether @id belongs to a removed member, and so never comes back. */
bool sr_cluster_has_removed(const Strongroom__Membership *membership, uint64_t id);

/* Any thread: the alarms of the record, as bits. Costs one atomic read. */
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
