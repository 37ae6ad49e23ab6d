/* SPDX-License-Identifier: Apache-2.0
 *
 * The components of a running node. node.c starts and stops them, and services.c exposes them to
 * clients.
 */
#ifndef SR_NODE_DAEMON_NODE_INTERNAL_H
#define SR_NODE_DAEMON_NODE_INTERNAL_H

#include <semaphore.h>
#include <stdatomic.h>

#include "node/admin/admin.h"
#include "node/admin/port_tls.h"
#include "node/api/api.h"
#include "node/api/core/slow_log.h"
#include "node/backup/last_backup.h"
#include "node/backup/manager.h"
#include "node/cluster/controller_loop.h"
#include "node/cluster/defragment_queue.h"
#include "node/cluster/initial_members.h"
#include "node/cluster/join_server.h"
#include "node/daemon/node.h"
#include "node/daemon/restart_check.h"
#include "node/datadir/clock_guard.h"
#include "node/datadir/datadir.h"
#include "node/datadir/scrubber.h"
#include "node/encryption/rotation.h"
#include "node/failover/later_access.h"
#include "node/failover/later_rows.h"
#include "node/failover/statement.h"
#include "node/snapshot/snapshots.h"
#include "proto/limits.h"

/* How many concurrent runs of a promotion can each keep a result. With only one, two operators
 * would replace each other's, and neither might ever get it. */
#define SR_BACKUP_READ_RUNS_MAX 8

/* The last reads of the backup targets for a promotion. Their results are kept, because a call can
 * time out before its result is ready. */
struct sr_backup_read {
    pthread_mutex_t mutex; /* held while the targets are read */
    struct sr_backup_read_result {
        uint64_t run_id;        /* 0: unused */
        struct sr_buf response; /* a packed FailoverReadResponse, without revokes_caller */
    } results[SR_BACKUP_READ_RUNS_MAX];
    size_t oldest;                /* the index of the result that the next one replaces */
    _Atomic uint64_t finished_ms; /* of the last read, monotonic; 0: there has been none */
};

struct sr_node {
    const struct sr_config *config;                  /* a reload sets it, under the mutex */
    _Atomic(const struct sr_config *) shared_config; /* the same, for threads that must not wait */
    pthread_mutex_t reload_mutex;
    struct sr_datadir dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
    struct sr_rpc *rpc;
    unsigned loop_count;
    bool rpc_running;
    struct sr_origins origins;
    struct sr_consensus *consensus;
    struct sr_join_server *join_server;
    struct sr_proposer *proposer;
    struct sr_controller_loop *controller;
    struct sr_snapshots *snapshots;
    struct sr_backup_manager *backups;
    atomic_bool are_backups_started; /* before that, the manager knows of no targets */
    bool are_backups_rejected;       /* the policy's targets could not be opened; under the mutex */
    struct sr_last_backup_wait last_backup_wait; /* likewise under the mutex */
    uint64_t revocations_epoch; /* of the policy state whose revocations the ports have */
    struct sr_clock_guard *clock_guard;
    struct sr_scrubber *scrubber;
    struct sr_repair_task_options repair_options;
    struct sr_repair_task *repair_task;
    _Atomic Strongroom__Repair__Cause repair_cause; /* not UNKNOWN: stop, and request a repair */
    struct sr_restart_check *restart_check;
    struct sr_rotation *rotation;
    struct sr_initial_members initial_members;
    struct sr_probes *probes;
    struct sr_passwords *passwords;
    struct sr_api_env api_env;
    struct sr_watch_metrics watch_metrics;
    struct sr_wait_clocks wait_clocks;
    struct sr_slow_log *slow_log;
    struct sr_api *services[SR_CLIENT_LOOPS_MAX];
    struct sr_admin_options pages;
    struct sr_admin *admin;
    struct sr_certificates *certificates;
    atomic_bool are_services_started; /* the peer port opens earlier */
    atomic_bool is_restart_check_failing;

