/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and stops the snapshot sender and receiver, and implements their callbacks. The receiver
 * is created only once consensus runs, since that provides the members' addresses.
 */
#include "node/snapshot/snapshots.h"

#include "base/alloc.h"
#include "base/check.h"
#include "node/datadir/install.h"

struct sr_snapshots {
    struct sr_snapshots_options options;
    _Atomic(struct sr_consensus *) consensus;
    struct sr_snapshot_sender *sender;
    _Atomic(struct sr_snapshot_receiver *) receiver; /* NULL: there is no consensus yet */
};

/* ---- Callbacks ---- */

static void on_progress(void *arg, uint64_t member, uint64_t bytes, uint64_t total)
{
    struct sr_snapshots *snapshots = arg;
    struct sr_consensus *consensus = atomic_load(&snapshots->consensus);
    if (consensus != NULL) {
        sr_consensus_snapshot_progress(consensus, member, bytes, total);
    }
}

static int stage(void *arg, char ret_path[PATH_MAX], struct sr_err *err)
{
    const struct sr_snapshots *snapshots = arg;
    return sr_incoming_open(snapshots->options.dir, ret_path, err);
}

static int complete(void *arg, struct sr_err *err)
{
    const struct sr_snapshots *snapshots = arg;
    return sr_incoming_complete(snapshots->options.dir, err);
}

static int discard(void *arg, struct sr_err *err)
{
    const struct sr_snapshots *snapshots = arg;
    return sr_incoming_discard(snapshots->options.dir, err);
}

static bool find_source(void *arg, uint64_t member, struct sr_snapshot_source *ret_source)
{
    struct sr_snapshots *snapshots = arg;
    const struct sr_peers *peers = sr_consensus_peers(atomic_load(&snapshots->consensus));
    return sr_peers_locate(peers, member, ret_source->name, ret_source->address);
}

static void on_complete(void *arg)
{
    const struct sr_snapshots *snapshots = arg;
    snapshots->options.on_complete(snapshots->options.arg);
}

/* ---- Start and stop ---- */

struct sr_snapshots *sr_snapshots_start(const struct sr_snapshots_options *options)
{
    struct sr_snapshots *snapshots = sr_zalloc(sizeof(*snapshots));
    snapshots->options = *options;
    struct sr_snapshot_sender_options sender = {
        .store = options->store,
        .bytes_per_second = options->config->raft.snapshot_bytes_per_second,
        .on_progress = on_progress,
        .arg = snapshots,
    };
    snapshots->sender = sr_snapshot_sender_start(&sender);
    return snapshots;
}

void sr_snapshots_set_consensus(struct sr_snapshots *snapshots, struct sr_consensus *consensus)
{
    sr_check(atomic_load(&snapshots->receiver) == NULL); /* only once */
    const struct sr_config *config = snapshots->options.config;
    const struct sr_datadir *dir = snapshots->options.dir;
    struct sr_snapshot_receiver_options receiver = {
        .cluster_id = dir->cluster_id,
        .current_cluster_id = dir->current_cluster_id,
        .member_id = dir->member_id,
        .keyring = dir->keyring,
        .store = snapshots->options.store,
        .map_bytes = config->unstable.max_db_bytes,
        .disk_reserve_bytes = config->storage.disk_reserve_bytes,
        .feature_level = snapshots->options.feature_level,
        .tls = &snapshots->options.tls,
        .stage = stage,
        .complete = complete,
        .discard = discard,
        .find = find_source,
        .on_complete = on_complete,
        .arg = snapshots,
    };
    atomic_store(&snapshots->consensus, consensus);
    atomic_store(&snapshots->receiver, sr_snapshot_receiver_start(&receiver));
}

void sr_snapshots_stop_fetching(struct sr_snapshots *snapshots)
{
    if (snapshots != NULL) {
        sr_snapshot_receiver_stop(atomic_load(&snapshots->receiver));
    }
}

void sr_snapshots_free(struct sr_snapshots *snapshots)
{
    if (snapshots == NULL) {
        return;
    }
    sr_snapshot_receiver_free(atomic_load(&snapshots->receiver));
    sr_snapshot_sender_stop(snapshots->sender);
    sr_free(snapshots);
}

/* ---- Use ---- */

void sr_snapshots_serve(struct sr_snapshots *snapshots, struct sr_bulk *bulk, uint64_t member)
{
    sr_snapshot_sender_serve(snapshots->sender, bulk, member);
}

void sr_snapshots_request(struct sr_snapshots *snapshots, uint64_t member)
{
    struct sr_snapshot_receiver *receiver = atomic_load(&snapshots->receiver);
    if (receiver != NULL) {
        sr_snapshot_receiver_request(receiver, member);
    }
}

const struct sr_snapshot_sender_metrics *
sr_snapshots_sender_metrics(const struct sr_snapshots *snapshots)
{
    return sr_snapshot_sender_metrics(snapshots->sender);
}

const struct sr_snapshot_receiver_metrics *
sr_snapshots_receiver_metrics(const struct sr_snapshots *snapshots)
{
    return sr_snapshot_receiver_metrics(atomic_load(&snapshots->receiver));
}

void sr_snapshots_configure(struct sr_snapshots *snapshots, const struct sr_config *config)
{
    sr_snapshot_sender_set_rate(snapshots->sender, config->raft.snapshot_bytes_per_second);
}
