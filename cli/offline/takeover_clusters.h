/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges what the backup targets show of each cluster, for a takeover: a restore or a recovery,
 * which replaces them all by a cluster of a higher generation (takeover.h).
 *
 * The cluster that it starts from, the parent, is not always the last that has run. Another may
 * have been created since, or an earlier one may have rejected the parent's signature and kept
 * running. The operator must accept the loss of such a cluster's writes. A cluster may not have
 * reached every target, so the evidence of all is combined. None of it is verified, so an entry
 * only shows where to look: the takeover checks the signer of a cluster's backups before it uses
 * them. Nothing here does I/O.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_CLUSTERS_H
#define SR_CLI_OFFLINE_TAKEOVER_CLUSTERS_H

#include "storage/backup/takeover/heartbeat.h"

struct takeover_cluster {
    Strongroom__Generation generation;
    /* It has stored a heartbeat or a backup, or a target shows it as the current cluster. A restore
     * is announced before its node starts, so a cluster can exist without ever having had a
     * write. */
    bool has_served;
    /* Its last sign of life at any target; zero: none. It shows until when the cluster ran, which
     * keys can stop it, and whether it has ignored a higher generation. */
    struct sr_heartbeat heartbeat;
};

/* One entry for each generation that a target announces or the parent's disks name, in the order in
 * which they were found. Each target adds at most SR_ANNOUNCED_MAX. Zero it first, and close it. */
struct takeover_clusters {
    struct takeover_cluster *list;
    size_t count;
};

/* Adds @found, or merges it into the entry of the same generation. That entry gets the later
 * heartbeat, and has served if either has. Invalidates pointers to entries. The same cluster ID is
 * not enough for a merge, or a forged name could give a later cluster a low generation, and so hide
 * it. */
void takeover_clusters_add(struct takeover_clusters *clusters,
                           const struct takeover_cluster *found);
/* Returns the entry with the latest heartbeat of @cluster_id, or NULL if none has that ID. Forged
 * names can give one ID several entries, and the latest heartbeat has the keys that can stop the
 * cluster now. */
const struct takeover_cluster *takeover_clusters_find(const struct takeover_clusters *clusters,
                                                      uint64_t cluster_id);
void takeover_clusters_close(struct takeover_clusters *clusters);

/* Whether @cluster is another one than @parent, and is announced with a higher generation. The
 * takeover reads the changes of access of such a cluster. Erasures wait for its wipe even if it has
 * never served, because its disk has the keys of the records. */
bool takeover_cluster_is_later(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent);
/* Whether @cluster has served since @parent was created, and so may have changes that it lacks. Its
 * writes are a loss. Unlike a later cluster, a rival can have a lower generation, if it has ignored
 * that of @parent. */
bool takeover_cluster_is_rival(const struct takeover_cluster *cluster,
                               const Strongroom__Generation *parent);

#endif
