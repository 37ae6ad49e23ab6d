/* SPDX-License-Identifier: Apache-2.0
 *
 * One row for each replicated part. The names, flags and events here are stored on disks, in
 * snapshots and in the state hash, so they must never change.
 */
#include "storage/state/parts.h"

#include "storage/state/audit_apply.h"
#include "storage/state/backup_record.h"
#include "storage/state/cluster_record.h"
#include "storage/state/erasure_record.h"
#include "storage/state/revision_times.h"
#include "storage/state/users_record.h"

const struct sr_part_row sr_part_rows[SR_PARTS] = {
    [SR_PART_CLUSTER] = {.name = "cluster",
                         .event = 4,
                         .check = sr_cluster_part_check,
                         .published = sr_cluster_part_published},
    [SR_PART_BACKUPS] = {.name = "offsite",
                         .secret_name = "offsite-secret",
                         .secret_bytes = SR_BACKUP_SECRET_BYTES,
                         .snapshot_flag = 1,
                         .stays = true,
                         .event = 5,
                         .check = sr_backup_part_check,
                         .loaded = sr_backup_part_loaded},
    [SR_PART_USERS] = {.name = "users",
                       .snapshot_flag = 8,
                       .event = 7,
                       .check = sr_users_part_check},
    [SR_PART_SESSIONS] = {.name = "sessions",
                          .snapshot_flag = 16,
                          .stays = true,
                          .event = 8,
                          .check = sr_sessions_part_check},
    [SR_PART_AUDIT] = {.name = "audit-record",
                       .snapshot_flag = 32,
                       .event = 9,
                       .check = sr_audit_part_check},
    [SR_PART_ERASURE] = {.name = "erasure",
                         .snapshot_flag = 128,
                         .event = 11,
                         .check = sr_erasure_part_check,
                         .published = sr_erasure_part_published},
    [SR_PART_REVISION_TIMES] = {.name = "revision-times",
                                .snapshot_flag = 512,
                                .stays = true,
                                .event = 13,
                                .check = sr_revision_times_check},
};
