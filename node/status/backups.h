/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the backup status, for both the Backup/Status call and the admin port. It needs no leader,
 * and does not block. Any thread.
 */
#ifndef SR_NODE_STATUS_BACKUPS_H
#define SR_NODE_STATUS_BACKUPS_H

#include "node/backup/scheduler.h"
#include "proto/backup_service.pb-c.h"

/* A response, and the storage that it points to. */
struct sr_backup_status {
    Strongroom__V1__BackupStatusResponse response;
    Strongroom__V1__BackupTarget targets[SR_BACKUP_TARGETS_MAX];
    Strongroom__V1__BackupTarget *target_pointers[SR_BACKUP_TARGETS_MAX];
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
};

/* Fills @ret, except for the header and rehearsal of the response. @catalog must outlive it. */
void sr_backup_status_build(uint64_t cluster_id, const Strongroom__BackupCatalog *catalog,
                            const struct sr_backup_scheduler_view *view,
                            struct sr_backup_status *ret);

#endif
