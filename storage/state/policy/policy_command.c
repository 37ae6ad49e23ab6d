/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that change the policy record. Each is carried out at once, unless it
 * weakens protection. Then it becomes a pending action (storage/state/pending/pending_list.h).
 */
#include "storage/state/policy/policy_command.h"
#include "storage/state/backup/backups.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "proto/command.h"
#include "proto/subject.h"
#include "storage/policy/diff.h"
#include "storage/state/apply_internal.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/response.h"
#include "storage/state/pending/pending_list.h"
#include "storage/state/policy/dictionaries.h"
#include "storage/state/policy/discard.h"
#include "storage/state/policy/hold_command.h"
#include "storage/state/policy/merge_action.h"
#include "storage/state/policy/policy_effects.h"
#include "storage/state/policy/purge.h"
#include "storage/state/policy/revocations.h"

/* In PolicyChangeResponse. IndexChangeResponse has the same pending_id. */
enum {
    RESPONSE_VERSION = 2,
    RESPONSE_PENDING_ID = 3,
    RESPONSE_CHANGED = 4,
    RESPONSE_DICTIONARY_VERSION = 5,
    RESPONSE_AWAITS_WITNESSES = 6
};
/* Each value in an audit entry is truncated to this. */
#define AUDITED_VALUE_BYTES 480

/* One command. The next state borrows from the current one, the command, and the other fields. */
struct step {
    struct sr_change *change;
    struct sr_store *store;
    const Strongroom__Command *command;
    const struct sr_policy *current; /* the defaults if there is none */
    Strongroom__V1__PolicyState next;
    struct sr_pending_list pending;
    struct sr_discard discard; /* these three are for an action that is added */
    Strongroom__V1__PendingPurge purge;
    struct sr_purge_scope scope;
    uint64_t finished_purges[SR_PENDING_ACTIONS_MAX];
    struct sr_index_editor *indexes;
    uint64_t *revoked;       /* owned; NULL unless the command adds revocations */
    struct sr_policy policy; /* the one that is requested or carried out, and its settings */
    struct sr_policy_settings settings;
    struct sr_hold_step holds;
    char user[sizeof(SR_REQUESTER_USER_PREFIX) + SR_USER_NAME_BYTES_MAX];
    uint64_t pending_id; /* these four are for the response */
    bool awaits_witnesses;
    uint32_t dictionary_version;
    bool is_changed;
    enum sr_api_error error;
    int status; /* of the audit entries that describe_difference adds */
    struct sr_err *err;
};

/* ---- Audit entries ---- */

static struct sr_audit_description *name_entry(const struct step *step, const char *operation)
{
    struct sr_audit_description *description = &step->store->apply_context->audit.description;
    sr_buf_clear(&description->operation);
    sr_buf_append(&description->operation, operation, strlen(operation));
    return description;
}

/* A long list of differences continues in further entries of the same operation. */
static void describe_difference(void *arg, const struct sr_policy_difference *difference)
{
    struct step *step = arg;
    struct sr_audit_description *description = &step->store->apply_context->audit.description;
    char text[SR_CONFIG_PATH_MAX + 2 * AUDITED_VALUE_BYTES + 8];
    if (step->status == SR_OK && description->detail.size > SR_AUDIT_FIELD_BYTES_MAX / 2) {
        step->status = sr_audit_after(step->store, step->command, SR_API_NONE, step->err);
        sr_buf_clear(&description->detail);
    }
    (void)snprintf(text, sizeof(text), "%s: %.*s -> %.*s", difference->path, AUDITED_VALUE_BYTES,
                   difference->from != NULL ? difference->from : "none", AUDITED_VALUE_BYTES,
                   difference->to != NULL ? difference->to : "none");
    sr_audit_detail_text(description, difference->weakens ? "weakens" : "changes", text);
}

static int describe_policy(struct step *step)
{
    (void)sr_policy_compare(step->current, &step->policy, describe_difference, step);
    return step->status;
}

