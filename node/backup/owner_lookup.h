/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the owners of all configured targets within a time limit, for the bootstrap and for
 * `strongroom node unfence`, which an unreachable target must not block.
 */
#ifndef SR_NODE_BACKUP_OWNER_LOOKUP_H
#define SR_NODE_BACKUP_OWNER_LOOKUP_H

#include "node/config/backup.h"
#include "proto/limits.h"
#include "storage/backup/owner.h"

struct sr_owner_lookup {
    unsigned count;
    struct sr_owner_result {
        const char *target;    /* its name, from the configuration */
        struct sr_owner owner; /* zero if it has none, or could not be listed */
        struct sr_err err;     /* status SR_OK: it was read */
    } results[SR_BACKUP_TARGETS_MAX];
};

/* Blocks for up to about @timeout_ms; any thread. @config may be NULL. Always close @ret. */
void sr_owner_lookup(const struct sr_config_backup *config, unsigned timeout_ms,
                     struct sr_owner_lookup *ret);
void sr_owner_lookup_close(struct sr_owner_lookup *lookup);

/* Returns the settings of the location that has the owner object of @target. */
struct sr_target_config sr_owner_location(const struct sr_config_backup *config,
                                          const struct sr_config_target *target);

#endif
