/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the API services and the HTTP pages to the other components of a node through callbacks,
 * so that they do not depend on those components.
 */
#include "base/check.h"
#include "node/admin/admin.h"
#include "node/admin/findings.h"
#include "node/admin/pages.h"
#include "node/admin/port_tls.h"
#include "node/api/api.h"
#include "node/backup/manager.h"
#include "node/cluster/controller_loop.h"
#include "node/cluster/initial_members.h"
#include "node/daemon/node.h"
#include "node/daemon/node_internal.h"
#include "node/daemon/reload.h"
#include "node/peer/peers.h"
#include "node/seal/seal.h"
#include "node/snapshot/snapshots.h"

static void request_stop(void *arg)
{
    struct sr_node *node = arg;
    atomic_store(&node->drain_requested, true);
    sr_node_request_stop(node);
}

size_t sr_node_progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_age_ms)
{
    const struct sr_node *node = arg;
    return sr_consensus_progress(node->consensus, out, ret_age_ms);
}

static size_t get_hash_reports(void *arg, struct sr_hash_report out[SR_MEMBERS_MAX])
{
    const struct sr_node *node = arg;
    return sr_consensus_hash_reports(node->consensus, out);
}

static unsigned get_feature_level(void *arg)
{
    const struct sr_node *node = arg;
    return sr_controller_feature_level(sr_controller_loop_controller(node->controller));
}

static void get_version(void *arg, uint64_t member, char *ret)
{
    const struct sr_node *node = arg;
    sr_peers_version(sr_consensus_peers(node->consensus), member, ret);
}

static void get_backup_view(void *arg, struct sr_backup_scheduler_view *ret)
{
    const struct sr_node *node = arg;
    sr_backup_manager_view(node->backups, ret);
}

static void back_up_now(void *arg)
{
    const struct sr_node *node = arg;
    sr_backup_manager_run_now(node->backups);
}

static struct sr_key_list *get_keys(void *arg)
{
    const struct sr_node *node = arg;
    return sr_rotation_list(node->rotation);
}

static int rotate_key(void *arg, int kind, const char *actor, struct sr_err *err)
{
    const struct sr_node *node = arg;
    return sr_rotation_rotate(node->rotation, (enum sr_key_kind)kind, actor, err);
}