static void describe_action(const struct step *step, const char *operation,
                            const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = name_entry(step, operation);
    sr_audit_detail(description, "action", "%" PRIu64, action->id);
    sr_audit_detail_text(description, "requester", action->requester);
    switch (action->kind_case) {
    case SR_ACTION_KIND(DROP_INDEX):
        sr_audit_detail_text(description, "drop_index", action->drop_index);
        break;
    case SR_ACTION_KIND(RELEASE_HOLD):
    case SR_ACTION_KIND(PURGE):
        sr_hold_action_describe(step->store, action);
        break;
    case SR_ACTION_KIND(DISCARD):
        sr_discard_describe(step->store, action->discard);
        break;
    case SR_ACTION_KIND(MERGE):
        sr_merge_action_describe(step->store, action->merge);
        break;
    case SR_ACTION_KIND(POLICY): /* the caller adds its differences, which can need more entries */
    default:
        break;
    }
}

/* ---- Requests ---- */

static char *requester_of(struct step *step)
{
    const Strongroom__Command *command = step->command;
    (void)snprintf(step->user, sizeof(step->user), SR_REQUESTER_USER_PREFIX "%s",
                   command->user != NULL ? command->user->user : "");
    return command->actor[0] != 0 ? command->actor : step->user;
}

/* Makes @wanted wait. Returns the new action, or NULL with step->error if the list is full. */
static Strongroom__V1__PendingAction *add_action(struct step *step,
                                                 Strongroom__V1__PendingAction wanted)
{
    wanted.requester = requester_of(step);
    wanted.time_ms = step->command->wall_ms;
    wanted.grace_period_ms = step->current->erasure.grace_period_ms;
    Strongroom__V1__PendingAction *action = sr_pending_add(&step->pending, &wanted);
    if (action == NULL) {
        step->error = SR_API_TOO_MANY_PENDING;
        return NULL;
    }
    step->pending_id = action->id;
    step->is_changed = true;
    return action;
}

/* ---- Carrying out ---- */

/* Loads step->policy and step->settings. */
static bool load(struct step *step, Strongroom__V1__PolicySetting *const *settings, size_t count)
{
    if (sr_policy_unpack(settings, count, &step->policy, &(struct sr_err){0}) != SR_OK) {
        step->error = SR_API_POLICY_INVALID;
        return false;
    }
    sr_policy_settings_open(&step->settings, &step->policy);
    return true;
}

/* Makes step->policy the policy. The caller then names the audit entry. */
static int replace_policy(struct step *step)
{
    step->next.settings = step->settings.request.settings;
    step->next.n_settings = step->settings.request.n_settings;
    step->next.version++;
    sr_retention_follow(&step->holds.edit, &step->next, step->current, &step->policy,
                        step->change->compact_revision, step->command->wall_ms);
    step->is_changed = true;
    SR_TRY(sr_backup_follow_policy(step->store, step->current, &step->policy, step->next.version,
                                   step->err));
    return sr_policy_apply_effects(step->change, step->command, step->current, &step->policy,
                                   step->err);
}

static int describe_version(struct step *step, const char *operation)
{
    sr_audit_detail(name_entry(step, operation), "version", "%" PRIu64, step->next.version);
    return describe_policy(step);
}

