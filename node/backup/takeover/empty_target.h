/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects a target whose contents have gone, such as a mount point without its disk (decision
 * 0210).
 *
 * The missing disk still has subject keys, and it can have a remainder or a higher generation. If
 * the cluster treated the empty directory as that disk, it would complete erasures whose keys still
 * exist, and report changes as witnessed that a takeover from the disk lacks. Private to
 * node/backup; any thread; blocks on the target.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_EMPTY_TARGET_H
#define SR_NODE_BACKUP_TAKEOVER_EMPTY_TARGET_H

#include "node/backup/context.h"
#include "storage/backup/takeover/announcement.h"

/* Lists the announcements of this store at @target, whose settings are @config. SR_IO: the target
 * has had backups of this store, and now has neither an announcement nor a full backup. Other
 * errors are the target's. */
int sr_backup_list_announced(const struct sr_backup_context *context,
                             const struct sr_config_target *config, struct sr_target *target,
                             struct sr_announced *ret, struct sr_err *err);

#endif
