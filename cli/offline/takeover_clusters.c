/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects what the backup targets show of each cluster, for a takeover: a restore or a recovery,
 * which replaces them all. The cluster that it starts from, the parent, is not always the last that
 * has run. The takeover must read the changes of access of the later ones, and list their writes as
 * a loss.
 *
 * Clusters are ordered by their generations. A running cluster keeps storing heartbeats at its
 * targets, and its last one stays there. A target can have been unreachable for some time, so each
 * has only a part of the evidence. The list has one entry for each generation, which merges that of
 * all targets.
 *
 * Generations come from the names of objects, which any writer of a target can forge. So no entry
 * ever replaces another, not even one with the same cluster ID. Otherwise a forged name could give
 * a later cluster a low generation, and the takeover would skip its changes without listing a loss.
 */
#include "cli/offline/takeover_clusters.h"

#include "base/alloc.h"

/* Returns clusters->count if there is no such entry. */
static size_t position_of(const struct takeover_clusters *clusters,
                          const Strongroom__Generation *generation)
{
    size_t at = 0;
    while (at < clusters->count &&
           !sr_generation_equals(&clusters->list[at].generation, generation)) {
        at++;
    }
    return at;
}

void takeover_clusters_add(struct takeover_clusters *clusters, const struct takeover_cluster *found)
{
    size_t at = position_of(clusters, &found->generation);
    if (at < clusters->count) {
        struct takeover_cluster *known = &clusters->list[at];
        /* One target that shows it is enough, since the cluster may never have reached the
         * others. */
        known->has_served |= found->has_served;
        /* The latest heartbeat has the keys that can stop the cluster now. Both times are by that
         * cluster's own clocks. */
        if (found->heartbeat.time_ms > known->heartbeat.time_ms) {
            known->heartbeat = found->heartbeat;
        }
    } else {
        /* A target adds at most SR_ANNOUNCED_MAX, which bounds the list despite forged names. */
        clusters->list = sr_realloc(clusters->list, (clusters->count + 1) * sizeof(*found));
        clusters->list[clusters->count++] = *found;
    }
}

/* Forged names can give one ID several entries. The caller needs the keys that can stop the cluster
 * now, so the entry with the latest heartbeat is returned. */
const struct takeover_cluster *takeover_clusters_find(const struct takeover_clusters *clusters,
                                                      uint64_t cluster_id)
{
    const struct takeover_cluster *latest = NULL;
    for (size_t i = 0; i < clusters->count; i++) {
        const struct takeover_cluster *cluster = &clusters->list[i];
        if (cluster->generation.cluster_id == cluster_id &&
            (latest == NULL || cluster->heartbeat.time_ms > latest->heartbeat.time_ms)) {
            latest = cluster;
        }
    }
    return latest;
}

void takeover_clusters_close(struct takeover_clusters *clusters)
{
    sr_free(clusters->list);
    *clusters = (struct takeover_clusters){0};
}

/* The parent's generation is known from its own state, so any other with its ID is forged. A later
 * cluster counts even if no target shows that it has served, because its disk has the keys of the
 * records, and erasures must wait for its wipe. */
bool takeover_cluster_is_later(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent)
{
    return cluster->generation.cluster_id != parent->cluster_id &&
           sr_generation_is_higher(&cluster->generation, parent);
}

/* A rival is another cluster that has served since the parent was created. The parent's own later
 * writes are listed separately. */
bool takeover_cluster_is_rival(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent)
{
    if (cluster->generation.cluster_id == parent->cluster_id) {
        return false;
    }
    if (sr_generation_is_higher(&cluster->generation, parent)) {
        /* A restore is announced before its node starts. If it never did, it has no writes to
         * lose. */
        return cluster->has_served;
    }
    /* A lower cluster should have stopped for the parent. If it could not verify the parent's
     * signature, it has kept running, and its heartbeat names the generation that it has ignored.
     * Only an exact match counts. Anything else can be a forgery with any number, which must not
     * make a loss of every later takeover. */
    return sr_generation_equals(&cluster->heartbeat.ignored, parent);
}