static int run_policy(struct step *step, const Strongroom__V1__PendingAction *action,
                      const char *operation)
{
    if (!load(step, action->policy->settings, action->policy->n_settings) ||
        (step->error = sr_policy_check_effects(step->store, step->current, &step->policy)) !=
            SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(replace_policy(step));
    describe_action(step, operation, action); /* the effects have had entries of their own */
    return describe_version(step, operation);
}

static int run_merge(struct step *step, const Strongroom__V1__PendingMerge *merge)
{
    (void)sr_revocations_add(&step->next, merge->revocations, merge->n_revocations);
    step->revoked = step->next.revoked;
    return sr_merge_action_inherit(step->store, merge, step->err);
}

/* Sets step->awaits_witnesses if @action must be pending until they have this decision. Otherwise a
 * takeover could lack it, and keep versions that this cluster has removed. */
static int decide_purge(struct step *step, Strongroom__V1__PendingAction *action)
{
    step->awaits_witnesses = action->purge->is_decided;
    if (!action->purge->is_decided) {
        SR_TRY(sr_hold_decide_purge(&step->holds, action, &step->awaits_witnesses, step->err));
    }
    if (step->awaits_witnesses) {
        sr_audit_detail(&step->store->apply_context->audit.description, "awaits", "witnesses");
    }
    return SR_OK;
}

static int run_purge(struct step *step, Strongroom__V1__PendingAction *action)
{
    SR_TRY(decide_purge(step, action));
    if (step->awaits_witnesses) {
        step->pending_id = action->id;
    } else {
        sr_pending_remove(&step->pending, action);
    }
    return SR_OK;
}

/* The state may have changed since the request, so this can set step->error. */
static int carry_out(struct step *step, Strongroom__V1__PendingAction *action,
                     const char *operation)
{
    if (action->kind_case != SR_ACTION_KIND(PURGE)) {
        sr_pending_remove(&step->pending, action);
    }
    describe_action(step, operation, action);
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
        return run_policy(step, action, operation);
    case SR_ACTION_KIND(DISCARD):
        return sr_discard_run(step->store, action->discard, step->err);
    case SR_ACTION_KIND(MERGE):
        return run_merge(step, action->merge);
    case SR_ACTION_KIND(DROP_INDEX):
        step->error = sr_index_drop(step->indexes, action->drop_index);
        return SR_OK;
    case SR_ACTION_KIND(RELEASE_HOLD):
        return sr_hold_release(&step->holds, action, step->err);
    case SR_ACTION_KIND(PURGE):
        return run_purge(step, action);
    default:
        break;
    }
    return sr_err_set(step->err, SR_INTERNAL, "a pending action has no kind");
}

/* ---- Commands ---- */

/* An inherited policy stays. Its effects are applied again, because a restore takes the audit state
 * and the patterns from later points. */
static int apply_init(struct step *step, const Strongroom__V1__PolicyApplyRequest *request)
{
    struct sr_audit_context *audit = &step->store->apply_context->audit;
    if (step->next.epoch > 0 && sr_policy_needs_init(step->store, &step->next)) {
        sr_pending_inherit(&step->next, step->command->wall_ms);
    }
    if (step->next.version == 0) {
        if (load(step, request->settings, request->n_settings)) {
            SR_TRY(replace_policy(step));
        }
        if (step->error == SR_API_NONE) {
            SR_TRY(describe_version(step, "policy.init"));
        }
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

static bool is_same_policy(const struct step *step, const Strongroom__V1__PendingAction *action)
{
    struct sr_policy pending;
    bool is_same = sr_policy_unpack(action->policy->settings, action->policy->n_settings, &pending,
                                    &(struct sr_err){0}) == SR_OK &&
                   sr_policy_compare(&pending, &step->policy, NULL, NULL) == SR_POLICY_SAME;
    sr_policy_close(&pending);
    return is_same;
}

static int request_policy(struct step *step, Strongroom__V1__PendingAction wanted)
{
    const Strongroom__V1__PendingAction *action = add_action(step, wanted);
    if (action == NULL) {
        return SR_OK;
    }
    describe_action(step, "pending.request", action);
    return describe_policy(step);
}

static int apply_policy(struct step *step, const Strongroom__V1__PolicyApplyRequest *request)
{
    struct sr_audit_description *description = name_entry(step, "policy.apply");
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
    sr_pending_remove(&step->pending, earlier);
    if (order == SR_POLICY_WEAKER && step->current->erasure.grace_period_ms > 0) {
        SR_TRY(request_policy(step, wanted));
    } else {
        if (order != SR_POLICY_SAME) {
            SR_TRY(replace_policy(step));
        }
        SR_TRY(describe_version(step, "policy.apply"));
    }
    if (earlier != NULL) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
    }
    return SR_OK;
}

static int decide(struct step *step, const Strongroom__V1__PendingActionRequest *request,
                  bool confirms)
{
    const char *operation = confirms ? "pending.confirm" : "pending.cancel";
    Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, request->id);
    struct sr_audit_description *description = name_entry(step, operation);
    int status = SR_OK;
    if (action == NULL) {
        step->error = SR_API_ACTION_NOT_PENDING;
    } else if (!confirms) {
        sr_pending_remove(&step->pending, action);
        describe_action(step, operation, action);
    } else if (sr_policy_may_confirm(step->store, action->requester, step->command->actor)) {
        status = carry_out(step, action, operation);
    } else {
        step->error = SR_API_SECOND_APPROVER;
        describe_action(step, operation, action);
    }
    sr_audit_detail_text(description, "reason", request->reason);
    return status;
}

