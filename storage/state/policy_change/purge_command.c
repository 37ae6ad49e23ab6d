/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes a purge, which removes the earlier versions of one record, from its request to that
 * removal. It cannot be undone, so it waits for a second person (decision
 * 0209).
 *
 *    requested ──► pending ──confirmed or due──► decided ──witnessed──► finished
 *
 * A decided purge stays pending until the witnesses have the decision. Otherwise a takeover could
 * lack it, and keep versions that this cluster has removed. A legal hold can appear at any time, so
 * each stage checks for one.
 *
 * The witnesses are the backup targets and the standbys, from which a takeover (a restore, a
 * recovery, or a promotion) gets its state. A remainder is what a superseded cluster has left in
 * its backups. While one is unread, it may have a legal hold that this cluster lacks.
 */
#include "storage/state/policy_change/purge_command.h"

#include "proto/rejection.h"
#include "storage/audit/key_list.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/control/stamp.h"
#include "storage/state/erasure/due.h"
#include "storage/state/erasure/retain_until.h"
#include "storage/state/history/purge.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/hold_command.h"
#include "storage/state/policy_change/retention_command.h"
#include "storage/state/policy_change/step_internal.h"

void sr_purge_describe(const struct sr_policy_step *step,
                       const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail_text(description, "purge", action->purge->reason);
    sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(action->purge->key),
                      (struct sr_bytes){0});
}

/* Adds the details by which the compliance report finds removals before the end of a retention. */
static int audit_destruction(struct sr_policy_step *step, const Strongroom__V1__PendingPurge *purge)
{
    struct sr_view *view = step->change->view;
    struct sr_bytes key = sr_bytes_from(purge->key);
    struct sr_retain_until own = {0};
    SR_TRY(sr_retain_until_get(view, sr_view_subject(view, key), &own, step->err));
    struct sr_audit_destruction destruction = {.records = 1,
                                               .retained_until_ms = purge->retained_until_ms,
                                               .is_retention_unknown = purge->retention_unknown};
    /* The record's own last write gives the earliest possible end. That matters if the policy has a
     * longer period now than at the request, or if it shows that an unknown end is still ahead. */
    struct sr_period_end earliest = sr_period_end_of(sr_record_period(step->current, key),
                                                     purge->scope->time_ms, step->command->wall_ms);
    if (earliest.time_ms >
        (purge->retention_unknown ? step->command->wall_ms : purge->retained_until_ms)) {
        destruction.retained_until_ms = earliest.time_ms;
        destruction.is_retention_unknown = false;
    }
    sr_retain_until_audit(own.date_ms, &destruction);
    sr_audit_describe_destruction(sr_step_entry(step), destruction, step->command->wall_ms);
    return SR_OK;
}

/* Rejects @purge if it is not possible now, and otherwise sets @ret_newest to its record's newest
 * version. That can be a deletion, so the history of a deleted record can be purged too. A
 * mod_revision of 0 means that no version is retained. */
static int check_purge(struct sr_policy_step *step, const Strongroom__V1__PendingPurge *purge,
                       struct sr_version *ret_newest)
{
    struct sr_bytes key = sr_bytes_from(purge->key);
    SR_TRY(sr_reject(step->err, sr_hold_check_request(key, purge->reason)));
    SR_TRY(sr_purge_find_version(step->change->view, key, INT64_MAX, ret_newest, step->err));
    if (sr_hold_of(step->retention.holds, key) != NULL) {
        return sr_reject(step->err, SR_API_SUBJECT_HELD);
    }
    if (ret_newest->mod_revision == 0) {
        return sr_reject(step->err, SR_API_KEY_NOT_FOUND);
    }
    return SR_OK;
}

/* Like check_purge, but also rejects the purge of a record that has only its current value. That
 * would remove nothing, but the audit log would show a removal, and the misfiled value would stay.
 * A record that was overwritten passes even if it is compacted, because backups can have its
 * earlier versions. */
static int check_request(struct sr_policy_step *step, const Strongroom__V1__PendingPurge *purge,
                         struct sr_version *ret_newest)
{
    SR_TRY(check_purge(step, purge, ret_newest));
    if (ret_newest->tombstone || ret_newest->version > 1) {
        return SR_OK;
    }
    /* The record may have been deleted and created again. */
    struct sr_version earlier = {0};
    SR_TRY(sr_purge_find_version(step->change->view, sr_bytes_from(purge->key),
                                 ret_newest->mod_revision - 1, &earlier, step->err));
    return earlier.mod_revision == 0 ? sr_reject(step->err, SR_API_NOTHING_TO_PURGE) : SR_OK;
}

/* Carries out the decided @action, and stamps its control row. Rejects it if its subject has a
 * legal hold, or may have one in a remainder.
 *
 * The record may have no version here. The row is needed anyway, because backups can have some. */
static int remove_versions(struct sr_policy_step *step, const Strongroom__V1__PendingAction *action)
{
    /* sr_purge_run ends the revision itself. It gets a copy,
     * because apply ends the command's own change afterward, and ending one revision twice would
     * abort the node. */
    struct sr_change change = *step->change;
    struct sr_bytes key = sr_bytes_from(action->purge->key);
    if (sr_hold_of(step->retention.holds, key) != NULL) {
        return sr_reject(step->err, SR_API_SUBJECT_HELD);
    }
    if (sr_apply_may_lack_holds(change.store)) {
        return sr_reject(step->err, SR_API_REMAINDER_UNREAD);
    }
    /* The entries of the earlier stages only mention the key. This one must show that its data was
     * removed. */
    sr_audit_keys_add(&sr_step_entry(step)->keys, SR_AUDIT_DELETE, key, (struct sr_bytes){0});
    struct sr_purge_plan plan;
    SR_TRY(sr_purge_plan(change.view, key, action->purge->scope, &plan, step->err));
    SR_TRY(sr_purge_run(&change, key, plan, step->err));
    sr_index_editor_forget(step->indexes, sr_conflicts_of_key(&key));
    /* Every takeover repeats the purge from this row. */
    sr_control_stamp_purge(change.store, key, action->purge->scope);
    return SR_OK;
}

