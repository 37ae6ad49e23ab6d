/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the resources of the node that the client API uses.
 *
 * The API is in a lower layer than the code that assembles a node, and tests and the simulator run
 * it without one. So it reaches other components through the callbacks here, which all get
 * sr_api_env.arg. Types that belong to features are only declared, so that the core depends on none
 * of them (decision 0094).
 */
#ifndef SR_NODE_API_CORE_ENV_H
#define SR_NODE_API_CORE_ENV_H

#include "node/consensus/consensus.h"
#include "node/consensus/core/progress.h"
#include "proto/promotion.pb-c.h"
#include "storage/mvcc/store.h"

struct Strongroom__V1__Finding;
struct sr_arena;
struct sr_backup_scheduler_view;
struct sr_config;
struct sr_config_changes;
struct sr_failover_call;
struct sr_failover_read_call;
struct sr_policy;
struct sr_rpc_page;
struct sr_slow_log;

/* An environment is shared by all client loops, and must outlive them. It is immutable, so they
 * read it without a lock. Callbacks are thread-safe. One that blocks must run on a worker
 * (worker.h), because it would stall every connection of a loop. */
struct sr_api_env {
    uint64_t cluster_id;
    /* The promotions of standbys that led to that cluster; may be NULL. The node serves no records
     * until it has applied the last one. Until then, its state is the old cluster's, and a watch
     * would continue across the lost writes. */
    const Strongroom__Lineage *lineage;
    uint64_t member_id;
    const struct sr_config *config;
    /* The initial members, sorted by ID. The current ones are in the store's membership. The API
     * uses these until the store has one. */
    const struct sr_initial_member *members;
    size_t member_count;
    struct sr_store *store;
    struct sr_consensus *consensus;
    /* How long a suspended call waits for its result, which may never arrive without a quorum. */
    unsigned request_timeout_ms;
    /* Calls that take this long go to slow_log. With 0, none does, and the next two may be NULL. */
    unsigned slow_call_threshold_ms;
    struct sr_slow_log *slow_log;
    /* Those of consensus. If they are set, consensus writes to the slots of pending calls, and so
     * must stop before the API is freed. */
    const struct sr_wait_clocks *wait_clocks;
    /* The policy that the node follows, which is the initial one until the state has one. It can
     * lag behind the state by one round of the controller, so administrators and login rules come
     * from api_policy. */
    const struct sr_policy *policy;
    /* This node is not an initial member. The initial policy in its configuration may differ from
     * the cluster's, so it never authorizes a call. */
    bool has_joined;
    /* Hashes and checks passwords on other threads, because that is too slow for a client loop. */
    struct sr_passwords *passwords;
    /* Gets the replication progress that the leader reported @ret_age_ms ago. Returns the number of
     * members, or 0 if unknown. If NULL, no safety rules are applied. Those rules reject changes of
     * the membership that would endanger the quorum. A standby also uses the report to find out
     * whether it has caught up, and needs the age because it may have been cut off since. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* Gets each member's latest report for a consistency check. Returns their number. The API
     * compares them to find which members have diverged. */
    size_t (*hash_reports)(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX]);
    /* The cluster's feature level; 0 until all members have been seen. If NULL, this binary's. It
     * is the version of the commands and formats that all members support. The API only reports it,
     * in the status of the members. */
    unsigned (*feature_level)(void *arg);
    /* NULL if this node makes no backups. */
    void (*backup_status)(void *arg, struct sr_backup_scheduler_view *ret);
    void (*start_backup)(void *arg);
    /* List and rotate this node's keys, as sr_rotation_list and sr_rotation_rotate do. @kind is an
     * enum sr_key_kind, which is passed as an int because C cannot declare an enum without defining
     * it. */
    struct sr_key_list *(*list_keys)(void *arg);
    int (*rotate_key)(void *arg, int kind, const char *actor, struct sr_err *err);
    /* A defragmentation copies the whole state, so its call only queues a request here, and polls
     * for the result. */
    struct sr_defragment_queue *defragment;
    /* As sr_peers_version. Optional. It gets a member's software version for the status of the
     * members, in SR_VERSION_BYTES at @ret. */
    void (*version)(void *arg, uint64_t member, char *ret);
    /* Whether reads may run on other threads, so that the disk does not block a loop
     * (read_threads.h). A node sets it, and the simulator does not. */
    bool has_read_threads;
    /* The counters to which the watches of all loops add. */
    struct sr_watch_metrics *watch_metrics;
    /* How often an idle watcher gets the current revision, if it has requested that. It can then
     * resume from there, instead of from a revision that may have been compacted. */
    unsigned watch_progress_interval_ms;
    const struct sr_certificates *certificates; /* optional: for TlsStatus */
    struct sr_probes *probes;                   /* optional: verifies new peer addresses */
    /* Gets the findings (node/admin/findings.h) in @arena, and returns their number. Optional. */
    size_t (*findings)(void *arg, struct sr_arena *arena, struct Strongroom__V1__Finding ***ret);
    /* Builds a plain HTTP page without blocking. Returns false for an unknown path. Optional. */
    bool (*page)(void *arg, struct sr_rpc_page *page);
    /* Starts a graceful shutdown. */
    void (*request_stop)(void *arg);
    /* Reloads the configuration. Blocks, so it must not run on an event loop. */
    int (*reload)(void *arg, struct sr_config_changes *changes, struct sr_err *err);
    /* Starts to seal this node, which is its emergency stop, without blocking. It sets *sealing, so
     * that all loops reject calls at once, before the keys have been wiped. */
    void (*seal)(void *arg, const char *actor, const char *reason);
    const atomic_bool *sealing; /* optional */
    /* Returns a copy of DIR/lineage, which the caller frees. Does not block. Unlike the field
     * lineage, the file also has what can change while the node runs, such as its cluster's
     * successor. The status of a failover reports that. */
    Strongroom__V1__LineageFile *(*lineage_file)(void *arg);
    /* Runs a step of a promotion. @own has this node's header, membership, and time. Blocks, so it
     * must not run on an event loop. Fails as sr_failover_accept, or with SR_AGAIN, or as the disk.
     */
    int (*failover)(void *arg, const struct sr_failover_call *call,
                    const Strongroom__V1__FailoverStatusResponse *own, struct sr_err *err);
    /* Appends the packed FailoverReadResponse for @call, without its header, to @out. Blocks too.
     * Fails with SR_AGAIN, or as the store. The response shows what a promotion from this node
     * would find at the backup targets. */
    int (*read_backups)(void *arg, const struct sr_failover_read_call *call, struct sr_buf *out,
                        struct sr_err *err);
    /* The only mutable field. A reload appends a new environment, and each loop switches to it
     * between calls. Other loops may still use this one, so it stays valid. */
    _Atomic(struct sr_api_env *) next;
    void *arg;
};

#endif
