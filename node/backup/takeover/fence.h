/* SPDX-License-Identifier: Apache-2.0
 *
 * Stops a cluster that finds a higher generation at a backup target (decision 0200).
 *
 * Any writer of the target can store an announcement, so one counts only with these signatures:
 *
 *   a restore or a recovery   by a takeover key of this cluster's policy
 *   a promotion               by a failover operator, and by a backup signing key that shows access
 *                             to the data, so that a stolen certificate alone stops nothing
 *
 * Any other is reported, and stops neither the cluster nor its backups. The check runs with each
 * heartbeat, and before each upload and deletion. Otherwise a superseded cluster could store
 * subject keys that its successor has erased. Private to node/backup; any thread; blocks on the
 * target.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_FENCE_H
#define SR_NODE_BACKUP_TAKEOVER_FENCE_H

#include "node/backup/context.h"

/* Returns the generation of the cluster, as this node has applied it. */
Strongroom__Generation sr_backup_generation(const struct sr_backup_context *context);

/* What the announcements at a target show, if they do not stop the cluster. */
struct sr_fence_result {
    bool is_announced; /* they include its own */
    Strongroom__Generation
        ignored; /* the highest, if that is higher than its own; otherwise zero */
};

/* Reads the announcements at @target, whose settings are @config.
 * SR_EXISTS: a valid one is higher, and the node is stopping or will follow that cluster. Other
 * errors are those of sr_backup_list_announced (empty_target.h). */
int sr_fence_check(const struct sr_backup_context *context, const struct sr_config_target *config,
                   struct sr_target *target, struct sr_fence_result *ret, struct sr_err *err);

/* Opens the target @config without connecting to it. Each write there first runs sr_fence_check.
 * @ret_keys is its subject_keys_url, or NULL if it has none. That has the same check, which reads
 * from @ret, so one thread must use both. @config must outlive them. Close both in any case. Fails
 * as sr_target_open. */
int sr_backup_open_target(const struct sr_backup_context *context,
                          const struct sr_config_target *config, struct sr_target **ret,
                          struct sr_target **ret_keys, struct sr_err *err);

#endif
