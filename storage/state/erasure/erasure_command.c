/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the erasure state (decision 0062). A subject is a person whose records share
 * a key prefix, which matches a pattern, and are encrypted with one subject key. Erasing the
 * subject destroys that key, which makes the records unreadable even in locked backups.
 *
 * Apply only deletes the records and marks the key in the subject table. Each key holder, a member
 * or a backup target, then destroys its copy, and a later command reports that. An erasure is
 * complete when all have, including former holders such as a removed member's disk. Legacy values,
 * which were written before their pattern, have no subject key, and are compacted away instead.
 *
 * Each command edits a builder, which a rejection discards. Changes to the records and the table
 * cannot be undone, so they come after the last check. The state and the table are always in the
 * same key epoch, a counter by which a put detects that keys have changed since it was encrypted.
 * Random bytes and times come from the command, because all members must compute the same keys.
 *
 * This file dispatches the commands, and records the progress of the key holders. It calls step.c
 * for the erasure of one subject, and configure.c for patterns. All three use builder.c.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of steps 1,
 * 5, 6, and 7.
 */
#include "storage/state/erasure/erasure_command.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/command.h"
#include "proto/rejection.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/erasure/builder.h"
#include "storage/state/erasure/configure.h"
#include "storage/state/erasure/former_clusters.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/register.h"
#include "storage/state/erasure/step.h"
#include "storage/state/erasure/sweep.h"

/* ---- Progress ---- */

/* Records up to which erasure a member has destroyed its keys. A number beyond the last erasure
 * would make future ones count as done. A member that was removed meanwhile has no entry here, so
 * its report is rejected. */
