/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts a node from its data directory, in the order of node/daemon/node.c, with the product's
 * store, log, backup threads, gate, and the controller's tasks for the policy, the backup secret,
 * and erasures.
 *
 * A cluster has one voter, which commits a command by appending and applying it.
 */
#include <inttypes.h>

#include "base/clock.h"
#include "node/backup/witnesses.h"
#include "node/cluster/backup_secret.h"
#include "node/cluster/erasure/task.h"
#include "node/cluster/policy/task.h"
#include "node/consensus/core/log_start.h"
#include "node/datadir/joined.h"
#include "node/failover/startup.h"
#include "node/failover/statement.h"
#include "proto/batch.h"
#include "proto/generation.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"
#include "storage/state/subject/subject_command.h"
#include "tests/simulation/takeovers/history.h"

#define ROUND_MS          500
#define ROUNDS_PER_FLUSH  4
#define EXIT_DELAY_MS_MAX 300

/* ---- Roles ---- */

struct node *node_of(const struct machine *machine)
{
    struct node *node = machine->node;
    return node != NULL && node->is_running && node->exit_ms == 0 ? node : NULL;
}

bool node_is_standby(const struct node *node)
{
    return node->process.machine->number == 1 &&
           node->dir.current_cluster_id == node->dir.cluster_id;
}

static bool has_checked(void *arg, uint64_t since_ms)
{
    const struct node *node = arg;
    return sr_backup_manager_has_checked(node->backups, since_ms);
}

bool node_serves(struct node *node)
{
    return sr_gate_is_open(&node->gate, node_is_standby(node) && standby_leader() != NULL,
                           has_checked, node) &&
           !node_is_standby(node) && node->exit_ms == 0;
}

/* ---- The log ---- */

static bool is_wanted(void *arg, uint64_t origin)
{
    (void)arg;
    (void)origin;
    return true;
}

static void keep_error(void *arg, struct sr_outcome *outcome)
{
    *(enum sr_api_error *)arg = outcome->error;
}

enum sr_api_error node_append(struct node *node, const struct sr_raftlog_entry *entry)
{
    struct machine *machine = node->process.machine;
    enum sr_api_error error = SR_API_NONE;
    struct sr_outcome_sink sink = {is_wanted, keep_error, &error};
    struct sr_err err = {0};
    sr_raftlog_append(node->log, entry, 1);
    world_require(sr_raftlog_sync(node->log, &err), &err, "append");
    machine->last_index = ++node->log_state.last_index;
    world_require(sr_entry_apply(node->store, machine->last_index, entry, &sink, &err), &err,
                  "apply");
    if (machine->number == 0) {
        standby_offer(entry);
    }
    return error;
}

enum sr_api_error node_commit_packed(struct node *node, struct sr_bytes command)
{
    SR_AUTO(sr_buf_close) struct sr_buf batch = {0};
    uint64_t skew_ms = process_current() == NULL ? node->process.machine->skew_ms : 0;
    sr_batch_begin(&batch, node->log_state.term, sr_clock_wall_ms() + skew_ms);
    sr_batch_add(&batch, command.data, command.size);
    enum sr_api_error error =
        node_append(node, &(struct sr_raftlog_entry){node->log_state.term, SR_ENTRY_COMMAND,
                                                     sr_buf_bytes(&batch)});
    history_observe(node, 0);
    return error;
}

enum sr_api_error node_commit(struct node *node, Strongroom__Command command)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    command.actor = sr_unconst("administrator");
    command.wall_ms = sr_clock_wall_ms() + node->process.machine->skew_ms;
    sr_check(sr_command_pack(&command, &packed) == SR_API_NONE);
    return node_commit_packed(node, sr_buf_bytes(&packed));
}

void node_flush(struct node *node)
{
    struct sr_err err = {0};
    while (sr_store_freeze(node->store, true) || sr_store_has_work(node->store)) {
        world_require(sr_store_flush(node->store, &err), &err, "flush");
    }
}

/* ---- Successors ---- */

/* Certificates are not simulated, so every promotion has a valid signature. */
static int check_signature(void *arg, const Strongroom__Signature *signature,
                           const struct sr_statement *statement, const char *member,
                           struct sr_err *err)
{
    (void)arg;
    (void)signature;
    (void)statement;
    (void)member;
    (void)err;
    return SR_OK;
}

