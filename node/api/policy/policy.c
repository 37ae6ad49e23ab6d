/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the policy, and proposes changes of it. Apply decides what they may do
 * (storage/state/policy).
 */
#include "node/api/policy/policy.h"

#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/policy/describe_access.h"
#include "node/api/policy/retention.h"
#include "node/config/backup.h"
#include "node/config/config.h"
#include "proto/access_change.h"
#include "proto/command.h"
#include "proto/message.h"
#include "proto/pending_action.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/history/retention.h"
#include "storage/oidc/key_set.h"
#include "storage/policy/declarations.h"
#include "storage/policy/patterns.h"
#include "storage/state/cluster/cluster.h"

/* A page of holds ends with this many, or at SR_PAGE_BYTES. */
#define PAGE_HOLDS 256

static unsigned flags_for_get(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Strongroom__V1__PolicyGetRequest *)message)->local ? flags | ON_ANY
                                                                      : flags | LINEARIZABLE;
}

/* Shallow copies of the indexes. Redacting an index that owns its conflicts would leak those. */
struct index_copies {
    Strongroom__V1__IndexStatus indexes[SR_INDEXES_MAX];
    Strongroom__V1__IndexStatus *list[SR_INDEXES_MAX];
};

/* Removes from @state what the caller may not learn: password hashes, and the keys in indexes.
 * @state then borrows from @copies. */
static void redact(struct sr_api *api, const struct sr_call *call,
                   Strongroom__V1__PolicyState *state, struct index_copies *copies)
{
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = state->pending[i];
        if (action->kind_case != SR_ACTION_KIND(ACCESS)) {
            continue;
        }
        if (action->access->change_case == SR_AUTH_CHANGE_KIND(USER_ADD)) {
            api_redact_hash(action->access->user_add->hashedpassword);
        } else if (action->access->change_case == SR_AUTH_CHANGE_KIND(USER_PASSWORD)) {
            api_redact_hash(action->access->user_password->hashedpassword);
        }
    }
    for (size_t i = 0; i < state->n_indexes; i++) {
        copies->indexes[i] = *state->indexes[i];
        copies->list[i] = &copies->indexes[i];
        api_redact_index(api, call, copies->list[i]);
    }
    state->indexes = copies->list;
}

static void handle_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__PolicyGetResponse response = STRONGROOM__V1__POLICY_GET_RESPONSE__INIT;
    (void)message;
    SR_SHARED const Strongroom__V1__PolicyState *current = sr_store_policy(api->env->store);
    SR_SHARED Strongroom__V1__PolicyState *state = sr_shared_copy(&current->base);
    struct index_copies copies;
    redact(api, call, state, &copies);
    response.state = state;
    response.active_version = api->env->config != NULL ? api->env->config->policy_version : 0;
    SR_SHARED const Strongroom__V1__DictionaryState *stored =
        sr_system_record_message(api->env->store, SR_SYSTEM_DICTIONARIES);
    Strongroom__V1__Dictionary summaries[SR_DICTIONARIES_MAX];
    Strongroom__V1__Dictionary *list[SR_DICTIONARIES_MAX];
    for (size_t i = 0; i < stored->n_dictionaries; i++) {
        summaries[i] = *stored->dictionaries[i];
        summaries[i].content = (ProtobufCBinaryData){0};
        list[i] = &summaries[i];
    }
    response.dictionaries = list;
    response.n_dictionaries = stored->n_dictionaries;
    enum sr_api_error error =
        state->version == 0 ? SR_API_POLICY_UNKNOWN : api_retention_review_actions(api, state);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else {
        api_reply(api, call, sr_store_revision(api->env->store), &response.base);
    }
}

void api_policy_propose(struct sr_api *api, struct sr_call *call,
                        Strongroom__V1__PolicyChange change)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__Command command = SR_COMMAND(POLICY, policy, &change);
    api_propose(api, call, &command);
}

static bool is_known_role(const struct sr_api *api, const struct sr_policy *policy,
                          const struct sr_issuer *issuer, const char *role)
{
    const struct sr_issuer *old = sr_issuer_find(api_policy(api), issuer->name);
    /* The rule for a role that has been deleted must not block other changes. */
    for (unsigned i = 0; old != NULL && i < old->rules_count; i++) {
        if (sr_policy_lists(old->rules[i].roles, old->rules[i].roles_count, role)) {
            return true;
        }
    }
    return sr_role_is_built_in(role) || sr_access_role(api_access(api), role) != NULL ||
           (policy->access != NULL && sr_declared_role(policy->access, role) != NULL);
}

/* A role can be a restriction, so a misspelled one could give tokens more than was reviewed. */
static int check_rule_roles(const struct sr_api *api, const struct sr_policy *policy,
                            unsigned position, struct sr_err *err)
{
    const struct sr_issuer *issuer = &policy->auth.issuers[position];
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        for (unsigned k = 0; k < issuer->rules[i].roles_count; k++) {
            if (!is_known_role(api, policy, issuer, issuer->rules[i].roles[k])) {
                return sr_err_set(err, SR_NOT_FOUND,
                                  "auth.issuers[%u].rules[%u].roles[%u]: no such role", position, i,
                                  k);
            }
        }
    }
    return SR_OK;
}

