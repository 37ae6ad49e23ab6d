/* SPDX-License-Identifier: Apache-2.0
 *
 * Drives erasure on this member. A key counts as destroyed when it cannot be derived from anything
 * that the member holds: its table, in memory or on disk; another copy of the state in its data
 * directory; or its log, which once contained the first epoch key. Values written before their
 * pattern was configured have no such key, so they must be gone from both the state and the log.
 */
#include "node/cluster/erasure.h"

#include <inttypes.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/secret.h"
#include "proto/command.h"
#include "proto/file_names.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/erasure.h"
#include "storage/state/erasure/grace_period.h"

#define CHANGE_TIMEOUT_MS 5000
/* Rounds between two warnings. */
#define WARNING_INTERVAL_ROUNDS 60
/* Keeps many simultaneously due erasures from delaying the controller's other work. */
#define DESTRUCTIONS_PER_ROUND 16

static enum sr_api_error propose(const struct sr_controller_loop_options *node,
                                 const Strongroom__ErasureChange *change)
{
    return sr_proposer_propose(node->proposer, SR_COMMAND(ERASURE, erasure, sr_unconst(change)),
                               node->config->name, CHANGE_TIMEOUT_MS);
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
    static const char *const states[] = {SR_DIR_INCOMING, SR_DIR_REPLACED};
    bool are_destroyed = sr_subjects_are_destroyed(sr_store_subjects(node->store), task->key_epoch);
    /* A re-encrypted copy of the state holds the log until it has applied the erasure. */
    uint64_t index =
        sr_file_exists(node->config->data_dir, SR_DIR_REENCRYPT) ? task->index : task->key_index;
    if (task->compacted > 0 && !sr_erasure_is_compacted(node->store, task->compacted)) {
        return "history";
    }
    if (index > 0 && !sr_consensus_truncate_log(node->consensus, index)) {
        return "log";
    }
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        if (sr_file_exists(node->config->data_dir, states[i])) {
            return states[i];
        }
    }
    return are_destroyed ? NULL : "state, an upload, or a restore test";
}

static void confirm(struct sr_erasure_task *task, const struct sr_controller_loop_options *node,
                    const Strongroom__ErasureState *state)
{
    Strongroom__ErasureMember member = *sr_erasure_member(state, node->self);
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    if (member.destroyed >= state->erasures) {
        return;
    }
    if (member.destroyed >= task->erasures) {
        task->erasures = state->erasures;
        task->key_epoch = state->key_epoch;
        task->key_index = state->key_index;
        task->index = sr_store_applied_index(node->store);
        task->compacted = state->last_compacted > member.destroyed ? state->compacted_revision : 0;
        task->rounds = 0;
        sr_consensus_flush(node->consensus, task->index);
    }
    const char *left = find_remaining_copy(task, node);
    if (left == NULL) {
        member.id = node->self;
        member.destroyed = task->erasures;
        change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER;
        change.member = &member;
        (void)propose(node, &change); /* retried in the next round on failure */
    } else if (++task->rounds % WARNING_INTERVAL_ROUNDS == 0) {
        sr_log(SR_LOG_WARN, "erasure", "erased key is not destroyed yet",
               "erasure=%" PRIu64 " remaining_in=\"%s\"", task->erasures, left);
    }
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
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    Strongroom__ErasureEntry unlisted = STRONGROOM__ERASURE_ENTRY__INIT;
    struct sr_key_holders holders;
    sr_erasure_holders(node->store, state, &holders);
    if (!has_all_targets(node->config->backup, &holders)) {
        return;
    }
    unlisted.number = holders.completed;
    change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_COMPLETE;
    for (uint64_t i = 0, done = state->completed; done < holders.completed; i++) {
        bool is_listed = i < state->n_pending && state->pending[i]->number <= holders.completed;
        change.complete = is_listed ? state->pending[i] : &unlisted;
        if (propose(node, &change) != SR_API_NONE) {
            return;
        }
        done = change.complete->number;
        sr_log(SR_LOG_INFO, "erasure", "erasure completed", "erasure=%" PRIu64, done);
    }
}

/* Destroys the keys of subjects whose grace period has expired. */
static void expire(const struct sr_controller_loop_options *node,
                   const Strongroom__ErasureState *state)
{
    static char reason[] = "the grace period has expired";
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    Strongroom__ErasureErase destroy = STRONGROOM__ERASURE_ERASE__INIT;
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    unsigned left = DESTRUCTIONS_PER_ROUND;
    destroy.reason = reason;
    destroy.random = (ProtobufCBinaryData){sizeof(random), random};
    for (size_t i = 0; left > 0 && i < state->n_hidden; i++) {
        if (sr_grace_period_left_ms(state->hidden[i]) == 0) {
            sr_random_bytes(random, sizeof(random));
            destroy.subject = state->hidden[i]->subject;
            change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_DESTROY;
            change.destroy = &destroy;
            left = propose(node, &change) == SR_API_NONE ? left - 1 : 0;
        }
    }
}

void sr_erasure_task_tick(struct sr_erasure_task *task,
                          const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (info.leader == 0) {
        return;
    }
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(node->store);
    if (sr_erasure_is_inherited(node->store, state)) {
        inherit(node);
    } else {
        confirm(task, node, state);
        /* Without the membership, there would seem to be no member to wait for. */
        if (info.is_leader && state->completed < state->erasures &&
            sr_store_membership_epoch(node->store) > 0) {
            complete(node, state);
        }
        if (info.is_leader) {
            expire(node, state);
        }
    }
}