static int advance_erasures(struct step *step, uint64_t elapsed_ms)
{
    SR_SHARED const Strongroom__ErasureState *state =
        sr_system_record_current(step->store, SR_SYSTEM_ERASURE);
    bool has_hidden = state->hidden_count > 0 && !sr_erasure_is_inherited(step->store, state);
    Strongroom__ErasureElapse elapse = STRONGROOM__ERASURE_ELAPSE__INIT;
    elapse.elapsed_ms = elapsed_ms;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(ELAPSE, elapse, &elapse);
    return has_hidden ? sr_erasure_apply(step->change, &change, step->command->wall_ms,
                                         &(struct sr_reply){0}, &step->error, step->err)
                      : SR_OK;
}

/* Returns the oldest action that is due, or NULL. A purge stays pending while a legal hold may be
 * unknown. It must not delay later actions, one of which may discard that remainder. */
static Strongroom__V1__PendingAction *find_due(const struct step *step)
{
    for (size_t i = 0; i < step->next.n_pending; i++) {
        Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->elapsed_ms == action->grace_period_ms && !sr_action_is_decided(action) &&
            (action->kind_case != SR_ACTION_KIND(PURGE) || !sr_apply_may_lack_holds(step->store))) {
            return action;
        }
    }
    return NULL;
}

static int apply_elapse(struct step *step, uint64_t elapsed_ms)
{
    sr_pending_elapse(&step->pending, elapsed_ms);
    Strongroom__V1__PendingAction *due = find_due(step);
    SR_TRY(advance_erasures(step, elapsed_ms));
    struct sr_audit_context *audit = &step->store->apply_context->audit;
    audit->skip_entry = due == NULL;
    if (due != NULL) {
        SR_TRY(carry_out(step, due, "pending.expire"));
    }
    if (due != NULL && step->error != SR_API_NONE) { /* it would fail again, so it is dropped */
        sr_audit_detail(&audit->description, "failed", "%s", sr_audit_outcome(step->error));
        step->error = SR_API_NONE;
    }
    return SR_OK;
}

/* Lets the command that waits for a purge distinguish its success from its cancellation. */
static void note_finished(struct step *step, uint64_t id)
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
static int finish_purge(struct step *step, uint64_t id)
{
    const Strongroom__V1__PendingAction *action = sr_pending_by_id(&step->pending, id);
    struct sr_audit_description *description = name_entry(step, "pending.finish");
    if (action == NULL || !sr_action_is_decided(action) || step->command->user != NULL) {
        step->error = SR_API_ACTION_NOT_PENDING;
        return SR_OK;
    }
    sr_pending_remove(&step->pending, action);
    describe_action(step, "pending.finish", action);
    SR_TRY(sr_hold_finish_purge(&step->holds, action, step->err));
    if (step->error == SR_API_NONE) {
        note_finished(step, id);
    } else if (step->error == SR_API_SUBJECT_HELD) { /* it is dropped, as a due one is */
        sr_audit_detail(description, "failed", "%s", sr_audit_outcome(step->error));
        step->error = SR_API_NONE;
    }
    return SR_OK;
}