static int check_issuer_roles(const struct sr_api *api, const struct sr_policy *policy,
                              struct sr_err *err)
{
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        SR_TRY(check_rule_roles(api, policy, i, err));
    }
    return SR_OK;
}

/* Fills @ret, which the caller closes even after an error. */
static int load_request(const Strongroom__V1__PolicyApplyRequest *request, struct sr_policy *ret,
                        struct sr_err *err)
{
    SR_TRY(sr_policy_unpack(request->settings, request->n_settings, ret, err));
    SR_TRY(sr_policy_check_notation(ret, err));
    SR_TRY(sr_config_check_algorithms(ret->backup, err));
    SR_TRY(sr_config_check_targets(&(struct sr_config_source){0}, ret->backup, err));
    return sr_static_keys_check(&(struct sr_config_source){0}, ret, err);
}

static void fail_invalid(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 16];
    (void)snprintf(text, sizeof(text), "strongroom: %s", err->text);
    sr_call_fail(call, SR_API_POLICY_INVALID, text);
}

/* Validates the settings here too, because apply cannot name the invalid one. */
static void handle_apply(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__PolicyApplyRequest *request = (Strongroom__V1__PolicyApplyRequest *)message;
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    struct sr_err err = {0};
    if (load_request(request, &policy, &err) != SR_OK ||
        sr_policy_check_claims(&policy, api_policy(api), &err) != SR_OK) {
        fail_invalid(call, &err);
        return;
    }
    unsigned level = sr_policy_level_to_propose(&policy);
    if (level > 1 && level > sr_store_feature_level(api->env->store)) {
        api_reject_after_catch_up(api, call, SR_API_UPGRADE_INCOMPLETE);
    } else if (check_issuer_roles(api, &policy, &err) == SR_OK) {
        api_policy_propose(api, call, SR_POLICY_CHANGE(APPLY, apply, request));
    } else if (api_is_caught_up(api, call)) {
        fail_invalid(call, &err);
    }
}

/* Proposes @change, which confirms or cancels an action for @reason. */
static void decide(struct sr_api *api, struct sr_call *call, Strongroom__V1__PolicyChange change,
                   const char *reason)
{
    if (strlen(reason) > SR_ERASURE_TEXT_BYTES_MAX) {
        sr_call_fail_api(call, SR_API_REASON_INVALID);
    } else {
        api_policy_propose(api, call, change);
    }
}

static void handle_confirm(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__PendingActionRequest *request = (Strongroom__V1__PendingActionRequest *)message;
    decide(api, call, SR_POLICY_CHANGE(CONFIRM, confirm, request), request->reason);
}

static void handle_cancel(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__PendingActionRequest *request = (Strongroom__V1__PendingActionRequest *)message;
    decide(api, call, SR_POLICY_CHANGE(CANCEL, cancel, request), request->reason);
}

static void handle_revoke_identity(struct sr_api *api, struct sr_call *call,
                                   ProtobufCMessage *message)
{
    Strongroom__V1__IdentityRequest *request = (Strongroom__V1__IdentityRequest *)message;
    api_policy_propose(api, call, SR_POLICY_CHANGE(REVOKE_IDENTITY, revoke_identity, request));
}

static void handle_reinstate_identity(struct sr_api *api, struct sr_call *call,
                                      ProtobufCMessage *message)
{
    Strongroom__V1__IdentityRequest *request = (Strongroom__V1__IdentityRequest *)message;
    api_policy_propose(api, call,
                       SR_POLICY_CHANGE(REINSTATE_IDENTITY, reinstate_identity, request));
}

static void handle_open_emergency(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    Strongroom__V1__EmergencyAccessRequest *request = (void *)message;
    api_policy_propose(api, call, SR_POLICY_CHANGE(OPEN_EMERGENCY, open_emergency, request));
}

/* Two methods share their requests with another, and use only some of the fields. 0.9.0 accepted
 * the rest, so that fails only in strict mode. Returns whether @call has failed with @text. */
static bool rejects_unused(struct sr_call *call, bool is_set, enum sr_api_error error,
                           const char *text)
{
    if (!is_set || !call->is_strict) {
        return false;
    }
    sr_call_fail(call, error, text);
    return true;
}

static void handle_close_emergency(struct sr_api *api, struct sr_call *call,
                                   ProtobufCMessage *message)
{
    Strongroom__V1__EmergencyAccessRequest *request = (void *)message;
    if (rejects_unused(call, request->duration_ms != 0, SR_API_EMERGENCY_INVALID,
                       "strongroom: duration_ms: only for opening an emergency access")) {
        return;
    }
    api_policy_propose(api, call, SR_POLICY_CHANGE(CLOSE_EMERGENCY, close_emergency, request));
}

static void handle_hold(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    api_policy_propose(api, call,
                       SR_POLICY_CHANGE(HOLD, hold, (Strongroom__V1__HoldRequest *)message));
}

