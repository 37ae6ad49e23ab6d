/* SPDX-License-Identifier: Apache-2.0
 *
 * Visits all open requests in turn. It keeps no schedule, and decides from each row alone, so a new
 * leader or a takeover needs no special case. A failed proposal is repeated in the next pass.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 2
 * and 7.
 */
#include "node/cluster/erasure/requests.h"

#include <string.h>

#include "base/clock.h"
#include "base/secret.h"
#include "proto/command.h"
#include "proto/confirmation_code.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/erasure/register.h"

#define CHANGE_TIMEOUT_MS 5000
/* How long a pass may delay the controller's other work in each round. */
#define ROUND_MS 200
/* The requests that are read in one view, and whose commands are proposed together. */
#define BATCH_REQUESTS 32
/* After a pass, the task pauses for this many times as long as it has read. */
#define PAUSE_FACTOR 20

struct batch {
    const struct sr_controller_loop_options *node;
    const Strongroom__ErasureState *state;
    bool is_leader;
    struct sr_erasure_request requests[BATCH_REQUESTS];
    Strongroom__ErasureErase steps[BATCH_REQUESTS];
    Strongroom__ErasureChange changes[BATCH_REQUESTS];
    Strongroom__Command commands[BATCH_REQUESTS];
    size_t command_count;
    uint8_t random[BATCH_REQUESTS][SR_KEY_BYTES];
};

static void batch_close(struct batch *batch)
{
    for (size_t i = 0; i < BATCH_REQUESTS; i++) {
        sr_erasure_request_close(&batch->requests[i]);
    }
    sr_secret_wipe(batch->random, sizeof(batch->random));
}

/* Adds a command about @record, and returns its step. The caller then sets its change. */
static Strongroom__ErasureErase *
new_step(struct batch *batch, const Strongroom__ErasureRecord *record, const char *reason)
{
    size_t at = batch->command_count++;
    Strongroom__ErasureErase *step = &batch->steps[at];
    strongroom__erasure_erase__init(step);
    sr_random_bytes(batch->random[at], SR_KEY_BYTES);
    step->subject = record->subject;
    step->earliest_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    step->reason = sr_unconst(reason);
    step->random = (ProtobufCBinaryData){SR_KEY_BYTES, batch->random[at]};
    batch->commands[at] = SR_COMMAND(ERASURE, erasure, &batch->changes[at]);
    return step;
}

static bool is_listed(const struct batch *batch, const Strongroom__ErasureRecord *record)
{
    const struct sr_config *config = batch->node->config;
    char code[SR_CONFIRMATION_CODE_CHARS];
    return sr_policy_lists(config->cluster.confirmed_actions,
                           config->cluster.confirmed_actions_count,
                           sr_erasure_confirmation_code(batch->state->cluster_id, record, code));
}

/* Whether the held @record still has its approval, or can still expire. A hold on a prefix can
 * cover any number of requests, so its command does not suspend them. */
static bool needs_suspension(const Strongroom__ErasureRecord *record,
                             Strongroom__ErasureRecord__State state)
{
    return (state == SR_REQUEST_STATE(SUSPENDED) && record->expires_ms != 0) ||
           (state == SR_REQUEST_STATE(HIDDEN) && record->destruction == NULL);
}

/* Adds the command that @record needs in @state, if any. @is_newly_retained is as for
 * sr_register_is_newly_retained. */
static void attend(struct batch *batch, const Strongroom__ErasureRecord *record,
                   Strongroom__ErasureRecord__State state, bool is_held, bool is_newly_retained)
{
    Strongroom__ErasureChange *change = &batch->changes[batch->command_count];
    /* The checked clock ignores a jump of the wall clock (decision 0078). */
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    bool awaits = state == SR_REQUEST_STATE(AWAITING_APPROVAL);
    if (awaits && is_listed(batch, record)) {
        Strongroom__ErasureErase *step =
            new_step(batch, record, "a voter's configuration lists it");
        step->checked_ms = now.latest_ms;
        *change = SR_ERASURE_CHANGE(APPROVE, approve, step);
    } else if (!batch->is_leader) {
        return;
    } else if (awaits && sr_register_has_expired(batch->state, record, now.earliest_ms)) {
        *change = SR_ERASURE_CHANGE(EXPIRE, expire,
                                    new_step(batch, record, "it got no approval in time"));
    } else if (is_held && needs_suspension(record, state)) {
        *change = SR_ERASURE_CHANGE(SUSPEND, suspend, new_step(batch, record, SR_REASON_HELD));
    } else if (is_newly_retained) {
        *change = SR_ERASURE_CHANGE(SUSPEND, suspend, new_step(batch, record, SR_REASON_RETAINED));
    } else if (state == SR_REQUEST_STATE(COMPLETE)) {
        *change = SR_ERASURE_CHANGE(CERTIFY, certify, new_step(batch, record, "it is complete"));
    }
}

