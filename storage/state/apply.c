/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies committed Raft log entries to the store, on the apply thread. An entry is a batch of
 * commands, such as puts, and each command of a client creates at most one revision. All changes of
 * an entry are published to readers at once. Only then are the results delivered, so a client that
 * has its result can read its write. Each command takes these steps, most of them in execute.c:
 *
 *    unpack ──► authorized? ──► duplicate? ──yes──► return the original result
 *                                   └──no──► alarm? ──no──► validate ──► execute ──► store result
 *
 * A result is stored only if the command has a request ID.
 *
 * Every node must reach the same state, so nothing here depends on a clock, random numbers, or the
 * node's identity. Request IDs expire by command timestamps; the clock only measures durations.
 *
 * A command that no version can unpack is skipped: all nodes agree that it changes nothing, and no
 * client waits for it, because a node unpacks a command before proposing it. Bytes that a newer
 * version may have written stop the node, because other nodes may apply them.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "proto/access_change.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/limits.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/state/apply_internal.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/lease/lease_access.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/state.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/usage.h"

struct sr_apply_context *sr_apply_context_new(void)
{
    struct sr_apply_context *context = sr_zalloc(sizeof(*context));
    sr_arena_init(&context->arena, SR_APPLY_UNPACK_BYTES_MAX);
    context->hash = sr_statehash_new();
    context->audit = sr_zalloc(sizeof(*context->audit));
    context->patterns = sr_zalloc(sizeof(*context->patterns));
    context->policy = sr_zalloc(sizeof(*context->policy));
    context->access = sr_access_new();
    return context;
}

static void drop_outcomes(struct sr_apply_context *context)
{
    for (size_t i = 0; i < context->outcome_count; i++) {
        sr_buf_close(&context->outcomes[i].body);
    }
    context->outcome_count = 0;
    context->body_bytes = 0;
}

void sr_apply_context_free(struct sr_apply_context *context)
{
    if (context == NULL) {
        return;
    }
    drop_outcomes(context);
    sr_arena_close(&context->arena);
    sr_statehash_free(context->hash);
    sr_policy_cache_close(context->policy);
    sr_access_free(context->access);
    sr_audit_description_close(&context->audit->description);
    /* Audit entries name the keys of records, which can identify people. */
    sr_buf_wipe(&context->audit->builder.bytes);
    sr_free(context->audit);
    sr_free(context->patterns);
    sr_free(context->policy);
    sr_free(context->outcomes);
    sr_free(context);
}

static void keep_outcome(struct sr_apply_context *context, const struct sr_outcome *outcome)
{
    if (context->outcome_count == context->outcome_capacity) {
        context->outcome_capacity =
            context->outcome_capacity == 0 ? 64 : context->outcome_capacity * 2;
        context->outcomes =
            sr_realloc(context->outcomes, context->outcome_capacity * sizeof(*outcome));
    }
    context->outcomes[context->outcome_count++] = *outcome;
    /* All responses of an entry stay in memory until it is published, so they share one size
     * limit. */
    context->body_bytes += outcome->body.size;
}

/* A member of 0.9.0 proposes a rule of any kind, rejects those that it does not know, and audits
 * their kind as "?". Until the level rises, this version must do the same, or the states would
 * diverge. The command is this thread's own copy. */
static void hide_later_rule_kind(const struct sr_store *store, const Strongroom__Command *command)
{
    if (command->operation_case != STRONGROOM__COMMAND__OPERATION_AUTH ||
        command->auth->change_case != STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_RULE) {
        return;
    }
    Strongroom__V1__Rule *rule = command->auth->role_rule->rule;
    unsigned level = sr_rule_feature_level(rule);
    if (level > 1 && level > sr_apply_feature_level(store)) {
        rule->kind = (Strongroom__V1__Rule__Kind)INT32_MAX;
    }
}

static int execute_and_audit(struct sr_store *store, const Strongroom__Command *command,
                             struct sr_apply_context *context, bool wanted,
                             struct sr_outcome *outcome, struct sr_err *err)
{
    hide_later_rule_kind(store, command);
    int status = sr_execute_once(store, command, wanted, outcome, err);
    /* A rejected command counts too, because measuring its cost has taken time. */
    context->entry_cost += sr_cost_end(&context->cost);
    SR_TRY(status);
    /* The receiving node proposes a deferred command again, and that attempt gets the audit entry.
     * Otherwise, one call would appear both as a failure and as a success. */
    if (!sr_api_error_defers_command(outcome->error)) {
        SR_TRY(sr_audit_after(store, command, outcome->error, err));
    }
    return SR_OK;
}

