/* SPDX-License-Identifier: Apache-2.0
 *
 * Drives erasure on this member. A key counts as destroyed when it cannot be derived from anything
 * that the member holds: its table, in memory or on disk; another copy of the state in its data
 * directory; or its log, which once contained the first epoch key. Values written before their
 * pattern was configured have no such key, so they must be gone from both the state and the log.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 3,
 * 5, and 7.
 */
#include "node/cluster/erasure/task.h"

#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/dir.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/cluster/policy/task.h"
#include "node/datadir/destination.h"
#include "proto/budgets.h"
#include "proto/command.h"
#include "proto/file_names.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/subject_pages.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/register.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy/suspensions.h"
#include "storage/state/subject/erasure.h"

#define CHANGE_TIMEOUT_MS 5000
/* The time between two warnings, and before the first. */
#define WARNING_INTERVAL_MS 60000
#define WARNING_FIRST_MS    10000
/* Each goal costs a flush and a command, so erasures that follow each other closely share one. */
#define GOAL_INTERVAL_MS 1000
/* How long due erasures, and a sweep, may delay the controller's other work in each round. */
#define EXPIRY_MS 500
#define SWEEP_MS  100
/* Due erasures that are proposed together. */
#define EXPIRY_BATCH 32
/* Sweeps run while the subject table has this fraction of its capacity, unless configured
 * otherwise. */
#define SWEEP_DIVISOR 8
/* The pause after a sweep, for each of its steps: 5 minutes for a million subjects. */
#define SWEEP_PAUSE_MS 1000

static enum sr_api_error propose(const struct sr_controller_loop_options *node,
                                 const Strongroom__ErasureChange *change)
{
    return sr_proposer_propose(node->proposer, SR_COMMAND(ERASURE, erasure, sr_unconst(change)),
                               node->config->name, CHANGE_TIMEOUT_MS);
}

static enum sr_api_error propose_all(const struct sr_controller_loop_options *node,
                                     Strongroom__ErasureChange *changes, size_t count)
{
    SR_AUTO_PTR(sr_free) Strongroom__Command *commands = sr_calloc(count + 1, sizeof(*commands));
    for (size_t i = 0; i < count; i++) {
        commands[i] = SR_COMMAND(ERASURE, erasure, &changes[i]);
    }
    return sr_proposer_propose_all(node->proposer, commands, count, node->config->name,
                                   CHANGE_TIMEOUT_MS);
}

/* Takes over the erasure state of the cluster from which this one was created. */
static void inherit(const struct sr_controller_loop_options *node)
{
    Strongroom__ErasureConfigure wanted = STRONGROOM__ERASURE_CONFIGURE__INIT;
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    wanted.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(CONFIGURE, configure, &wanted);
    (void)propose(node, &change); /* retried in the next round on failure */
}

/* Returns where an erased key may still be recoverable from, or NULL. */
static const char *find_remaining_copy(const struct sr_erasure_task *task,
                                       const struct sr_controller_loop_options *node)
{
    static const char *const states[] = {SR_DIR_INCOMING, SR_DIR_REPLACED, SR_DIR_PREVIOUS};
    bool are_destroyed = sr_subjects_are_destroyed(sr_store_subjects(node->store), task->key_epoch);
    /* A re-encrypted copy of the state holds the log until it has applied the erasure. */
    uint64_t index =
        sr_dir_may_have(node->config->data_dir, SR_DIR_REENCRYPT) ? task->index : task->key_index;
    if (task->compacted > 0 && !sr_erasure_is_compacted(node->store, task->compacted)) {
        return "history";
    }
    if (index > 0 && !sr_consensus_truncate_log(node->consensus, index)) {
        return "log";
    }
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        if (sr_dir_may_have(node->config->data_dir, states[i])) {
            return states[i];
        }
    }
    return are_destroyed ? NULL : "state, an upload, or a restore test";
}

/* Returns whether a confirmation is expected soon. One that takes long enough for a warning is left
 * to the rounds. */