/* A revocation never waits: the CA has signed it. */
static void apply_revocations(struct step *step, const Strongroom__V1__Revocations *request)
{
    if (request->n_ids > SR_REVOKED_PER_COMMAND_MAX || step->command->user != NULL) {
        step->error = SR_API_POLICY_INVALID;
        return;
    }
    struct sr_revocations_added added =
        sr_revocations_add(&step->next, request->ids, request->n_ids);
    step->revoked = step->next.revoked;
    struct sr_audit_description *description = name_entry(step, "policy.revoke");
    sr_audit_detail(description, "added", "%zu", added.count);
    sr_audit_detail(description, "forgotten", "%zu", added.forgotten);
    step->store->apply_context->audit.skip_entry = added.count == 0;
}

static void report_dictionary(struct step *step, const char *operation, const char *name,
                              const struct sr_dictionary_outcome *outcome)
{
    char hex[2 * SR_SHA256_BYTES + 1];
    step->error = outcome->error;
    step->is_changed = outcome->is_changed;
    struct sr_audit_description *description = name_entry(step, operation);
    sr_audit_detail_text(description, "name", name);
    sr_audit_detail(description, "version", "%" PRIu32, outcome->version);
    if (outcome->id != 0) {
        sr_audit_detail(description, "id", "%" PRIu32, outcome->id);
        sr_audit_detail_text(description, "sha256", sr_hex(outcome->sha256, SR_SHA256_BYTES, hex));
    }
}

/* This does not wait, because only the policy puts a dictionary to use. */
static int add_dictionary(struct step *step, const Strongroom__V1__AddDictionaryRequest *request)
{
    struct sr_dictionary_outcome outcome;
    SR_TRY(sr_dictionary_add(step->store, request, &outcome, step->err));
    report_dictionary(step, "policy.add_dictionary", request->name, &outcome);
    step->dictionary_version = outcome.version;
    /* An initial or restored policy may name it already. */
    return outcome.is_changed ? sr_dictionaries_retain(step->store, step->current, step->err)
                              : SR_OK;
}

static int remove_dictionary(struct step *step,
                             const Strongroom__V1__RemoveDictionaryRequest *request)
{
    struct sr_dictionary_outcome outcome;
    SR_TRY(sr_dictionary_remove(step->store, request, &outcome, step->err));
    report_dictionary(step, "policy.remove_dictionary", request->name, &outcome);
    return SR_OK;
}

/* A remainder can have the only keys of the newly held subject, and the requester of its discard
 * has not considered that. */
static void cancel_discards(struct step *step, struct sr_audit_description *description)
{
    for (size_t i = step->next.n_pending; i-- > 0;) {
        const Strongroom__V1__PendingAction *action = step->next.pending[i];
        if (action->kind_case == SR_ACTION_KIND(DISCARD)) {
            sr_pending_remove(&step->pending, action);
            sr_audit_detail(description, "canceled_action", "%" PRIu64, action->id);
        }
    }
}

static int place_hold(struct step *step, Strongroom__V1__HoldRequest *request)
{
    bool is_new = sr_hold_set_get(step->holds.edit.holds, sr_bytes_from(request->subject)) == NULL;
    SR_TRY(sr_hold_place(&step->holds, step->command, requester_of(step), step->err));
    Strongroom__V1__PendingAction of_subject = SR_ACTION(RELEASE_HOLD, release_hold, request);
    const Strongroom__V1__PendingAction *release = sr_pending_like(&step->pending, &of_subject);
    struct sr_audit_description *description = name_entry(step, "policy.hold");
    sr_audit_describe(description, &request->base);
    if (release != NULL && step->error == SR_API_NONE) {
        sr_pending_remove(&step->pending, release);
        sr_audit_detail(description, "canceled_action", "%" PRIu64, release->id);
    }
    if (is_new && step->error == SR_API_NONE) {
        cancel_discards(step, description);
    }
    return SR_OK;
}

