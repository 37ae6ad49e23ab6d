/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the backup catalog on standard output, for `strongroom backup`.
 */
#ifndef SR_CLI_BACKUP_PRINT_H
#define SR_CLI_BACKUP_PRINT_H

#include "proto/backup_service.pb-c.h"

typedef Strongroom__V1__BackupStatusResponse BackupStatus;

/* Print the full backups of @target, or of all targets for NULL, oldest first. */
void backup_print_list(const BackupStatus *status, const char *target);
void backup_print_list_json(const BackupStatus *status, const char *target);
/* Prints the progress, lag, and last failure of each target. */
void backup_print_status(const BackupStatus *status);

#endif