static void note_awaiting(struct sr_request_pass *pass, const Strongroom__ErasureState *state,
                          const Strongroom__ErasureRecord *record)
{
    uint64_t left_ms = sr_register_expiry_left_ms(state, record);
    pass->awaiting++;
    if (left_ms > 0 && left_ms != UINT64_MAX &&
        (pass->first_expiry_ms == 0 || state->clock_ms + left_ms < pass->first_expiry_ms)) {
        pass->first_expiry_ms = state->clock_ms + left_ms;
    }
}

/* Reads the next requests. SR_NOT_FOUND: they are the last. The view is closed before any proposal.
 */
static int read_batch(struct sr_request_task *task, struct batch *batch, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(batch->node->store, &view, err));
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    uint64_t now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    for (size_t i = 0; i < BATCH_REQUESTS; i++) {
        struct sr_erasure_request *request = &batch->requests[i];
        if (!sr_register_next(batch->node->store, &task->position)) {
            return SR_NOT_FOUND;
        }
        SR_TRY(sr_register_load(view, task->position.data, request, err));
        if (request->exists) {
            Strongroom__ErasureRecord__State state = sr_register_state(view, batch->state, request);
            if (state == SR_REQUEST_STATE(AWAITING_APPROVAL)) {
                note_awaiting(&task->pass, batch->state, &request->record);
            }
            bool is_newly_retained = false;
            SR_TRY(sr_register_is_newly_retained(view, &batch->node->config->policy,
                                                 &request->record, now_ms, &is_newly_retained,
                                                 err));
            attend(batch, &request->record, state,
                   sr_hold_set_protects(retention.holds, sr_bytes_from(request->record.subject)),
                   is_newly_retained);
        }
    }
    return SR_OK;
}

/* Returns as read_batch does, or SR_AGAIN if a proposal has failed. */
static int run_batch(struct sr_request_task *task, const struct sr_controller_loop_options *node,
                     bool is_leader)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    SR_AUTO(batch_close)
    struct batch batch = {.node = node, .state = state, .is_leader = is_leader};
    uint64_t started_ms = sr_clock_monotonic_ms();
    int status = read_batch(task, &batch, &(struct sr_err){0});
    task->pass.spent_ms += sr_clock_monotonic_ms() - started_ms;
    bool has_failed = batch.command_count > 0 &&
                      sr_proposer_propose_all(node->proposer, batch.commands, batch.command_count,
                                              node->config->name, CHANGE_TIMEOUT_MS) != SR_API_NONE;
    /* The last batch ends the pass either way, so the next one repeats its proposals. */
    return has_failed && status != SR_NOT_FOUND ? SR_AGAIN : status;
}

static bool lists_erasures(const struct sr_config *config)
{
    for (size_t i = 0; i < config->cluster.confirmed_actions_count; i++) {
        if (strncmp(config->cluster.confirmed_actions[i], SR_ERASURE_CODE_PREFIX,
                    strlen(SR_ERASURE_CODE_PREFIX)) == 0) {
            return true;
        }
    }
    return false;
}

static void end_pass(struct sr_request_task *task, struct sr_store *store)
{
    sr_store_report_awaiting_erasures(store, task->pass.awaiting);
    task->next_pass_ms = sr_clock_monotonic_ms() + task->pass.spent_ms * PAUSE_FACTOR;
    task->first_expiry_ms = task->pass.first_expiry_ms;
    task->pass = (struct sr_request_pass){0};
    sr_buf_clear(&task->position);
}

void sr_request_task_tick(struct sr_request_task *task,
                          const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    /* The leader would reject an approval from a standby (decision 0140). */
    bool has_work = info.is_leader || (info.leader != 0 && info.role == SR_ROLE_VOTER &&
                                       lists_erasures(node->config));
    if (!has_work || sr_erasure_is_inherited(node->store, state) ||
        sr_register_open_count(node->store) == 0) {
        task->pass = (struct sr_request_pass){0};
        end_pass(task, node->store);
        return;
    }
    uint64_t started_ms = sr_clock_monotonic_ms();
    if (started_ms < task->next_pass_ms) {
        return;
    }
    int status = SR_OK;
    while (status == SR_OK && sr_clock_monotonic_ms() < started_ms + ROUND_MS) {
        status = run_batch(task, node, info.is_leader);
    }
    if (status == SR_NOT_FOUND) {
        end_pass(task, node->store);
    }
}

void sr_request_task_close(struct sr_request_task *task)
{
    sr_buf_close(&task->position);
}