static Strongroom__Lineage *verify_successor(struct node *node, const Strongroom__Lineage *lineage)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    struct sr_predecessor self = {
        .generation =
            sr_generation_of(membership, node->dir.lineage->lineage, node->dir.current_cluster_id),
        .policy = &node->config->policy};
    return sr_verified_successor(&(struct sr_verifier){.check = check_signature}, &self, lineage,
                                 &(struct sr_err){0});
}

static bool is_successor(void *arg, const Strongroom__Lineage *lineage)
{
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *successor = verify_successor(arg, lineage);
    return successor != NULL;
}

static void ignore_successor(void *arg, const Strongroom__Generation *generation,
                             const char *reason)
{
    const struct node *node = arg;
    world_trace("machine %u ignores %016" PRIx64 ": %s", node->process.machine->number,
                generation->cluster_id, reason);
}

/* Its other threads continue for a moment, as they do until a real node has exited. */
void node_supersede(struct node *node, const Strongroom__Lineage *lineage)
{
    struct machine *machine = node->process.machine;
    Strongroom__V1__LineageFile file = *node->dir.lineage;
    struct sr_err err = {0};
    if (node->exit_ms != 0) {
        return;
    }
    world_trace("machine %u is fenced", machine->number);
    world_count(COUNT_FENCES);
    file.successor = verify_successor(node, lineage);
    world_require(sr_lineage_file_write(node->dir.path, &file, &err), &err, "record a successor");
    node->exit_ms = world.now_ms + world_between(1, EXIT_DELAY_MS_MAX);
    machine->is_fenced = true;
    machine->power_on_ms = world.now_ms + world_between(1000, 30000);
}

/* ---- The controller ---- */

static size_t get_progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                           uint64_t *ret_age_ms)
{
    const struct node *node = arg;
    return sr_consensus_progress(&node->consensus, out, ret_age_ms);
}

static enum sr_api_error propose_backup(void *arg, const Strongroom__BackupChange *change)
{
    const struct node *node = arg;
    return sr_proposer_propose(node->proposer, SR_COMMAND(BACKUP, backup, sr_unconst(change)),
                               node->config->name, SR_REQUEST_TIMEOUT_MS);
}

static bool is_witnessed(void *arg, uint64_t index)
{
    const struct node *node = arg;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_witnesses witnesses;
    size_t count = get_progress(arg, progress, &(uint64_t){0});
    sr_witnesses_collect(node->store, node->config->backup, progress, count, &witnesses);
    return sr_witnesses_lacking(&witnesses, index) == NULL;
}

static _Noreturn void run_controller(struct node *node)
{
    struct sr_policy_task policy = {0};
    struct sr_backup_secret_task secret = {0};
    struct sr_erasure_task erasure = {0};
    struct sr_controller_options controller = {
        .self = node->dir.member_id,
        .store = node->store,
        .backup = true,
        .env = {.progress = get_progress, .backup = propose_backup, .arg = node}};
    struct sr_controller_loop_options options = {.config = node->config,
                                                 .self = node->dir.member_id,
                                                 .store = node->store,
                                                 .consensus = &node->consensus,
                                                 .proposer = node->proposer,
                                                 .progress = get_progress,
                                                 .is_witnessed = is_witnessed,
                                                 .arg = node};
    for (unsigned round = 1;; round++) {
        SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
        sr_policy_task_react(&policy, &options);
        sr_policy_task_tick(&policy, &options, erasure.requests.first_expiry_ms);
        sr_backup_secret_tick(&secret, &controller, !node_is_standby(node), membership);
        sr_erasure_task_react(&erasure, &options);
        sr_erasure_task_tick(&erasure, &options);
        if (round % ROUNDS_PER_FLUSH == 0) {
            node_flush(node);
        }
        process_sleep(ROUND_MS);
    }
}

/* ---- Startup ---- */

