/* SPDX-License-Identifier: Apache-2.0
 *
 * Stops consensus when the cluster has a successor (decisions 0119 and 0200). Before it exits, the
 * node notifies its peers, so that one member's contact with the successor stops all that it can
 * reach.
 *
 * A *successor* is a cluster that has taken over through a restore, a recovery, or a promotion of
 * standbys. It has a higher *generation*, and its *lineage* is the signed evidence. If this cluster
 * continued, both would accept writes. The evidence comes from a peer, on the consensus loop, or
 * from a backup target, on another thread.
 */
#include <inttypes.h>

#include "node/consensus/loop.h"
#include "node/peer/frame.h"
#include "proto/generation.h"
#include "proto/lineage.h"

/* Filters out what cannot be a successor: a malformed lineage, one without a takeover (generation
 * 0), and this cluster's own. Only on_successor knows the generation of this cluster, and so
 * whether the other one is higher. */
static bool is_of_another_cluster(const struct sr_consensus *consensus,
                                  const Strongroom__Lineage *lineage)
{
    if (!sr_lineage_is_valid(lineage)) {
        return false;
    }
    Strongroom__Generation generation = sr_generation_of_lineage(lineage);
    return generation.number != 0 && generation.cluster_id != consensus->options.cluster_id;
}

/* Uses the links directly, because a failed core sends nothing. Delivery is not confirmed: a peer
 * that misses this learns of the successor from a target or a later contact. */
static void notify_peers(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    /* The envelope needs a pointer that is not const. */
    Strongroom__Lineage copy = *lineage;
    Strongroom__Envelope envelope = SR_ENVELOPE(SUPERSEDED, superseded, &copy);
    for (size_t i = 0; i < consensus->membership.link_count; i++) {
        uint64_t id = consensus->membership.links[i].id;
        if (id != consensus->options.self) {
            (void)sr_peers_send(consensus->peers, id, &envelope, NULL, 0);
        }
    }
    /* After a failure, the loop no longer flushes the links. */
    sr_peers_flush(consensus->peers);
}

void sr_consensus_successor_received(void *arg, uint64_t member, const Strongroom__Lineage *lineage)
{
    struct sr_consensus *consensus = arg;
    struct sr_err err;
    /* A node that has failed does not notify again, so the message cannot circulate. The links are
     * gone during a shutdown. on_successor verifies the evidence, or any member could stop the
     * cluster. It also keeps the lineage, which the main thread stores so that a restart does not
     * resume this cluster. */
    if (atomic_load(&consensus->failed) || consensus->peers == NULL ||
        !is_of_another_cluster(consensus, lineage) ||
        !consensus->options.on_successor(consensus->options.arg, member, lineage)) {
        return;
    }
    sr_err_set(&err, SR_SUPERSEDED, "superseded by cluster %016" PRIx64,
               sr_generation_of_lineage(lineage).cluster_id);
    /* Failing the core, and not only the loop, keeps it from sending or writing anything in the
     * rest of this iteration. */
    sr_core_fail(consensus->core, &err);
    notify_peers(consensus, lineage);
}

void sr_consensus_supersede(struct sr_consensus *consensus, const Strongroom__Lineage *lineage)
{
    if (is_of_another_cluster(consensus, lineage)) {
        /* Only the loop may use the core and the links, so leave it a copy. The exchange gives each
         * copy one owner, and frees one that the loop has not taken. Losing that one is harmless,
         * because the caller has verified both, and either stops the node. */
        sr_lineage_free(atomic_exchange(&consensus->successor, sr_lineage_copy(lineage)));
        sr_consensus_wake(consensus);
    }
}

void sr_consensus_successor_take(struct sr_consensus *consensus)
{
    /* This runs at every wakeup, so a plain load precedes the more expensive exchange. */
    Strongroom__Lineage *lineage = atomic_load(&consensus->successor) == NULL
                                       ? NULL
                                       : atomic_exchange(&consensus->successor, NULL);
    if (lineage != NULL) {
        /* Member 0 means that no member has reported the lineage, so none counts as confirming
         * it. */
        sr_consensus_successor_received(consensus, 0, lineage);
        sr_lineage_free(lineage);
    }
}
