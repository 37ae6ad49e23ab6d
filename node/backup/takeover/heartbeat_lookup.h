/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the newest heartbeat at each configured backup target. A heartbeat is a small object that a
 * running cluster keeps storing, so it shows a node with an empty data directory that a cluster
 * already uses the target. An old heartbeat counts too, because that cluster's data must be
 * restored, and not replaced by an empty cluster. The lookup has a time limit, because an
 * unreachable target must not keep the node from probing its peers.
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
        /* Status SR_OK: the target was read. Only then does a zero heartbeat show that the target
         * is unused. */
        struct sr_err err;
    } results[SR_BACKUP_TARGETS_MAX];
};

/* Reads all targets of @config, which may be NULL, in parallel, so that a slow one does not use up
 * the others' time. Each result has its own error, because one heartbeat is conclusive even if
 * other targets fail. That error is SR_TIMEOUT for a late target. Heartbeats of every store count,
 * since an empty node has no store ID to compare. Blocks for up to about @timeout_ms; any
 * thread. */
void sr_heartbeat_lookup(const struct sr_config_backup *config, unsigned timeout_ms,
                         struct sr_heartbeat_lookup *ret);

/* Returns the settings of the location that has the heartbeats of @target. They are stored with the
 * subject keys, where no object lock prevents the deletion of old ones. The announcer, which writes
 * the heartbeats, uses this too, so both agree on the location. */
struct sr_target_config sr_heartbeat_location(const struct sr_config_target *target);

#endif
