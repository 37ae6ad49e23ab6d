/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts and stops the components of a node in order:
 *
 *   data directory ─► store ─► log ─► client port ─► consensus ─► services ─► admin port
 *
 * The client port is bound early, but serves no requests until the services exist. Shutdown first
 * moves leadership and clients to other nodes, then closes the components in reverse order.
 */
#include "node/daemon/node.h"

#include <inttypes.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/admin/admin.h"
#include "node/admin/port_tls.h"
#include "node/api/api.h"
#include "node/api/review/peer_query.h"
#include "node/backup/manager.h"
#include "node/backup/takeover/gate.h"
#include "node/backup/witnesses.h"
#include "node/cluster/controller_loop.h"
#include "node/cluster/initial_members.h"
#include "node/cluster/join_server.h"
#include "node/cluster/repair/reports.h"
#include "node/console/site.h"
#include "node/daemon/member_checks.h"
#include "node/daemon/node_internal.h"
#include "node/daemon/reload.h"
#include "node/daemon/shutdown.h"
#include "node/daemon/storage.h"
#include "node/datadir/datadir.h"
#include "node/datadir/needs_check.h"
#include "node/net/descriptors.h"
#include "node/seal/seal.h"
#include "node/seal/sealed.h"
#include "node/snapshot/snapshots.h"
#include "proto/lineage.h"
#include "storage/mvcc/usable_size.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/state.h"

/* Called on any thread when a component fails. The first failure stops the node. */
static void on_failure(void *arg, const struct sr_err *err)
{
    struct sr_node *node = arg;
    sr_check(err->status != SR_OK);
    int none = FAILURE_NONE;
    if (atomic_compare_exchange_strong(&node->failure, &none, FAILURE_BEING_WRITTEN)) {
        node->failed = *err;
        atomic_store(&node->failure, FAILURE_KNOWN);
        sem_post(&node->wake);
    }
}

/* Serve a bulk connection of another node. It has its own thread. */
static void on_bulk(void *arg, struct sr_bulk *bulk, Strongroom__Hello__Purpose purpose,
                    uint64_t member)
{
    struct sr_node *node = arg;
    if (purpose == STRONGROOM__HELLO__PURPOSE__JOIN) {
        sr_join_server_serve(node->join_server, bulk);
    } else if (purpose == STRONGROOM__HELLO__PURPOSE__SNAPSHOT) {
        sr_snapshots_serve(node->snapshots, bulk, member);
    } else if (atomic_load(&node->are_services_started)) {
        api_peer_serve(node->services[0], node->store, bulk, member);
    }
}

static void on_snapshot_needed(void *arg, uint64_t member)
{
    struct sr_node *node = arg;
    sr_snapshots_request(node->snapshots, member);
}

static void on_snapshot_complete(void *arg)
{
    struct sr_node *node = arg;
    atomic_store(&node->restarting, true);
    sem_post(&node->wake);
}

static void on_reencrypted(void *arg)
{
    struct sr_node *node = arg;
    atomic_store(&node->reencrypted, true);
    sem_post(&node->wake);
}

static void on_repair_needed(void *arg, Strongroom__Repair__Cause cause)
{
    struct sr_node *node = arg;
    atomic_store(&node->repair_cause, cause);
    sem_post(&node->wake);
}

static bool has_checked_targets(void *arg, uint64_t since_ms)
{
    struct sr_node *node = arg;
    return atomic_load(&node->are_backups_started) &&
           sr_backup_manager_has_checked(node->backups, since_ms);
}

static bool may_serve(void *arg, bool has_seen_service)
{
    /* It outlives a restart within the process, during which the node has missed no check. So a
     * promotion does not wait for a target that was lost with the primary region. */
    static struct sr_gate gate;
    return sr_gate_is_open(&gate, has_seen_service, has_checked_targets, arg);
}

/* ---- Startup ---- */

static int open_storage(struct sr_node *node, struct sr_err *err)
{
    struct sr_storage storage = {0};
    int status = sr_storage_open(node->config, &node->dir, &storage, err);
    node->store = storage.store;
    node->log = storage.log;
    node->log_state = storage.log_state;
    SR_TRY(status);
    sr_node_load_policy(node);
    return sr_node_resolve_lineage(node, err);
}