static int apply_command(struct sr_store *store, const Strongroom__Command *command, uint64_t term,
                         const struct sr_outcome_sink *sink, struct sr_err *err)
{
    struct sr_apply_context *context = store->apply_context;
    const struct sr_system_record *cluster = store->system_records[SR_SYSTEM_MEMBERSHIP];
    /* The feature level is the version of the commands that the cluster may use. A node below it
     * could apply them differently from the others, so it stops. Any command of the entry can raise
     * the level, which is why this is checked for each. */
    if (cluster != NULL && cluster->cached.feature_level > store->options.feature_level) {
        return sr_err_set(
            err, SR_FORMAT,
            "this node is limited to feature level %u, but the cluster's feature level is %u",
            store->options.feature_level, cluster->cached.feature_level);
    }
    /* Request IDs expire by the times in the log. By its own clock, each node would forget an ID at
     * another entry, and only some would execute a late retry. */
    sr_requests_tick(store, command->wall_ms);
    /* The client waits only on the node that proposed the command, which is its origin. The other
     * nodes may omit the response, but change the state in the same way. */
    bool wanted = sink != NULL && sink->wanted(sink->arg, command->origin);
    struct sr_outcome outcome = {
        .origin = command->origin, .sequence = command->sequence, .term = term};
    /* The space and time that the command uses are charged to its caller, so that one application
     * cannot exhaust them for the others. The measurement includes the audit entry. */
    struct sr_usage usage = sr_usage_begin(store, command);
    sr_audit_before(store);
    /* After expensive commands, the rest of the entry gets a small budget. That bounds the time and
     * memory of one entry. A command that no longer fits is deferred to a later entry. */
    context->cost = sr_cost_begin(store, context->entry_cost);
    /* Changes of users, grants, and the like record who made them, and when. */
    context->author = command->user == NULL
                          ? command->actor
                          : sr_author_of(command->actor, command->user, context->author_text);
    context->change_ms = command->wall_ms;
    context->caller = command->user;
    int status = execute_and_audit(store, command, context, wanted, &outcome, err);
    /* The text may be part of the command, which is about to be freed. */
    context->author = NULL;
    context->caller = NULL;
    sr_usage_end(store, command, &usage, wanted);
    if (status == SR_OK && wanted) {
        keep_outcome(context, &outcome);
    } else {
        sr_buf_close(&outcome.body);
    }
    return status;
}

/* Raft terms never decrease, so an entry with a lower term is not from this log. */
static int enter_term(struct sr_store *store, uint64_t term, struct sr_err *err)
{
    if (term < store->apply.term) {
        return sr_err_set(err, SR_CORRUPT, "term %llu is lower than the applied term %llu",
                          (unsigned long long)term, (unsigned long long)store->apply.term);
    }
    store->apply.term = term;
    return SR_OK;
}

static int apply_packed(struct sr_store *store, struct sr_bytes packed, uint64_t term,
                        const struct sr_outcome_sink *sink, struct sr_err *err)
{
    const Strongroom__Command *command =
        sr_command_unpack(&store->apply_context->arena, packed, err);
    int status = command == NULL ? err->status : apply_command(store, command, term, sink, err);
    sr_arena_reset(&store->apply_context->arena);
    /* A committed entry cannot be removed. If malformed bytes were a failure, they would stop every
     * node, and again at each start. */
    if (command == NULL && status == SR_INVALID) {
        sr_count(&store->metrics.apply_skipped, 1);
        return SR_OK;
    }
    return status;
}

static int apply_batch(struct sr_store *store, const uint8_t *data, size_t size,
                       const struct sr_outcome_sink *sink, struct sr_err *err)
{
    struct sr_batch_reader batch;
    /* Unlike a malformed command, a malformed batch is not skipped. Nodes write the framing
     * themselves, so an error in it is corruption, and skipping it could lose valid commands. */
    SR_TRY(sr_batch_open(&batch, data, size, err));
    SR_TRY(enter_term(store, batch.term, err));
    /* Revisions get the leader's time. With the time in a command, the wrong clock of any node
     * could move all later commit times, which never decrease. */
    store->entry_time_ms = batch.time_ms;
    store->apply_context->entry_cost = 0;
    struct sr_bytes packed;
    while (sr_batch_next(&batch, &packed)) {
        SR_TRY(apply_packed(store, packed, batch.term, sink, err));
    }
    /* Audit entries are collected in a block. It must be stored before the log entry is published
     * and flushed, or the changes could become durable without their audit entries. */
    return sr_audit_end_block(store, err);
}

