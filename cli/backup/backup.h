/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests a node's backup status.
 */
#ifndef SR_CLI_BACKUP_BACKUP_H
#define SR_CLI_BACKUP_BACKUP_H

#include "cli/backup/print.h"
#include "cli/rpc/remote.h"

/* Returns a status with a catalog, in the remote's arena, or NULL and sets @err. Blocks. */
const BackupStatus *backup_fetch_status(struct sr_remote *remote, struct sr_err *err);

#endif
