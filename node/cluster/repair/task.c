/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares, starts, and cleans up after the repairs of this member. Each round derives its work
 * from the membership and the data directory, so an interruption loses nothing.
 */
#include "node/cluster/repair/task.h"

#include <unistd.h>

#include "base/alloc.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/log.h"
#include "base/tree.h"
#include "base/worker.h"
#include "node/cluster/member_health.h"
#include "node/cluster/repair/admission.h"
#include "node/cluster/repair/files.h"
#include "node/cluster/repair/rules.h"
#include "node/datadir/repair/peers.h"
#include "proto/file_names.h"
#include "proto/level.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure.h"

#define ROUND_MS          1000
#define CHANGE_TIMEOUT_MS 3000
/* How long the node must have been rejected before it concludes that it is outdated. */
#define OUTDATED_ROUNDS 10
/* Longer than the pause between a member's attempts to connect. */
#define MISMATCH_MS 5000
#define REMIND_MS   60000

struct sr_repair_task {
    struct sr_repair_task_options node;
    struct sr_worker worker;
    struct sr_policy_cache policy;
    uint64_t peers_epoch;      /* of the membership in DIR/repair-peers; 0: unknown */
    bool was_repairable;       /* according to that file */
    unsigned outdated_rounds;  /* consecutive */
    uint64_t next_reminder_ms; /* of why a needed repair cannot start; monotonic */
    bool has_reported_copy;    /* that is kept in DIR/previous */
    bool has_failed;           /* the last round has logged an error */
};

/* ---- Before a repair ---- */

/* A corrupt node that is not repairable exits at once, instead of waiting for what cannot happen.
 * It still needs the addresses if it is sealed, because the policy may allow repairs later. */
static int update_peers(struct sr_repair_task *task, const Strongroom__Membership *membership,
                        struct sr_err *err)
{
    const struct sr_datadir *dir = task->node.dir;
    bool is_repairable = task->node.memory->is_repairable;
    if (sr_cluster_feature_level(membership) < SR_LEVEL_REPAIRS ||
        (task->peers_epoch == membership->epoch && task->was_repairable == is_repairable)) {
        return SR_OK;
    }
    SR_TRY(sr_repair_peers_write(dir->path, membership, dir->member_id, is_repairable, err));
    task->peers_epoch = membership->epoch;
    task->was_repairable = is_repairable;
    return SR_OK;
}

/* A diverged member's log is intact, so it keeps voting for as long as the others need it. */
static bool can_be_spared(const struct sr_repair_task_options *node,
                          const Strongroom__Membership *membership,
                          const Strongroom__MemberInfo *self)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_consensus_info info;
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(node->consensus, progress, &age_ms);
    sr_consensus_info(node->consensus, &info);
    return info.leader != 0 && !info.is_detached && age_ms <= SR_PROGRESS_AGE_MS_MAX &&
           sr_repair_check_others(membership, self, progress, count, sr_clock_wall_ms(),
                                  &(struct sr_err){0}) == SR_OK;
}

/* Whether the node reaches its cluster, but cannot link to any member, as when all that it knows
 * have been replaced. No log entry or snapshot can then get to it. */
static bool seems_outdated(const struct sr_repair_task_options *node)
{
    const struct sr_peers *peers = sr_consensus_peers(node->consensus);
    const struct sr_peer_metrics *links[SR_PEERS_MAX];
    struct sr_consensus_info info;
    bool has_link = false;
    size_t count = sr_peers_metrics(peers, links);
    for (size_t i = 0; i < count; i++) {
        has_link = has_link || sr_gauge_read(&links[i]->up) != 0;
    }
    sr_peers_metrics_done(peers);
    sr_consensus_info(node->consensus, &info);
    return !has_link && info.leader == 0 && !info.is_detached &&
           sr_peers_mismatch_age_ms(peers) < MISMATCH_MS;
}

static int check_disk(const struct sr_repair_task_options *node, struct sr_err *err)
{
    SR_TRY(sr_repair_check_directory(node->dir->path, err));
    return sr_repair_check_space(sr_repair_free_bytes(node->dir->path),
                                 sr_repair_copy_bytes(node->store), err);
}

static void request_repair(struct sr_repair_task *task, Strongroom__Repair__Cause cause)
{
    const struct sr_repair_task_options *node = &task->node;
    struct sr_err err = {0};
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (cause == STRONGROOM__REPAIR__CAUSE__UNKNOWN || now_ms < node->memory->next_attempt_ms) {
        node->memory->is_blocked_by_disk = false;
        return;
    }
    node->memory->is_blocked_by_disk = check_disk(node, &err) != SR_OK;
    if (!node->memory->is_blocked_by_disk) {
        node->on_needed(node->arg, cause);
    } else if (now_ms >= task->next_reminder_ms) {
        task->next_reminder_ms = now_ms + REMIND_MS;
        sr_log(SR_LOG_WARN, "repair", "waiting for a repair",
               "cause=%s reason=\"%s\" hint=\"see docs/operations/repair.md\"",
               sr_repair_cause_name(cause), err.text);
    }
}

