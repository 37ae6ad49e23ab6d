/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces the policy, which is the cluster's replicated settings, and audits each difference. If
 * any part weakens protection, the entire policy becomes a pending action, and waits for a second
 * administrator (decision 0151). A policy file can also declare users, roles, and indexes, which
 * declared.c applies.
 *
 * replace_policy changes other records too, and cannot be rolled back. So every check that can
 * reject the command precedes it. A pending policy is checked again when it is carried out, because
 * the state may have changed.
 *
 * This does not use sr_step_request_action, because only a weaker policy waits, and because any
 * other policy also cancels the pending one, which would otherwise overwrite it later.
 */
#include "storage/state/policy_change/settings_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/rejection.h"
#include "storage/policy/diff.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/backups.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/declared.h"
#include "storage/state/policy_change/issuer_command.h"
#include "storage/state/policy_change/policy_effects.h"
#include "storage/state/policy_change/step_internal.h"

/* Each value in an audit entry is truncated to this. The text of a detail is cut at 1024 bytes, so
 * a long old value would otherwise hide the new one. */
#define AUDITED_VALUE_BYTES 480

struct difference_writer {
    const struct sr_policy_step *step;
    int status; /* the first failure to write an entry, which the callback cannot return */
};

/* A long list of differences continues in further entries of the same operation. Details beyond
 * SR_AUDIT_FIELD_BYTES_MAX would be dropped, so an entry ends well before that. */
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

/* Parses @settings into step->policy, and lists that again in step->settings. The stored form is
 * thus canonical, however the client has written it. The parser's message is dropped, because the
 * node that receives a client's request has already parsed it, and reports the errors. */
static int load(struct sr_policy_step *step, Strongroom__V1__PolicySetting *const *settings,
                size_t count)
{
    if (sr_policy_unpack(settings, count, &step->policy, &(struct sr_err){0}) != SR_OK) {
        return sr_reject(step->err, SR_API_POLICY_INVALID);
    }
    /* A member of an earlier release rejects the settings that it does not know in the same way. */
    unsigned level = sr_policy_feature_level(&step->policy);
    if (level > 1 && level > sr_apply_feature_level(step->store)) {
        return sr_reject(step->err, SR_API_POLICY_INVALID);
    }
    sr_policy_settings_open(&step->settings, &step->policy);
    return SR_OK;
}

static void note_approvers(void *has_change, const struct sr_policy_difference *difference)
{
    static const char path[] = "approval.approvers";
    *(bool *)has_change |= strncmp(difference->path, path, strlen(path)) == 0;
}

/* Rejects a change of approval.approvers by a caller with an identity token. Otherwise the operator
 * of the provider would need only one administrator's mistake to list two accounts of its own. */
static int check_approvers(const struct sr_policy_step *step)
{
    bool has_change = false;
    if (step->command->user != NULL && step->command->user->token != NULL) {
        (void)sr_policy_compare(step->current, &step->policy, note_approvers, &has_change);
    }
    return has_change ? sr_reject(step->err, SR_API_CERTIFICATE_REQUIRED) : SR_OK;
}

/* Makes step->policy the policy. The caller then names the audit entry. */
static int replace_policy(struct sr_policy_step *step)
{
    /* Stored declarations would be a second list of users, which could diverge from the real
     * one. */
    const struct sr_policy stored = sr_policy_without_declarations(&step->policy);
    sr_policy_settings_open(&step->stored_settings, &stored);
    step->next.settings = step->stored_settings.request.settings;
    step->next.n_settings = step->stored_settings.request.n_settings;
    /* This time fires an alert, as it does for a grant. An initial policy has no requester. */
    if (step->next.version > 0 && sr_issuers_widen_access(step)) {
        step->next.widened_ms = step->command->wall_ms;
    }
    step->next.version++;
    /* A new retention pattern starts at the compact revision, because some members have already
     * removed older versions. */
    sr_retention_follow(&step->retention, &step->next, step->current, &step->policy,
                        step->change->compact_revision, step->command->wall_ms);
    step->is_changed = true;
    /* The catalog notes each dropped backup target, which still gets a last backup. */
    SR_TRY(sr_backup_follow_policy(step->store, step->current, &step->policy, step->next.version,
                                   step->err));
    return sr_policy_apply_effects(step->change, step->command, step->current, &step->policy,
                                   step->err);
}

int sr_settings_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    SR_TRY(load(step, action->policy->settings, action->policy->n_settings));
    SR_TRY(check_approvers(step));
    /* The declarations must still stand for the changes that were reviewed. Otherwise they would
     * bring back a user that was deleted meanwhile, or prune a new one. */
    if (sr_declared_digest(step) != action->declared_digest) {
        return sr_reject(step->err, SR_API_DECLARATIONS_STALE);
    }
    SR_TRY(
        sr_reject(step->err, sr_policy_check_effects(step->store, step->current, &step->policy)));
    SR_TRY(sr_declared_check(step, false, NULL));
    SR_TRY(replace_policy(step));
    SR_TRY(sr_declared_apply(step, action->requester));
    /* The effects have had entries of their own, which has cleared the description of this one. */
    sr_step_name_action(step, step->operation, action);
    sr_issuers_cancel_orphaned_actions(step);
    return describe_version(step, step->operation);
}