/* Whether a decided purge must wait. This must be true whenever sr_witnesses_collect, with which
 * the leader decides, finds a witness. A needless true only leaves the purge for the leader to
 * finish. A rehearsal, a cluster that was created as an exercise, writes to no target, so its
 * targets do not count. */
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
    if (sr_apply_may_lack_holds(step->store)) {
        return sr_reject(step->err, SR_API_REMAINDER_UNREAD);
    }
    /* A takeover has kept the request, but lost the version that it was to keep. No cluster has
     * decided to remove the value that is current instead, and keeping that value would report a
     * purge that has not removed what was requested. */
    if (sr_purge_scope_covers(action->purge->scope, &newest) ||
        sr_purge_scope_is_lost(action->purge->scope, step->store)) {
        return sr_reject(step->err, SR_API_PURGE_OUTDATED);
    }
    action->purge->is_decided = true;
    step->awaits_witnesses = may_have_witnesses(step->store);
    return step->awaits_witnesses ? SR_OK : remove_versions(step, action);
}

static int decide_once(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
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

int sr_purge_decide(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    SR_TRY(audit_destruction(step, action->purge));
    return decide_once(step, action);
}

/* Once the record has changed, a new request covers more versions than the earlier one. It then
 * replaces that action, and needs a new review and a whole grace period. */
static bool has_same_scope(const Strongroom__V1__PendingAction *a,
                           const Strongroom__V1__PendingAction *b)
{
    return a->purge->scope->revision == b->purge->scope->revision;
}

/* A retention period does not forbid @purge. Its end is stored so that the second person sees it
 * before confirming. It counts from the last write of the record's subject, as for an erasure, or
 * an old letter of a current patient would seem to be past its retention. */
static int store_retention(struct sr_policy_step *step, Strongroom__V1__PendingPurge *purge)
{
    struct sr_bytes key = sr_bytes_from(purge->key);
    struct sr_bytes subject = sr_view_subject(step->change->view, key);
    uint64_t period_ms = sr_record_period(step->current, key);
    uint64_t last_write_ms = 0;
    if (period_ms > 0 && subject.size > 0) {
        SR_TRY(sr_retention_last_write(step, subject, &last_write_ms));
    }
    struct sr_period_end end =
        sr_period_end_of(period_ms, last_write_ms > 0 ? last_write_ms : purge->scope->time_ms,
                         step->command->wall_ms);
    purge->retained_until_ms = end.time_ms;
    purge->retention_unknown = end.is_unknown;
    return SR_OK;
}

int sr_purge_request(struct sr_policy_step *step, const Strongroom__V1__PurgeRequest *request)
{
    strongroom__v1__pending_purge__init(&step->purge);
    step->purge.key = request->key;
    step->purge.reason = request->reason;
    Strongroom__V1__PendingAction wanted = SR_ACTION(PURGE, purge, &step->purge);
    (void)sr_step_name_entry(step, "policy.purge");
    struct sr_version newest = {0};
    int status = check_request(step, &step->purge, &newest);
    if (status == SR_OK) {
        /* The scope fixes the versions now, so that later writes do not extend what was
         * reviewed. */
        sr_purge_scope_init(&step->purge_scope, step->store, &newest);
        step->purge.scope = &step->purge_scope.message;
        status = store_retention(step, &step->purge);
    }
    /* A rejected purge is described too, unless its key is invalid, and so may be empty or very
     * long. */
    if (sr_rejection(status, step->err) != SR_API_HOLD_NAME) {
        sr_purge_describe(step, &wanted);
    }
    SR_TRY(status);
    SR_TRY(audit_destruction(step, &step->purge));
    return sr_step_request_action(step, wanted, has_same_scope, decide_once);
}

/* Remembers the IDs of the last finished purges. A client that waits for one sees it leave the
 * pending list, and could not otherwise distinguish its success from its cancellation. The list is
 * as long as the pending list, so it has space even if all pending purges finish together. Beyond
 * that, the oldest ID is dropped. */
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

/* Only the leader knows what the standbys have, so it vouches for the witnesses. A command with a
 * caller comes from a client, and must not skip that wait. */
int sr_purge_finish(struct sr_policy_step *step, uint64_t id)
{
    const Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, id);
    struct sr_audit_description *description = sr_step_name_entry(step, "pending.finish");
    if (action == NULL || !sr_action_is_decided(action) || step->command->user != NULL) {
        return sr_reject(step->err, SR_API_ACTION_NOT_PENDING);
    }
    sr_pending_remove(&step->pending, action);
    sr_step_name_action(step, "pending.finish", action);
    sr_purge_describe(step, action);
    SR_TRY(audit_destruction(step, action->purge));
    int status = remove_versions(step, action);
    if (sr_rejection(status, step->err) == SR_API_SUBJECT_HELD) {
        /* If the purge stayed pending, releasing the hold years later would remove the versions as
         * a side effect. So the command succeeds, which drops the purge. An unread remainder only
         * delays it: that rejection discards the next state, so the purge stays pending. */
        sr_audit_detail(description, "failed", "%s", sr_audit_outcome(SR_API_SUBJECT_HELD));
        return SR_OK;
    }
    SR_TRY(status);
    note_finished(step, id);
    return SR_OK;
}
