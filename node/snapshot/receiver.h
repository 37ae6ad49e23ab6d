/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches a snapshot from the leader when the leader's log no longer has the entries that this node
 * needs. One thread does this, one snapshot at a time:
 *
 *   (idle) ──needed──► connect ──► stage chunk by chunk ──► read back, verify, sync ──► complete
 *              ▲           │ disconnected, rejected, no space: keep what is durable, and back off
 *              └───────────┘
 *
 * After a lost connection or a crash, the receiver resumes if the sender still has that snapshot
 * open, and otherwise starts over. Once everything is staged, no sender is needed: after a crash it
 * only verifies everything again. When the snapshot is complete, the node must restart, since only
 * startup installs it (node/datadir/install.h).
 *
 * Staged data is discarded after a minute without a request, also if an earlier process left it.
 * By then the sender has closed its snapshot, and the data may contain keys that must be erased.
 */
#ifndef SR_NODE_SNAPSHOT_RECEIVER_H
#define SR_NODE_SNAPSHOT_RECEIVER_H

#include <limits.h>
#include <stdbool.h>

#include "base/metrics.h"
#include "node/net/tls.h"
#include "storage/encryption/keyring.h"
#include "storage/mvcc/store.h"

struct sr_snapshot_receiver;

/* The name and address of a member. */
struct sr_snapshot_source {
    char name[256];
    char address[272];
};

struct sr_snapshot_receiver_options {
    uint64_t cluster_id;         /* of the state */
    uint64_t current_cluster_id; /* of the peers */
    uint64_t member_id;
    const struct sr_keyring *keyring; /* encrypts the staged data */
    struct sr_store *store;           /* this node's state: a snapshot must be ahead of it */
    size_t map_bytes;                 /* this and the next as for the store */
    uint64_t disk_reserve_bytes;
    size_t staged_entries_max; /* see struct sr_snapshot_writer_options; 0: its default */
    unsigned keep_ms;          /* how long to keep staged data without a request; 0: a minute */
    uint32_t feature_level;
    const struct sr_tls_files *tls; /* lives as long as the receiver */
    /* The staging directory; see node/datadir/install.h. Called on the receiver's thread. */
    int (*stage)(void *arg, char ret_path[PATH_MAX], struct sr_err *err); /* SR_EXISTS: complete */
    int (*complete)(void *arg, struct sr_err *err);
    int (*discard)(void *arg, struct sr_err *err);
    /* Looks up @member's address. False: unknown. Called on the receiver's thread. */
    bool (*find)(void *arg, uint64_t member, struct sr_snapshot_source *ret_source);
    /* A complete snapshot waits: restart the node. Called once, on the receiver's thread. */
    void (*on_complete)(void *arg);
    void *arg;
};

struct sr_snapshot_receiver_metrics {
    struct sr_gauge receiving;      /* 1 while one is being fetched */
    struct sr_gauge progress_bytes; /* how much of it is here */
    struct sr_gauge size_bytes;     /* its approximate size; 0: none */
    struct sr_counter received_bytes;
    struct sr_counter snapshots_received; /* complete and verified */
    struct sr_counter failures;           /* failed attempts */
};

struct sr_snapshot_receiver *
sr_snapshot_receiver_start(const struct sr_snapshot_receiver_options *options);
/* Stops the receiver's thread. Blocks until the current chunk is done, or until an entire snapshot
 * has been verified. Later calls of sr_snapshot_receiver_request do nothing. This function and
 * sr_snapshot_receiver_free accept NULL. */
void sr_snapshot_receiver_stop(struct sr_snapshot_receiver *receiver);
void sr_snapshot_receiver_free(struct sr_snapshot_receiver *receiver); /* stops it first */

/* Requests a snapshot. Call this each time the leader, @member, reports that this node needs a
 * snapshot. A few seconds after the last call, the receiver starts no new attempt. Thread-safe, and
 * does not block. */
void sr_snapshot_receiver_request(struct sr_snapshot_receiver *receiver, uint64_t member);

const struct sr_snapshot_receiver_metrics *
sr_snapshot_receiver_metrics(const struct sr_snapshot_receiver *receiver);

#endif
