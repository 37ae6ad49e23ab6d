/* SPDX-License-Identifier: Apache-2.0
 *
 * Audits the requests for indexes, and charges each command for its part of a build or a drop.
 * storage/state/index/build.h does the work.
 */
#include "storage/state/policy/index_command.h"

#include <string.h>

#include "storage/state/policy/step_internal.h"

/* A request includes a short first part of its scan, which completes it if there are few records.
 */
#define FIRST_COST (SR_INDEX_STEP_COST / 64)

static int advance(struct sr_policy_step *step, size_t cost)
{
    sr_work_spend(&step->change->cost->work, SR_SCAN_COST + cost);
    if (step->error == SR_API_NONE) {
        step->error = sr_cost_error(step->change->cost);
    }
    return step->error == SR_API_NONE ? sr_index_advance(step->indexes, cost, step->err) : SR_OK;
}

int sr_index_continue(struct sr_policy_step *step, size_t cost)
{
    step->store->apply_context->audit.skip_entry = true;
    return advance(step, cost < SR_INDEX_STEP_COST ? cost : SR_INDEX_STEP_COST);
}

void sr_index_describe_create(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action)
{
    sr_audit_detail_text(sr_step_entry(step), "create_index", action->create_index->name);
    sr_audit_describe(sr_step_entry(step), &action->create_index->base);
}

/* The leader builds the index. Its entry has the same operation as that of a direct request,
 * because searches for the reads of a record select that. */
int sr_index_carry_out_create(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    const char *operation = step->operation;
    step->error = sr_indexes_check(step->store, &step->next, action->create_index, 1);
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    sr_audit_description_clear(sr_step_entry(step));
    sr_step_name_action(step, "index.create", action);
    sr_audit_describe(sr_step_entry(step), &action->create_index->base);
    step->error = sr_index_create(step->indexes, action->create_index);
    SR_TRY(sr_audit_after(step->store, step->command, step->error, step->err));
    sr_audit_before(step->store);
    sr_step_name_action(step, operation, action);
    sr_index_describe_create(step, action);
    return SR_OK;
}

static bool is_same_definition(const Strongroom__V1__PendingAction *a,
                               const Strongroom__V1__PendingAction *b)
{
    return strcmp(a->create_index->keys, b->create_index->keys) == 0 &&
           strcmp(a->create_index->field, b->create_index->field) == 0 &&
           a->create_index->unique == b->create_index->unique;
}

/* Even without its counts, an index shows whether its records have a duplicate or exceed a limit,
 * and the size of the database shows whether they have the field. */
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
    step->error = sr_index_create(step->indexes, request);
    return advance(step, FIRST_COST);
}

void sr_index_describe_drop(const struct sr_policy_step *step,
                            const Strongroom__V1__PendingAction *action)
{
    sr_audit_detail_text(sr_step_entry(step), "drop_index", action->drop_index);
}

int sr_index_carry_out_drop(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    step->error = sr_index_drop(step->indexes, action->drop_index);
    return SR_OK;
}

static void describe_request(struct sr_policy_step *step,
                             const Strongroom__V1__PendingAction *action)
{
    sr_step_name_action(step, "pending.request", action);
    sr_index_describe_drop(step, action);
}

/* Duplicates that are written without a unique index stay, so dropping one waits. */
static void drop_index(struct sr_policy_step *step, char *name)
{
    const Strongroom__V1__IndexStatus *index = sr_index_named(&step->next, name);
    Strongroom__V1__PendingAction wanted = SR_ACTION(DROP_INDEX, drop_index, name);
    const Strongroom__V1__PendingAction *earlier =
        index != NULL ? sr_pending_like(&step->pending, &wanted) : NULL;
    sr_audit_detail_text(sr_step_name_entry(step, "index.drop"), "name", name);
    if (index == NULL || !index->unique || step->current->erasure.grace_period_ms == 0 ||
        index->state != STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
        sr_pending_remove(&step->pending, earlier);
        step->error = sr_index_drop(step->indexes, name);
    } else if (earlier != NULL) {
        step->pending_id = earlier->id;
        describe_request(step, earlier);
    } else if (sr_step_add_action(step, wanted) != NULL) {
        describe_request(step, &step->pending.added);
    }
}

int sr_index_request_drop(struct sr_policy_step *step,
                          const Strongroom__V1__IndexDropRequest *request)
{
    drop_index(step, request->name);
    return advance(step, FIRST_COST);
}
