/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the membership as a system record (storage/mvcc/system_record.h), and checks other
 * commands against its alarms.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_H
#define SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_H

#include "proto/command.pb-c.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/kv/revision.h"

/* Cached fields of the membership. */
enum {
    SR_CLUSTER_ALARMS,       /* SR_ALARM_*, for this member */
    SR_CLUSTER_FEATURE_LEVEL /* see sr_cluster_feature_level */
};

/* See struct sr_system_record_type. */
int sr_membership_check(const struct sr_store *store, struct sr_system_record *system_record,
                        struct sr_err *err);
void sr_membership_published(struct sr_store *store, const struct sr_system_record *system_record);

/* Apply thread: makes @packed the membership, and adds it to the state hash. SR_CORRUPT,
 * SR_CRYPTO. */
int sr_membership_install(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_err *err);

/* Apply thread: execute @command, which belongs to the entry being applied. Fails only if the store
 * fails. */
int sr_cluster_apply(struct sr_store *store, struct sr_statehash *hash,
                     const Strongroom__ClusterChange *command, struct sr_reply *reply,
                     enum sr_api_error *ret_error, struct sr_err *err);
/* Apply thread: returns the error if an alarm forbids @command, or else SR_API_NONE. */
enum sr_api_error sr_cluster_check_alarms(const struct sr_store *store,
                                          const Strongroom__Command *command);

#endif