static int open_storage(struct node *node, const Strongroom__JoinReply *joined, struct sr_err *err)
{
    const struct sr_datadir *dir = &node->dir;
    SR_TRY(sr_config_load(node->process.machine->config_path, &node->config, err));
    SR_TRY(sr_joined_apply(node->config, joined, err));
    SR_TRY(sr_datadir_open(node->config, &node->dir, err));
    struct sr_store_options store = {.dir = dir->state_path,
                                     .keyring = dir->keyring,
                                     .cluster_id = dir->cluster_id,
                                     .member_id = dir->member_id,
                                     .must_exist = dir->started};
    struct sr_raftlog_options log = {.dir = dir->log_path,
                                     .keyring = dir->keyring,
                                     .cluster_id = dir->cluster_id,
                                     .member_id = dir->member_id};
    SR_TRY(sr_store_open(&store, &node->store, err));
    SR_TRY(sr_raftlog_open(&log, &node->log, &node->log_state, err));
    SR_TRY(sr_log_raise_term(node->log, &node->log_state, 1, err));
    return sr_datadir_mark_started(&node->dir, err);
}

static void begin_first_log(struct node *node, Strongroom__Membership *membership)
{
    SR_AUTO(sr_buf_close) struct sr_buf configuration = {0};
    sr_log_configuration(&node->dir.member_id, 1, &configuration);
    (void)node_append(
        node, &(struct sr_raftlog_entry){1, SR_ENTRY_CONFIGURATION, sr_buf_bytes(&configuration)});
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(INIT, init, membership);
    sr_check(node_commit(node, SR_COMMAND(CLUSTER, cluster, &change)) == SR_API_NONE);
}

/* For the source of a promotion, this reads the targets and begins the new cluster's log. */
static void replay_log(struct node *node)
{
    struct machine *machine = node->process.machine;
    struct sr_failover_storage storage = {node->store, node->log, &node->log_state};
    struct sr_err err = {0};
    int status = sr_failover_start(&node->dir, &storage, node->config, &err);
    if (status == SR_SUPERSEDED) {
        world_trace("machine %u does not start: %s", machine->number, err.text);
        machine->power_on_ms = NEVER;
        process_kill(&node->process);
    }
    world_require(status, &err, "resolve the lineage");
    node->process.run = NULL;
    machine->last_index = node->log_state.last_index;
    world_require(sr_entries_replay(node->store, node->log, machine->last_index, false, &err), &err,
                  "replay the log");
    if (history_find(node->dir.current_cluster_id) == NULL) {
        history_add_cluster(node);
    }
    machine->cluster = history_find(node->dir.current_cluster_id);
}

static void start_backups(struct node *node)
{
    struct sr_successor_checks checks = {is_successor, ignore_successor, node};
    struct sr_backup_setup *setup = NULL;
    struct sr_err err = {0};
    node->backups =
        sr_backup_manager_new(node->config, &node->dir, node->store, &node->origins, checks);
    world_require(sr_backup_manager_prepare(node->backups, node->config, &setup, &err), &err,
                  "prepare the backups");
    sr_backup_manager_start(node->backups, &node->consensus);
    sr_backup_manager_switch(node->backups, setup);
}

static void *run_node(void *arg)
{
    struct node *node = arg;
    struct machine *machine = node->process.machine;
    Strongroom__JoinReply *joined = NULL;
    struct sr_err err = {0};
    world_require(sr_joined_read(machine->data_dir, &joined, &err), &err, "read the identity");
    world_require(open_storage(node, joined, &err), &err, "open the storage");
    replay_log(node);
    if (machine->number == 0 && machine->last_index == 0) {
        begin_first_log(node, joined->membership);
    }
    node->encryptor = sr_subject_encryptor_new(node->store);
    node->proposer = sr_proposer_new(&node->origins);
    sr_proposer_start(node->proposer, &node->consensus);
    start_backups(node);
    node->is_running = true;
    if (node_serves(node)) { /* the next tick could be after its first read of a target */
        check_serving(node);
    }
    run_controller(node);
}

void node_start(struct machine *machine, const struct sr_gate *gate)
{
    struct node *node = machine->node = sr_zalloc(sizeof(*node));
    node->process = (struct process){.machine = machine, .node = node};
    node->consensus.node = node;
    node->keeps_gate = gate != NULL;
    node->gate = gate != NULL ? *gate : node->gate;
    if (machine->run != NULL && machine->run->is_decided && machine->cluster->number == 0) {
        node->process.run = machine->run;
        node->process.steps_left = SR_TAKE(machine->run->steps_after_consent);
    }
    for (unsigned target = 0; machine->cluster != NULL && target < TARGETS; target++) {
        if (check_find_successor(machine->cluster, target) != NULL) {
            world_count(COUNT_RETURNS);
            break;
        }
    }
    world_trace("machine %u starts", machine->number);
    process_spawn(&node->process, run_node, node);
}
