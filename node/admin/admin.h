/* SPDX-License-Identifier: Apache-2.0
 *
 * The admin port serves health and metrics over HTTP, for people, probes and Prometheus. It has its
 * own listener and thread (listener.h), so that it answers even when the client port is busy.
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

/* What reloads have done. */
struct sr_admin_reloads {
    _Atomic(const char *) zone; /* NULL: as at the start */
    atomic_bool is_rejected;    /* the last one */
    atomic_uint need_restart;   /* how many settings */
};

struct sr_admin_options {
    const char *listen;
    const struct sr_tls_files *tls; /* NULL: plain HTTP */
    const char *loopback_listen;    /* also serve plain HTTP at this address; may be NULL */
    bool unauthenticated_probes; /* /livez and /readyz tell their status code without a certificate
                                  */
    const char *node_name;
    const char *zone;
    const char *cluster_name;
    const struct sr_admin_reloads *reloads; /* NULL: there are none */
    const atomic_bool *unsealing;           /* with is_sealed: it may have keys again */
    bool is_sealed;                         /* then only cluster_id counts of what follows */
    /* Set while the node waits to bootstrap; then only arg counts of what follows. Appends the
     * reason to @page. Called on the admin port's thread. */
    void (*explain_bootstrap)(void *arg, struct sr_buf *page);
    const struct sr_consensus *consensus;
    struct sr_store *store;
    const struct sr_raftlog *log;
    const struct sr_rpc *rpc;
    const struct sr_watch_metrics *watches;
    void (*overview)(void *arg, struct sr_cluster_overview *ret); /* any thread */
    struct sr_key_list *(*list_keys)(void *arg); /* as sr_rotation_list; may be NULL */
    /* What this node knows of backups. Any thread. NULL: it makes none. */
    void (*backup_status)(void *arg, struct sr_backup_scheduler_view *ret);
    void *arg;
    uint64_t cluster_id;
    uint64_t member_id;
    const struct sr_snapshot_sender_metrics *snapshot_sender; /* these two may be NULL */
    const struct sr_snapshot_receiver_metrics *snapshot_receiver;
    const struct sr_certificates *certificates;  /* to warn before they end; NULL: no warnings */
    const atomic_bool *is_restart_check_failing; /* may be NULL */
    const atomic_bool *stopping;                 /* once true, readyz fails */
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

/* Listen and serve. @options are copied, and what they point to must outlive the admin port, except
 * for tls. SR_NETWORK, and the errors of sr_tls_bundle_load and sr_admin_tls_open. */
int sr_admin_start(const struct sr_admin_options *options, struct sr_admin **ret,
                   struct sr_err *err);
/* The port that it listens on. If the options say 0, the system has chosen one. */
unsigned sr_admin_port(const struct sr_admin *admin);
void sr_admin_stop(struct sr_admin *admin); /* NULL is fine */

#endif
