/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands to the erasure state. Each works on a builder, and touches keys only once it can
 * no longer be rejected. Patterns can only be added, so that no node's configuration can disable
 * the protection.
 */
#include <string.h>

#include "base/alloc.h"
#include "proto/subject.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/erasure/erasure_builder.h"

/* Gives the builder an entry for each current key holder. */
static void list_holders(struct erasure_builder *builder, const Strongroom__ErasureState *old)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_system_record **system_records = builder->store->system_records;
    sr_erasure_holders_of(system_records[SR_SYSTEM_MEMBERSHIP], system_records[SR_SYSTEM_CATALOG],
                          old, &builder->holders);
    state->members = builder->members;
    state->targets = builder->targets;
    state->n_members = state->n_targets = 0;
    for (size_t i = 0; i < builder->holders.count; i++) {
        struct sr_key_holder *holder = &builder->holders.list[i];
        if (holder->member != 0) {
            builder->member_copies[i] = *sr_erasure_member(old, holder->member);
            builder->member_copies[i].id = holder->member;
            builder->members[state->n_members++] = &builder->member_copies[i];
        } else {
            builder->target_copies[i] = *sr_erasure_target(old, holder->name);
            builder->target_copies[i].name = holder->name;
            builder->targets[state->n_targets++] = &builder->target_copies[i];
        }
    }
}

static struct erasure_builder *builder_of(struct sr_store *store,
                                          const Strongroom__ErasureState *old)
{
    struct erasure_builder *builder = sr_zalloc(sizeof(*builder));
    builder->store = store;
    builder->state = *old;
    for (size_t i = 0; i < old->n_patterns; i++) {
        builder->patterns[i] = old->patterns[i];
    }
    for (size_t i = 0; i < old->n_pending; i++) {
        builder->pending[i] = old->pending[i];
    }
    for (size_t i = 0; i < old->n_previous_clusters; i++) {
        builder->previous[i] = old->previous_clusters[i];
    }
    builder->state.hidden = sr_calloc(old->n_hidden + 1, sizeof(Strongroom__HiddenSubject *));
    for (size_t i = 0; i < old->n_hidden; i++) {
        builder->state.hidden[i] = old->hidden[i];
    }
    builder->state.patterns = builder->patterns;
    builder->state.pending = builder->pending;
    builder->state.previous_clusters = builder->previous;
    list_holders(builder, old);
    return builder;
}

/* ---- Patterns ---- */

static bool add_pattern(struct erasure_builder *builder, char *text)
{
    Strongroom__ErasureState *state = &builder->state;
    if (!sr_subject_pattern_is_valid(text) || state->n_patterns == SR_SUBJECT_PATTERNS_MAX) {
        return false;
    }
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_patterns_overlap(state->patterns[i]->text, text)) {
            return false;
        }
    }
    Strongroom__SubjectPattern *pattern = &builder->added[state->n_patterns];
    strongroom__subject_pattern__init(pattern);
    pattern->text = text;
    pattern->key_epoch = state->key_epoch + 1;
    pattern->revision = builder->store->apply.revision;
    builder->patterns[state->n_patterns++] = pattern;
    return true;
}

/* Resets a state that comes from the cluster from which this one was created. */
static void inherit(struct erasure_builder *builder)
{
    Strongroom__ErasureState *state = &builder->state;
    state->n_previous_clusters += state->n_previous_clusters < SR_PREVIOUS_CLUSTERS_MAX;
    builder->previous[state->n_previous_clusters - 1] = state->cluster_id;
    state->key_index = 0;
    state->n_members = state->n_targets = 0;
    state->last_compacted = 0; /* its revision may be of another history; a restore compacts */
    /* A backup from before a pattern has legacy values up to its own last revision. */
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (state->patterns[i]->revision > builder->store->apply.revision) {
            state->patterns[i]->revision = builder->store->apply.revision;
        }
    }
    if (state->legacy != NULL) {
        state->legacy->index = 0;
    }
    /* Otherwise a restore after the due date would leave no time to cancel. */
    for (size_t i = 0; i < state->n_hidden; i++) {
        state->hidden[i]->due_ms = 0;
    }
}

static enum sr_api_error configure(struct erasure_builder *builder,
                                   const Strongroom__ErasureConfigure *command)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_store *store = builder->store;
    size_t before = state->n_patterns;
    if (!erasure_may_advance(builder, command->random) || before + command->n_patterns == 0) {
        return SR_API_ERASURE_INVALID;
    }
    for (size_t i = 0; i < command->n_patterns; i++) {
        if (!sr_erasure_has_pattern(state, command->patterns[i]) &&
            !add_pattern(builder, command->patterns[i])) {
            return SR_API_SUBJECT_PATTERN;
        }
    }
    if (state->epoch == 0) {
        state->lineage = command->lineage;
        state->key_index = store->apply.applied_index + 1;
    } else if (sr_erasure_is_inherited(store, state)) {
        inherit(builder);
    } else if (state->n_patterns == before) {
        return SR_API_NONE; /* another member already configured it */
    }
    state->cluster_id = store->options.cluster_id;
    state->key_epoch++;
    sr_subjects_advance(store->subjects, command->random.data);
    return SR_API_NONE;
}

