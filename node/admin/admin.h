/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves health checks, metrics, and the status page over HTTP. The admin port has its own event
 * loop, so it responds even when the client port is overloaded.
 */
#ifndef SR_NODE_ADMIN_ADMIN_H
#define SR_NODE_ADMIN_ADMIN_H

#include "node/backup/scheduler.h"
#include "node/cluster/overview.h"
#include "node/consensus/consensus.h"
#include "node/encryption/key_list.h"
#include "node/net/certificates.h"
#include "node/net/tls.h"
#include "node/rpc/rpc.h"
#include "node/snapshot/receiver.h"
#include "node/snapshot/sender.h"
#include "storage/mvcc/store.h"
#include "storage/state/watch/events.h"

struct sr_admin;

/* The outcome of configuration reloads. */
struct sr_admin_reloads {
    _Atomic uint64_t policy_version; /* that all components follow; 0: none yet */
    _Atomic(const char *) zone;      /* NULL: unchanged since startup */
    atomic_bool is_rejected;         /* the last reload was rejected */
    atomic_uint need_restart;        /* changed settings that need a restart */
};

struct sr_admin_options {
    const char *listen;
    const struct sr_tls_files *tls; /* NULL: plain HTTP */
    const char *loopback_listen;    /* also serve plain HTTP at this address; may be NULL */
    bool unauthenticated_probes;    /* /livez and /readyz need no certificate */
    const char *node_name;
    const char *zone;
    const char *cluster_name;
    const struct sr_admin_reloads *reloads; /* may be NULL */
    const atomic_bool *unsealing;           /* with is_sealed: keys may be loaded again */
    bool is_sealed;                         /* if set, only cluster_id is valid below */
    /* Appends the reason why the node waits to bootstrap, on the admin port's thread. If it is set,
     * only arg is valid below. */
    void (*explain_bootstrap)(void *arg, struct sr_buf *page);
    const struct sr_consensus *consensus;
    struct sr_store *store;
    const struct sr_raftlog *log;
    const struct sr_rpc *rpc;
    const struct sr_watch_metrics *watches;
    const struct sr_stage_metrics *stages;
    void (*overview)(void *arg, struct sr_cluster_overview *ret); /* any thread */
    struct sr_key_list *(*list_keys)(void *arg); /* like sr_rotation_list; may be NULL */
    /* Reports the backup state, on any thread. NULL if backups are not configured. */
    void (*backup_status)(void *arg, struct sr_backup_scheduler_view *ret);
    void *arg;
    uint64_t cluster_id;
    uint64_t member_id;
    const struct sr_snapshot_sender_metrics *snapshot_sender; /* these two may be NULL */
    const struct sr_snapshot_receiver_metrics *snapshot_receiver;
    const struct sr_certificates *certificates;  /* for expiry warnings; may be NULL */
    const atomic_bool *is_restart_check_failing; /* may be NULL */
    const atomic_bool *is_repair_blocked;        /* by its disk; may be NULL */
    /* When a takeover last failed its verification. Monotonic; 0: never. May be NULL. */
    const _Atomic(uint64_t) *unverified_successor_ns;
    const atomic_bool *stopping; /* once true, readyz fails */
};

/* Whether the node has consensus and a store. */
static inline bool sr_admin_is_running(const struct sr_admin_options *node)
{
    return !node->is_sealed && node->explain_bootstrap == NULL;
}

static inline const char *sr_admin_zone(const struct sr_admin_options *node)
{
    const char *zone = node->reloads == NULL ? NULL : node->reloads->zone;
    return zone != NULL ? zone : node->zone;
}

/* Starts serving. Copies @options; everything they point to must outlive the admin port, except for
 * the struct at tls. Returns SR_NETWORK or an error of sr_tls_bundle_load. */
int sr_admin_start(const struct sr_admin_options *options, struct sr_admin **ret,
                   struct sr_err *err);
/* Returns the bound port, which the kernel chooses if the options specify 0. */
unsigned sr_admin_port(const struct sr_admin *admin);
void sr_admin_stop(struct sr_admin *admin); /* accepts NULL */

#endif