/* ---- After a repair ---- */

/* The replaced ID is a former key holder, for which erasures wait. Its disk counts as wiped only if
 * the node has destroyed that very database. An empty or an outdated directory means that the real
 * one may still exist, so an administrator must record its wipe. */
static int record_wipe(const struct sr_repair_task_options *node,
                       const Strongroom__MemberInfo *self, const Strongroom__Repair *repair,
                       uint64_t data_id, struct sr_err *err)
{
    static char reason[] = "the node has destroyed this data after a repair";
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    if (data_id != repair->removed || repair->cause == STRONGROOM__REPAIR__CAUSE__EMPTY ||
        repair->cause == STRONGROOM__REPAIR__CAUSE__OUTDATED ||
        self->standby || /* it is not trusted to report on anything but its current data */
        sr_erasure_copy(state, repair->removed) == NULL) {
        return SR_OK;
    }
    Strongroom__ErasureWiped wiped = STRONGROOM__ERASURE_WIPED__INIT;
    wiped.id = repair->removed;
    wiped.name = self->name;
    wiped.reason = reason;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(WIPED, wiped, &wiped);
    enum sr_api_error error = sr_proposer_propose(
        node->proposer, SR_COMMAND(ERASURE, erasure, &change), node->name, CHANGE_TIMEOUT_MS);
    return error == SR_API_NONE
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "record the wipe: %s", sr_api_error_text(error));
}

/* Whether @path, which @repair has set aside, has data of an ID that a rollback check has skipped.
 * That may be the last copy of some writes. Its database need not be there: the log has the last
 * writes, and the keyring decrypts a database that turns up later, as in lost+found. */
static bool has_skipped_data(const char *path, const Strongroom__MemberInfo *self,
                             const Strongroom__Repair *repair)
{
    uint64_t cluster_id = 0;
    uint64_t data_id = 0;
    const Strongroom__Repair *origin =
        sr_datadir_identity(path, &cluster_id, &data_id, &(struct sr_err){0}) == SR_OK
            ? sr_member_find_repair(self, data_id)
            : repair;
    return origin != NULL && origin->was_skipped &&
           (sr_repair_has_database(path) || sr_dir_may_have(path, SR_DIR_LOG) ||
            sr_dir_may_have(path, SR_FILE_KEYRING));
}

/* Destroys the data that @repair has set aside, unless it must be kept. @has_kept_one: a later
 * diverged copy is kept for examination. Keeping all of them would fill the disk. */
static int destroy_previous(struct sr_repair_task *task, const Strongroom__MemberInfo *self,
                            const Strongroom__Repair *repair, bool *has_kept_one,
                            struct sr_err *err)
{
    char path[PATH_MAX];
    uint64_t cluster_id = 0;
    uint64_t data_id = 0;
    sr_repair_previous_path(task->node.dir->path, repair->removed, path);
    if (access(path, F_OK) != 0) {
        return SR_OK;
    }
    if (sr_datadir_identity(path, &cluster_id, &data_id, &(struct sr_err){0}) != SR_OK ||
        cluster_id != task->node.dir->cluster_id) {
        data_id = 0;
    }
    if (has_skipped_data(path, self, repair)) {
        return SR_OK;
    }
    if (sr_repair_has_database(path)) {
        /* This is an earlier repair if the node crashed before it had stored the reply. */
        const Strongroom__Repair *origin = sr_member_find_repair(self, data_id);
        /* A database that the leader has not identified may have the last copy of some writes. */
        if (origin == NULL || repair->cause == STRONGROOM__REPAIR__CAUSE__EMPTY) {
            return SR_OK;
        }
        if (origin->cause == STRONGROOM__REPAIR__CAUSE__DIVERGED && !*has_kept_one) {
            *has_kept_one = true;
            return SR_OK;
        }
    }
    SR_TRY(sr_repair_destroy_previous(path, &task->worker.is_stopping, err));
    SR_TRY(record_wipe(&task->node, self, repair, data_id, err));
    SR_TRY(sr_tree_remove(path, err));
    sr_log(SR_LOG_INFO, "repair", "destroyed the previous data", "path=%s", path);
    return SR_OK;
}