static void get_overview(void *arg, struct sr_cluster_overview *ret)
{
    const struct sr_node *node = arg;
    struct sr_member_progress members[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(node->consensus, members, &age_ms);
    sr_cluster_overview(node->store, sr_controller_loop_controller(node->controller), members,
                        count, age_ms, ret);
}

/* Fills in the data for the HTTP pages of the admin port and the client port. */
static void describe_node(struct sr_node *node)
{
    const struct sr_config *config = node->config;
    node->pages = (struct sr_admin_options){
        .listen = config->admin.listen,
        .loopback_listen = config->admin.loopback_listen,
        .node_name = config->name,
        .zone = sr_config_self(config)->zone,
        .cluster_name = config->cluster.name,
        .reloads = sr_reload_results(),
        .consensus = node->consensus,
        .store = node->store,
        .log = node->log,
        .rpc = node->rpc,
        .watches = &node->watch_metrics,
        .stages = sr_slow_log_metrics(node->slow_log),
        .overview = get_overview,
        .list_keys = get_keys,
        .backup_status = get_backup_view,
        .arg = node,
        .stopping = &node->stopping,
        .is_restart_check_failing = &node->is_restart_check_failing,
        .is_repair_blocked = &node->repair_options.memory->is_blocked_by_disk,
        .unverified_successor_ns = &node->unverified_successor_ns,
        .certificates = node->certificates,
        .cluster_id = node->dir.current_cluster_id,
        .member_id = node->dir.member_id,
        .snapshot_sender = sr_snapshots_sender_metrics(node->snapshots),
        .snapshot_receiver = sr_snapshots_receiver_metrics(node->snapshots),
    };
}

static bool make_page(void *arg, struct sr_rpc_page *page)
{
    const struct sr_node *node = arg;
    return sr_client_page(&node->pages, page);
}

static size_t get_findings(void *arg, struct sr_arena *arena, Strongroom__V1__Finding ***ret)
{
    const struct sr_node *node = arg;
    struct sr_findings findings = {.arena = arena};
    sr_findings_collect(&node->pages, &findings);
    *ret = findings.items;
    return findings.count;
}

static void seal(void *arg, const char *actor, const char *reason)
{
    (void)arg;
    sr_seal_begin(actor, reason);
}

static int reload(void *arg, struct sr_config_changes *changes, struct sr_err *err)
{
    return sr_node_reload(arg, changes, err);
}

static void describe_services(struct sr_node *node, struct sr_api_env *ret)
{
    const struct sr_config *config = node->config;
    *ret = (struct sr_api_env){
        .cluster_id = node->dir.current_cluster_id,
        .lineage = node->dir.lineage->lineage,
        .member_id = node->dir.member_id,
        .members = node->initial_members.members,
        .config = config,
        .member_count = config->cluster.members_count,
        .store = node->store,
        .consensus = node->consensus,
        .probes = node->probes,
        .passwords = node->passwords,
        .policy = &config->policy,
        .request_timeout_ms = config->client.request_timeout_ms,
        .slow_call_threshold_ms = config->log.slow_call_threshold_ms,
        .slow_log = node->slow_log,
        .wait_clocks = &node->wait_clocks,
        .has_joined = config->cluster.joined,
        .progress = sr_node_progress,
        .hash_reports = get_hash_reports,
        .feature_level = get_feature_level,
        .backup_status = get_backup_view,
        .version = get_version,
        .start_backup = back_up_now,
        .list_keys = get_keys,
        .rotate_key = rotate_key,
        .defragment = &node->defragment,
        .findings = get_findings,
        .page = make_page,
        .request_stop = request_stop,
        .reload = reload,
        .seal = seal,
        .sealing = sr_seal_flag(),
        .lineage_file = sr_node_lineage_file,
        .failover = sr_node_failover,
        .read_backups = sr_node_read_backups,
        .certificates = node->certificates,
        .has_read_threads = true,
        .watch_metrics = &node->watch_metrics,
        .watch_progress_interval_ms = config->client.watch_progress_interval_ms,
        .arg = node,
    };
}

void sr_node_configure_services(struct sr_node *node, struct sr_api_env *fresh)
{
    struct sr_api_env *last = &node->api_env;
    while (last->next != NULL) {
        last = last->next;
    }
    describe_services(node, fresh);
    last->next = fresh;
}

void sr_node_start_services(struct sr_node *node, const uint64_t *loop_origins)
{
    const struct sr_config *config = node->config;
    struct sr_probes_options probes = {
        .cluster_id = node->dir.current_cluster_id,
        .self = node->dir.member_id,
        .feature_level = config->cluster.max_feature_level,
        .tls = {.port = sr_certificates_port(node->certificates, SR_PORT_PEER)},
        .origins = &node->origins};
    node->probes = sr_probes_new(&probes);
    node->passwords = sr_passwords_new(&node->origins);
    node->slow_log = sr_slow_log_new();
    sr_initial_members_describe(config, &node->initial_members);
    describe_services(node, &node->api_env);
    describe_node(node);
    sr_check(node->loop_count <= SR_CLIENT_LOOPS_MAX);
    for (unsigned i = 0; i < node->loop_count; i++) {
        node->services[i] =
            sr_api_new(&node->api_env, loop_origins[i], sr_rpc_mailbox(node->rpc, i));
        struct sr_rpc_handler handler = sr_api_handler(node->services[i]);
        sr_rpc_set_handler(node->rpc, i, &handler);
    }
    sr_rpc_start(node->rpc);
    node->rpc_running = true;
    atomic_store(&node->are_services_started, true);
}
