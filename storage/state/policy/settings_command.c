/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares a requested policy with the current one, and audits each difference.
 *
 * This does not use sr_step_request_action, because only a weaker policy waits, and because any
 * other policy also cancels the pending one.
 */
#include "storage/state/policy/settings_command.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/policy/diff.h"
#include "storage/state/backup/backups.h"
#include "storage/state/policy/declared.h"
#include "storage/state/policy/policy_effects.h"
#include "storage/state/policy/step_internal.h"

/* Each value in an audit entry is truncated to this. */
#define AUDITED_VALUE_BYTES 480

struct difference_writer {
    const struct sr_policy_step *step;
    int status; /* of the audit entries that it has added */
};

/* A long list of differences continues in further entries of the same operation. */
static void describe_difference(void *arg, const struct sr_policy_difference *difference)
{
    struct difference_writer *writer = arg;
    const struct sr_policy_step *step = writer->step;
    struct sr_audit_description *description = sr_step_entry(step);
    char text[SR_CONFIG_PATH_MAX + 2 * AUDITED_VALUE_BYTES + 8];
    if (writer->status == SR_OK && description->detail.size > SR_AUDIT_FIELD_BYTES_MAX / 2) {
        writer->status = sr_audit_after(step->store, step->command, SR_API_NONE, step->err);
        sr_buf_clear(&description->detail);
    }
    (void)snprintf(text, sizeof(text), "%s: %.*s -> %.*s", difference->path, AUDITED_VALUE_BYTES,
                   difference->from != NULL ? difference->from : "none", AUDITED_VALUE_BYTES,
                   difference->to != NULL ? difference->to : "none");
    sr_audit_detail_text(description, difference->weakens ? "weakens" : "changes", text);
}

static int describe_policy(const struct sr_policy_step *step)
{
    struct difference_writer writer = {.step = step, .status = SR_OK};
    (void)sr_policy_compare(step->current, &step->policy, describe_difference, &writer);
    return writer.status;
}

static int describe_version(struct sr_policy_step *step, const char *operation)
{
    sr_audit_detail(sr_step_name_entry(step, operation), "version", "%" PRIu64, step->next.version);
    return describe_policy(step);
}

/* Loads step->policy and step->settings. */
static bool load(struct sr_policy_step *step, Strongroom__V1__PolicySetting *const *settings,
                 size_t count)
{
    if (sr_policy_unpack(settings, count, &step->policy, &(struct sr_err){0}) != SR_OK) {
        step->error = SR_API_POLICY_INVALID;
        return false;
    }
    sr_policy_settings_open(&step->settings, &step->policy);
    return true;
}

/* Makes step->policy the policy. The caller then names the audit entry. */
static int replace_policy(struct sr_policy_step *step)
{
    const struct sr_policy stored = sr_policy_without_declarations(&step->policy);
    sr_policy_settings_open(&step->stored_settings, &stored);
    step->next.settings = step->stored_settings.request.settings;
    step->next.n_settings = step->stored_settings.request.n_settings;
    step->next.version++;
    sr_retention_follow(&step->retention, &step->next, step->current, &step->policy,
                        step->change->compact_revision, step->command->wall_ms);
    step->is_changed = true;
    SR_TRY(sr_backup_follow_policy(step->store, step->current, &step->policy, step->next.version,
                                   step->err));
    return sr_policy_apply_effects(step->change, step->command, step->current, &step->policy,
                                   step->err);
}

int sr_settings_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    if (!load(step, action->policy->settings, action->policy->n_settings)) {
        return SR_OK;
    }
    /* Otherwise this would bring back a user that was deleted meanwhile, or prune a new one. */
    if (sr_declared_digest(step) != action->declared_digest) {
        step->error = SR_API_DECLARATIONS_STALE;
        return SR_OK;
    }
    step->error = sr_policy_check_effects(step->store, step->current, &step->policy);
    if (step->error == SR_API_NONE) {
        (void)sr_declared_check(step, false);
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(replace_policy(step));
    SR_TRY(sr_declared_apply(step, action->requester));
    /* The effects have had entries of their own, which has cleared the description of this one. */
    sr_step_name_action(step, step->operation, action);
    return describe_version(step, step->operation);
}

/* Applies the initial policy @request. A cluster that was restored with --new-policy ignores its
 * declarations: a node's file can be years old, and would bring revoked grants back. */
