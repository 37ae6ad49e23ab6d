/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports that a member replaces a missing or corrupt object at a target (decisions 0374 and 0396).
 *
 * A silent repair would hide a cause that can strike again while the cluster is down. So the report
 * goes into the backup catalog, from which every member raises an alert. Any thread of the backups.
 */
#ifndef SR_NODE_BACKUP_PROTECTION_REPAIR_REPORT_H
#define SR_NODE_BACKUP_PROTECTION_REPAIR_REPORT_H

#include "node/backup/context.h"

/* Whether the catalog lacks a recent report for the target @config. A repair that keeps failing
 * would otherwise add a log entry at each attempt. */
bool sr_target_repair_report_is_due(const struct sr_backup_context *context,
                                    const struct sr_config_target *config);
/* Logs the repair of the object @name, and records it in the catalog if that is due. Blocks until
 * the proposal is applied or has failed. Without a quorum, or at feature level 1, only the log has
 * it. */
void sr_target_repair_report(const struct sr_backup_context *context,
                             const struct sr_config_target *config, const char *name);

#endif
