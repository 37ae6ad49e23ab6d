/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies changes to the cluster record and derives from it what other threads often ask for: the
 * alarms and the feature level.
 */
#include "storage/state/cluster_record.h"

#include <limits.h>
#include <string.h>

#include "base/check.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/validate.h"
#include "storage/mvcc/leases.h"
#include "storage/state/audit.h"
#include "storage/state/cluster_change.h"

/* ---- One record ---- */

/* Whether more than half of the voters' disks have room. */
static bool quorum_has_space(const Strongroom__ClusterRecord *record)
{
    size_t voters = 0;
    size_t full = 0;
    for (size_t i = 0; i < record->n_members; i++) {
        voters += record->members[i]->voter;
        for (size_t k = 0; record->members[i]->voter && k < record->n_alarms; k++) {
            full += record->alarms[k]->member_id == record->members[i]->id &&
                    record->alarms[k]->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE;
        }
    }
    return voters == 0 || voters - full > voters / 2;
}

static unsigned alarms_of(const Strongroom__ClusterRecord *record, uint64_t own_id)
{
    unsigned alarms = 0;
    for (size_t i = 0; i < record->n_alarms; i++) {
        const Strongroom__AlarmRecord *alarm = record->alarms[i];
        if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE) {
            alarms |= SR_ALARM_NO_SPACE | (alarm->member_id == 0 ? SR_ALARM_NO_PUTS : 0u);
        } else if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT) {
            alarms |= SR_ALARM_CORRUPT | (alarm->member_id == own_id ? SR_ALARM_CORRUPT_HERE : 0u);
        }
    }
    return quorum_has_space(record) ? alarms : alarms | SR_ALARM_NO_PUTS;
}

/* Unpack a record that may come from outside; NULL when it is not valid. protobuf-c keeps unknown
 * fields, and may pack them into bytes that it cannot read again. sr_message_check rules that out
 * first. */
static Strongroom__ClusterRecord *unpack_strange(struct sr_bytes packed)
{
    int status =
        sr_message_check(&strongroom__cluster_record__descriptor, packed.data, packed.size, NULL);
    Strongroom__ClusterRecord *record =
        status == SR_OK ? strongroom__cluster_record__unpack(NULL, packed.size, packed.data) : NULL;
    if (record != NULL && !sr_cluster_is_record(record)) {
        strongroom__cluster_record__free_unpacked(record, NULL);
        record = NULL;
    }
    return record;
}

int sr_cluster_part_check(const struct sr_store *store, struct sr_part *part, struct sr_err *err)
{
    Strongroom__ClusterRecord *record = unpack_strange((struct sr_bytes){part->packed, part->size});
    if (record == NULL) {
        return sr_err_set(err, SR_CORRUPT, "cluster record: malformed");
    }
    part->epoch = record->epoch;
    part->facts[SR_CLUSTER_ALARMS] = alarms_of(record, store->options.member_id);
    part->facts[SR_CLUSTER_LEVEL] = sr_cluster_level(record);
    strongroom__cluster_record__free_unpacked(record, NULL);
    return SR_OK;
}

void sr_cluster_part_published(struct sr_store *store, const struct sr_part *part)
{
    atomic_store(&store->alarms, part->facts[SR_CLUSTER_ALARMS]);
    atomic_store(&store->lmdb.may_shorten, part->facts[SR_CLUSTER_LEVEL] >= SR_FEATURE_LEVEL_SHORT);
}

void sr_cluster_part_foresee(struct sr_store *store, struct sr_bytes packed)
{
    Strongroom__ClusterRecord *record = unpack_strange(packed);
    if (record != NULL) {
        atomic_store(&store->lmdb.may_shorten, sr_cluster_level(record) >= SR_FEATURE_LEVEL_SHORT);
        strongroom__cluster_record__free_unpacked(record, NULL);
    }
}

/* ---- Apply ---- */

/* The state hash covers how the system records changed. Also hash the ones that are in use now. */
static int note_check(struct sr_store *store, struct sr_statehash *hash, struct sr_err *err)
{
    struct sr_store_check check = {.index = store->apply.applied_index + 1,
                                   .revision = store->apply.revision};
    sr_statehash_begin(hash, store->apply.hash, store->apply.revision);
    for (size_t id = 0; id < SR_PARTS; id++) {
        const struct sr_part *part = store->parts[id];
        if (part != NULL) {
            sr_statehash_part(hash, store->part_rows[id].event,
                              (struct sr_bytes){part->packed, part->size});
        }
    }
    int status = sr_statehash_end(hash, check.hash, err);
    if (status == SR_OK) {
        pthread_mutex_lock(&store->mutex);
        store->check = check;
        pthread_mutex_unlock(&store->mutex);
    }
    return status;
}

/* Store the new record and add it to the state hash. */
static int install_record(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_err *err)
{
    struct sr_part *next = sr_part_new(packed, NULL);
    int status = sr_cluster_part_check(store, next, err);
    if (status != SR_OK) {
        sr_part_unref(next);
        return status;
    }
    return sr_part_install(store, hash, SR_PART_CLUSTER, next, err);
}

static Strongroom__ClusterRecord *unpack_cluster(const struct sr_part *part)
{
    return strongroom__cluster_record__unpack(NULL, part == NULL ? 0 : part->size,
                                              part == NULL ? NULL : part->packed);
}

