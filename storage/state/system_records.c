/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the types of system records, which are the replicated state other than keys. The code that
 * loads, flushes, hashes, and copies them iterates over this table, so that code needs no change
 * for a new type (decision 0042).
 *
 * The name is the record's key in the database. The snapshot flag marks a snapshot that contains
 * the record, so that a version which does not know it rejects the snapshot instead of losing it.
 * The event distinguishes the record's changes in the state hash, which members compare. All three
 * are stored, so they must never change. The flags have gaps here because other data in a snapshot
 * has flags too.
 *
 * The check validates a version from the disk or a snapshot, and for most types a new one too. With
 * a descriptor, the version also keeps its unpacked message for readers. The optional hooks run
 * when the store has loaded the record, and when a version becomes visible.
 */
#include "storage/state/system_records.h"

#include "storage/mvcc/state_hash.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/users/users_state.h"
#include "storage/state/values/dictionaries.h"

/* Readers get this state until the first version is stored. It has an empty policy, so that they
 * need not check that for NULL. The policy is not const only because protobuf-c's field is not. */
static Strongroom__V1__AuditPolicy empty_audit_policy = STRONGROOM__V1__AUDIT_POLICY__INIT;
static const Strongroom__V1__AuditState initial_audit_state = {
    .base = PROTOBUF_C_MESSAGE_INIT(&strongroom__v1__audit_state__descriptor),
    .policy = &empty_audit_policy};

const struct sr_system_record_type sr_system_record_types[SR_SYSTEM_RECORDS] = {
    /* Every snapshot has a membership, so it needs no flag. A restore replaces it with that of the
     * new cluster. Its hook copies this member's alarms to an atomic field, which threads read
     * without a lock. */
    [SR_SYSTEM_MEMBERSHIP] = {.name = "cluster",
                              .descriptor = &strongroom__membership__descriptor,
                              .event = SR_HASH_MEMBERSHIP,
                              .check = sr_membership_check,
                              .published = sr_membership_published},
    /* Records are shown to operators, so the keys that sign and wrap backups are a separate secret.
     * A cluster-local record is sent to members in snapshots, but is not in backups. A restored
     * cluster thus starts its own catalog. The hook holds back compaction from the moment that the
     * store opens, because the backup jobs start later, and need the changes since the last
     * upload. */
    [SR_SYSTEM_CATALOG] = {.name = "backup",
                           .descriptor = &strongroom__backup_catalog__descriptor,
                           .secret_name = "backup-secret",
                           .secret_bytes = SR_BACKUP_SECRET_BYTES,
                           .snapshot_flag = 1,
                           .is_cluster_local = true,
                           .event = SR_HASH_CATALOG,
                           .check = sr_backup_catalog_check,
                           .loaded = sr_backup_catalog_loaded},
    /* The users and the sessions need no descriptor, because each reader unpacks its own copy
     * (storage/state/auth). */
    [SR_SYSTEM_USERS] = {.name = "users",
                         .snapshot_flag = 8,
                         .event = SR_HASH_USERS,
                         .check = sr_users_state_check},
    /* Sessions are apart from the users, so a restore brings back users but not their logins. */
    [SR_SYSTEM_SESSIONS] = {.name = "sessions",
                            .snapshot_flag = 16,
                            .is_cluster_local = true,
                            .event = SR_HASH_SESSIONS,
                            .check = sr_sessions_state_check},
    [SR_SYSTEM_AUDIT] = {.name = "audit-record",
                         .descriptor = &strongroom__v1__audit_state__descriptor,
                         .initial = &initial_audit_state.base,
                         .snapshot_flag = 32,
                         .event = SR_HASH_AUDIT,
                         .check = sr_audit_state_check},
    /* The hook updates the metrics of hidden subjects and incomplete erasures. */
    [SR_SYSTEM_ERASURE] = {.name = "erasure",
                           .descriptor = &strongroom__erasure_state__descriptor,
                           .snapshot_flag = 128,
                           .event = SR_HASH_ERASURE,
                           .check = sr_erasure_state_check,
                           .published = sr_erasure_state_published},
    [SR_SYSTEM_POLICY] = {.name = "policy",
                          .descriptor = &strongroom__v1__policy_state__descriptor,
                          .snapshot_flag = 512,
                          .event = SR_HASH_POLICY,
                          .check = sr_policy_state_check},
    /* A restore may replace the policy. If the compression dictionaries were part of it, that would
     * make values unreadable (decision 0172). */
    [SR_SYSTEM_DICTIONARIES] = {.name = "dictionaries",
                                .descriptor = &strongroom__v1__dictionary_state__descriptor,
                                .snapshot_flag = 1024,
                                .event = SR_HASH_DICTIONARIES,
                                .check = sr_dictionary_state_check},
};
