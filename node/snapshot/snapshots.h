/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects Raft snapshot transfer to the rest of the node. The sender (sender.h) serves members
 * that lag too far, and the receiver (receiver.h) fetches a snapshot when this node does.
 */
#ifndef SR_NODE_SNAPSHOT_SNAPSHOTS_H
#define SR_NODE_SNAPSHOT_SNAPSHOTS_H

#include "node/consensus/consensus.h"
#include "node/datadir/datadir.h"
#include "node/snapshot/receiver.h"
#include "node/snapshot/sender.h"

struct sr_snapshots;

struct sr_snapshots_options {
    const struct sr_config *config;
    const struct sr_datadir *dir;
    struct sr_tls_files tls; /* of the peer port */
    struct sr_store *store;
    uint32_t feature_level;
    /* The node must restart, which installs the snapshot. Called on the receiver's thread. */
    void (*on_complete)(void *arg);
    void *arg;
};

/* Starts the snapshot sender and receiver. Call it before consensus starts. All pointers are
 * borrowed. */
struct sr_snapshots *sr_snapshots_start(const struct sr_snapshots_options *options);
/* Enables fetching. Call it once consensus runs. Until then nothing is fetched. */
void sr_snapshots_set_consensus(struct sr_snapshots *snapshots, struct sr_consensus *consensus);
/* Stops fetching. Call it before consensus stops. This function and sr_snapshots_free accept
 * NULL. */
void sr_snapshots_stop_fetching(struct sr_snapshots *snapshots);
/* Frees @snapshots. Call it after consensus has stopped, and before the store is closed. */
void sr_snapshots_free(struct sr_snapshots *snapshots);

/* Serves a snapshot request from @member. Call it on the thread of @bulk. */
void sr_snapshots_serve(struct sr_snapshots *snapshots, struct sr_bulk *bulk, uint64_t member);
/* The leader, @member, reports that this node needs a snapshot. Call it on the consensus loop, from
 * on_snapshot_needed. */
void sr_snapshots_request(struct sr_snapshots *snapshots, uint64_t member);

const struct sr_snapshot_sender_metrics *
sr_snapshots_sender_metrics(const struct sr_snapshots *snapshots);
const struct sr_snapshot_receiver_metrics *
sr_snapshots_receiver_metrics(const struct sr_snapshots *snapshots);

/* Applies the rate of @config. Thread-safe. */
void sr_snapshots_configure(struct sr_snapshots *snapshots, const struct sr_config *config);

#endif