/* Requests the release or purge @wanted. */
static int request_named(struct step *step, const char *operation,
                         Strongroom__V1__PendingAction wanted)
{
    struct sr_audit_description *description = name_entry(step, operation);
    SR_TRY(sr_hold_action_check(&step->holds, &wanted, step->err));
    if (step->error != SR_API_HOLD_NAME) {
        sr_hold_action_describe(step->store, &wanted);
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    bool is_purge = wanted.kind_case == SR_ACTION_KIND(PURGE);
    if (is_purge) {
        sr_purge_scope_init(&step->scope, step->store, &step->holds.newest);
        wanted.purge->scope = &step->scope.message;
    }
    /* The record has changed, so the new request covers more versions than the earlier one. */
    if (is_purge && earlier != NULL &&
        earlier->purge->scope->revision != wanted.purge->scope->revision) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
        sr_pending_remove(&step->pending, earlier);
        earlier = NULL;
    }
    if (earlier != NULL) {
        step->pending_id = earlier->id;
        step->awaits_witnesses = sr_action_is_decided(earlier);
    } else if (step->current->erasure.grace_period_ms > 0) {
        (void)add_action(step, wanted);
    } else if (!is_purge) {
        return sr_hold_release(&step->holds, &wanted, step->err);
    } else {
        SR_TRY(decide_purge(step, &wanted));
        if (!step->awaits_witnesses) {
            return SR_OK;
        }
        (void)add_action(step, wanted);
    }
    sr_audit_detail(description, "action", "%" PRIu64, step->pending_id);
    return SR_OK;
}

static int request_purge(struct step *step, const Strongroom__V1__PurgeRequest *request)
{
    strongroom__v1__pending_purge__init(&step->purge);
    step->purge.key = request->key;
    step->purge.reason = request->reason;
    return request_named(step, "policy.purge", SR_ACTION(PURGE, purge, &step->purge));
}

static int request_discard(struct step *step, const Strongroom__V1__DiscardRemainder *request)
{
    struct sr_audit_description *description = name_entry(step, "policy.discard");
    step->error = sr_discard_select(step->store, request->cluster_id, &step->discard);
    sr_discard_describe(step->store, &step->discard.action);
    if (step->error == SR_API_NONE && request->hold_digest != step->next.hold_digest) {
        step->error = SR_API_HOLDS_CHANGED;
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(DISCARD, discard, &step->discard.action);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    /* The remainder has changed, so the new request gives up more than the earlier one. */
    if (earlier != NULL && !sr_discard_equals(earlier->discard, wanted.discard)) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
        sr_pending_remove(&step->pending, earlier);
        earlier = NULL;
    }
    if (earlier != NULL) {
        step->pending_id = earlier->id;
    } else if (step->current->erasure.grace_period_ms == 0) {
        return sr_discard_run(step->store, wanted.discard, step->err);
    } else {
        (void)add_action(step, wanted);
    }
    sr_audit_detail(description, "action", "%" PRIu64, step->pending_id);
    return SR_OK;
}

