/* SPDX-License-Identifier: Apache-2.0
 *
 * Stops consensus when the cluster has a successor (decisions 0119 and 0200). The node first
 * notifies its peers, so that one member's contact with the successor stops all that it can reach.
 */
#include <inttypes.h>

#include "node/consensus/loop.h"
#include "node/peer/frame.h"
#include "proto/generation.h"
#include "proto/lineage.h"

/* Only on_successor knows the generation of this cluster, and so whether the other one is higher.
 */
static bool is_of_another_cluster(const struct sr_consensus *consensus,
                                  const Strongroom__Lineage *lineage)
{
    if (!sr_lineage_is_valid(lineage)) {
        return false;
    }
    Strongroom__Generation generation = sr_generation_of_lineage(lineage);
    return generation.number != 0 && generation.cluster_id != consensus->options.cluster_id;
}

static void notify_peers(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    Strongroom__Lineage copy = *lineage;
    Strongroom__Envelope envelope = SR_ENVELOPE(SUPERSEDED, superseded, &copy);
    for (size_t i = 0; i < consensus->membership.link_count; i++) {
        uint64_t id = consensus->membership.links[i].id;
        if (id != consensus->options.self) {
            (void)sr_peers_send(consensus->peers, id, &envelope, NULL, 0);
        }
    }
    sr_peers_flush(consensus->peers);
}

void sr_consensus_successor_received(void *arg, uint64_t member, const Strongroom__Lineage *lineage)
{
    struct sr_consensus *consensus = arg;
    struct sr_err err;
    if (atomic_load(&consensus->failed) || consensus->peers == NULL ||
        !is_of_another_cluster(consensus, lineage) ||
        !consensus->options.on_successor(consensus->options.arg, member, lineage)) {
        return;
    }
    sr_err_set(&err, SR_SUPERSEDED, "superseded by cluster %016" PRIx64,
               sr_generation_of_lineage(lineage).cluster_id);
    sr_core_fail(consensus->core, &err);
    notify_peers(consensus, lineage);
}

void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    if (is_of_another_cluster(consensus, lineage)) {
        sr_lineage_free(atomic_exchange(&consensus->successor, sr_lineage_copy(lineage)));
        sr_consensus_wake(consensus);
    }
}

void sr_consensus_successor_take(struct sr_consensus *consensus)
{
    Strongroom__Lineage *lineage = atomic_load(&consensus->successor) == NULL
                                       ? NULL
                                       : atomic_exchange(&consensus->successor, NULL);
    if (lineage != NULL) {
        sr_consensus_successor_received(consensus, 0, lineage);
        sr_lineage_free(lineage);
    }
}
