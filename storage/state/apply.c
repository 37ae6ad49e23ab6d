/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies Raft log entries. Each command creates at most one revision. All changes of an entry
 * become visible at once, and only then are results delivered to clients.
 *
 *    unpack ──► authorized? ──► duplicate? ──yes──► return the original result
 *                                   └──no──► alarm? ──no──► validate ──► execute ──► store result
 *
 * A result is stored only if the command has a request ID.
 *
 * Every node must reach the same state, so nothing here depends on a clock, random numbers, or the
 * node's identity. Request IDs expire by command timestamps; the clock only measures durations.
 *
 * Bytes that no version can unpack are skipped: all nodes agree that they change nothing, and no
 * client waits for them, because a node unpacks a command before proposing it. Bytes that a newer
 * version may have written stop the node, because other nodes may apply them.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/put_command.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/state/apply_internal.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/lease/lease_access.h"
#include "storage/state/state.h"
#include "storage/state/usage.h"

struct sr_apply_context *sr_apply_context_of(struct sr_store *store)
{
    if (store->apply_context == NULL) {
        store->apply_context = sr_zalloc(sizeof(*store->apply_context));
        store->apply_context->hash = sr_statehash_new();
        store->apply_context->access = sr_access_new();
        sr_arena_init(&store->apply_context->arena, SR_APPLY_UNPACK_BYTES_MAX);
    }
    return store->apply_context;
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
    sr_policy_cache_close(&context->policy);
    sr_access_free(context->access);
    sr_audit_description_close(&context->audit.description);
    sr_buf_wipe(&context->audit.builder.bytes);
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
    context->body_bytes += outcome->body.size;
}

static int execute_and_audit(struct sr_store *store, const Strongroom__Command *command,
                             struct sr_apply_context *context, bool wanted,
                             struct sr_outcome *outcome, struct sr_err *err)
{
    int status = sr_execute_once(store, command, wanted, outcome, err);
    context->entry_cost += sr_cost_end(&context->cost);
    SR_TRY(status);
    if (outcome->error != SR_API_ENTRY_FULL) { /* its node proposes it again */
        SR_TRY(sr_audit_after(store, command, outcome->error, err));
    }
    return SR_OK;
}

static int apply_command(struct sr_store *store, const Strongroom__Command *command, uint64_t term,
                         const struct sr_outcome_sink *sink, struct sr_err *err)
{
    struct sr_apply_context *context = store->apply_context;
    const struct sr_system_record *cluster = store->system_records[SR_SYSTEM_MEMBERSHIP];
    if (cluster != NULL &&
        cluster->cached[SR_CLUSTER_FEATURE_LEVEL] > store->options.feature_level) {
        return sr_err_set(
            err, SR_FORMAT,
            "this node is limited to feature level %u, but the cluster's feature level is %u",
            store->options.feature_level, cluster->cached[SR_CLUSTER_FEATURE_LEVEL]);
    }
    sr_requests_tick(store, command->wall_ms);
    bool wanted = sink != NULL && sink->wanted(sink->arg, command->origin);
    struct sr_outcome outcome = {
        .origin = command->origin, .sequence = command->sequence, .term = term};
    struct sr_usage usage = sr_usage_begin(store, command);
    sr_audit_before(store);
    context->cost = sr_cost_begin(store, context->entry_cost);
    context->author = command->user == NULL
                          ? command->actor
                          : sr_author_of(command->actor, command->user, context->author_text);
    context->change_ms = command->wall_ms;
    int status = execute_and_audit(store, command, context, wanted, &outcome, err);
    context->author = NULL;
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
    struct sr_put_command put;
    if (sr_put_command_unpack(packed, &put)) {
        return apply_command(store, &put.command, term, sink, err);
    }
    const Strongroom__Command *command =
        sr_command_unpack(&store->apply_context->arena, packed, err);
    int status = command == NULL ? err->status : apply_command(store, command, term, sink, err);
    sr_arena_reset(&store->apply_context->arena);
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
    SR_TRY(sr_batch_open(&batch, data, size, err));
    SR_TRY(enter_term(store, batch.term, err));
    store->entry_time_ms = batch.time_ms;
    store->apply_context->entry_cost = 0;
    struct sr_bytes packed;
    while (sr_batch_next(&batch, &packed)) {
        SR_TRY(apply_packed(store, packed, batch.term, sink, err));
    }
    return sr_audit_end_block(store, err);
}

/* An entry that stops halfway leaves a state that no other node has. So every error fails the store
 * here, even one that is harmless elsewhere. */
static int fail_store(struct sr_store *store, uint64_t index, struct sr_err *local,
                      struct sr_err *err)
{
    if (store->apply_context != NULL) {
        drop_outcomes(store->apply_context);
    }
    (void)sr_err_prefix(local, "apply entry %llu", (unsigned long long)index);
    if (local->status == SR_NO_SPACE || local->status == SR_LIMIT ||
        local->status == SR_NOT_FOUND) {
        local->status = SR_INTERNAL;
    }
    if (err != NULL) {
        *err = *local;
    }
    return sr_store_fail(store, local);
}

/* Whether @index is the next entry to apply. If not, *ret_status is what to return. */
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
    struct sr_apply_context *context = sr_apply_context_of(store);
    struct sr_err local = {0};
    /* The previous entry was published, and its results were delivered. */
    sr_check(context->outcome_count == 0 && store->published.applied_index + 1 == index);
    status = apply_batch(store, data, size, sink, &local);
    if (status != SR_OK) {
        return fail_store(store, index, &local, err);
    }
    sr_store_publish(store, index);
    sr_histogram_observe(&store->metrics.apply_duration, sr_clock_monotonic_ns() - start_ns);
    for (size_t i = 0; i < context->outcome_count; i++) {
        sink->deliver(sink->arg, &context->outcomes[i]);
    }
    drop_outcomes(context);
    return SR_OK;
}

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
    if (size == 0 || size > SR_CONFIGURATION_BYTES_MAX) {
        (void)sr_err_set(&local, SR_FORMAT, "invalid Raft configuration size %zu", size);
        return fail_store(store, index, &local, err);
    }
    store->apply.configuration_index = index;
    store->apply.configuration_size = (uint16_t)size;
    memcpy(store->apply.configuration, data, size);
    sr_store_publish(store, index);
    return SR_OK;
}
