/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the backup catalogue on standard output, for `strongroom backup`.
 */
#ifndef SR_CLIENT_CLI_BACKUP_PRINT_H
#define SR_CLIENT_CLI_BACKUP_PRINT_H

#include "proto/backup_service.pb-c.h"

typedef Strongroom__V1__BackupStatusResponse BackupStatus;

/* The full backups of @target (NULL: of all targets), the oldest first. */
void backup_print_list(const BackupStatus *status, const char *target);
void backup_print_list_json(const BackupStatus *status, const char *target);
/* How far the backups at each target are, and what keeps them back. */
void backup_print_status(const BackupStatus *status);
void backup_print_status_json(const BackupStatus *status);

/* The chain of @target; @kind is 'F' for full backups or 'C' for changes. NULL: there is none. */
const Strongroom__BackupChain *backup_find_chain(const Strongroom__BackupCatalog *catalog,
                                                 const char *target, char kind);

#endif