static bool make_console_page(const void *config, void *api, struct sr_rpc_console_page *page)
{
    return sr_console_page(config, sr_api_policy(api), page);
}

static int open_console_port(struct sr_node *node, struct sr_err *err)
{
    const struct sr_config *config = node->config;
    struct sr_rpc_console_options options = {
        .listen = config->console.listen,
        .urls = config->console.urls,
        .url_count = config->console.urls_count,
        .certificate_port = sr_certificates_port(node->certificates, SR_PORT_CONSOLE),
        .on_page = make_console_page,
        .arg = config,
    };
    SR_TRY_PREFIX(sr_rpc_open_console(node->rpc, &options, err), err, "console port");
    return SR_OK;
}

static int open_client_loops(struct sr_node *node, struct sr_err *err)
{
    struct sr_tls_files tls = {.port = sr_certificates_port(node->certificates, SR_PORT_CLIENT)};
    node->loop_count = sr_config_client_threads(node->config, sysconf(_SC_NPROCESSORS_ONLN));
    struct sr_rpc_options options = {
        .listen = node->config->client.listen,
        .tls = &tls,
        .loop_count = node->loop_count,
        .request_bytes_max = node->config->policy.client.max_request_bytes,
        .connections_max = sr_descriptors_for(node->config->client.max_connections),
    };
    SR_TRY_PREFIX(sr_rpc_open(&options, &node->rpc, err), err, "client port");
    sr_rpc_set_trusted_proxies(node->rpc, node->config->client.trusted_proxies,
                               node->config->client.trusted_proxies_count);
    return node->config->console.listen != NULL ? open_console_port(node, err) : SR_OK;
}

static void start_snapshots(struct sr_node *node)
{
    struct sr_snapshots_options options = {
        .config = node->config,
        .dir = &node->dir,
        .store = node->store,
        .feature_level = node->config->cluster.max_feature_level,
        .tls = {.port = sr_certificates_port(node->certificates, SR_PORT_PEER)},
        .on_complete = on_snapshot_complete,
        .arg = node,
    };
    node->snapshots = sr_snapshots_start(&options);
}

static uint64_t log_keep_bytes(const struct sr_node *node)
{
    uint64_t configured = node->config->raft.log_retention_bytes;
    struct statvfs vfs;
    if (statvfs(node->dir.log_path, &vfs) != 0 || vfs.f_blocks == 0) {
        return configured;
    }
    return sr_log_retention_bytes(configured, (uint64_t)vfs.f_blocks * vfs.f_frsize);
}

static int start_consensus(struct sr_node *node, struct sr_err *err)
{
    const struct sr_config *config = node->config;
    struct sr_consensus_member members[SR_MEMBERS_MAX];
    struct sr_tls_files tls = {.port = sr_certificates_port(node->certificates, SR_PORT_PEER)};
    struct sr_consensus_options options = {
        .cluster_id = node->dir.current_cluster_id,
        .lineage = node->dir.lineage->lineage,
        .is_detached = node->is_detached,
        .self = node->dir.member_id,
        .peer_listen = config->peer.listen,
        .peer_tls = &tls,
        .election_timeout_ms = config->raft.election_timeout_ms,
        .rollback_timeout_ms = config->raft.rollback_timeout_ms,
        .commit_delay_ms = config->unstable.commit_delay_ms,
        .tick_ms = config->unstable.tick_interval_ms,
        .log = node->log,
        .log_state = node->log_state,
        .store = node->store,
        .origins = &node->origins,
        .wait_clocks = &node->wait_clocks,
        .feature_level = config->cluster.max_feature_level,
        .incarnation = node->dir.incarnation,
        .initial_incarnations = node->dir.initial.values,
        .initial_incarnation_count = node->dir.initial.count,
        .log_retention_bytes = log_keep_bytes(node),
        .log_retention_entries = config->raft.log_retention_entries,
        .joins = config->cluster.joined,
        .on_failure = on_failure,
        .on_successor = sr_node_on_successor,
        .may_serve = may_serve,
        .on_bulk = on_bulk,
        .on_snapshot_needed = on_snapshot_needed,
        .arg = node,
    };
    sr_initial_members_to_options(config, members, &options);
    SR_TRY_PREFIX(sr_consensus_start(&options, &node->consensus, err), err, "consensus");
    sr_snapshots_set_consensus(node->snapshots, node->consensus);
    sr_join_server_set_consensus(node->join_server, node->consensus);
    return sr_datadir_mark_started(&node->dir, err);
}

