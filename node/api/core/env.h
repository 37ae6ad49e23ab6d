/* SPDX-License-Identifier: Apache-2.0
 *
 * The node resources that the API uses. Types that belong to features are only declared here.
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
struct sr_policy;
struct sr_rpc_page;

/* Shared by all loops, and must outlive them. Callbacks are thread-safe. */
struct sr_api_env {
    uint64_t cluster_id;
    const Strongroom__Lineage *lineage; /* of that cluster; may be NULL */
    uint64_t member_id;
    const struct sr_config *config;
    const struct sr_initial_member *members; /* sorted by id */
    size_t member_count;
    struct sr_store *store;
    struct sr_consensus *consensus;
    unsigned request_timeout_ms;
    /* The policy that the node follows, which is the initial one until the state has one. It can
     * lag behind the state by one round of the controller, so administrators and login rules come
     * from api_policy. */
    const struct sr_policy *policy;
    bool has_joined; /* not an initial member, so the initial policy never authorizes a call */
    struct sr_passwords *passwords;
    /* Gets the replication progress that the leader reported @ret_age_ms ago. Returns the number of
     * members, or 0 if unknown. If NULL, no safety rules are applied. */
    size_t (*progress)(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms);
    /* Gets each member's latest report for a consistency check. Returns their number. */
    size_t (*hash_reports)(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX]);
    /* The cluster's feature level; 0 until all members have been seen. If NULL, this binary's. */
    unsigned (*feature_level)(void *arg);
    /* NULL if this node makes no backups. */
    void (*backup_status)(void *arg, struct sr_backup_scheduler_view *ret);
    void (*start_backup)(void *arg);
    /* As sr_rotation_list and sr_rotation_rotate. @kind is an enum sr_key_kind. */
    struct sr_key_list *(*list_keys)(void *arg);
    int (*rotate_key)(void *arg, int kind, const char *actor, struct sr_err *err);
    struct sr_defragment_queue *defragment;
    /* As sr_peers_version. Optional. */
    void (*version)(void *arg, uint64_t member, char *ret);
    bool prefetches; /* gets may wait for the disk on other threads (prefetch.h) */
    struct sr_watch_metrics *watch_metrics;
    unsigned watch_progress_interval_ms;
    const struct sr_certificates *certificates; /* optional: for TlsStatus */
    struct sr_probes *probes;                   /* optional: verifies new peer addresses */
    /* Gets the findings (node/admin/findings.h) in @arena, and returns their number. Optional. */
    size_t (*findings)(void *arg, struct sr_arena *arena, struct Strongroom__V1__Finding ***ret);
    /* As sr_rpc_handler.on_page. Optional. */
    bool (*page)(void *arg, struct sr_rpc_page *page);
    /* Starts a graceful shutdown. */
    void (*request_stop)(void *arg);
    /* Reloads the configuration. Blocks, so it must not run on an event loop. */
    int (*reload)(void *arg, struct sr_config_changes *changes, struct sr_err *err);
    /* Sets *sealing and starts to seal this node, without blocking. */
    void (*seal)(void *arg, const char *actor, const char *reason);
    const atomic_bool *sealing; /* optional */
    /* Returns a copy of DIR/lineage, which the caller frees. Does not block. */
    Strongroom__V1__LineageFile *(*lineage_file)(void *arg);
    /* Runs a step of a promotion. @own has this node's header, membership, and time. Blocks, so it
     * must not run on an event loop. Fails as sr_failover_accept, or with SR_AGAIN, or as the disk.
     */
    int (*failover)(void *arg, const struct sr_failover_call *call,
                    const Strongroom__V1__FailoverStatusResponse *own, struct sr_err *err);
    /* Appends the packed FailoverReadResponse for @run_id, without its header, to @out. Blocks too.
     * @actor and @revocation_id are the caller's. Fails with SR_AGAIN, or as the store. */
    int (*read_backups)(void *arg, uint64_t run_id, const char *actor, uint64_t revocation_id,
                        struct sr_buf *out, struct sr_err *err);
    /* The only mutable field: a reload appends a new environment, and each loop switches to it. */
    _Atomic(struct sr_api_env *) next;
    void *arg;
};

#endif
