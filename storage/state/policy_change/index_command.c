/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the requests to create and drop indexes, which find records by a field of their values.
 * storage/state/index/build.h does the work.
 *
 * A build or a drop can scan many records, and apply executes nothing else meanwhile. So each
 * command does a bounded part, which is charged to the work limit of its Raft log entry, and the
 * leader proposes further commands until the scan is complete.
 *
 * Two requests become pending actions, which wait for a second administrator: an index on protected
 * records that the caller may not read, and the drop of a unique index.
 */
#include "storage/state/policy_change/index_command.h"

#include "base/clock.h"
#include "proto/rejection.h"
#include "storage/policy/index_definition.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/policy_change/step_internal.h"

/* A request includes a short first part of its scan, which completes it if there are few records.
 * Correctness does not depend on the fraction, because the leader's steps do the rest. */
#define FIRST_COST (SR_INDEX_STEP_COST / 64)

/* Call this before the request is checked. A rejected one counts toward its log entry's cost too.
 */
static void charge(struct sr_policy_step *step, size_t cost)
{
    sr_work_spend(&step->change->cost->work, SR_SCAN_COST + cost);
}

/* Scans for @cost units, which the caller has charged. It advances whichever index is next, which
 * need not be that of the request, and does nothing if all are finished. So it is harmless after a
 * drop that has only become pending. */
static int advance(struct sr_policy_step *step, size_t cost)
{
    /* The scan writes index entries, which cannot be rolled back, so the limit is checked first. A
     * rejection discards the next state, and with it the creation or the drop that precedes this
     * call. */
    SR_TRY(sr_reject(step->err, sr_cost_error(step->change->cost)));
    return sr_index_advance(step->indexes, cost, step->err);
}

/* Apply stops when both memtables are full, so steps leave a quarter of the second one to clients.
 */
static void measure_step(struct sr_store *store, uint64_t start_ns)
{
    bool is_nearly_full = store->active->entry_bytes >= store->options.memtable_bytes_max / 4 * 3;
    atomic_store(&store->apply_context->index_step_flush, is_nearly_full ? store->frozen_index : 0);
    atomic_store(&store->apply_context->index_step_ns, sr_clock_monotonic_ns() - start_ns);
}

int sr_index_continue(struct sr_policy_step *step, size_t cost)
{
    /* The request has its audit entry. The leader's steps only continue that work. */
    step->store->apply_context->audit->skip_entry = true;
    /* The proposer chooses the cost, so apply bounds it. Otherwise one command could stall all
     * writes. */
    size_t bounded = cost < SR_INDEX_STEP_COST ? cost : SR_INDEX_STEP_COST;
    charge(step, bounded);
    uint64_t start_ns = sr_clock_monotonic_ns();
    SR_TRY(advance(step, bounded));
    measure_step(step->store, start_ns);
    return SR_OK;
}

uint64_t sr_index_step_ns(const struct sr_store *store)
{
    return atomic_load(&store->apply_context->index_step_ns);
}

bool sr_index_awaits_flush(const struct sr_store *store)
{
    return sr_store_durable_index(store) < atomic_load(&store->apply_context->index_step_flush);
}

void sr_index_describe_create(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action)
{
    sr_audit_detail_text(sr_step_entry(step), "create_index", action->create_index->name);
    sr_audit_describe(sr_step_entry(step), &action->create_index->base);
}

/* Creates the index, which the leader then builds. It writes an additional audit entry with the
 * operation of a direct request, because a search for the reads of a record selects that
 * operation. */
int sr_index_carry_out_create(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    /* The indexes may have changed since the request. The check comes first, so that a rejection
     * keeps the description of the confirmation or the expiry. */
    const char *operation = step->operation;
    SR_TRY(
        sr_reject(step->err, sr_indexes_check(step->store, &step->next, action->create_index, 1)));
    sr_audit_description_clear(sr_step_entry(step));
    sr_step_name_action(step, "index.create", action);
    sr_audit_describe(sr_step_entry(step), &action->create_index->base);
    SR_TRY(sr_reject(step->err, sr_index_create(step->indexes, action->create_index)));
    SR_TRY(sr_audit_after(step->store, step->command, SR_API_NONE, step->err));
    sr_audit_next_entry(step->store);
    /* That entry has cleared the description of the confirmation or the expiry. */
    sr_step_name_action(step, operation, action);
    sr_index_describe_create(step, action);
    return SR_OK;
}

/* Only actions for the same name are compared. A retry keeps its action, while another definition
 * replaces it, and restarts the grace period. */
