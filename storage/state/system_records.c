/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the system record types. Their names, flags, and events are stored on disk, in snapshots,
 * and in the state hash, so they must never change.
 */
#include "storage/state/system_records.h"

#include "storage/state/audit/audit_apply.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/erasure/erasure_state.h"
#include "storage/state/policy/dictionaries.h"
#include "storage/state/policy/policy_state.h"

/* An AuditState whose policy is present, but empty. */
static const uint8_t empty_audit_policy[] = {0x12, 0};

const struct sr_system_record_type sr_system_record_types[SR_SYSTEM_RECORDS] = {
    [SR_SYSTEM_MEMBERSHIP] = {.name = "cluster",
                              .descriptor = &strongroom__membership__descriptor,
                              .event = 4,
                              .check = sr_membership_check,
                              .published = sr_membership_published},
    [SR_SYSTEM_CATALOG] = {.name = "backup",
                           .descriptor = &strongroom__backup_catalog__descriptor,
                           .secret_name = "backup-secret",
                           .secret_bytes = SR_BACKUP_SECRET_BYTES,
                           .snapshot_flag = 1,
                           .is_cluster_local = true,
                           .event = 5,
                           .check = sr_backup_catalog_check,
                           .loaded = sr_backup_catalog_loaded},
    [SR_SYSTEM_USERS] = {.name = "users",
                         .snapshot_flag = 8,
                         .event = 7,
                         .check = sr_users_state_check},
    [SR_SYSTEM_SESSIONS] = {.name = "sessions",
                            .snapshot_flag = 16,
                            .is_cluster_local = true,
                            .event = 8,
                            .check = sr_sessions_state_check},
    [SR_SYSTEM_AUDIT] = {.name = "audit-record",
                         .descriptor = &strongroom__v1__audit_state__descriptor,
                         .initial = {empty_audit_policy, sizeof(empty_audit_policy)},
                         .snapshot_flag = 32,
                         .event = 9,
                         .check = sr_audit_state_check},
    [SR_SYSTEM_ERASURE] = {.name = "erasure",
                           .descriptor = &strongroom__erasure_state__descriptor,
                           .snapshot_flag = 128,
                           .event = 11,
                           .check = sr_erasure_state_check,
                           .published = sr_erasure_state_published},
    [SR_SYSTEM_POLICY] = {.name = "policy",
                          .descriptor = &strongroom__v1__policy_state__descriptor,
                          .snapshot_flag = 512,
                          .event = 12,
                          .check = sr_policy_state_check},
    [SR_SYSTEM_DICTIONARIES] = {.name = "dictionaries",
                                .descriptor = &strongroom__v1__dictionary_state__descriptor,
                                .snapshot_flag = 1024,
                                .event = 13,
                                .check = sr_dictionary_state_check},
};
