/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends snapshots of this node's state to members that lag too far. Each transfer runs on the
 * thread of its bulk connection (node/peer/bulk.h). When a connection is lost, the snapshot stays
 * open for a minute, so that the member can resume.
 */
#ifndef SR_NODE_SNAPSHOT_SENDER_H
#define SR_NODE_SNAPSHOT_SENDER_H

#include "base/metrics.h"
#include "node/peer/bulk.h"
#include "storage/snapshot/snapshot.h"

struct sr_snapshot_sender;

struct sr_snapshot_sender_options {
    struct sr_store *store;
    uint64_t bytes_per_second; /* at most, of all transfers together; 0: no fixed limit */
    unsigned keep_ms;          /* how long to keep the snapshot of a broken transfer; 0: a minute */
    /* @bytes of about @total were sent to @member. In the last call for a transfer, they are equal,
     * and 0 if it has failed. Any thread. */
    void (*on_progress)(void *arg, uint64_t member, uint64_t bytes, uint64_t total);
    void *arg;
};

struct sr_snapshot_sender_metrics {
    struct sr_gauge sending; /* transfers under way */
    struct sr_counter sent_bytes;
    struct sr_counter snapshots_sent; /* completely */
    struct sr_counter failures;       /* failed transfers */
};

/* Also starts a thread that closes abandoned snapshots. */
struct sr_snapshot_sender *
sr_snapshot_sender_start(const struct sr_snapshot_sender_options *options);
/* Stops the sender. Call it after all bulk connections have closed. Accepts NULL. */
void sr_snapshot_sender_stop(struct sr_snapshot_sender *sender);

/* Serves the request of @member, the peer of @bulk. Call it on the thread of @bulk. */
void sr_snapshot_sender_serve(struct sr_snapshot_sender *sender, struct sr_bulk *bulk,
                              uint64_t member);

const struct sr_snapshot_sender_metrics *
sr_snapshot_sender_metrics(const struct sr_snapshot_sender *sender);

/* Returns the rate for the configured @bytes_per_second and the @load of sr_loop_load. */
uint64_t sr_snapshot_rate(uint64_t bytes_per_second, unsigned load);

/* Change the limit, also of transfers that run. Any thread. */
void sr_snapshot_sender_set_rate(struct sr_snapshot_sender *sender, uint64_t bytes_per_second);

#endif