static bool is_same_definition(const Strongroom__V1__PendingAction *a,
                               const Strongroom__V1__PendingAction *b)
{
    return sr_index_definitions_equal(a->create_index, b->create_index) &&
           (a->create_index->allow_empty != 0) == (b->create_index->allow_empty != 0);
}

/* Even without its counts, an index shows whether its records have a duplicate, exceed a limit,
 * or all lack a field. So it waits if the caller may not
 * read them. A request that is invalid, or names an existing index, creates nothing, and gets its
 * result at once. Otherwise it would wait for the grace period only to be rejected or to have no
 * effect. Without a grace period, the direct path applies too, which includes the first part of the
 * scan. */
static bool must_wait(const struct sr_policy_step *step,
                      const Strongroom__V1__IndexCreateRequest *request)
{
    return step->current->erasure.grace_period_ms > 0 &&
           sr_index_named(&step->next, request->name) == NULL &&
           sr_access_withholds(sr_step_access(step), step->command->user, request->keys) &&
           sr_indexes_check(step->store, &step->next, request, 1) == SR_API_NONE;
}

int sr_index_request_create(struct sr_policy_step *step,
                            Strongroom__V1__IndexCreateRequest *request)
{
    if (must_wait(step, request)) {
        Strongroom__V1__PendingAction wanted = SR_ACTION(CREATE_INDEX, create_index, request);
        (void)sr_step_name_entry(step, "pending.request");
        sr_index_describe_create(step, &wanted);
        return sr_step_request_action(step, wanted, is_same_definition, sr_index_carry_out_create);
    }
    sr_audit_describe(sr_step_name_entry(step, "index.create"), &request->base);
    charge(step, FIRST_COST);
    SR_TRY(sr_reject(step->err, sr_index_create(step->indexes, request)));
    return advance(step, FIRST_COST);
}

void sr_index_describe_invalid(const Strongroom__V1__IndexCreateRequest *request,
                               struct sr_buf *detail)
{
    struct sr_err invalid;
    if (sr_index_definition_check(request, &invalid) != SR_OK) {
        sr_buf_append_text(detail, ": ");
        sr_buf_append_text(detail, invalid.text);
    }
}

void sr_index_describe_drop(const struct sr_policy_step *step,
                            const Strongroom__V1__PendingAction *action)
{
    sr_audit_detail_text(sr_step_entry(step), "drop_index", action->drop_index);
}

/* This only marks the index, and leaves the scan to the leader's steps. The command that carries
 * out an action has not been charged for one. */
int sr_index_carry_out_drop(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    return sr_reject(step->err, sr_index_drop(step->indexes, action->drop_index));
}

static void describe_request(struct sr_policy_step *step,
                             const Strongroom__V1__PendingAction *action)
{
    sr_step_name_action(step, "pending.request", action);
    sr_index_describe_drop(step, action);
}

/* Duplicates that are written without a unique index stay, so dropping one waits. An index that has
 * never been ready has guaranteed nothing, and is dropped at once. So is one that is not
 * unique, because it can be built again. For an unknown name, sr_index_drop returns the error. */
static int drop_index(struct sr_policy_step *step, char *name)
{
    const Strongroom__V1__IndexStatus *index = sr_index_named(&step->next, name);
    Strongroom__V1__PendingAction wanted = SR_ACTION(DROP_INDEX, drop_index, name);
    const Strongroom__V1__PendingAction *earlier =
        index != NULL ? sr_pending_like(&step->pending, &wanted) : NULL;
    sr_audit_detail_text(sr_step_name_entry(step, "index.drop"), "name", name);
    if (index == NULL || !sr_index_guarantees_uniqueness(index) ||
        step->current->erasure.grace_period_ms == 0) {
        /* A pending drop has only the name, and could otherwise hit a later index of that name. */
        sr_pending_remove(&step->pending, earlier);
        return sr_reject(step->err, sr_index_drop(step->indexes, name));
    }
    if (earlier != NULL) {
        /* A retry keeps the action, so its grace period does not restart. */
        step->pending_id = earlier->id;
        describe_request(step, earlier);
    } else {
        SR_TRY(sr_step_add_action(step, wanted));
        describe_request(step, &step->pending.added);
    }
    return SR_OK;
}

int sr_index_request_drop(struct sr_policy_step *step,
                          const Strongroom__V1__IndexDropRequest *request)
{
    charge(step, FIRST_COST);
    SR_TRY(drop_index(step, request->name));
    return advance(step, FIRST_COST);
}