static int apply_initial(struct sr_policy_step *step,
                         const Strongroom__V1__PolicyApplyRequest *request)
{
    if (!load(step, request->settings, request->n_settings)) {
        return SR_OK;
    }
    bool is_new_store = step->next.epoch == 0;
    if (is_new_store) {
        (void)sr_declared_check(step, false);
    }
    /* Users that were imported from etcd can conflict with them, but the cluster needs its policy.
     */
    enum sr_api_error conflict = SR_TAKE(step->error);
    SR_TRY(replace_policy(step));
    if (is_new_store && conflict == SR_API_NONE) {
        SR_TRY(sr_declared_apply(step, "cluster.initial_policy"));
        step->next.widened_ms = 0; /* no administrator has done that, so it fires no alert */
    }
    SR_TRY(describe_version(step, "policy.init"));
    if (conflict != SR_API_NONE) {
        sr_audit_detail(sr_step_entry(step), "declarations", "%s", sr_audit_outcome(conflict));
    }
    return SR_OK;
}

/* An inherited policy stays. Its effects are applied again, because a restore takes the audit state
 * and the patterns from later points. */
int sr_settings_init(struct sr_policy_step *step, const Strongroom__V1__PolicyApplyRequest *request)
{
    struct sr_audit_context *audit = &step->store->apply_context->audit;
    if (step->next.epoch > 0 && sr_policy_needs_init(step->store, &step->next)) {
        sr_pending_inherit(&step->next, step->command->wall_ms);
    }
    if (step->next.version == 0) {
        SR_TRY(apply_initial(step, request));
    } else {
        if (sr_policy_needs_init(step->store, &step->next)) {
            SR_TRY(sr_policy_apply_effects(step->change, step->command, step->current,
                                           step->current, step->err));
        }
        audit->skip_entry = true;
    }
    step->next.cluster_id = step->store->options.cluster_id;
    return SR_OK;
}

static bool declare_the_same(const struct sr_policy *a, const struct sr_policy *b)
{
    const struct sr_policy first = {
        .access = a->access, .indexes = a->indexes, .indexes_count = a->indexes_count};
    const struct sr_policy second = {
        .access = b->access, .indexes = b->indexes, .indexes_count = b->indexes_count};
    return sr_policy_id(&first) == sr_policy_id(&second);
}

static bool is_same_policy(const struct sr_policy_step *step,
                           const Strongroom__V1__PendingAction *action)
{
    struct sr_policy pending;
    bool is_same = sr_policy_unpack(action->policy->settings, action->policy->n_settings, &pending,
                                    &(struct sr_err){0}) == SR_OK &&
                   sr_policy_compare(&pending, &step->policy, NULL, NULL) == SR_POLICY_SAME &&
                   declare_the_same(&pending, &step->policy) &&
                   sr_declared_digest(step) == action->declared_digest;
    sr_policy_close(&pending);
    return is_same;
}

static int request_policy(struct sr_policy_step *step, Strongroom__V1__PendingAction wanted)
{
    wanted.declared_digest = sr_declared_digest(step);
    const Strongroom__V1__PendingAction *action = sr_step_add_action(step, wanted);
    if (action == NULL) {
        return SR_OK;
    }
    sr_step_name_action(step, "pending.request", action);
    (void)sr_declared_check(step, true);
    return describe_policy(step);
}

int sr_settings_apply(struct sr_policy_step *step,
                      const Strongroom__V1__PolicyApplyRequest *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.apply");
    Strongroom__V1__PendingAction wanted = SR_ACTION(POLICY, policy, &step->settings.request);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    if (!load(step, request->settings, request->n_settings)) {
        return SR_OK;
    }
    if (earlier != NULL && is_same_policy(step, earlier)) { /* it keeps its requester and time */
        step->pending_id = earlier->id;
        sr_audit_detail(description, "already_pending", "%" PRIu64, earlier->id);
        return SR_OK;
    }
    enum sr_policy_order order = sr_policy_compare(step->current, &step->policy, NULL, NULL);
    if (order != SR_POLICY_SAME) {
        step->error = sr_policy_check_effects(step->store, step->current, &step->policy);
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    sr_pending_remove(&step->pending, earlier); /* first, so that it guards no user or role */
    enum sr_policy_order declared = sr_declared_check(step, false);
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    if ((order == SR_POLICY_WEAKER || declared == SR_POLICY_WEAKER) &&
        step->current->erasure.grace_period_ms > 0) {
        SR_TRY(request_policy(step, wanted));
    } else {
        if (order != SR_POLICY_SAME) {
            SR_TRY(replace_policy(step));
        }
        SR_TRY(sr_declared_apply(step, sr_step_requester(step)));
        SR_TRY(describe_version(step, "policy.apply"));
    }
    if (earlier != NULL) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
    }
    return SR_OK;
}
