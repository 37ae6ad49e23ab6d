/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the failures of a backup that its member has caused, by stopping or by changing its
 * configuration. They show nothing about the target, and another attempt follows at once.
 *
 * The texts are stored in BackupChain.failure, also by 0.9.0, and so must not change.
 */
#ifndef SR_STORAGE_STATE_BACKUP_INTERRUPTION_H
#define SR_STORAGE_STATE_BACKUP_INTERRUPTION_H

#include <stdbool.h>
#include <string.h>

#define SR_BACKUP_HOLDER_SILENT  "the member running the backup stopped renewing its claim"
#define SR_BACKUP_HOLDER_STOPPED "the member running the backup shut down"

static inline bool sr_backup_failure_is_interruption(const char *failure)
{
    return strcmp(failure, SR_BACKUP_HOLDER_SILENT) == 0 ||
           strcmp(failure, SR_BACKUP_HOLDER_STOPPED) == 0;
}

#endif