/* The replicated policy counts, even if this node does not follow it yet. */
static bool is_witnessed(void *arg, uint64_t index)
{
    struct sr_node *node = arg;
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache policy = {0};
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_witnesses witnesses;
    size_t count = sr_node_progress(node, progress, &(uint64_t){0});
    sr_policy_cache_refresh(&policy, node->store);
    sr_witnesses_collect(node->store, policy.version > 0 ? policy.policy.backup : NULL, progress,
                         count, &witnesses);
    return sr_witnesses_lacking(&witnesses, index) == NULL;
}

static bool prepare_repairs(void *arg)
{
    struct sr_node *node = arg;
    bool has_reported_skips = sr_repair_report_skips(&node->repair_options);
    /* A late registration could undo the withdrawal that follows the seal. */
    if (!atomic_load(sr_seal_flag())) {
        sr_repair_register_key(&node->repair_options);
    }
    return has_reported_skips;
}

static void start_repair_task(struct sr_node *node, struct sr_repair_memory *memory)
{
    node->repair_options = (struct sr_repair_task_options){
        .name = node->config->name,
        .dir = &node->dir,
        .store = node->store,
        .consensus = node->consensus,
        .proposer = node->proposer,
        .memory = memory,
        .on_needed = on_repair_needed,
        .arg = node,
    };
    node->repair_task = sr_repair_task_start(&node->repair_options);
}

static void start_controller(struct sr_node *node)
{
    struct sr_controller_loop_options options = {
        .config = node->config,
        .self = node->dir.member_id,
        .store = node->store,
        .log = node->log,
        .incarnation = node->dir.incarnation,
        .consensus = node->consensus,
        .proposer = node->proposer,
        .progress = sr_node_progress,
        .is_witnessed = is_witnessed,
        .follow_policy = sr_node_follow_policy,
        .prepare_repairs = prepare_repairs,
        .arg = node,
    };
    node->controller = sr_controller_loop_start(&options);
}

static void start_scrubber(struct sr_node *node)
{
    struct sr_scrubber_options options = {
        .config = node->config,
        .state_dir = node->dir.state_path,
        .store = node->store,
        .log = node->log,
        .on_failure = on_failure,
        .arg = node,
    };
    node->scrubber = sr_scrubber_start(&options);
}

static void start_restart_check(struct sr_node *node)
{
    struct sr_restart_check_options options = {
        .config = node->config,
        .config_path = sr_reload_path(),
        .dir = &node->dir,
        .store = node->store,
        .log = node->log,
        .is_failing = &node->is_restart_check_failing,
        .on_failure = on_failure,
        .arg = node,
    };
    node->restart_check = sr_restart_check_start(&options);
}

static void start_rotation(struct sr_node *node)
{
    struct sr_rotation_options options = {
        .dir = &node->dir,
        .store = node->store,
        .log = node->log,
        .consensus = node->consensus,
        .proposer = node->proposer,
        .stopping = &node->stopping,
        .defragment = &node->defragment,
        .on_reencrypted = on_reencrypted,
        .arg = node,
    };
    node->rotation = sr_rotation_start(&options, node->config);
}

static int start_admin(struct sr_node *node, struct sr_err *err)
{
    struct sr_tls_files tls = {.port = sr_certificates_port(node->certificates, SR_PORT_ADMIN)};
    struct sr_admin_options options = node->pages;
    options.unauthenticated_probes = node->config->admin.unauthenticated_probes;
    options.tls = tls.port == NULL ? NULL : &tls;
    sr_sealed_close_port();
    SR_TRY_PREFIX(sr_admin_start(&options, &node->admin, err), err, "admin port");
    return SR_OK;
}