static bool confirm(struct sr_erasure_task *task, const struct sr_controller_loop_options *node,
                    const Strongroom__ErasureState *state)
{
    Strongroom__ErasureMember member = *sr_erasure_member(state, node->self);
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    if (member.destroyed >= state->erasures) {
        return false;
    }
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (member.destroyed >= task->erasures) {
        if (task->erasures > 0 && now_ms < task->started_ms + GOAL_INTERVAL_MS) {
            return true;
        }
        task->erasures = state->erasures;
        task->key_epoch = state->key_epoch;
        task->key_index = state->key_index;
        task->index = sr_store_applied_index(node->store);
        task->compacted = state->last_compacted > member.destroyed ? state->compacted_revision : 0;
        task->started_ms = now_ms;
        task->warning_ms = now_ms + WARNING_FIRST_MS;
        sr_consensus_flush(node->consensus, task->index);
    }
    char work[PATH_MAX];
    const char *left = find_remaining_copy(task, node);
    if (left == NULL && sr_destination_find_work(node->config->data_dir, work)) {
        left = work;
    }
    if (left == NULL) {
        member.id = node->self;
        member.destroyed = task->erasures;
        change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER;
        change.member = &member;
        (void)propose(node, &change); /* retried in the next round on failure */
        return false;
    }
    if (now_ms >= task->warning_ms) {
        task->warning_ms = now_ms + WARNING_INTERVAL_MS;
        sr_log(SR_LOG_WARN, "erasure", "erased key is not destroyed yet",
               "erasure=%" PRIu64 " remaining_in=\"%s\"", task->erasures, left);
    }
    return now_ms < task->started_ms + WARNING_FIRST_MS;
}

/* A target counts only after its first backup. Until then it may hold a previous cluster's keys. */
static bool has_all_targets(const struct sr_config_backup *backup,
                            const struct sr_key_holders *holders)
{
    unsigned known = 0;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        known += sr_key_holders_have_target(holders, backup->targets[i].name);
    }
    return backup == NULL || known == backup->targets_count;
}

/* Proposes one command per erasure, so that the audit log records each under its subject. */
static void complete(const struct sr_controller_loop_options *node,
                     const Strongroom__ErasureState *state)
{
    Strongroom__ErasureChange changes[SR_ERASURES_LISTED_MAX + 1];
    Strongroom__ErasureEntry unlisted = STRONGROOM__ERASURE_ENTRY__INIT;
    struct sr_key_holders holders;
    sr_erasure_holders(node->store, state, &holders);
    if (!has_all_targets(node->config->backup, &holders)) {
        return;
    }
    unlisted.number = holders.completed;
    size_t count = 0;
    for (uint64_t done = state->completed; done < holders.completed; count++) {
        bool is_listed =
            count < state->n_pending && state->pending[count]->number <= holders.completed;
        changes[count] =
            SR_ERASURE_CHANGE(COMPLETE, complete, is_listed ? state->pending[count] : &unlisted);
        done = changes[count].complete->number;
    }
    if (count > 0 && propose_all(node, changes, count) == SR_API_NONE) {
        sr_log(SR_LOG_INFO, "erasure", "erasure completed", "erasure=%" PRIu64, holders.completed);
    }
}

static bool is_revoked(const Strongroom__V1__PolicyState *policy, const char *author,
                       const struct sr_hidden_subject *due)
{
    return sr_identities_is_revoked_author(policy, author) ||
           sr_suspensions_cover(policy, author, due->revision, due->time_ms);
}

/* Reads the request that has hidden @due. Returns false if the store cannot be read now. */
static bool load_request(const struct sr_controller_loop_options *node,
                         const struct sr_hidden_subject *due, struct sr_erasure_request *ret,
                         bool *ret_is_newly_retained)
{
    struct sr_store *store = node->store;
    uint64_t now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_err err = {0};
    if (sr_view_open(store, &view, &err) != SR_OK) {
        return false;
    }
    struct sr_subject subject = sr_subject_named(sr_view_cipher(view), due->prefix);
    return sr_register_load(view, subject.id, ret, &err) == SR_OK &&
           sr_register_is_newly_retained(view, &node->config->policy, &ret->record, now_ms,
                                         ret_is_newly_retained, &err) == SR_OK;
}

/* Whether a person has approved the suspended request @record, which may be NULL, although its
 * requester was revoked already. That approver was warned. Without this exception, the request of
 * an officer who has left could never be carried out. */