/* Applies the initial policy @request. A cluster that was restored with --new-policy ignores its
 * declarations: a node's file can be years old, and would bring revoked grants back. A new store
 * applies them without a confirmation, because the author of that file controls the nodes
 * anyway. */
static int apply_initial(struct sr_policy_step *step,
                         const Strongroom__V1__PolicyApplyRequest *request)
{
    SR_TRY(load(step, request->settings, request->n_settings));
    /* A restore with --new-policy drops the settings but keeps the policy record. So only the
     * record's epoch, which counts its changes, distinguishes that cluster from a new one. */
    bool is_new_store = step->next.epoch == 0;
    int status = is_new_store ? sr_declared_check(step, false, NULL) : SR_OK;
    /* Users that were imported from etcd can conflict with the declarations. The cluster needs its
     * policy anyway, so only the declarations are omitted. */
    SR_TRY(sr_ignore_rejection(status));
    enum sr_api_error conflict = sr_rejection(status, step->err);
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
    struct sr_audit_context *audit = step->store->apply_context->audit;
    /* The state comes from another cluster, whose last cancellations may be lost. So the grace
     * periods restart. */
    if (step->next.epoch > 0 && sr_policy_needs_init(step->store, &step->next)) {
        sr_pending_inherit(&step->next, step->command->wall_ms);
        /* A backup can be years old, and have a key that the provider has withdrawn since. */
        step->next.n_issuer_keys = 0;
    }
    if (step->next.version == 0) {
        SR_TRY(apply_initial(step, request));
    } else {
        if (sr_policy_needs_init(step->store, &step->next)) {
            SR_TRY(sr_policy_apply_effects(step->change, step->command, step->current,
                                           step->current, step->err));
        }
        /* The policy has not changed, and each effect that has changed something has its own
         * entry. */
        audit->skip_entry = true;
    }
    /* This marks the state as initialized, so a repeated command restarts nothing. */
    step->next.cluster_id = step->store->options.cluster_id;
    return SR_OK;
}

/* sr_policy_compare ignores declarations. Without this comparison of their hashes, a file that
 * differs only in its users, roles, or indexes could count as a repetition. */
static bool declare_the_same(const struct sr_policy *a, const struct sr_policy *b)
{
    const struct sr_policy first = {
        .access = a->access, .indexes = a->indexes, .indexes_count = a->indexes_count};
    const struct sr_policy second = {
        .access = b->access, .indexes = b->indexes, .indexes_count = b->indexes_count};
    return sr_policy_id(&first) == sr_policy_id(&second);
}

/* Whether the request only repeats the pending @action. If the same file now stands for other
 * changes, the action could no longer be carried out, so the request must replace it. */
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
    SR_TRY(sr_step_add_action(step, wanted));
    sr_step_name_action(step, "pending.request", &step->pending.added);
    /* The declarations have passed already. This call adds what they widen to the audit entry. */
    SR_TRY(sr_declared_check(step, true, NULL));
    return describe_policy(step);
}

int sr_settings_apply(struct sr_policy_step *step,
                      const Strongroom__V1__PolicyApplyRequest *request)
{
    struct sr_audit_description *description = sr_step_name_entry(step, "policy.apply");
    /* load fills step->settings below. The search for an earlier action does not need them, because
     * at most one policy is pending. */
    Strongroom__V1__PendingAction wanted = SR_ACTION(POLICY, policy, &step->settings.request);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    SR_TRY(load(step, request->settings, request->n_settings));
    SR_TRY(check_approvers(step));
    if (earlier != NULL && is_same_policy(step, earlier)) { /* it keeps its requester and time */
        step->pending_id = earlier->id;
        sr_audit_detail(description, "already_pending", "%" PRIu64, earlier->id);
        return SR_OK;
    }
    enum sr_policy_order order = sr_policy_compare(step->current, &step->policy, NULL, NULL);
    /* Unchanged settings are not applied again, so they have no effects to check. */
    if (order != SR_POLICY_SAME) {
        SR_TRY(sr_reject(step->err,
                         sr_policy_check_effects(step->store, step->current, &step->policy)));
    }
    /* A grant or a password for a name that a pending policy declares counts as wider access. The
     * replaced policy must not have that effect, so it is removed before the check. If that rejects
     * the command, the next state is discarded, and the earlier policy stays pending. */
    sr_pending_remove(&step->pending, earlier);
    enum sr_policy_order declared = SR_POLICY_SAME;
    SR_TRY(sr_declared_check(step, false, &declared));
    /* The current grace period applies. With the requested one, a thief could set it to 0 at
     * once. */
    if ((order == SR_POLICY_WEAKER || declared == SR_POLICY_WEAKER ||
         sr_issuers_lift_restriction(step)) &&
        step->current->erasure.grace_period_ms > 0) {
        SR_TRY(request_policy(step, wanted));
    } else {
        if (order != SR_POLICY_SAME) {
            SR_TRY(replace_policy(step));
        }
        /* Declarations are not stored, so they can require changes even if the settings are the
         * same. */
        SR_TRY(sr_declared_apply(step, sr_step_requester(step)));
        SR_TRY(describe_version(step, "policy.apply"));
        sr_issuers_cancel_orphaned_actions(step);
    }
    /* This comes last, because the entries of the effects clear the description. */
    if (earlier != NULL) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
    }
    return SR_OK;
}