static int request_merge(struct step *step, Strongroom__V1__PendingMerge *merge)
{
    struct sr_audit_description *description = name_entry(step, "policy.merge");
    if (!sr_merge_action_is_valid(merge)) {
        step->error = SR_API_BACKUP_INVALID;
        return SR_OK;
    }
    sr_merge_action_describe(step->store, merge);
    if (!sr_merge_action_has_effect(step->store, &step->next, merge)) {
        return SR_OK; /* the command was repeated */
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(MERGE, merge, merge);
    const Strongroom__V1__PendingAction *earlier = sr_pending_like(&step->pending, &wanted);
    if (earlier != NULL && !sr_merge_action_equals(earlier->merge, merge)) {
        sr_audit_detail(description, "canceled_action", "%" PRIu64, earlier->id);
        sr_pending_remove(&step->pending, earlier);
        earlier = NULL;
    }
    if (earlier != NULL) {
        step->pending_id = earlier->id;
    } else if (step->current->erasure.grace_period_ms == 0) {
        return run_merge(step, merge);
    } else {
        (void)add_action(step, wanted);
    }
    sr_audit_detail(description, "action", "%" PRIu64, step->pending_id);
    return SR_OK;
}

/* Duplicates that are written without a unique index stay, so dropping one waits. */
static void drop_index(struct step *step, char *name)
{
    const Strongroom__V1__IndexStatus *index = sr_index_named(&step->next, name);
    Strongroom__V1__PendingAction wanted = SR_ACTION(DROP_INDEX, drop_index, name);
    const Strongroom__V1__PendingAction *earlier =
        index != NULL ? sr_pending_like(&step->pending, &wanted) : NULL;
    sr_audit_detail_text(name_entry(step, "index.drop"), "name", name);
    if (index == NULL || !index->unique || step->current->erasure.grace_period_ms == 0 ||
        index->state != STRONGROOM__V1__INDEX_STATUS__STATE__READY) {
        sr_pending_remove(&step->pending, earlier);
        step->error = sr_index_drop(step->indexes, name);
    } else if (earlier != NULL) {
        step->pending_id = earlier->id;
        describe_action(step, "pending.request", earlier);
    } else if (add_action(step, wanted) != NULL) {
        describe_action(step, "pending.request", &step->pending.added);
    }
}

static bool is_index_change(const Strongroom__V1__PolicyChange *change)
{
    return change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_CREATE_INDEX ||
           change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_DROP_INDEX ||
           change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADVANCE_INDEX;
}

/* A request includes a short first step, which completes it if there are few records. */
static int change_index(struct step *step, const Strongroom__V1__PolicyChange *change)
{
    size_t cost = SR_INDEX_STEP_COST / 64;
    if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_CREATE_INDEX) {
        sr_audit_describe(name_entry(step, "index.create"), &change->create_index->base);
        step->error = sr_index_create(step->indexes, change->create_index);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_DROP_INDEX) {
        drop_index(step, change->drop_index->name);
    } else {
        cost =
            change->advance_index < SR_INDEX_STEP_COST ? change->advance_index : SR_INDEX_STEP_COST;
        step->store->apply_context->audit.skip_entry = true;
    }
    sr_work_spend(&step->change->cost->work, SR_SCAN_COST + cost);
    step->error = step->error != SR_API_NONE ? step->error : sr_cost_error(step->change->cost);
    return step->error == SR_API_NONE ? sr_index_advance(step->indexes, cost, step->err) : SR_OK;
}

static int dispatch(struct step *step)
{
    const Strongroom__V1__PolicyChange *change = step->command->policy;
    if (change->random.len != SR_POLICY_RANDOM_BYTES || step->next.version == UINT32_MAX ||
        strlen(step->command->actor) > SR_ACTOR_BYTES_MAX) {
        step->error = SR_API_POLICY_INVALID;
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_INIT) {
        return apply_init(step, change->init);
    } else if (sr_policy_needs_init(step->store, &step->next)) {
        step->error = SR_API_POLICY_UNKNOWN;
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_APPLY) {
        return apply_policy(step, change->apply);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_HOLD) {
        return place_hold(step, change->hold);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_RELEASE_HOLD) {
        return request_named(step, "policy.release_hold",
                             SR_ACTION(RELEASE_HOLD, release_hold, change->release_hold));
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_PURGE) {
        return request_purge(step, change->purge);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_FINISH_PURGE) {
        return finish_purge(step, change->finish_purge);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_DISCARD) {
        return request_discard(step, change->discard);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_MERGE) {
        return request_merge(step, change->merge);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ELAPSE) {
        return apply_elapse(step, change->elapse);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADD_DICTIONARY) {
        return add_dictionary(step, change->add_dictionary);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_REMOVE_DICTIONARY) {
        return remove_dictionary(step, change->remove_dictionary);
    } else if (change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE) {
        apply_revocations(step, change->revoke);
    } else if (is_index_change(change)) {
        return change_index(step, change);
    } else { /* the two cases share one member of the union */
        return decide(step, change->confirm,
                      change->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_CONFIRM);
    }
    return SR_OK;
}

