/* SPDX-License-Identifier: Apache-2.0
 *
 * Stops a cluster that has been replaced (decision 0200). A restore, a recovery, or a promotion
 * creates a cluster of a higher generation, and stores an announcement of that at each backup
 * target. If the old cluster kept running, both would accept writes.
 *
 * Any writer of the target can store an announcement, so one counts only with these signatures:
 *
 *   a restore or a recovery   by a takeover key of this cluster's policy
 *   a promotion               by a failover operator, and by a backup signing key that shows access
 *                             to the data, so that a stolen certificate alone stops nothing
 *
 * Any other is reported, and does not stop the cluster. Its backups continue too, unless such
 * announcements fill a listing. The check runs with each heartbeat, and before each upload and
 * deletion. Otherwise a superseded cluster could store subject keys that its successor has erased.
 * Private to node/backup; any thread; blocks on the target.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_FENCE_H
#define SR_NODE_BACKUP_TAKEOVER_FENCE_H

#include "node/backup/context.h"

/* Returns the generation of the cluster, as this node has applied it. Announcements are compared
 * with it. Until the node has applied the promotion that created its cluster, its state still
 * describes the predecessor. */
Strongroom__Generation sr_backup_generation(const struct sr_backup_context *context);

/* What the announcements at a target show, if they do not stop the cluster. The announcer stores
 * the cluster's own if it is missing. It names an ignored one in its heartbeats, so that the
 * takeover can see that it has not stopped this cluster. */
struct sr_fence_result {
    bool is_announced; /* they include its own */
    Strongroom__Generation
        ignored; /* the highest, if that is higher than its own; otherwise zero */
};

/* Reads the announcements at @target, whose settings are @config. SR_EXISTS: a valid one is higher,
 * and the node is stopping or will follow that cluster. SR_LIMIT: there are so many invalid ones
 * that they could hide a valid one, so the cluster keeps serving, but must store nothing there.
 * Other errors are the target's, or SR_IO if it has lost its contents, like a mount point without
 * its disk. They prevent writes too, because an unread announcement may be valid. Use @ret only
 * after SR_OK. */
int sr_fence_check(const struct sr_backup_context *context, const struct sr_config_target *config,
                   struct sr_target *target, struct sr_fence_result *ret, struct sr_err *err);

/* Opens the target @config without connecting to it. Each write there first runs sr_fence_check.
 * @ret_keys is its subject_keys_url, or NULL if it has none. That has the same check, which reads
 * from @ret, because announcements are stored only with the backups. So one thread must use both.
 * @context and @config must outlive them. Close both even after a failure, because the first may be
 * open. Fails as sr_target_open. */
int sr_backup_open_target(const struct sr_backup_context *context,
                          const struct sr_config_target *config, struct sr_target **ret,
                          struct sr_target **ret_keys, struct sr_err *err);

#endif
