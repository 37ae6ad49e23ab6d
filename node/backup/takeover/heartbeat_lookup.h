/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the newest heartbeat at each configured target within a time limit, for the bootstrap,
 * which an unreachable target must not block.
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_HEARTBEAT_LOOKUP_H
#define SR_NODE_BACKUP_TAKEOVER_HEARTBEAT_LOOKUP_H

#include "node/config/backup.h"
#include "proto/limits.h"
#include "storage/backup/takeover/heartbeat.h"

struct sr_heartbeat_lookup {
    unsigned count;
    struct sr_heartbeat_result {
        const char *target;            /* its name, from the configuration */
        struct sr_heartbeat heartbeat; /* of any store; zero if there is none, or it was not read */
        struct sr_err err;             /* status SR_OK: the target was read */
    } results[SR_BACKUP_TARGETS_MAX];
};

/* Blocks for up to about @timeout_ms; any thread. @config may be NULL. */
void sr_heartbeat_lookup(const struct sr_config_backup *config, unsigned timeout_ms,
                         struct sr_heartbeat_lookup *ret);

/* Returns the settings of the location that has the heartbeats of @target. */
struct sr_target_config sr_heartbeat_location(const struct sr_config_backup *config,
                                              const struct sr_config_target *target);

#endif