static void respond(const struct step *step, struct sr_reply *reply)
{
    if (!sr_reply_is_open(reply)) {
        return;
    }
    bool is_policy = !is_index_change(step->command->policy);
    sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(RESPONSE_VERSION),
                       is_policy ? (int64_t)step->next.version : 0);
    sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(RESPONSE_PENDING_ID),
                       (int64_t)step->pending_id);
    sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(RESPONSE_CHANGED),
                       is_policy && step->is_changed);
    sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(RESPONSE_DICTIONARY_VERSION),
                       step->dictionary_version);
    sr_response_number(&reply->buf, SR_RESPONSE_NUMBER(RESPONSE_AWAITS_WITNESSES),
                       step->awaits_witnesses);
}

static void step_close(struct step *step)
{
    sr_free(step->revoked);
    sr_index_editor_free(step->indexes);
    sr_policy_settings_close(&step->settings);
    sr_policy_close(&step->policy);
    sr_retention_edit_close(&step->holds.edit);
}

int sr_policy_apply(struct sr_change *change, const Strongroom__Command *command,
                    struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__V1__PolicyState *old = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    struct sr_policy defaults = sr_policy_defaults();
    SR_AUTO(step_close)
    struct step step = {.change = change,
                        .store = store,
                        .command = command,
                        .current = old->version > 0 ? sr_policy_current(store) : &defaults,
                        .next = *old,
                        .holds = {.change = change,
                                  .next = &step.next,
                                  .error = &step.error,
                                  .edit = sr_retention_edit_of(store)},
                        .err = err};
    sr_pending_open(&step.pending, &step.next);
    step.indexes = sr_index_editor_new(store, &step.next);
    SR_TRY(dispatch(&step));
    if (step.error == SR_API_NONE) {
        respond(&step, reply);
        SR_TRY(sr_policy_state_install_holds(store, step.next, step.holds.edit.holds, err));
    }
    *ret_error = step.error;
    return SR_OK;
}

int sr_policy_restart_actions(struct sr_store *store, uint64_t now_ms, struct sr_err *err)
{
    SR_SHARED Strongroom__V1__PolicyState *state = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    sr_pending_inherit(state, now_ms);
    return state->version > 0 ? sr_policy_state_install(store, *state, err) : SR_OK;
}

/* ---- Admission ---- */

/* Whether only a PolicyChange may do what @command does. */
static bool bypasses_policy(const Strongroom__Command *command)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_ELAPSE ||
               (command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIGURE &&
                command->erasure->configure->n_patterns > 0);
    default:
        return false;
    }
}

/* Whether the node has let a client act as an administrator whom @policy does not list. */
static bool is_former_administrator(const struct sr_policy *policy,
                                    const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    Strongroom__Command__OperationCase operation = command->operation_case;
    bool needs_one = operation == STRONGROOM__COMMAND__OPERATION_POLICY ||
                     operation == STRONGROOM__COMMAND__OPERATION_BACKUP;
    bool uses_right = operation == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
                      operation == STRONGROOM__COMMAND__OPERATION_ERASURE ||
                      operation == STRONGROOM__COMMAND__OPERATION_COMPACTION;
    return caller != NULL && (needs_one || (uses_right && caller->administrator)) &&
           policy->cluster.administrators_count > 0 &&
           !sr_policy_lists_administrator(policy, command->actor);
}

enum sr_api_error sr_policy_admit(struct sr_store *store, const Strongroom__Command *command)
{
    const struct sr_policy *policy = sr_policy_current(store);
    if (sr_policy_cache_revokes(&store->apply_context->policy, command->revocation_id)) {
        return SR_API_CERTIFICATE_REVOKED; /* the node that accepted the connection was lagging */
    }
    return policy == NULL                             ? SR_API_NONE
           : bypasses_policy(command)                 ? SR_API_POLICY_INVALID
           : is_former_administrator(policy, command) ? SR_API_NOT_ADMINISTRATOR
                                                      : SR_API_NONE;
}
