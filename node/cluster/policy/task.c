/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes the initial policy, the time that has elapsed, witnessed purges, confirmations, the
 * expiry of emergency accesses, and revocations. A failed proposal is retried in a later round.
 */
#include "node/cluster/policy/task.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/command.h"
#include "proto/confirmation_code.h"
#include "proto/lineage.h"
#include "proto/pending_action.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/policy/diff.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/emergency.h"
#include "storage/state/subject/erasure.h"

#define CHANGE_TIMEOUT_MS 5000
/* How often the grace periods advance. An interruption extends them by up to this much more. */
#define ELAPSE_INTERVAL_MS 10000
/* The most that one round counts. A longer one may have waited for a stalled cluster. */
#define ROUND_MS_MAX    2000
#define NOTHING_PENDING UINT64_MAX
/* Each rejected confirmation is audited, so it is not repeated in every round. */
#define CONFIRM_RETRY_MS 10000

enum sr_api_error sr_policy_propose(struct sr_proposer *proposer, const char *node_name,
                                    Strongroom__V1__PolicyChange change)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    return sr_proposer_propose(proposer, SR_COMMAND(POLICY, policy, &change), node_name,
                               CHANGE_TIMEOUT_MS);
}

static void init(const struct sr_controller_loop_options *node,
                 const Strongroom__V1__PolicyState *state)
{
    /* The file was changed between the bootstrap and the first election. The node has logged this
     * at its start, and the cluster waits for a leader with a valid file. A state that a takeover
     * has inherited keeps its policy, and needs no file. */
    if (state->version == 0 && node->config->initial_policy_error != NULL) {
        return;
    }
    struct sr_policy_settings settings;
    sr_policy_settings_open(&settings, &node->config->policy);
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(INIT, init, &settings.request);
    (void)sr_policy_propose(node->proposer, node->config->name, change);
    sr_policy_settings_close(&settings);
}

/* Returns the shortest rest of a grace period, or NOTHING_PENDING. */
static uint64_t next_due_ms(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                            uint64_t request_expiry_ms)
{
    SR_AUTO_PTR(sr_hidden_set_unref) struct sr_hidden_set *hidden = NULL;
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure_with(store, &hidden);
    uint64_t min_ms = sr_grace_periods_next_ms(erasure, hidden);
    if (request_expiry_ms > erasure->clock_ms && request_expiry_ms - erasure->clock_ms < min_ms) {
        min_ms = request_expiry_ms - erasure->clock_ms;
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        uint64_t left_ms = state->pending[i]->grace_period_ms - state->pending[i]->elapsed_ms;
        if (left_ms < min_ms && !sr_action_is_decided(state->pending[i])) {
            min_ms = left_ms;
        }
    }
    return min_ms;
}

/* Whether this node is the leader, and knows of nothing that would block a cancellation. */
static bool can_commit(const struct sr_controller_loop_options *node,
                       const struct sr_consensus_info *info)
{
    return info->is_leader && !info->log_full && info->disk_stall_ms < ROUND_MS_MAX &&
           (sr_store_alarms(node->store) & (SR_ALARM_CORRUPT | SR_ALARM_CORRUPT_HERE)) == 0;
}

/* Advances the grace periods. Time counts only between two of these commands that succeed in one
 * term, because whatever blocks a cancellation also blocks them. */
static void count_time(struct sr_policy_task *task, const struct sr_controller_loop_options *node,
                       const struct sr_consensus_info *info, uint64_t left_ms)
{
    if (left_ms == NOTHING_PENDING || !can_commit(node, info)) {
        task->counting_term = 0;
        return;
    }
    uint64_t round_ms = sr_clock_monotonic_ms() - task->last_round_ms;
    bool is_first = task->counting_term != info->term;
    task->counted_ms =
        is_first ? 0 : task->counted_ms + (round_ms < ROUND_MS_MAX ? round_ms : ROUND_MS_MAX);
    if (is_first || task->counted_ms >= ELAPSE_INTERVAL_MS || task->counted_ms >= left_ms) {
        Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(ELAPSE, elapse, task->counted_ms);
        task->counting_term =
            sr_policy_propose(node->proposer, node->config->name, change) == SR_API_NONE
                ? info->term
                : 0;
        task->counted_ms = 0;
    }
    task->last_round_ms = sr_clock_monotonic_ms();
}

/* Apply would reject a purge, and audit that, in every round. */
static bool may_lack_holds(const struct sr_controller_loop_options *node)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(node->store);
    return sr_backup_may_lack_holds(membership, catalog, node->config->backup);
}

static bool is_pending(const Strongroom__V1__PolicyState *state, uint64_t id)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        if (state->pending[i]->id == id) {
            return true;
        }
    }
    return false;
}

