/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges what the targets show of each cluster of a store, for the command of a takeover
 * (takeover.h). The cluster that it starts from is not always the last that has run: another may
 * have been created since, or an earlier one may have rejected its signature and kept running.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_TAKEOVER_CLUSTERS_H
#define SR_CLIENT_CLI_OFFLINE_TAKEOVER_CLUSTERS_H

#include "proto/limits.h"
#include "storage/backup/takeover/heartbeat.h"

struct takeover_cluster {
    Strongroom__Generation generation;
    bool has_served;               /* it has stored a heartbeat or a backup */
    struct sr_heartbeat heartbeat; /* its last at any target; zero: none */
};

/* Zero it first. Of more clusters than fit, it keeps the highest. */
struct takeover_clusters {
    struct takeover_cluster list[SR_ABANDONED_CLUSTERS_MAX];
    size_t count;
};

/* Adds @found, or merges it into the entry of the same cluster. */
void takeover_clusters_add(struct takeover_clusters *clusters,
                           const struct takeover_cluster *found);
/* Returns the entry of @cluster_id, or NULL. */
const struct takeover_cluster *takeover_clusters_find(const struct takeover_clusters *clusters,
                                                      uint64_t cluster_id);

/* Whether @cluster has served since @parent was created, and so may have changes that it lacks. */
bool takeover_cluster_is_rival(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent);

#endif
