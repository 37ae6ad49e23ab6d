/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that change the policy record, which holds the cluster's settings, indexes,
 * revocations, and pending actions (requests that wait for a second administrator).
 *
 * 1. run_step copies the record into a step (step_internal.h).
 * 2. The command's feature edits that copy, or rejects the command, which discards the copy.
 * 3. The response is written, and the copy is installed.
 *
 * A change of users takes the same path if it widens access, because it then becomes a pending
 * action in this record.
 */
#include "storage/state/policy_change/policy_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/access_command.h"
#include "storage/state/policy_change/dictionary_command.h"
#include "storage/state/policy_change/discard.h"
#include "storage/state/policy_change/emergency.h"
#include "storage/state/policy_change/hold_command.h"
#include "storage/state/policy_change/identity_command.h"
#include "storage/state/policy_change/index_command.h"
#include "storage/state/policy_change/issuer_command.h"
#include "storage/state/policy_change/merge_action.h"
#include "storage/state/policy_change/pending_command.h"
#include "storage/state/policy_change/purge_command.h"
#include "storage/state/policy_change/retention_command.h"
#include "storage/state/policy_change/revocations.h"
#include "storage/state/policy_change/settings_command.h"
#include "storage/state/policy_change/step_internal.h"
#include "storage/state/users/users_state.h"

#define CHANGE(NAME) STRONGROOM__V1__POLICY_CHANGE__CHANGE_##NAME

/* Returns why no feature may apply the command, or SR_API_NONE. */
static enum sr_api_error check_command(const struct sr_policy_step *step)
{
    const Strongroom__V1__PolicyChange *change = step->command->policy;
    /* Apply must be deterministic, so the command brings the random bytes for any key that it
     * creates. Features read them at fixed offsets, and store the actor, so both sizes are checked.
     * A version beyond 32 bits would make the next state invalid, which fails the store. */
    if (change->random.len != SR_POLICY_RANDOM_BYTES || step->next.version == UINT32_MAX ||
        strlen(step->command->actor) > SR_ACTOR_BYTES_MAX) {
        return SR_API_POLICY_INVALID;
    }
    /* A new cluster must first get its policy, or restart the actions that it has inherited. Until
     * then, a command would run under the defaults, or reuse an ID of the previous cluster. */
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
        return sr_pending_cancel(step, change->cancel);
    case CHANGE(ELAPSE):
        return sr_pending_advance(step, change->elapse);
    case CHANGE(REVOKE):
        return sr_revocations_apply(step, change->revoke);
    case CHANGE(REVOKE_IDENTITY):
        return sr_identity_revoke(step, change->revoke_identity);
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
        return sr_emergency_close(step, change->close_emergency);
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
    case CHANGE(SET_RETENTION):
        return sr_retention_request(step, change->set_retention);
    case CHANGE(DISCARD):
        return sr_discard_request(step, change->discard);
    case CHANGE(MERGE):
        return sr_merge_action_request(step, change->merge);
    case CHANGE(SET_ISSUER_KEYS):
        return sr_issuer_set_keys(step, change->set_issuer_keys);
    case CHANGE(REQUEST_ISSUER_KEYS):
        sr_issuer_request_keys(step, change->request_issuer_keys);
        return SR_OK;
    default:
        break;
    }
    /* sr_command_unpack accepts neither an empty nor an unknown change, so only a missing case
     * leads here. That fails the store, because a rejection could diverge from a member that has
     * the case. */
    return sr_err_set(step->err, SR_INTERNAL, "a policy command has no change");
}

static bool is_index_change(const Strongroom__V1__PolicyChange *change)
{
    return change->change_case == CHANGE(CREATE_INDEX) ||
           change->change_case == CHANGE(DROP_INDEX) ||
           change->change_case == CHANGE(ADVANCE_INDEX);
}

/* A success alone does not show whether the change has taken effect, so the response names the
 * action that waits. A node on which no client waits builds no response. */
static void respond(const struct sr_policy_step *step, struct sr_reply *reply)
{
    if (!sr_reply_is_open(reply)) {
        return;
    }
    /* The methods for indexes share this command, but declare another type of response. */
    if (is_index_change(step->command->policy)) {
        Strongroom__V1__IndexChangeResponse response = STRONGROOM__V1__INDEX_CHANGE_RESPONSE__INIT;
        response.pending_id = step->pending_id;
        sr_message_append(&reply->buf, &response.base);
        return;
    }
    Strongroom__V1__PolicyChangeResponse response = STRONGROOM__V1__POLICY_CHANGE_RESPONSE__INIT;
    response.version = step->next.version;
    response.pending_id = step->pending_id;
    response.changed = step->is_changed;
    response.dictionary_version = step->dictionary_version;
    response.awaits_witnesses = step->awaits_witnesses;
    sr_message_append(&reply->buf, &response.base);
}

