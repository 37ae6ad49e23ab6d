/* SPDX-License-Identifier: Apache-2.0
 *
 * What each node does for its cluster, once a second:
 *
 *   bootstrap     the first leader puts the initial members into the cluster record, once all of
 *                 them are known to understand a record
 *   publishing    each node keeps its own zone, client URLs and feature level in the record
 *   sealing       the leader draws the secret that seals and signs backups (backup_secret.h)
 *   disk space    each node raises the alarm NOSPACE for itself, and clears it
 *   replica check the leader has all members note their state hash at the same index, and compares.
 *                 It raises the alarm CORRUPT against members that differ from more than half
 *   compaction    the leader compacts the history that has expired (history.h)
 *   preference    a leader makes way for a healthy voter in a preferred zone
 *   quarantine    a node with that alarm against it logs why it does not serve, and does not lead
 *
 * A table of functions provides what the controller needs of the node. So tests control time and
 * consensus.
 */
#ifndef SR_NODE_CLUSTER_CONTROLLER_H
#define SR_NODE_CLUSTER_CONTROLLER_H

#include "node/cluster/consistency_compare.h"
#include "node/cluster/zones.h"
#include "node/consensus/core/progress.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "storage/state/cluster/cluster.h"

struct sr_controller_env {
    uint64_t (*now_ms)(void *arg); /* monotonic, above 0 */
    bool (*is_leader)(void *arg);
    /* The feature level that the last hello of @member named; 0: there was none yet. */
    unsigned (*feature_level_of)(void *arg, uint64_t member);
    /* The incarnation of @member's data directory; 0: not known yet. */
    uint64_t (*incarnation_of)(void *arg, uint64_t member);
    /* See struct sr_api_env. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* Propose and wait for the outcome. */
    enum sr_api_error (*change)(void *arg, const Strongroom__ClusterChange *change);
    enum sr_api_error (*backup)(void *arg, const Strongroom__BackupChange *change);
    enum sr_api_error (*compact)(void *arg, int64_t revision);
    enum sr_api_error (*sample)(void *arg, int64_t revision, uint64_t time_ms);
    /* Report a replica check to the leader, which may be this node. */
    void (*report)(void *arg, const struct sr_store_check *check);
    /* The newest report of each member. */
    size_t (*reports)(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX]);
    void (*move_leader)(void *arg, uint64_t member);
    /* Whether this node's disk has no room for writes. */
    bool (*is_disk_full)(void *arg);
    void *arg;
};

struct sr_controller_options {
    uint64_t self;
    /* The members of the configuration file, sorted by id. Each has name, zone, address and client
     * URLs. Borrowed. */
    const Strongroom__Membership *initial_members;
    struct sr_store *store;
    unsigned feature_level; /* of this node */
    uint64_t incarnation;   /* of its data directory */
    bool backup;            /* backups are configured: this node may create the backup catalogue */
    unsigned check_interval_ms;
    uint64_t history_retention_ms; /* these two as in struct sr_compactor */
    uint64_t history_retention_revisions;
    const char *const *preferred_zones; /* borrowed */
    size_t preferred_zone_count;
    struct sr_controller_env env;
};

struct sr_controller;

struct sr_controller *sr_controller_new(const struct sr_controller_options *options);
/* Go on with other options. On the thread of the rounds. */
void sr_controller_configure(struct sr_controller *controller,
                             const struct sr_controller_options *options);
void sr_controller_free(struct sr_controller *controller); /* NULL is fine */

/* One round of all that. It may block for as long as env.change does. Call it from one thread.
 * Returns whether there was a cluster record when the round began. */
bool sr_controller_tick(struct sr_controller *controller);

/* The cluster's feature level, which is the lowest of its members; 0: not all have been seen yet.
 * Any thread. */
unsigned sr_controller_feature_level(const struct sr_controller *controller);

/* What this node has counted while it led. */
struct sr_controller_counts {
    uint64_t checks;       /* with equal states on more than half of the members */
    uint64_t diverged;     /* members found to differ */
    uint64_t inconclusive; /* with different states, and no majority for any */
    uint64_t transfers;    /* leadership transfers to a preferred zone */
};
/* Any thread. */
void sr_controller_counts(const struct sr_controller *controller, struct sr_controller_counts *ret);

#endif