static int start_components(struct sr_node *node, struct sr_repair_memory *repair_memory,
                            struct sr_err *err)
{
    SR_TRY(sr_datadir_open(node->config, &node->dir, err));
    SR_TRY(open_storage(node, err));
    SR_TRY(sr_node_open_tls(node, err));
    SR_TRY(open_client_loops(node, err));
    node->clock_guard = sr_clock_guard_start(&node->dir, node->config);
    /* Everything that receives results from consensus must be registered before it starts. */
    uint64_t loop_origins[SR_CLIENT_LOOPS_MAX] = {0};
    for (unsigned i = 0; i < node->loop_count; i++) {
        loop_origins[i] = sr_origins_add(&node->origins, sr_rpc_mailbox(node->rpc, i));
    }
    struct sr_tls_files peer_tls = {.port = sr_certificates_port(node->certificates, SR_PORT_PEER)};
    node->join_server = sr_join_server_new(&node->origins, node->store, &node->dir, peer_tls);
    node->proposer = sr_proposer_new(&node->origins);
    start_snapshots(node);
    node->backups = sr_backup_manager_new(node->config, &node->dir, node->store, &node->origins,
                                          sr_node_successor_checks(node));
    SR_TRY(start_consensus(node, err));
    SR_TRY(sr_first_member_check(node->config, &node->dir, node->store, err));
    sr_proposer_start(node->proposer, node->consensus);
    start_repair_task(node, repair_memory);
    start_controller(node);
    start_scrubber(node);
    start_restart_check(node);
    start_rotation(node);
    sr_node_start_backups(node);
    atomic_store(&node->are_backups_started, true);
    sr_node_start_services(node, loop_origins);
    SR_TRY(start_admin(node, err));
    sr_node_watch_tls(node);
    return SR_OK;
}

int sr_node_start(const struct sr_config *config, struct sr_repair_memory *repair_memory,
                  struct sr_node **ret, struct sr_err *err)
{
    struct sr_node *node = sr_zalloc(sizeof(*node));
    node->config = config;
    node->shared_config = config;
    node->dir.lock_fd = -1;
    sr_check(sem_init(&node->wake, 0, 0) == 0);
    sr_check(pthread_mutex_init(&node->reload_mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->failover_mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->later_access_mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->operator_read.mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->administrator_read.mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->lineage_mutex, NULL) == 0);
    sr_check(pthread_mutex_init(&node->defragment.mutex, NULL) == 0);
    pthread_mutex_lock(&node->reload_mutex);
    int status = start_components(node, repair_memory, err);
    atomic_store(&node->stopping, status != SR_OK);
    pthread_mutex_unlock(&node->reload_mutex);
    if (status != SR_OK) {
        sr_node_stop(node);
        return status;
    }
    sr_log(SR_LOG_INFO, "node", "up",
           "version=%s cluster=%s member=%016" PRIx64 " zone=%s client=%s peer=%s admin=%s",
           STRONGROOM_VERSION, config->cluster.name, node->dir.member_id,
           sr_config_self(config)->zone, config->client.listen, config->peer.listen,
           config->admin.listen);
    sr_rotation_set_serving(node->rotation);
    *ret = node;
    return SR_OK;
}

/* ---- Running ---- */

int sr_node_wait(struct sr_node *node, bool *ret_restart, struct sr_err *err)
{
    sr_seal_set_observer(&node->wake);
    sr_node_main_loop(node);
    sr_seal_set_observer(NULL);
    if (atomic_load(&node->failure) == FAILURE_KNOWN && node->failed.status == SR_SUPERSEDED) {
        sr_log(SR_LOG_WARN, "failover", "the cluster has a successor; stopped serving",
               "reason=\"%s\"", node->failed.text);
        int status = sr_node_record_successor(node, err);
        *ret_restart = status == SR_OK; /* startup decides whether this node follows it */
        if (status != SR_OK) {
            err->status = SR_IO; /* a supervisor must not restart it: it would serve again */
            return sr_err_prefix(err, "record the successor of the cluster");
        }
        return SR_OK;
    }
    if (atomic_load(&node->failure) == FAILURE_KNOWN && node->failed.status == SR_IO &&
        node->failed.is_shortage) {
        /* The disk is intact, but its content is unknown. A start finds out, as after a crash. */
        sr_log(SR_LOG_ERROR, "node", "a write ran out of disk space; restarting", "reason=\"%s\"",
               node->failed.text);
        *ret_restart = true;
        return SR_OK;
    }
    if (atomic_load(&node->failure) == FAILURE_KNOWN) {
        *err = node->failed;
        if (err->status == SR_CORRUPT) {
            sr_needs_check_set(node->dir.path);
        }
        sr_shutdown_record_failure(&node->dir, node->store, err);
        return err->status;
    }
    *ret_restart = !node->stop_requested;
    return SR_OK;
}

