/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects a target whose contents have gone, such as a mount point without its disk (decision
 * 0210).
 *
 * The missing disk still has subject keys, which encrypt the records of each person. It can also
 * have unread backups of an earlier cluster, or the announcement of one that has replaced this one.
 * If the cluster treated the empty directory as that disk, it would complete erasures whose keys
 * still exist, and report changes of access as safely backed up (witnessed), although a restore
 * from the disk would lack them. The check is part of the listing of announcements, which precedes
 * each upload and deletion anyway. Private to node/backup; any thread; blocks on the target.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_EMPTY_TARGET_H
#define SR_NODE_BACKUP_TAKEOVER_EMPTY_TARGET_H

#include "node/backup/context.h"
#include "storage/backup/takeover/announcement.h"

/* Lists the announcements at @target, whose settings are @config. Each cluster that has held these
 * records stores one there. Returns SR_IO if the target has had backups of this store, and now has
 * neither an announcement nor a full backup. Either is enough, because the first backup can precede
 * the announcement, and any writer can delete that. Heartbeats and subject keys do not count,
 * because an upload in flight can land in the empty mount point. Callers treat SR_IO like an
 * unreachable target, and retry. Other errors are the target's. An operator who has really replaced
 * the disk gives the target a new name in the policy. The replicated catalog remembers used targets
 * by name and address, so that makes it a new target, which may be empty. */
int sr_backup_list_announced(const struct sr_backup_context *context,
                             const struct sr_config_target *config, struct sr_target *target,
                             struct sr_announced *ret, struct sr_err *err);

#endif
