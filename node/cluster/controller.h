/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs each node's cluster maintenance:
 *
 *   bootstrap      the first leader stores the initial members in the membership
 *   publishing     each node keeps its zone, region, URLs, and feature level in the membership
 *   backup secret  generated, and rotated after a member is removed (backup_secret.h)
 *   disk space     each node raises and clears its own NOSPACE alarm
 *   consistency    the leader compares the members' state hashes at one index, and raises the
 *                  CORRUPT alarm for members that differ from the majority
 *   compaction     the leader compacts expired history (history.h)
 *   preference     the leader transfers leadership to a healthy voter in a preferred zone
 *   quarantine     a node with a CORRUPT alarm logs why it is not serving, and avoids leadership
 *
 * The controller accesses the node through a function table, so tests can control time and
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

/* What a node has space for: puts and audited reads, only those reads, or neither. */
enum sr_disk_state { SR_SPACE_FOR_PUTS, SR_SPACE_FOR_READS, SR_SPACE_NONE };

struct sr_controller_env {
    bool (*is_leader)(void *arg);
    /* The feature level in the last hello from @member; 0: none received yet. */
    unsigned (*feature_level_of)(void *arg, uint64_t member);
    /* The incarnation of @member's data directory; 0: unknown. */
    uint64_t (*incarnation_of)(void *arg, uint64_t member);
    /* See struct sr_api_env. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* These propose a command and wait for its result. */
    enum sr_api_error (*change)(void *arg, const Strongroom__ClusterChange *change);
    enum sr_api_error (*backup)(void *arg, const Strongroom__BackupChange *change);
    enum sr_api_error (*compact)(void *arg, int64_t revision);
    /* Sends a consistency check hash to the leader, which may be this node. */
    void (*report)(void *arg, const struct sr_store_check *check);
    /* Returns the latest report of each member. */
    size_t (*reports)(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX]);
    void (*move_leader)(void *arg, uint64_t member);
    enum sr_disk_state (*space)(void *arg);
    void *arg;
};

struct sr_controller_options {
    uint64_t self;
    /* The members in the configuration file, sorted by ID, each with its name, zone, region, role,
     * address, and client URLs. Borrowed. */
    const Strongroom__Membership *initial_members;
    struct sr_store *store;
    unsigned feature_level; /* of this node */
    uint64_t incarnation;   /* of its data directory */
    bool backup;            /* backups are configured: this node may create the backup catalog */
    unsigned check_interval_ms;
    uint64_t history_retention_ms; /* these two as in struct sr_compactor */
    uint64_t history_retention_revisions;
    const char *const *preferred_zones; /* borrowed */
    size_t preferred_zone_count;
    struct sr_controller_env env;
};

struct sr_controller;

struct sr_controller *sr_controller_new(const struct sr_controller_options *options);
/* Replaces the options. Call on the thread that runs the rounds. */
void sr_controller_configure(struct sr_controller *controller,
                             const struct sr_controller_options *options);
void sr_controller_free(struct sr_controller *controller); /* accepts NULL */

/* These two may block for as long as env.change does. Call them from one thread. */

/* Performs the bootstrap, publishing, and the work on the backup secret, raises the NOSPACE alarm,
 * and notes a quarantine. Call it before each round, whenever the leader or a system record has
 * changed, and when the store runs out of space. Returns whether the membership existed when it
 * started. */
bool sr_controller_react(struct sr_controller *controller);
/* Runs one round of the remaining work. Call it once a second. */
void sr_controller_tick(struct sr_controller *controller);

/* The cluster's feature level, which is the lowest of its members; 0: not all have been seen yet.
 * Any thread. */
unsigned sr_controller_feature_level(const struct sr_controller *controller);

/* Events that this node counted as the leader. */
struct sr_controller_counts {
    uint64_t checks;       /* passed, with matching states on a majority */
    uint64_t diverged;     /* members found to have diverged */
    uint64_t inconclusive; /* checks in which no state had a majority */
    bool is_inconclusive;  /* so was the last one, and this node is still the leader */
    uint64_t transfers;    /* leadership transfers to a preferred zone */
};
/* Copies the controller's counters. Any thread. */
void sr_controller_counts(const struct sr_controller *controller, struct sr_controller_counts *ret);

#endif