/* An entry that stops halfway leaves a state that no other node has. So every error fails the store
 * here, even one that is harmless elsewhere. The results of the entry's earlier commands are
 * dropped, because this node never publishes their changes. */
static int fail_store(struct sr_store *store, uint64_t index, struct sr_err *local,
                      struct sr_err *err)
{
    drop_outcomes(store->apply_context);
    (void)sr_err_prefix(local, "apply entry %llu", (unsigned long long)index);
    /* sr_store_fail ignores the first three, because other callers can retry after them. A
     * rejection gets here only through a bug, and must not be mistaken for a client's error. */
    if (local->status == SR_NO_SPACE || local->status == SR_LIMIT ||
        local->status == SR_NOT_FOUND || local->status == SR_COMMAND_REJECTED) {
        local->status = SR_INTERNAL;
    }
    if (err != NULL) {
        *err = *local;
    }
    return sr_store_fail(store, local);
}

/* Whether @index is the next entry to apply. If not, *ret_status is what to return. An entry that
 * the store already has is skipped, so that repeating it is harmless. A gap would lose commands,
 * and is a bug of the caller. */
static bool is_next(struct sr_store *store, uint64_t index, int *ret_status, struct sr_err *err)
{
    *ret_status = sr_store_failure(store, err);
    if (*ret_status != SR_OK || index <= store->apply.applied_index) {
        return false;
    }
    sr_check(index == store->apply.applied_index + 1);
    return true;
}

int sr_store_apply(struct sr_store *store, uint64_t index, const uint8_t *data, size_t size,
                   const struct sr_outcome_sink *sink, struct sr_err *err)
{
    int status = SR_OK;
    if (!is_next(store, index, &status, err)) {
        return status;
    }
    uint64_t start_ns = sr_clock_monotonic_ns();
    struct sr_apply_context *context = store->apply_context;
    /* @err may be NULL, but rejections and the store's failure need a place for their error. */
    struct sr_err local = {0};
    /* The previous entry was published, and its results were delivered. */
    sr_check(context->outcome_count == 0 && store->published.applied_index + 1 == index);
    status = apply_batch(store, data, size, sink, &local);
    if (status != SR_OK) {
        return fail_store(store, index, &local, err);
    }
    /* The results need not wait for a flush. The entry is committed, so it is applied again if a
     * crash loses its changes. */
    sr_store_publish(store, index);
    sr_histogram_observe(&store->metrics.apply_duration, sr_clock_monotonic_ns() - start_ns);
    for (size_t i = 0; i < context->outcome_count; i++) {
        sink->deliver(sink->arg, &context->outcomes[i]);
    }
    drop_outcomes(context);
    return SR_OK;
}

/* An entry without commands, such as a new leader's barrier, must still advance the applied index.
 * Otherwise the next entry would look like a gap. */
int sr_store_apply_empty(struct sr_store *store, uint64_t index, uint64_t term, struct sr_err *err)
{
    struct sr_err local = {0};
    int status = SR_OK;
    if (!is_next(store, index, &status, err)) {
        return status;
    }
    if (enter_term(store, term, &local) != SR_OK) {
        return fail_store(store, index, &local, err);
    }
    sr_store_publish(store, index);
    return SR_OK;
}

int sr_store_apply_configuration(struct sr_store *store, uint64_t index, uint64_t term,
                                 const uint8_t *data, size_t size, struct sr_err *err)
{
    struct sr_err local = {0};
    int status = SR_OK;
    if (!is_next(store, index, &status, err)) {
        return status;
    }
    if (enter_term(store, term, &local) != SR_OK) {
        return fail_store(store, index, &local, err);
    }
    /* The state has a field of fixed size for the configuration, which the copy must not
     * overrun. */
    if (size == 0 || size > SR_CONFIGURATION_BYTES_MAX) {
        (void)sr_err_set(&local, SR_FORMAT, "invalid Raft configuration size %zu", size);
        return fail_store(store, index, &local, err);
    }
    /* The store does not interpret the configuration. It keeps it for snapshots, whose receivers
     * never see this entry. */
    store->apply.configuration_index = index;
    store->apply.configuration_size = (uint16_t)size;
    memcpy(store->apply.configuration, data, size);
    sr_store_publish(store, index);
    return SR_OK;
}