static int change_record(struct sr_store *store, struct sr_statehash *hash,
                         const Strongroom__ClusterChange *change, struct sr_reply *reply,
                         enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_buf packed = {0};
    Strongroom__ClusterRecord *before = unpack_cluster(store->parts[SR_PART_CLUSTER]);
    Strongroom__ClusterRecord *after = NULL;
    sr_check(before != NULL); /* it was unpacked when it was taken over */
    int status = SR_OK;
    *ret_error = sr_cluster_change(before, change, store->apply.applied_index + 1, &packed);
    if (packed.size > 0) {
        status = install_record(store, hash, (struct sr_bytes){packed.data, packed.size}, err);
    }
    if (status == SR_OK && *ret_error == SR_API_NONE && sr_reply_is_open(reply)) {
        after = unpack_cluster(store->parts[SR_PART_CLUSTER]);
        sr_check(after != NULL);
        sr_cluster_pack_response(before, after, change, &reply->buf);
        strongroom__cluster_record__free_unpacked(after, NULL);
    }
    strongroom__cluster_record__free_unpacked(before, NULL);
    sr_buf_close(&packed);
    return status;
}

/* Whether @record has fields that only nodes from SR_FEATURE_LEVEL_TRUST on know. */
static bool needs_trust(const Strongroom__ClusterRecord *record)
{
    for (size_t i = 0; i < record->n_members; i++) {
        if (record->members[i]->incarnation != 0) {
            return true;
        }
    }
    return record->n_leaving > 0;
}

/* The feature level that a node needs for @change. */
static unsigned level_of(const Strongroom__ClusterChange *change)
{
    if (change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING) {
        return SR_FEATURE_LEVEL_AUDIT;
    }
    bool trusts = (change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT &&
                   needs_trust(change->init)) ||
                  change->keep_leaving ||
                  (change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH &&
                   change->publish->incarnation != 0);
    return trusts ? SR_FEATURE_LEVEL_TRUST : SR_FEATURE_LEVEL_CLUSTER;
}

int sr_cluster_apply(struct sr_store *store, struct sr_statehash *hash,
                     const Strongroom__ClusterChange *change, struct sr_reply *reply,
                     enum sr_api_error *ret_error, struct sr_err *err)
{
    if (store->options.feature_level < level_of(change)) {
        return sr_err_set(err, SR_FORMAT,
                          "a command of feature level %u, but this node acts at level %u",
                          level_of(change), store->options.feature_level);
    }
    bool is_check = change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK;
    int status = is_check ? note_check(store, hash, err) : SR_OK;
    return status == SR_OK ? change_record(store, hash, change, reply, ret_error, err) : status;
}

/* Whether @command adds to the state. As in etcd, a grant counts as a put. */
static bool has_put(const Strongroom__Command *command)
{
    return (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
            command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT) ||
           command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
           (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN &&
            sr_txn_has_put(command->txn));
}

enum sr_api_error sr_cluster_check_alarms(const struct sr_store *store,
                                     const Strongroom__Command *command)
{
    const struct sr_part *part = store->parts[SR_PART_CLUSTER];
    unsigned alarms = part == NULL ? 0 : part->facts[SR_CLUSTER_ALARMS];
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_OFFSITE ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUDIT ||
        command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH) {
        return SR_API_NONE;
    }
    if ((alarms & SR_ALARM_CORRUPT) != 0) {
        return SR_API_CORRUPT;
    }
    return (alarms & SR_ALARM_NO_PUTS) != 0 && has_put(command) ? SR_API_NO_SPACE : SR_API_NONE;
}

/* ---- Any thread ---- */

unsigned sr_store_cluster_level(struct sr_store *store)
{
    Strongroom__ClusterRecord *record = NULL;
    unsigned level = 0;
    if (sr_store_cluster(store, &record, NULL) == SR_OK && record->epoch > 0) {
        level = needs_trust(record) ? SR_FEATURE_LEVEL_TRUST : SR_FEATURE_LEVEL_CLUSTER;
    }
    strongroom__cluster_record__free_unpacked(record, NULL);
    if (sr_store_audit_epoch(store) > 0 || atomic_load(&store->part_epochs[SR_PART_ERASURE]) > 0) {
        return SR_FEATURE_LEVEL_AUDIT;
    }
    return sr_leases_granted(store) > 0 ? SR_FEATURE_LEVEL_LEASES : level;
}

uint64_t sr_store_cluster_epoch(const struct sr_store *store)
{
    return atomic_load(&store->part_epochs[SR_PART_CLUSTER]);
}

bool sr_cluster_has_removed(const Strongroom__ClusterRecord *record, uint64_t id)
{
    for (size_t i = 0; i < record->n_removed; i++) {
        if (record->removed[i] == id) {
            return true;
        }
    }
    return false;
}

unsigned sr_cluster_level(const Strongroom__ClusterRecord *record)
{
    unsigned level = UINT_MAX;
    for (size_t i = 0; i < record->n_members; i++) {
        unsigned one = record->members[i]->feature_level;
        level = one > 0 && one < level ? one : level;
    }
    return level == UINT_MAX ? 0 : level;
}

unsigned sr_store_alarms(const struct sr_store *store)
{
    return atomic_load(&store->alarms);
}

int sr_store_cluster(struct sr_store *store, Strongroom__ClusterRecord **ret, struct sr_err *err)
{
    struct sr_part *part = sr_part_published(store, SR_PART_CLUSTER);
    Strongroom__ClusterRecord *record = unpack_cluster(part);
    sr_part_unref(part);
    if (record == NULL) {
        return sr_err_set(err, SR_CORRUPT, "cluster record: malformed in memory");
    }
    *ret = record;
    return SR_OK;
}

void sr_store_last_check(struct sr_store *store, struct sr_store_check *ret)
{
    pthread_mutex_lock(&store->mutex);
    *ret = store->check;
    pthread_mutex_unlock(&store->mutex);
}
