/* SPDX-License-Identifier: Apache-2.0
 *
 * A new cluster of one member, made from what is left of an old one (decision 0012).
 *
 *   survivors ──copies──► the best one ──its log applied──► snapshot ──► a new data directory
 *                                                                        new cluster id, one voter
 *
 * Everything is made in DATA_DIR.recovering. One rename at the end moves it into place.
 */
#ifndef SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H
#define SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H

#include "node/config/config.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"

/* Look for signs that a member of the old cluster is alive. Such a sign is a survivor's file that
 * changed in the last minute, or a member's address that answers. Addresses come from the cluster
 * record and from @config. @report gets a sentence for each sign. Returns how many there are. */
size_t sr_recover_detect_live_members(const struct sr_config *config,
                                      const struct sr_recovery_source *sources, size_t count,
                                      void (*report)(const char *text));

struct sr_recovered {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t index;
    int64_t revision;
};

/* Make the data directory of @config, which must be missing or empty. It is made from @source,
 * whose log has been applied. @dest is that of the new directory, and place->work exists. The ids
 * of
 * @config are replaced. SR_EXISTS, and errors of the storage. */
int sr_recover_create(struct sr_config *config, struct sr_recovery_source *source,
                      const struct sr_destination *dest, struct sr_recovered *ret,
                      struct sr_err *err);

#endif