static bool keeps_skipped_data(const char *dir, const Strongroom__MemberInfo *self)
{
    for (size_t i = 0; i < self->n_repairs; i++) {
        char path[PATH_MAX];
        sr_repair_previous_path(dir, self->repairs[i]->removed, path);
        if (has_skipped_data(path, self, self->repairs[i])) {
            return true;
        }
    }
    return false;
}

static int clean_up(struct sr_repair_task *task, const Strongroom__MemberInfo *self,
                    struct sr_err *err)
{
    const char *previous = SR_PATH(task->node.dir->path, SR_DIR_PREVIOUS);
    bool has_kept_one = false;
    if (sr_member_is_under_repair(self) || sr_store_is_quarantined(task->node.store) ||
        access(previous, F_OK) != 0) {
        return SR_OK;
    }
    for (size_t i = self->n_repairs; i > 0; i--) {
        SR_TRY(destroy_previous(task, self, self->repairs[i - 1], &has_kept_one, err));
    }
    if (rmdir(previous) != 0 && !task->has_reported_copy) {
        task->has_reported_copy = true;
        sr_log(SR_LOG_WARN, "repair", "keeping previous data for examination",
               "path=%s may_be_last_copy=%s hint=\"erasures wait until you delete it: see "
               "docs/operations/repair.md\"",
               previous, keeps_skipped_data(task->node.dir->path, self) ? "true" : "false");
    }
    return SR_OK;
}

/* ---- The thread ---- */

/* Returns why this node should stop for a repair now, or UNKNOWN. @self is NULL if its state lacks
 * it. */
static Strongroom__Repair__Cause find_cause(struct sr_repair_task *task,
                                            const Strongroom__Membership *membership,
                                            const Strongroom__MemberInfo *self)
{
    const struct sr_repair_task_options *node = &task->node;
    if (task->outdated_rounds >= OUTDATED_ROUNDS) {
        return STRONGROOM__REPAIR__CAUSE__OUTDATED;
    }
    if (self == NULL || !can_be_spared(node, membership, self)) {
        return STRONGROOM__REPAIR__CAUSE__UNKNOWN;
    }
    if (sr_store_is_quarantined(node->store)) {
        return STRONGROOM__REPAIR__CAUSE__DIVERGED;
    }
    return sr_file_exists(node->dir->path, SR_FILE_REPAIR_REQUEST)
               ? STRONGROOM__REPAIR__CAUSE__REQUESTED
               : STRONGROOM__REPAIR__CAUSE__UNKNOWN;
}

static int run_round(struct sr_repair_task *task, struct sr_err *err)
{
    const struct sr_repair_task_options *node = &task->node;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, node->dir->member_id);
    sr_policy_cache_refresh(&task->policy, node->store);
    task->outdated_rounds = seems_outdated(node) ? task->outdated_rounds + 1 : 0;
    if (self == NULL || self->feature_level == 0 || task->policy.version == 0) {
        request_repair(task, find_cause(task, membership, NULL));
        return SR_OK;
    }
    int permission =
        sr_repair_check_allowed(membership, self, sr_policy_repairs_per_day(&task->policy.policy),
                                sr_clock_wall_ms(), &(struct sr_err){0});
    /* At the daily limit, a node that fails must wait, and one that still runs must not stop. */
    node->memory->is_repairable = permission != SR_REJECTED;
    /* The rest runs even if this fails, because the cleanup is what frees a full disk. */
    int status = update_peers(task, membership, err);
    if (permission == SR_OK) {
        request_repair(task, find_cause(task, membership, self));
    }
    SR_TRY(clean_up(task, self, err));
    return status;
}

static void *run(void *arg)
{
    struct sr_repair_task *task = arg;
    while (sr_worker_sleep(&task->worker, ROUND_MS)) {
        struct sr_err err = {0};
        bool has_failed = run_round(task, &err) != SR_OK;
        if (has_failed && !task->has_failed) {
            sr_log(SR_LOG_WARN, "repair", "failed to update the files for repairs; will retry",
                   "reason=\"%s\"", err.text);
        }
        task->has_failed = has_failed;
    }
    return NULL;
}

struct sr_repair_task *sr_repair_task_start(const struct sr_repair_task_options *options)
{
    struct sr_repair_task *task = sr_zalloc(sizeof(*task));
    task->node = *options;
    sr_worker_init(&task->worker);
    sr_worker_start(&task->worker, "sr-repair", run, task);
    return task;
}

void sr_repair_task_stop(struct sr_repair_task *task)
{
    if (task == NULL) {
        return;
    }
    sr_worker_close(&task->worker);
    sr_policy_cache_close(&task->policy);
    sr_free(task);
}