/* The index is read after @state, so it includes every decision in that. */
static void note_decided_purges(struct sr_policy_task *task, struct sr_store *store,
                                const Strongroom__V1__PolicyState *state)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        if (sr_action_is_decided(state->pending[i])) {
            task->purge_ids[task->purge_count++] = state->pending[i]->id;
        }
    }
    task->purge_index = sr_store_control_index(store);
}

/* A purge whose proposal fails is noted again in the next round. */
static void finish_purges(struct sr_policy_task *task,
                          const struct sr_controller_loop_options *node,
                          const Strongroom__V1__PolicyState *state)
{
    if (task->purge_count == 0) {
        note_decided_purges(task, node->store, state);
    }
    if (task->purge_count == 0 || !node->is_witnessed(node->arg, task->purge_index) ||
        may_lack_holds(node)) {
        return;
    }
    enum sr_api_error error = SR_API_NONE;
    for (size_t i = 0; error == SR_API_NONE && i < task->purge_count; i++) {
        if (is_pending(state, task->purge_ids[i])) {
            error =
                sr_policy_propose(node->proposer, node->config->name,
                                  SR_POLICY_CHANGE(FINISH_PURGE, finish_purge, task->purge_ids[i]));
        }
    }
    task->purge_count = 0;
}

/* The controller's policy can be one round older than the state's, so apply decides again. */
static void expire_emergencies(const struct sr_controller_loop_options *node,
                               const Strongroom__V1__PolicyState *state)
{
    if (sr_emergencies_are_due(state, &node->config->policy, sr_clock_wall_ms())) {
        (void)sr_policy_propose(node->proposer, node->config->name,
                                SR_POLICY_CHANGE(EXPIRE_EMERGENCY, expire_emergency, true));
    }
}

static void confirm(struct sr_policy_task *task, const struct sr_controller_loop_options *node,
                    uint64_t id)
{
    Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
    request.id = id;
    enum sr_api_error error = sr_policy_propose(node->proposer, node->config->name,
                                                SR_POLICY_CHANGE(CONFIRM, confirm, &request));
    if (error == SR_API_NONE) {
        sr_log(SR_LOG_WARN, "audit", "pending action confirmed by this node's configuration",
               "action=%" PRIu64, id);
    } else if (error != SR_API_ACTION_NOT_PENDING) { /* several voters can have the same code */
        sr_log(SR_LOG_WARN, "audit", "cannot confirm a pending action; will retry",
               "action=%" PRIu64 " reason=\"%s\"", id, sr_api_error_text(error));
        task->confirm_after_ms = sr_clock_monotonic_ms() + CONFIRM_RETRY_MS;
    }
}

/* Confirms the actions in cluster.confirmed_actions, oldest first, because a later one can depend
 * on an earlier one. The leader would reject this from a standby (decision 0140). */
static void confirm_listed(struct sr_policy_task *task,
                           const struct sr_controller_loop_options *node,
                           const struct sr_consensus_info *info)
{
    const struct sr_config *config = node->config;
    if (config->cluster.confirmed_actions_count == 0 || info->leader == 0 ||
        info->role != SR_ROLE_VOTER || sr_clock_monotonic_ms() < task->confirm_after_ms) {
        return;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    /* An inherited state still has the codes of the previous cluster. */
    if (sr_policy_needs_init(node->store, state)) {
        return;
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        char code[SR_CONFIRMATION_CODE_CHARS];
        if (!sr_action_is_decided(action) &&
            sr_policy_lists(config->cluster.confirmed_actions,
                            config->cluster.confirmed_actions_count,
                            sr_confirmation_code(state, action, code))) {
            confirm(task, node, action->id);
        }
    }
}

void sr_policy_task_react(struct sr_policy_task *task,
                          const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    confirm_listed(task, node, &info);
    if (!info.is_leader) {
        task->counting_term = 0;
        task->purge_count = 0;
        return;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    if (sr_policy_needs_init(node->store, state)) {
        init(node, state);
    } else {
        finish_purges(task, node, state);
    }
}

void sr_policy_task_tick(struct sr_policy_task *task, const struct sr_controller_loop_options *node,
                         uint64_t request_expiry_ms)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    if (info.is_leader && !sr_policy_needs_init(node->store, state)) {
        expire_emergencies(node, state);
        count_time(task, node, &info, next_due_ms(node->store, state, request_expiry_ms));
    }
}

void sr_policy_propose_revocations(struct sr_proposer *proposer, const char *node_name,
                                   uint64_t *ids, size_t count)
{
    Strongroom__V1__Revocations revocations = STRONGROOM__V1__REVOCATIONS__INIT;
    revocations.ids = ids;
    revocations.n_ids = count;
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(REVOKE, revoke, &revocations);
    (void)sr_policy_propose(proposer, node_name, change);
}