/* Set `is_late` of the patterns from @first on. */
static int classify_patterns(struct erasure_builder *builder, const struct sr_change *change,
                             size_t first, struct sr_err *err)
{
    int status = SR_OK;
    for (size_t i = first; status == SR_OK && i < builder->state.n_patterns; i++) {
        bool is_late = false;
        status = erasure_pattern_is_late(change, builder->patterns[i]->text, &is_late, err);
        builder->patterns[i]->is_late = is_late;
        if (is_late) { /* the log has legacy values, even after the history is compacted */
            builder->state.key_index = builder->store->apply.applied_index + 1;
        }
    }
    return status;
}

/* ---- Progress ---- */

static void schedule(struct erasure_builder *builder, uint64_t now_ms)
{
    for (size_t i = 0; i < builder->state.n_hidden; i++) {
        Strongroom__HiddenSubject *hidden = builder->state.hidden[i];
        hidden->due_ms = hidden->due_ms != 0 ? hidden->due_ms : now_ms + hidden->grace_period_ms;
    }
}

static enum sr_api_error update_member(struct erasure_builder *builder,
                                       Strongroom__ErasureMember *member)
{
    for (size_t i = 0; i < builder->state.n_members; i++) {
        if (builder->members[i]->id == member->id && member->destroyed <= builder->state.erasures) {
            builder->members[i] = member;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

static enum sr_api_error update_target(struct erasure_builder *builder,
                                       Strongroom__ErasureTarget *target)
{
    bool is_valid = target->destroyed <= builder->state.erasures &&
                    target->confirmed <= target->destroyed &&
                    target->key_epoch <= builder->state.key_epoch &&
                    strlen(target->error) <= SR_ERASURE_TEXT_BYTES_MAX;
    for (size_t i = 0; is_valid && i < builder->state.n_targets; i++) {
        if (strcmp(builder->targets[i]->name, target->name) == 0) {
            builder->targets[i] = target;
            return SR_API_NONE;
        }
    }
    return SR_API_ERASURE_INVALID;
}

static enum sr_api_error complete(struct erasure_builder *builder, uint64_t number,
                                  uint64_t wall_ms)
{
    Strongroom__ErasureState *state = &builder->state;
    if (number <= state->completed || number > builder->holders.completed) {
        return SR_API_ERASURE_INVALID;
    }
    state->completed = number;
    state->completed_ms = wall_ms;
    while (state->n_pending > 0 && state->pending[0]->number <= number) {
        state->pending++;
        state->n_pending--;
    }
    return SR_API_NONE;
}

/* ---- Dispatch ---- */

static int install(struct erasure_builder *builder, struct sr_statehash *hash, struct sr_err *err)
{
    struct sr_store *store = builder->store;
    struct sr_buf packed = {0};
    builder->state.epoch++;
    (void)strongroom__erasure_state__pack(
        &builder->state,
        sr_buf_extend(&packed, strongroom__erasure_state__get_packed_size(&builder->state)));
    struct sr_system_record *system_record =
        sr_system_record_new((struct sr_bytes){packed.data, packed.size}, NULL);
    sr_buf_close(&packed);
    int status = sr_erasure_state_check(store, system_record, err);
    if (status != SR_OK) {
        sr_system_record_unref(system_record);
        return status;
    }
    store->apply.subjects = sr_subjects_point(store->subjects);
    return sr_system_record_install(store, hash, SR_SYSTEM_ERASURE, system_record, err);
}

int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, enum sr_api_error *ret_error,
                     struct sr_err *err)
{
    struct sr_store *store = change->store;
    Strongroom__ErasureState *old = sr_erasure_unpack(store->system_records[SR_SYSTEM_ERASURE]);
    struct erasure_builder *builder = builder_of(store, old);
    int status = SR_OK;
    if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE) {
        *ret_error = configure(builder, command->configure);
        if (*ret_error == SR_API_NONE) {
            status = classify_patterns(builder, change, old->n_patterns, err);
        }
    } else if (old->epoch == 0) {
        *ret_error = SR_API_ERASURE_INVALID;
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER) {
        *ret_error = update_member(builder, command->member);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET) {
        *ret_error = update_target(builder, command->target);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_COMPLETE) {
        *ret_error = complete(builder, command->complete->number, wall_ms);
    } else if (command->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_SCHEDULE) {
        schedule(builder, command->schedule->checked_ms);
    } else {
        status = erasure_request_apply(builder, *change, command, wall_ms, reply, ret_error, err);
    }
    if (status == SR_OK && *ret_error == SR_API_NONE) {
        status = install(builder, change->hash, err);
    }
    sr_free(builder->state.hidden);
    sr_free(builder);
    sr_erasure_free(old);
    return status;
}
