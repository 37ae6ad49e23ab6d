/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies a PolicyChange: opens its step (step_internal.h), passes that to the command's feature,
 * and then responds and installs the next state, unless the feature has rejected the command.
 */
#include "storage/state/policy/policy_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/state/auth/users_state.h"
#include "storage/state/kv/response.h"
#include "storage/state/policy/access_command.h"
#include "storage/state/policy/dictionary_command.h"
#include "storage/state/policy/discard.h"
#include "storage/state/policy/emergency.h"
#include "storage/state/policy/hold_command.h"
#include "storage/state/policy/identity_command.h"
#include "storage/state/policy/index_command.h"
#include "storage/state/policy/merge_action.h"
#include "storage/state/policy/pending_command.h"
#include "storage/state/policy/purge_command.h"
#include "storage/state/policy/revocations.h"
#include "storage/state/policy/settings_command.h"
#include "storage/state/policy/step_internal.h"

#define CHANGE(NAME) STRONGROOM__V1__POLICY_CHANGE__CHANGE_##NAME

/* In PolicyChangeResponse. IndexChangeResponse has the same pending_id. */
enum {
    RESPONSE_VERSION = 2,
    RESPONSE_PENDING_ID = 3,
    RESPONSE_CHANGED = 4,
    RESPONSE_DICTIONARY_VERSION = 5,
    RESPONSE_AWAITS_WITNESSES = 6
};

/* Returns why no feature may apply the command, or SR_API_NONE. */
static enum sr_api_error check_command(const struct sr_policy_step *step)
{
    const Strongroom__V1__PolicyChange *change = step->command->policy;
    if (change->random.len != SR_POLICY_RANDOM_BYTES || step->next.version == UINT32_MAX ||
        strlen(step->command->actor) > SR_ACTOR_BYTES_MAX) {
        return SR_API_POLICY_INVALID;
    }
    if (change->change_case != CHANGE(INIT) && sr_policy_needs_init(step->store, &step->next)) {
        return SR_API_POLICY_UNKNOWN;
    }
    return SR_API_NONE;
}

static int dispatch(struct sr_policy_step *step)
{
    const Strongroom__V1__PolicyChange *change = step->command->policy;
    switch (change->change_case) {
    case CHANGE(INIT):
        return sr_settings_init(step, change->init);
    case CHANGE(APPLY):
        return sr_settings_apply(step, change->apply);
    case CHANGE(CONFIRM):
        return sr_pending_confirm(step, change->confirm);
    case CHANGE(CANCEL):
        sr_pending_cancel(step, change->cancel);
        return SR_OK;
    case CHANGE(ELAPSE):
        return sr_pending_advance(step, change->elapse);
    case CHANGE(REVOKE):
        sr_revocations_apply(step, change->revoke);
        return SR_OK;
    case CHANGE(REVOKE_IDENTITY):
        sr_identity_revoke(step, change->revoke_identity);
        return SR_OK;
    case CHANGE(REINSTATE_IDENTITY):
        return sr_identity_request_reinstatement(step, change->reinstate_identity);
    case CHANGE(ADD_DICTIONARY):
        return sr_dictionary_request_add(step, change->add_dictionary);
    case CHANGE(REMOVE_DICTIONARY):
        return sr_dictionary_request_remove(step, change->remove_dictionary);
    case CHANGE(CREATE_INDEX):
        return sr_index_request_create(step, change->create_index);
    case CHANGE(DROP_INDEX):
        return sr_index_request_drop(step, change->drop_index);
    case CHANGE(ADVANCE_INDEX):
        return sr_index_continue(step, change->advance_index);
    case CHANGE(OPEN_EMERGENCY):
        return sr_emergency_open(step, change->open_emergency);
    case CHANGE(CLOSE_EMERGENCY):
        sr_emergency_close(step, change->close_emergency);
        return SR_OK;
    case CHANGE(EXPIRE_EMERGENCY):
        sr_emergency_expire(step);
        return SR_OK;
    case CHANGE(HOLD):
        return sr_hold_place(step, change->hold);
    case CHANGE(RELEASE_HOLD):
        return sr_hold_request_release(step, change->release_hold);
    case CHANGE(PURGE):
        return sr_purge_request(step, change->purge);
    case CHANGE(FINISH_PURGE):
        return sr_purge_finish(step, change->finish_purge);
    case CHANGE(DISCARD):
        return sr_discard_request(step, change->discard);
    case CHANGE(MERGE):
        return sr_merge_action_request(step, change->merge);
    default:
        break;
    }
    return sr_err_set(step->err, SR_INTERNAL, "a policy command has no change");
}

