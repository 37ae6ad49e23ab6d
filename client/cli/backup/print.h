/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the backup catalog on standard output, for `strongroom backup`.
 */
#ifndef SR_CLIENT_CLI_BACKUP_PRINT_H
#define SR_CLIENT_CLI_BACKUP_PRINT_H

#include "proto/backup_service.pb-c.h"

typedef Strongroom__V1__BackupStatusResponse BackupStatus;

/* Print the full backups of @target, or of all targets for NULL, oldest first. */
void backup_print_list(const BackupStatus *status, const char *target);
void backup_print_list_json(const BackupStatus *status, const char *target);
/* Print the progress, lag, and last failure of each target. */
void backup_print_status(const BackupStatus *status);
void backup_print_status_json(const BackupStatus *status);

/* Returns the chain of @target, or NULL. @kind is 'F' for full or 'C' for incremental backups. */
const Strongroom__BackupChain *backup_find_chain(const Strongroom__BackupCatalog *catalog,
                                                 const char *target, char kind);
/* Prints one line about a related cluster at one target. */
void backup_print_related(const Strongroom__BackupRelated *related);

#endif
