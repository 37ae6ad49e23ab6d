/* SPDX-License-Identifier: Apache-2.0
 *
 * Summarizes the backup catalog for operators, and defines the JSON form of the backup status for
 * both the admin port and the command (decision 0161). Pure functions.
 *
 * The catalog is the replicated list of the backups at each target, which is a bucket or a
 * directory. A restore test is a trial restore of a full backup. With one definition of the JSON,
 * the fields that both sources have cannot drift apart.
 */
#ifndef SR_STORAGE_STATE_BACKUP_SUMMARY_H
#define SR_STORAGE_STATE_BACKUP_SUMMARY_H

#include "proto/backup_service.pb-c.h"
#include "proto/status_json.h"
#include "storage/encryption/archive_key.h"

/* The full backups at one target. The catalog has no entries for the many incremental backups, so
 * they are not counted here. */
struct sr_backup_summary {
    unsigned stored;
    /* These have not passed a restore test. That includes those that have failed one, because
     * neither kind is known to be restorable. */
    unsigned untested;
    /* The catalog lists these, and `stored` counts them, but a member did not find them there.
     * Their entries stay, because the objects may reappear. */
    unsigned missing;
    /* The backup with the latest test, passed or failed. It points into the catalog; NULL: none. A
     * failure counts so that an earlier success cannot hide it. */
    const Strongroom__BackupEntry *last_tested;
};

/* Counts the full backups of the target with the name @target. An unknown one has none. */
struct sr_backup_summary sr_backup_summarize(const Strongroom__BackupCatalog *catalog,
                                             const char *target);
/* Writes the fingerprint of the retired key at @index, newest first, or "" if there is none or it
 * has the wrong size. The command does not validate the catalog that it receives. A key is retired
 * when the backup secret is rotated. Older backups are signed with such keys, so an operator needs
 * them to identify a signer. */
void sr_backup_retired_fingerprint(const Strongroom__BackupCatalog *catalog, size_t index,
                                   char out[SR_FINGERPRINT_CHARS + 1]);
/* Returns a new object, which the caller releases with json_decref. @status must have a catalog.
 * Only SR_AUDIENCE_CLIENT gets the targets' URLs, the fingerprints, and the superseded clusters,
 * because the admin port has another CA than the client port, or none. */
json_t *sr_backup_status_json(const Strongroom__V1__BackupStatusResponse *status,
                              enum sr_audience audience);

#endif
