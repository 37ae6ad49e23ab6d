/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one entry for each cluster, with the latest evidence from any target.
 */
#include "client/cli/offline/takeover_clusters.h"

static size_t position_of(const struct takeover_clusters *clusters, uint64_t cluster_id)
{
    size_t at = 0;
    while (at < clusters->count && clusters->list[at].generation.cluster_id != cluster_id) {
        at++;
    }
    return at;
}

static void replace_lowest(struct takeover_clusters *clusters, const struct takeover_cluster *found)
{
    struct takeover_cluster *lowest = &clusters->list[0];
    for (size_t i = 1; i < clusters->count; i++) {
        struct takeover_cluster *other = &clusters->list[i];
        lowest = sr_generation_is_higher(&lowest->generation, &other->generation) ? other : lowest;
    }
    if (sr_generation_is_higher(&found->generation, &lowest->generation)) {
        *lowest = *found;
    }
}

void takeover_clusters_add(struct takeover_clusters *clusters, const struct takeover_cluster *found)
{
    size_t at = position_of(clusters, found->generation.cluster_id);
    if (at < clusters->count) {
        struct takeover_cluster *known = &clusters->list[at];
        known->has_served |= found->has_served;
        if (found->heartbeat.time_ms > known->heartbeat.time_ms) {
            known->heartbeat = found->heartbeat;
        }
    } else if (clusters->count < SR_ABANDONED_CLUSTERS_MAX) {
        clusters->list[clusters->count++] = *found;
    } else {
        replace_lowest(clusters, found);
    }
}

const struct takeover_cluster *takeover_clusters_find(const struct takeover_clusters *clusters,
                                                      uint64_t cluster_id)
{
    size_t at = position_of(clusters, cluster_id);
    return at < clusters->count ? &clusters->list[at] : NULL;
}

bool takeover_cluster_is_rival(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent)
{
    if (cluster->generation.cluster_id == parent->cluster_id) {
        return false;
    }
    if (sr_generation_is_higher(&cluster->generation, parent)) {
        return cluster->has_served;
    }
    /* What it has ignored can be a forgery with any number. That shows nothing about the parent,
     * and must not make a loss of every later takeover. */
    return sr_generation_equals(&cluster->heartbeat.ignored, parent);
}
