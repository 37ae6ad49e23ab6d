/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes a purge from its request to the removal of its versions.
 *
 *    requested ──► pending ──confirmed or due──► decided ──witnessed──► finished
 *
 * A decided purge stays pending until the witnesses have the decision. Otherwise a takeover could
 * lack it, and keep versions that this cluster has removed. A legal hold can appear at any time, so
 * each stage checks for one.
 */
#include "storage/state/policy/purge_command.h"

#include "storage/audit/key_list.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/due.h"
#include "storage/state/policy/hold_command.h"
#include "storage/state/policy/purge.h"
#include "storage/state/policy/step_internal.h"

void sr_purge_describe(const struct sr_policy_step *step,
                       const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail_text(description, "purge", action->purge->reason);
    sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(action->purge->key),
                      (struct sr_bytes){0});
    const Strongroom__V1__PendingPurge *purge = action->purge;
    if (purge->scope != NULL) { /* a rejected request has none */
        struct sr_audit_destruction destruction = {
            .records = 1,
            .retained_until_ms = sr_record_retained_until(step->current, sr_bytes_from(purge->key),
                                                          purge->scope->time_ms)};
        sr_audit_describe_destruction(description, destruction, step->command->wall_ms);
    }
}

/* Sets the error if @purge is not possible now, and otherwise @ret_newest to its record's version.
 */
static int check_purge(struct sr_policy_step *step, const Strongroom__V1__PendingPurge *purge,
                       struct sr_version *ret_newest)
{
    struct sr_bytes key = sr_bytes_from(purge->key);
    step->error = sr_hold_check_request(key, purge->reason);
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(sr_purge_find_version(step->change->view, key, INT64_MAX, ret_newest, step->err));
    if (sr_hold_of(step->retention.holds, key) != NULL) {
        step->error = SR_API_SUBJECT_HELD;
    } else if (ret_newest->mod_revision == 0) {
        step->error = SR_API_KEY_NOT_FOUND;
    }
    return SR_OK;
}

/* Carries out the decided @action, and stamps its control row. Sets the error if its subject has a
 * legal hold, or may have one in a remainder.
 *
 * The record may have no version here. The row is needed anyway, because backups can have some. */
static int remove_versions(struct sr_policy_step *step, const Strongroom__V1__PendingAction *action)
{
    struct sr_change change = *step->change; /* its revision ends before the state is installed */
    struct sr_bytes key = sr_bytes_from(action->purge->key);
    step->error = sr_hold_of(step->retention.holds, key) != NULL ? SR_API_SUBJECT_HELD
                  : sr_apply_may_lack_holds(change.store)        ? SR_API_REMAINDER_UNREAD
                                                                 : SR_API_NONE;
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    sr_audit_keys_add(&sr_step_entry(step)->keys, SR_AUDIT_DELETE, key, (struct sr_bytes){0});
    struct sr_purge_plan plan;
    SR_TRY(sr_purge_plan(change.view, key, action->purge->scope, &plan, step->err));
    SR_TRY(sr_purge_run(&change, key, plan, step->err));
    sr_control_stamp_purge(change.store, key, action->purge->scope);
    return SR_OK;
}

/* This only has to include every case of sr_witnesses_collect, with which the leader decides. */
static bool may_have_witnesses(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->standby) {
            return true;
        }
    }
    const struct sr_policy *policy = sr_policy_current(store);
    return membership->rehearsal == NULL && policy != NULL && policy->backup != NULL &&
           policy->backup->targets_count > 0;
}

static int decide(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    struct sr_version newest = {0};
    SR_TRY(check_purge(step, action->purge, &newest));
    if (step->error == SR_API_NONE && sr_apply_may_lack_holds(step->store)) {
        step->error = SR_API_REMAINDER_UNREAD;
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    /* A takeover has kept the request, but lost the version that it was to keep. No cluster has
     * decided to remove the value that is current instead, and a purge without it would be false.
     */
    if (sr_purge_scope_covers(action->purge->scope, &newest) ||
        sr_purge_scope_is_lost(action->purge->scope, step->store)) {
        step->error = SR_API_PURGE_OUTDATED;
        return SR_OK;
    }
    action->purge->is_decided = true;
    step->awaits_witnesses = may_have_witnesses(step->store);
    return step->awaits_witnesses ? SR_OK : remove_versions(step, action);
}

int sr_purge_decide(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    if (action->purge->is_decided) { /* a repeated confirmation must not skip the witnesses */
        step->awaits_witnesses = true;
    } else {
        SR_TRY(decide(step, action));
    }
    if (step->awaits_witnesses) {
        sr_audit_detail(sr_step_entry(step), "awaits", "witnesses");
    }
    return SR_OK;
}

/* Once the record has changed, a new request covers more versions than the earlier one. */
static bool has_same_scope(const Strongroom__V1__PendingAction *a,
                           const Strongroom__V1__PendingAction *b)
{
    return a->purge->scope->revision == b->purge->scope->revision;
}

int sr_purge_request(struct sr_policy_step *step, const Strongroom__V1__PurgeRequest *request)
{
    strongroom__v1__pending_purge__init(&step->purge);
    step->purge.key = request->key;
    step->purge.reason = request->reason;
    Strongroom__V1__PendingAction wanted = SR_ACTION(PURGE, purge, &step->purge);
    (void)sr_step_name_entry(step, "policy.purge");
    struct sr_version newest = {0};
    SR_TRY(check_purge(step, &step->purge, &newest));
    if (step->error == SR_API_NONE) {
        sr_purge_scope_init(&step->purge_scope, step->store, &newest);
        step->purge.scope = &step->purge_scope.message;
        step->purge.retained_until_ms =
            sr_record_retained_until(step->current, sr_bytes_from(request->key), newest.time_ms);
    }
    if (step->error != SR_API_HOLD_NAME) { /* an invalid name can be too long for the entry */
        sr_purge_describe(step, &wanted);
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    return sr_step_request_action(step, wanted, has_same_scope, sr_purge_decide);
}

/* Lets the command that waits for a purge distinguish its success from its cancellation. */
static void note_finished(struct sr_policy_step *step, uint64_t id)
{
    size_t count = 0;
    size_t first = step->next.n_finished_purges == SR_PENDING_ACTIONS_MAX ? 1 : 0;
    for (size_t i = first; i < step->next.n_finished_purges; i++) {
        step->finished_purges[count++] = step->next.finished_purges[i];
    }
    step->finished_purges[count++] = id;
    step->next.finished_purges = step->finished_purges;
    step->next.n_finished_purges = count;
}

/* Only the leader knows what the standbys have, so it vouches for the witnesses. */
int sr_purge_finish(struct sr_policy_step *step, uint64_t id)
{
    const Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, id);
    struct sr_audit_description *description = sr_step_name_entry(step, "pending.finish");
    if (action == NULL || !sr_action_is_decided(action) || step->command->user != NULL) {
        step->error = SR_API_ACTION_NOT_PENDING;
        return SR_OK;
    }
    sr_pending_remove(&step->pending, action);
    sr_step_name_action(step, "pending.finish", action);
    sr_purge_describe(step, action);
    SR_TRY(remove_versions(step, action));
    if (step->error == SR_API_NONE) {
        note_finished(step, id);
    } else if (step->error == SR_API_SUBJECT_HELD) { /* it is dropped, as a due one is */
        sr_audit_detail(description, "failed", "%s", sr_audit_outcome(step->error));
        step->error = SR_API_NONE;
    }
    return SR_OK;
}