static enum sr_api_error update_member(struct sr_erasure_builder *builder,
                                       const Strongroom__ErasureMember *member)
{
    for (size_t i = 0; i < builder->state.n_members; i++) {
        if (builder->members[i]->id == member->id && member->destroyed <= builder->state.erasures) {
            builder->members[i]->destroyed = member->destroyed;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

/* Records a target's progress. Only `confirmed` counts toward completion. It lags behind
 * `destroyed` while a member still has the keys, and so could upload them again. Neither may exceed
 * the number of erasures, or future ones would count as done. */
static enum sr_api_error update_target(struct sr_erasure_builder *builder,
                                       Strongroom__ErasureTarget *target)
{
    bool is_valid = target->destroyed <= builder->state.erasures &&
                    target->confirmed <= target->destroyed &&
                    strlen(target->error) <= SR_ERASURE_TEXT_BYTES_MAX;
    for (size_t i = 0; is_valid && i < builder->state.n_targets; i++) {
        if (strcmp(builder->targets[i]->name, target->name) == 0) {
            builder->targets[i] = target;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

static enum sr_api_error record_wipe(struct sr_erasure_builder *builder,
                                     const Strongroom__ErasureWiped *wiped)
{
    const Strongroom__KeyCopy *copy = sr_erasure_copy(&builder->state, wiped->id);
    bool is_cluster = copy != NULL && copy->kind == STRONGROOM__KEY_COPY__KIND__CLUSTER;
    enum sr_api_error error = sr_key_copies_remove(&builder->state, &builder->holders, wiped);
    if (error == SR_API_NONE && is_cluster) {
        sr_former_clusters_note_wipe(builder, wiped->id);
    }
    return error;
}

/* Marks the erasures up to @number as complete. The proposer's view may be outdated, so this checks
 * again that every key holder has carried them out. */
static int complete(struct sr_erasure_builder *builder, uint64_t number, uint64_t wall_ms,
                    struct sr_err *err)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_store *store = builder->store;
    if (number <= state->completed || number > builder->holders.completed) {
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    size_t listed = state->n_pending;
    sr_erasure_mark_complete(state, number, wall_ms);
    /* The same command closes their rows, so that a complete erasure has its certificate at once.
     * The leader finds those that the list omits in the register. */
    for (size_t i = 0; i < listed - state->n_pending; i++) {
        struct sr_subject subject = sr_subject_named(sr_view_cipher(store->writer),
                                                     sr_bytes_from(builder->pending[i]->subject));
        SR_TRY(sr_register_certify(store->writer, state, subject.id, wall_ms, err));
    }
    return SR_OK;
}

/* Marks or removes the rows of unused subjects (sweep.h). A put of the current epoch skips the
 * lookup of its row. The new epoch forces that lookup for the puts that are in progress, which
 * could otherwise leave a mark in place, or store a value whose key is gone. The command has no
 * random bytes, so unlike sr_erasure_enter_epoch, this keeps the tag. */
static int sweep(struct sr_erasure_builder *builder, const Strongroom__ErasureSweep *command,
                 struct sr_err *err)
{
    if (builder->state.key_epoch == UINT32_MAX) {
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    SR_TRY(sr_reject(err, sr_sweep_apply(builder->store, &builder->state, command)));
    sr_subjects_advance(builder->store->subjects, NULL);
    builder->state.key_epoch++;
    return SR_OK;
}

/* ---- Dispatch ---- */

static int dispatch(struct sr_erasure_builder *builder, const struct sr_change *change,
                    const Strongroom__ErasureChange *command, uint64_t wall_ms,
                    struct sr_reply *reply, struct sr_err *err)
{
    Strongroom__ErasureState *state = &builder->state;
    if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE) {
        return sr_erasure_configure(builder, change, command->configure, err);
    }
    if (state->epoch == 0) { /* no pattern has been configured yet */
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    switch (command->change_case) {
    case STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER:
        return sr_reject(err, update_member(builder, command->member));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET:
        return sr_reject(err, update_target(builder, command->target));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_COMPLETE:
        return complete(builder, command->complete->number, wall_ms, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE:
        sr_grace_periods_advance(state, builder->store->subjects, sr_view_cipher(change->view),
                                 command->elapse->elapsed_ms, wall_ms);
        return SR_OK;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_SWEEP:
        return sweep(builder, command->sweep, err);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_LOCATION:
        return sr_reject(err, sr_key_copies_set_location(state, command->location));
    case STRONGROOM__ERASURE_CHANGE__CHANGE_WIPED:
        return sr_reject(err, record_wipe(builder, command->wiped));
    default:
        /* Only the steps of one subject remain. A command without a known change does
         * not get past unpacking. */
        return sr_erasure_step_apply(builder, *change, command, wall_ms, reply, err);
    }
}

int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    const struct sr_system_record *record = store->system_records[SR_SYSTEM_ERASURE];
    if (record != NULL && (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
                           command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL)) {
        sr_cost_bytes(change->cost, record->size); /* even a rejected request unpacks it */
        SR_TRY(sr_reject(err, sr_cost_error(change->cost)));
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct sr_erasure_builder *builder = sr_erasure_builder_of(store, old);
    SR_TRY(dispatch(builder, change, command, wall_ms, reply, err));
    return sr_erasure_builder_install(builder, change->hash, err);
}

int sr_erasure_repeat_step(struct sr_change *change, const Strongroom__ErasureChange *command,
                           uint64_t wall_ms, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct sr_erasure_builder *builder = sr_erasure_builder_of(store, old);
    builder->is_takeover = true;
    /* As in sr_erasure_apply, because a member of 0.9.0 must reach the same budget in a promotion.
     */
    sr_cost_bytes(change->cost, store->system_records[SR_SYSTEM_ERASURE]->size);
    SR_TRY(sr_erasure_step_apply(builder, *change, command, wall_ms, &(struct sr_reply){0}, err));
    return sr_erasure_builder_install(builder, change->hash, err);
}

int sr_erasure_repeat(struct sr_change *change, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      Strongroom__ErasureErase *request, uint64_t wall_ms, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct sr_erasure_builder *builder = sr_erasure_builder_of(store, old);
    Strongroom__ErasureChange command = SR_ERASURE_CHANGE(ERASE, erase, request);
    builder->repeats_erasure = builder->is_takeover = true;
    if (request->subject.len > 0) {
        SR_TRY(
            sr_erasure_step_apply(builder, *change, &command, wall_ms, &(struct sr_reply){0}, err));
    } else if (sr_erasure_may_advance(builder, request->random)) {
        /* The subject has no records here, and only its ID is known. Its key must still be
         * destroyed, because it decrypts older backups. Even if this store never had the key, the
         * superseded cluster's storage may. */
        sr_check(sr_subjects_has_space(store->subjects, id));
        (void)sr_subjects_erase(store->subjects, id, request->random.data, store->apply.revision);
        sr_erasure_enter_epoch(&builder->state, request->random);
        builder->state.erasure_index = store->apply.applied_index + 1;
        /* Key holders destroy their copies and report that when this count rises. Without the
         * subject's name, the erasure cannot be listed. */
        builder->state.erasures++;
        if (builder->state.unlisted_epoch == 0) {
            builder->state.unlisted_epoch = builder->state.key_epoch;
        }
    } else {
        return sr_reject(err, SR_API_ERASURE_INVALID);
    }
    return sr_erasure_builder_install(builder, change->hash, err);
}

int sr_erasure_apply_membership(struct sr_store *store, struct sr_statehash *hash,
                                uint64_t abandoned_id, struct sr_err *err)
{
    /* No subject keys exist before the first pattern, whose command accounts for the members that
     * have left until then. */
    if (store->system_records[SR_SYSTEM_ERASURE] == NULL) {
        return SR_OK;
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct sr_erasure_builder *builder = sr_erasure_builder_of(store, old);
    /* sr_erasure_builder_of has already recorded the removed members. After a promotion, the
     * predecessor
     * @abandoned_id has keys too. Its last log entries may be lost, and may have canceled an
     * erasure, so administrators get the full time to cancel again. */
    if (abandoned_id != 0) {
        (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, abandoned_id);
        sr_grace_periods_restart(&builder->state);
    }
    return sr_erasure_builder_install(builder, hash, err);
}