Strongroom__Repair__Cause sr_node_repair_cause(const struct sr_node *node)
{
    return atomic_load(&node->repair_cause);
}

/* ---- Shutdown ---- */

static void leave_cluster(struct sr_node *node)
{
    int failure = atomic_load(&node->failure);
    if (failure == FAILURE_KNOWN) {
        sr_shutdown_failed(node->rpc, &node->failed);
    } else if (failure == FAILURE_NONE && atomic_load(&node->restarting)) {
        sr_shutdown_for_restart(node->rpc);
    } else if (failure == FAILURE_NONE) {
        sr_shutdown(node->config, node->dir.member_id, node->store, node->consensus, node->rpc,
                    !node->drain_requested && !node->reencrypted);
    }
}

static void stop_repair_task(struct sr_node *node)
{
    if (node->repair_task == NULL) {
        return;
    }
    sr_repair_task_stop(node->repair_task);
    node->repair_options.memory->has_lost_database =
        atomic_load(&node->failure) == FAILURE_KNOWN &&
        sr_store_verify_file(node->store, &(struct sr_err){0}) != SR_OK;
}

static void close_backup_read(struct sr_backup_read *last)
{
    pthread_mutex_destroy(&last->mutex);
    for (size_t i = 0; i < SR_BACKUP_READ_RUNS_MAX; i++) {
        sr_buf_close(&last->results[i].response);
    }
}

void sr_node_stop(struct sr_node *node)
{
    pthread_mutex_lock(&node->reload_mutex);
    atomic_store(&node->stopping, true);
    pthread_mutex_unlock(&node->reload_mutex);
    sr_certificates_stop(node->certificates);
    if (node->rpc_running) {
        leave_cluster(node);
        sr_rpc_stop(node->rpc);
    }
    sr_probes_free(node->probes);
    sr_passwords_free(node->passwords);
    sr_admin_stop(node->admin);
    if (node->proposer != NULL) {
        sr_proposer_stop(node->proposer);
    }
    sr_rotation_stop(node->rotation);
    stop_repair_task(node);
    sr_controller_loop_stop(node->controller);
    sr_backup_manager_stop(node->backups);
    sr_snapshots_stop_fetching(node->snapshots);
    pthread_mutex_lock(&node->failover_mutex); /* sr_node_failover outlives its call */
    if (node->consensus != NULL) {
        sr_consensus_stop(node->consensus);
    }
    pthread_mutex_unlock(&node->failover_mutex);
    sr_clock_guard_stop(node->clock_guard);
    sr_scrubber_stop(node->scrubber);
    sr_restart_check_stop(node->restart_check);
    sr_join_server_free(node->join_server);
    sr_proposer_free(node->proposer);
    sr_backup_manager_free(node->backups);
    sr_snapshots_free(node->snapshots);
    for (unsigned i = 0; i < node->loop_count; i++) {
        sr_api_stop(node->services[i]);
    }
    sr_rpc_free(node->rpc); /* before the services: it delivers their last results */
    for (unsigned i = 0; i < node->loop_count; i++) {
        sr_api_free(node->services[i]);
    }
    sr_slow_log_free(node->slow_log);
    sr_node_close_tls(node);
    sr_rotation_free(node->rotation, atomic_load(&node->failure) == FAILURE_NONE);
    sr_raftlog_close(node->log);
    sr_store_close(node->store);
    sr_datadir_close(&node->dir);
    sr_initial_members_close(&node->initial_members);
    pthread_mutex_destroy(&node->reload_mutex);
    sr_lineage_free(node->successor);
    sr_lineage_file_free(node->lineage_file);
    pthread_mutex_destroy(&node->lineage_mutex);
    pthread_mutex_destroy(&node->failover_mutex);
    pthread_mutex_destroy(&node->later_access_mutex);
    sr_later_access_close(&node->later_access);
    close_backup_read(&node->operator_read);
    close_backup_read(&node->administrator_read);
    pthread_mutex_destroy(&node->defragment.mutex);
    sem_destroy(&node->wake);
    sr_free(node);
}
