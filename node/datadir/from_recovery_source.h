/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates a new single-member cluster from the surviving data directories of an old one (decision
 * 0012).
 *
 *   sources ──copies──► the best one ──its log applied──► snapshot ──► a new data directory
 *                                                                      new cluster ID, one voter
 *
 * Everything is built in DATA_DIR.recovering, and moved into place by one final rename.
 */
#ifndef SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H
#define SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H

#include "node/config/config.h"
#include "node/datadir/create.h"
#include "node/datadir/recovery_source.h"

/* Checks for signs that a member of the old cluster is alive: a source file modified in the last
 * minute, or a member address that accepts connections. Addresses come from the membership and from
 * @config. Calls @report with a message for each sign. */
void sr_recover_detect_live_members(const struct sr_config *config,
                                    const struct sr_recovery_source *sources, size_t count,
                                    void (*report)(void *arg, const char *text), void *arg);

/* What kind of cluster a recovery creates. */
struct sr_recovery {
    struct sr_create_takeover takeover;
    struct sr_bytes control_rows; /* as in struct sr_create */
    uint64_t rehearsal_ms; /* when the rehearsal started; 0: this is none, unless the source is */
};

struct sr_recovered {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t index;
    int64_t revision;
    struct sr_control_installed merged;
};

/* Creates the data directory of @config, which must be missing or empty, at @dest from @source,
 * whose log has been applied. dest->work must exist. The IDs of
 * @config are replaced. SR_EXISTS, and storage errors. */
int sr_recover_create(struct sr_config *config, struct sr_recovery_source *source,
                      const struct sr_destination *dest, const struct sr_recovery *recovery,
                      struct sr_recovered *ret, struct sr_err *err);

#endif
