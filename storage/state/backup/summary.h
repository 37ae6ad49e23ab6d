/* SPDX-License-Identifier: Apache-2.0
 *
 * Summarizes the backup catalog for operators, and defines the JSON form of the backup status for
 * both the admin port and the command (decision 0161). Pure functions.
 */
#ifndef SR_STORAGE_STATE_BACKUP_SUMMARY_H
#define SR_STORAGE_STATE_BACKUP_SUMMARY_H

#include "proto/backup_service.pb-c.h"
#include "proto/status_json.h"
#include "storage/encryption/archive_key.h"

/* The full backups at one target. */
struct sr_backup_summary {
    unsigned stored;
    unsigned untested; /* have not passed a restore test */
    unsigned missing;
    const Strongroom__BackupEntry *last_tested; /* points into the catalog; NULL: none */
};

struct sr_backup_summary sr_backup_summarize(const Strongroom__BackupCatalog *catalog,
                                             const char *target);
/* Writes the fingerprint of the retired key at @index, newest first, or "" if there is none. */
void sr_backup_retired_fingerprint(const Strongroom__BackupCatalog *catalog, size_t index,
                                   char out[SR_FINGERPRINT_CHARS + 1]);
/* Returns a new object. @status must have a catalog. */
json_t *sr_backup_status_json(const Strongroom__V1__BackupStatusResponse *status,
                              enum sr_audience audience);

#endif