    sem_t wake; /* posted when the main thread has something to do */
    atomic_bool stop_requested;
    atomic_bool drain_requested; /* the stop was requested through the API, not by a signal */
    atomic_bool reload_requested;
    atomic_bool stopping;           /* read by the admin port */
    atomic_bool restarting;         /* the next start installs a snapshot, or promotes this node */
    atomic_bool is_detached;        /* as in DIR/lineage */
    pthread_mutex_t failover_mutex; /* serializes changes of that file */
    pthread_mutex_t lineage_mutex;  /* never held during I/O */
    Strongroom__V1__LineageFile *lineage_file; /* its content; changed under both mutexes */
    /* A promotion uses only the first of these. Administrators have their own for dry runs, or one
     * of them could block it (decision 0514). */
    struct sr_backup_read operator_read;
    struct sr_backup_read administrator_read;
    pthread_mutex_t later_access_mutex;
    struct sr_later_access later_access; /* what all of those reads have found */
    atomic_bool is_step_reading; /* a step that needs its own read of the targets is running */
    struct sr_log_rate denied_steps;
    struct sr_log_rate ignored_successors;
    _Atomic(uint64_t) unverified_successor_ns; /* when one was last reported; monotonic; 0: never */
    struct {
        uint64_t member;
        struct sr_statement decision;
    } successor_reports[SR_MEMBERS_MAX];      /* by position in the membership; consensus loop */
    _Atomic(Strongroom__Lineage *) successor; /* once consensus has reported one; owned */
    struct sr_defragment_queue defragment;
    atomic_bool reencrypted; /* shut down and restart with the re-encrypted state */
    atomic_int failure;      /* enum failure_state */
    struct sr_err failed;    /* valid with FAILURE_KNOWN */
};

enum failure_state { FAILURE_NONE, FAILURE_BEING_WRITTEN, FAILURE_KNOWN };

/* ---- services.c ---- */

/* Gets the members' replication progress. Returns their number. @arg: the node. */
size_t sr_node_progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_age_ms);
/* Give each client loop a service with its origin from @loop_origins, and let the loops run. */
void sr_node_start_services(struct sr_node *node, const uint64_t *loop_origins);
/* Switches the services to the current configuration. @fresh must outlive them. */
void sr_node_configure_services(struct sr_node *node, struct sr_api_env *fresh);

/* ---- main_loop.c ---- */

/* Handles requests to the main thread until the node must stop. */
void sr_node_main_loop(struct sr_node *node);
/* Spools an audit event. A failure is only logged, because it must not prevent a certificate from
 * being revoked. Blocks, so not on an event loop. */
void sr_node_audit(struct sr_node *node, const char *operation, const char *text);

/* ---- promotion.c ---- */

/* Runs sr_failover_start. */
int sr_node_resolve_lineage(struct sr_node *node, struct sr_err *err);
/* The callbacks of the services, consensus, and the backup manager. @arg: the node. */
Strongroom__V1__LineageFile *sr_node_lineage_file(void *arg);
int sr_node_failover(void *arg, const struct sr_failover_call *call,
                     const Strongroom__V1__FailoverStatusResponse *own, struct sr_err *err);
int sr_node_read_backups(void *arg, const struct sr_failover_read_call *call, struct sr_buf *out,
                         struct sr_err *err);
bool sr_node_on_successor(void *arg, uint64_t member, const Strongroom__Lineage *lineage);
struct sr_successor_checks sr_node_successor_checks(struct sr_node *node);
/* Durably records the successor for the next start. Main thread. SR_IO, SR_NO_SPACE. */
int sr_node_record_successor(struct sr_node *node, struct sr_err *err);

/* ---- tls.c ---- */

/* Make node->certificates. Errors as of sr_tls_bundle_load. */
int sr_node_open_tls(struct sr_node *node, struct sr_err *err);
/* Reloads changed TLS files until sr_certificates_stop. The admin port must be running. */
void sr_node_watch_tls(struct sr_node *node);
/* Gives the client port the rules of the policy in node->config. */
void sr_node_configure_tls(struct sr_node *node);
/* Makes the ports follow the cluster's revocations, and proposes those that only the node's files
 * have. The controller's thread. Blocks. */
void sr_node_sync_revocations(struct sr_node *node);
void sr_node_close_tls(struct sr_node *node);

#endif