/* The next state points into this memory, so the features cannot free it themselves before that
 * state is installed. */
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
    SR_TRY(sr_reject(step->err, check_command(step)));
    int status = dispatch(step);
    if (sr_rejection(status, step->err) == SR_API_INDEX_INVALID &&
        step->command->policy->change_case == CHANGE(CREATE_INDEX)) {
        sr_index_describe_invalid(step->command->policy->create_index, &reply->buf);
    }
    SR_TRY(status);
    respond(step, reply);
    return SR_OK;
}

/* If the change must wait, the client gets an error. @reply then has the end of that error's text,
 * with the ID that a second administrator needs for the confirmation. */
static int run_access_change(struct sr_policy_step *step, struct sr_reply *reply)
{
    /* Until a new cluster has taken the policy over, an action could get an ID that its predecessor
     * has used. Without a grace period, no action is stored. */
    if (step->current->erasure.grace_period_ms > 0 &&
        sr_policy_needs_init(step->store, &step->next)) {
        return sr_reject(step->err, SR_API_POLICY_UNKNOWN);
    }
    /* The action stores the actor as its requester. */
    if (strlen(step->command->actor) > SR_ACTOR_BYTES_MAX) {
        return sr_reject(step->err, SR_API_POLICY_INVALID);
    }
    SR_TRY(sr_access_request(step, step->command->auth));
    if (step->pending_id != 0) {
        char id[24];
        (void)snprintf(id, sizeof(id), "%" PRIu64, step->pending_id);
        sr_buf_append(&reply->buf, id, strlen(id) + 1); /* see sr_api_error_has_body */
        char detail[48];
        (void)snprintf(detail, sizeof(detail), ": pending action %" PRIu64, step->pending_id);
        sr_buf_append_text(&reply->buf, detail);
    }
    return SR_OK;
}

/* @ret_pending_id gets the ID of the action that now waits, or 0. */
static int run_step(struct sr_change *change, const Strongroom__Command *command, step_fn *run,
                    struct sr_reply *reply, uint64_t *ret_pending_id, struct sr_err *err)
{
    struct sr_store *store = change->store;
    /* Features edit nested messages in place, and other threads read the current record, so this
     * must be a deep copy. */
    SR_SHARED Strongroom__V1__PolicyState *old = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    /* The command that sets the first policy needs one to compare with, and the features then need
     * no test for NULL. */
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
    *ret_pending_id = step.pending_id;
    if (step.keeps_record) {
        return SR_OK;
    }
    SR_TRY(sr_index_editor_note_records(step.indexes, err));
    /* This does not depend on step.is_changed, which serves the response, and which edits such as
     * the passing of time do not set. Installing never rejects the command, so the response can
     * precede it. The legal holds are a separate argument, because the record has only their count
     * and digest. */
    return sr_policy_state_install_holds(store, step.next, step.retention.holds, err);
}

int sr_policy_apply(struct sr_change *change, const Strongroom__Command *command,
                    struct sr_reply *reply, struct sr_err *err)
{
    uint64_t pending_id = 0;
    return run_step(change, command, run_policy_change, reply, &pending_id, err);
}

int sr_policy_apply_access(struct sr_change *change, const Strongroom__Command *command,
                           struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    /* Other changes must not wait, above all those that lock a thief out. They do not touch the
     * policy record, and so need no step. */
    if (!sr_access_command_widens(store, command)) {
        return sr_users_apply(store, store->apply_context->hash, command->auth, command->wall_ms,
                              err);
    }
    uint64_t pending_id = 0;
    SR_TRY(run_step(change, command, run_access_change, reply, &pending_id, err));
    /* etcd's responses have no field for this. A client that got a success would switch to a
     * password or a grant that does not work yet. The rejection must follow run_step, which would
     * otherwise discard the pending action. */
    return pending_id != 0 ? sr_reject(err, SR_API_ACCESS_PENDING) : SR_OK;
}

int sr_policy_restart_actions(struct sr_store *store, uint64_t now_ms, struct sr_err *err)
{
    SR_SHARED Strongroom__V1__PolicyState *state = sr_system_record_copy(store, SR_SYSTEM_POLICY);
    /* A promotion of standbys can lose the last commands, and a cancellation may be among them. */
    sr_pending_inherit(state, now_ms);
    /* Without settings, the leader has yet to initialize the policy, which restarts the actions
     * itself. */
    return state->version > 0 ? sr_policy_state_install(store, *state, err) : SR_OK;
}