static void handle_release_hold(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__HoldRequest *request = (void *)message;
    if (rejects_unused(call, request->is_prefix || request->allow_empty, SR_API_POLICY_INVALID,
                       "strongroom: is_prefix and allow_empty: only for placing a hold; a release "
                       "ends the one hold with this name and case")) {
        return;
    }
    api_policy_propose(api, call, SR_POLICY_CHANGE(RELEASE_HOLD, release_hold, request));
}

static void handle_purge(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    api_policy_propose(api, call,
                       SR_POLICY_CHANGE(PURGE, purge, (Strongroom__V1__PurgeRequest *)message));
}

/* This is LINEARIZABLE, because a lagging node could lack the key of a subject that was just put.
 */
static void handle_set_retention(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    struct api_retention_change change;
    enum sr_api_error error =
        api_retention_prepare(api, (const Strongroom__V1__SetRetentionRequest *)message, &change);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else {
        api_policy_propose(api, call,
                           SR_POLICY_CHANGE(SET_RETENTION, set_retention, &change.message));
    }
}

static void handle_list_holds(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Strongroom__V1__ListHoldsResponse response = STRONGROOM__V1__LIST_HOLDS_RESPONSE__INIT;
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_store_retention(api->env->store);
    Strongroom__V1__LegalHold *page[PAGE_HOLDS];
    const Strongroom__V1__ListHoldsRequest *request = (const void *)message;
    const Strongroom__V1__LegalHold *next =
        sr_hold_set_next(retention.holds, sr_bytes_from(request->after), request->after_case);
    for (size_t bytes = 0;
         next != NULL && response.n_holds < PAGE_HOLDS && bytes < SR_PAGE_BYTES;) {
        page[response.n_holds++] = sr_unconst(next);
        bytes += sr_hold_cost(next);
        next = sr_hold_set_next(retention.holds, sr_bytes_from(next->subject), next->case_name);
    }
    response.holds = page;
    response.more = next != NULL;
    api_reply(api, call, sr_store_revision(api->env->store), &response.base);
}

/* Apply checks only the header, because its result must not depend on the version of libzstd. */
static void handle_add_dictionary(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    Strongroom__V1__PolicyChange change = SR_POLICY_CHANGE(
        ADD_DICTIONARY, add_dictionary, (Strongroom__V1__AddDictionaryRequest *)message);
    if (sr_dictionary_is_usable(sr_bytes_from(change.add_dictionary->content))) {
        api_policy_propose(api, call, change);
    } else {
        sr_call_fail_api(call, SR_API_DICTIONARY_INVALID);
    }
}

static void handle_remove_dictionary(struct sr_api *api, struct sr_call *call,
                                     ProtobufCMessage *message)
{
    api_policy_propose(api, call,
                       SR_POLICY_CHANGE(REMOVE_DICTIONARY, remove_dictionary,
                                        (Strongroom__V1__RemoveDictionaryRequest *)message));
}

static const struct api_method methods[] = {
    {SR_METHOD_POLICY_GET, handle_get, .flags = ADMIN_ONLY | READS_AUDIT,
     .flags_for = flags_for_get},
    {SR_METHOD_POLICY_APPLY, handle_apply, .flags = ADMIN_ONLY},
    {SR_METHOD_POLICY_CONFIRM, handle_confirm, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_POLICY_CANCEL, handle_cancel, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_POLICY_REVOKE_IDENTITY, handle_revoke_identity,
     .flags = ADMIN_ONLY | FOR_REVOKED | ON_QUARANTINED},
    {SR_METHOD_POLICY_REINSTATE_IDENTITY, handle_reinstate_identity,
     .flags = ADMIN_ONLY | FOR_REVOKED | ON_QUARANTINED},
    {SR_METHOD_POLICY_DESCRIBE_ACCESS, api_describe_access,
     .flags = ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_POLICY_OPEN_EMERGENCY_ACCESS, handle_open_emergency, .flags = ADMIN_ONLY},
    {SR_METHOD_POLICY_CLOSE_EMERGENCY_ACCESS, handle_close_emergency, .flags = ADMIN_ONLY},
    {SR_METHOD_POLICY_HOLD, handle_hold, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_POLICY_RELEASE_HOLD, handle_release_hold, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_POLICY_LIST_HOLDS, handle_list_holds,
     .flags = ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_POLICY_PURGE, handle_purge, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_POLICY_SET_RETENTION, handle_set_retention,
     .flags = ADMIN_ONLY | PRIVACY | READS_SUBJECT | WRITES_SUBJECT | LINEARIZABLE},
    {SR_METHOD_POLICY_GET_RETENTION, api_retention_get,
     .flags = ADMIN_ONLY | READS_AUDIT | READS_SUBJECT | LINEARIZABLE},
    {SR_METHOD_POLICY_ADD_DICTIONARY, handle_add_dictionary, .flags = ADMIN_ONLY},
    {SR_METHOD_POLICY_REMOVE_DICTIONARY, handle_remove_dictionary, .flags = ADMIN_ONLY},
    {0},
};

const struct api_service api_policy_service = {.methods = methods};