static bool is_reconsidered(const Strongroom__V1__PolicyState *policy,
                            const struct sr_hidden_subject *due,
                            const Strongroom__ErasureRecord *record)
{
    return record != NULL && record->suspension != NULL &&
           !sr_identities_is_revoked_since(policy, due->requester, record->approval->time_ms) &&
           !sr_suspensions_cover(policy, due->requester, due->revision, due->time_ms);
}

/* Returns why the key of @due must not be destroyed, or NULL. @record is that of its request, and
 * is NULL below feature level 2. */
static const char *find_obstacle(const struct sr_controller_loop_options *node,
                                 const struct sr_hidden_subject *due,
                                 const Strongroom__ErasureRecord *record)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(node->store);
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_store_retention(node->store);
    const char *approver =
        record != NULL && record->approval != NULL ? record->approval->author : "";
    if (due->deleted > 0) { /* it can no longer be stopped */
        return NULL;
    }
    /* A restore takes the holds and the hidden subjects from different times. */
    if (sr_hold_set_protects(retention.holds, due->prefix)) {
        return SR_REASON_HELD;
    }
    if (record != NULL && record->approval == NULL) {
        return "it has no approval";
    }
    if (approver[0] != 0 && is_revoked(policy, approver, due)) {
        return "the identity that approved it is revoked";
    }
    return is_revoked(policy, due->requester, due) && !is_reconsidered(policy, due, record)
               ? "the identity that requested it is revoked"
               : NULL;
}

/* Fills @step and @change with what happens to @due. Returns false if that is unknown for now. */
static bool decide(const struct sr_controller_loop_options *node,
                   const struct sr_hidden_subject *due, Strongroom__ErasureErase *step,
                   Strongroom__ErasureChange *change)
{
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    bool uses_register = sr_store_feature_level(node->store) >= SR_LEVEL_FINAL_ERASURES;
    bool is_newly_retained = false;
    if (uses_register && !load_request(node, due, &request, &is_newly_retained)) {
        return false;
    }
    const char *obstacle = is_newly_retained
                               ? SR_REASON_RETAINED
                               : find_obstacle(node, due, uses_register ? &request.record : NULL);
    strongroom__erasure_erase__init(step);
    step->subject = sr_binary_from(due->prefix);
    step->reason = sr_unconst(obstacle != NULL ? obstacle : "the grace period has expired");
    if (obstacle != NULL && uses_register) {
        *change = SR_ERASURE_CHANGE(SUSPEND, suspend, step);
        return true;
    }
    step->requester = sr_unconst(due->requester); /* for the audit entry */
    *change = obstacle != NULL ? SR_ERASURE_CHANGE(CANCEL, cancel, step)
                               : SR_ERASURE_CHANGE(DESTROY, destroy, step);
    return true;
}

/* Destroys a batch of the due keys in the rows from @row, which it advances, to before @end. */
static enum sr_api_error expire_rows(const struct sr_controller_loop_options *node,
                                     const Strongroom__ErasureState *state, uint32_t *row,
                                     uint32_t end)
{
    const struct sr_hidden_subject *due[EXPIRY_BATCH];
    Strongroom__ErasureErase requests[EXPIRY_BATCH];
    Strongroom__ErasureChange changes[EXPIRY_BATCH];
    uint8_t random[EXPIRY_BATCH][SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    size_t count = 0;
    while (*row < end && count < EXPIRY_BATCH) {
        due[count] = sr_subjects_row_hidden(sr_store_subjects(node->store), (*row)++);
        if (due[count] == NULL || sr_grace_period_left_ms(state, due[count]) > 0 ||
            !decide(node, due[count], &requests[count], &changes[count])) {
            sr_hidden_subject_unref(due[count]);
            continue;
        }
        requests[count].random = (ProtobufCBinaryData){SR_KEY_BYTES, random[count]};
        count++;
    }
    enum sr_api_error error = count > 0 ? propose_all(node, changes, count) : SR_API_NONE;
    for (size_t i = 0; i < count; i++) {
        sr_hidden_subject_unref(due[i]);
    }
    return error;
}

/* Destroys the first due key, and the other due ones in its page, which is then rewritten only
 * once. Returns whether to continue. */
static bool expire_page(const struct sr_controller_loop_options *node, uint64_t until_ms)
{
    SR_AUTO_PTR(sr_hidden_set_unref) struct sr_hidden_set *hidden = NULL;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure_with(node->store, &hidden);
    const struct sr_hidden_subject *first = sr_hidden_set_summary(hidden).first_due;
    if (first == NULL || sr_grace_period_left_ms(state, first) > 0) {
        return false;
    }
    uint32_t row = sr_subject_info_of(sr_store_subjects(node->store), first->prefix).row;
    if (row == SR_NO_ROW) {
        return false;
    }
    row -= row % SR_SUBJECT_PAGE_ROWS;
    for (uint32_t end = row + SR_SUBJECT_PAGE_ROWS; row < end;) {
        if (expire_rows(node, state, &row, end) != SR_API_NONE ||
            sr_clock_monotonic_ms() >= until_ms) {
            return false;
        }
    }
    return true;
}

/* Apply would reject each due erasure, and audit that, in every round. */
static bool may_destroy(const struct sr_controller_loop_options *node)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(node->store);
    return !sr_backup_may_lack_holds(membership, catalog, node->config->backup);
}