static bool is_index_change(const Strongroom__V1__PolicyChange *change)
{
    return change->change_case == CHANGE(CREATE_INDEX) ||
           change->change_case == CHANGE(DROP_INDEX) ||
           change->change_case == CHANGE(ADVANCE_INDEX);
}

static void respond(const struct sr_policy_step *step, struct sr_reply *reply)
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

static void step_close(struct sr_policy_step *step)
{
    sr_free(step->revoked);
    sr_free(step->revoked_identities);
    sr_index_editor_free(step->indexes);
    sr_policy_settings_close(&step->settings);
    sr_policy_settings_close(&step->stored_settings);
    sr_policy_close(&step->policy);
    sr_retention_edit_close(&step->retention);
}

/* Runs a command in its open @step, and writes its response. */
typedef int step_fn(struct sr_policy_step *step, struct sr_reply *reply);

static int run_policy_change(struct sr_policy_step *step, struct sr_reply *reply)
{
    step->error = check_command(step);
    if (step->error == SR_API_NONE) {
        SR_TRY(dispatch(step));
    }
    if (step->error == SR_API_NONE) {
        respond(step, reply);
    }
    return SR_OK;
}

/* The response of a change that waits is the end of an error's text. */
static int run_access_change(struct sr_policy_step *step, struct sr_reply *reply)
{
    /* Until a new cluster has taken the policy over, an action could get an ID that its predecessor
     * has used. */
    if (step->current->erasure.grace_period_ms > 0 &&
        sr_policy_needs_init(step->store, &step->next)) {
        step->error = SR_API_POLICY_UNKNOWN;
    } else if (strlen(step->command->actor) > SR_ACTOR_BYTES_MAX) {
        step->error = SR_API_POLICY_INVALID;
    } else {
        SR_TRY(sr_access_request(step, step->command->auth));
    }
    if (step->error == SR_API_NONE && step->pending_id != 0) {
        char detail[48];
        (void)snprintf(detail, sizeof(detail), ": pending action %" PRIu64, step->pending_id);
        sr_buf_append_text(&reply->buf, detail);
    }
    return SR_OK;
}

/* @ret_pending_id gets the ID of the action that now waits, or 0. */
static int run_step(struct sr_change *change, const Strongroom__Command *command, step_fn *run,
                    struct sr_reply *reply, uint64_t *ret_pending_id, enum sr_api_error *ret_error,
                    struct sr_err *err)
{
    struct sr_store *store = change->store;
    SR_SHARED Strongroom__V1__PolicyState *old = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    struct sr_policy defaults = sr_policy_defaults();
    SR_AUTO(step_close)
    struct sr_policy_step step = {.change = change,
                                  .store = store,
                                  .command = command,
                                  .current =
                                      old->version > 0 ? sr_policy_current(store) : &defaults,
                                  .next = *old,
                                  .retention = sr_retention_edit_of(store),
                                  .err = err};
    sr_pending_open(&step.pending, &step.next);
    step.indexes = sr_index_editor_new(store, &step.next);
    SR_TRY(run(&step, reply));
    if (step.error == SR_API_NONE) {
        SR_TRY(sr_policy_state_install_holds(store, step.next, step.retention.holds, err));
    }
    *ret_pending_id = step.pending_id;
    *ret_error = step.error;
    return SR_OK;
}

int sr_policy_apply(struct sr_change *change, const Strongroom__Command *command,
                    struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    uint64_t pending_id = 0;
    return run_step(change, command, run_policy_change, reply, &pending_id, ret_error, err);
}

int sr_policy_apply_access(struct sr_change *change, const Strongroom__Command *command,
                           struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_store *store = change->store;
    if (!sr_access_command_widens(store, command)) {
        return sr_users_apply(store, store->apply_context->hash, command->auth, command->wall_ms,
                              ret_error, err);
    }
    uint64_t pending_id = 0;
    SR_TRY(run_step(change, command, run_access_change, reply, &pending_id, ret_error, err));
    /* etcd's responses have no field for this. A client that got a success would switch to a
     * password or a grant that does not work yet. */
    if (*ret_error == SR_API_NONE && pending_id != 0) {
        *ret_error = SR_API_ACCESS_PENDING;
    }
    return SR_OK;
}

int sr_policy_restart_actions(struct sr_store *store, uint64_t now_ms, struct sr_err *err)
{
    SR_SHARED Strongroom__V1__PolicyState *state = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    sr_pending_inherit(state, now_ms);
    return state->version > 0 ? sr_policy_state_install(store, *state, err) : SR_OK;
}