/* Returns false when the sweep has ended or failed. */
static bool sweep_step(struct sr_sweep *sweep, const struct sr_controller_loop_options *node)
{
    if (!sweep->is_scanned) {
        int status = sr_sweep_scan(sweep, node->store, &(struct sr_err){0});
        return status == SR_OK || status == SR_AGAIN;
    }
    SR_AUTO_PTR(sr_free) uint32_t *rows = sr_calloc(SR_SUBJECT_BATCH_ROWS_MAX, sizeof(*rows));
    Strongroom__ErasureSweep command = STRONGROOM__ERASURE_SWEEP__INIT;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(SWEEP, sweep, &command);
    command.rows = rows;
    sr_sweep_next(sweep, node->store, node->config->backup, &command);
    return (command.n_rows == 0 || propose(node, &change) == SR_API_NONE) && sweep->rows > 0;
}

static bool is_sweep_due(const struct sr_erasure_task *task,
                         const struct sr_controller_loop_options *node)
{
    uint64_t configured = node->config->unstable.sweep_min_subjects;
    uint64_t min_rows = configured > 0 ? configured : sr_budget(SR_BUDGET_SUBJECTS) / SWEEP_DIVISOR;
    return sr_subjects_rows(sr_store_subjects(node->store)) >= min_rows &&
           sr_clock_monotonic_ms() >= task->next_sweep_ms;
}

static void sweep(struct sr_erasure_task *task, const struct sr_controller_loop_options *node)
{
    if (task->sweep.seen == NULL && !is_sweep_due(task, node)) {
        return;
    }
    uint64_t started_ms = sr_clock_monotonic_ms();
    bool continues = true;
    while (continues && sr_clock_monotonic_ms() < started_ms + SWEEP_MS) {
        continues = sweep_step(&task->sweep, node);
        task->sweep_steps++;
    }
    if (!continues) {
        task->next_sweep_ms = sr_clock_monotonic_ms() + task->sweep_steps * SWEEP_PAUSE_MS;
        task->sweep_steps = 0;
        sr_sweep_close(&task->sweep);
    }
}

void sr_erasure_task_close(struct sr_erasure_task *task)
{
    sr_request_task_close(&task->requests);
    sr_sweep_close(&task->sweep);
}

bool sr_erasure_task_react(struct sr_erasure_task *task,
                           const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (info.leader == 0) {
        return false;
    }
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    if (sr_erasure_is_inherited(node->store, state)) {
        inherit(node);
        return false;
    }
    bool is_waiting = confirm(task, node, state);
    /* Without the membership, there would seem to be no member to wait for. */
    if (info.is_leader && state->completed < state->erasures &&
        sr_store_membership_epoch(node->store) > 0) {
        complete(node, state);
    }
    return is_waiting;
}

void sr_erasure_task_tick(struct sr_erasure_task *task,
                          const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    sr_request_task_tick(&task->requests, node);
    if (!info.is_leader || sr_erasure_is_inherited(node->store, state)) {
        return;
    }
    uint64_t until_ms = sr_clock_monotonic_ms() + EXPIRY_MS;
    while (may_destroy(node) && expire_page(node, until_ms)) {
    }
    sweep(task, node);
}
