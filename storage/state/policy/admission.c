/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a command against the policy once more when it is applied. The node that proposed it may
 * have had an older policy, in which a revoked certificate or a former administrator was valid.
 *
 * The actor of a command is the name in its certificate, and its caller (command->user) has the
 * user, which differs after a login with a password. A privacy officer is a user who handles legal
 * holds and erasures without being an administrator. If the policy lists no administrators, the
 * role root takes their place.
 */
#include "storage/state/policy/admission.h"

#include "proto/attribution.h"
#include "proto/command.h"
#include "proto/message.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"

/* Whether only a PolicyChange may do what @command does. Policy commands advance the grace period
 * of erasures and add subject patterns as parts of their own work. As separate commands, these
 * would avoid the policy's checks. */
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

/* A call with an identity token has only the rights of that token, whatever its certificate. The
 * node's conclusion stands, because sr_policy_admit checks that it has used this policy. */
static bool is_administrator(const struct sr_policy *policy, const Strongroom__Command *command)
{
    return command->user->token != NULL ? command->user->administrator
                                        : sr_policy_lists_administrator(policy, command->actor);
}

/* Whether the node has let a client act as an administrator whom @policy does not list. */
static bool is_former_administrator(const struct sr_policy *policy,
                                    const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    Strongroom__Command__OperationCase operation = command->operation_case;
    /* A client needs to be an administrator for these, so the list applies whatever the node has
     * marked. sr_policy_admit makes the exception for privacy officers. */
    bool needs_one = (operation == STRONGROOM__COMMAND__OPERATION_POLICY &&
                      !sr_command_sets_retention(command)) ||
                     operation == STRONGROOM__COMMAND__OPERATION_BACKUP;
    /* A role can permit these too. So the list matters only if the node has marked the caller as an
     * administrator, which skips the check of its roles. */
    bool uses_right = sr_command_sets_retention(command) ||
                      operation == STRONGROOM__COMMAND__OPERATION_CLUSTER ||
                      operation == STRONGROOM__COMMAND__OPERATION_ERASURE ||
                      operation == STRONGROOM__COMMAND__OPERATION_AUTH ||
                      operation == STRONGROOM__COMMAND__OPERATION_COMPACTION;
    return caller != NULL && (needs_one || (uses_right && caller->administrator)) &&
           policy->cluster.administrators_count > 0 && !is_administrator(policy, command);
}

/* This is false for an officer who is also an administrator, because the cancellation of pending
 * actions uses it to restrict the caller to holds and purges. Roles count only while authentication
 * is enabled. */
bool sr_policy_admits_only_as_officer(struct sr_store *store, const Strongroom__Command *command)
{
    const struct sr_policy *policy = sr_policy_current(store);
    return sr_users_auth_enabled(store) &&
           sr_policy_is_only_officer(policy, store->apply_context->access, command);
}

bool sr_policy_is_only_officer(const struct sr_policy *policy, const struct sr_access *access,
                               const Strongroom__Command *command)
{
    const Strongroom__Caller *caller = command->user;
    if (policy == NULL || caller == NULL || !sr_command_is_for_privacy_officers(command) ||
        !sr_access_has_role(access, caller, SR_ROLE_PRIVACY_OFFICER)) {
        return false;
    }
    return policy->cluster.administrators_count > 0 ? !is_administrator(policy, command)
                                                    : !sr_access_is_root(access, caller);
}

/* A revoked administrator keeps a limited right to these commands, so that a thief does not win by
 * revoking first (decision 0222). Passing them is safe, because policy_change/identity_command.c
 * lets it only revoke the administrator who revoked it, or reinstate itself once the CA has revoked
 * that one's certificate. */
static bool changes_identity(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_POLICY &&
           (command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE_REVOKE_IDENTITY ||
            command->policy->change_case ==
                STRONGROOM__V1__POLICY_CHANGE__CHANGE_REINSTATE_IDENTITY);
}

static bool has_revoked_end_user(const struct sr_identity_rules *rules,
                                 const Strongroom__Command *command)
{
    if (!command->user->is_end_user_verified) {
        return false;
    }
    struct sr_bytes stated =
        sr_attribution_get(sr_bytes_from(command->attribution), SR_ON_BEHALF_OF);
    char name[SR_ATTRIBUTION_BYTES_MAX + 1] = "";
    if (stated.size > 0) {
        memcpy(name, stated.data, stated.size);
    }
    return sr_identity_check(rules, name, NULL) != SR_API_NONE;
}

/* A node's own commands have its name too, but no caller. So revoking that name stops no member. */
static enum sr_api_error check_identity(const struct sr_identity_rules *rules,
                                        const Strongroom__Command *command)
{
    if (command->user == NULL) {
        return SR_API_NONE;
    }
    if (has_revoked_end_user(rules, command)) {
        return SR_API_END_USER_REJECTED;
    }
    /* The policy can bind a name to public keys, so that even the CA cannot impersonate it. Only
     * administrative commands carry the fingerprint, which keeps the others small. For any other
     * command, only the receiving node checks the binding, with a policy that is at most
     * auth.max_staleness old. */
    bool has_key = command->key_fingerprint.len == SR_KEY_FINGERPRINT_BYTES;
    enum sr_api_error error =
        sr_identity_check(rules, command->actor, has_key ? command->key_fingerprint.data : NULL);
    if (error == SR_API_ADMINISTRATOR_REVOKED && changes_identity(command) &&
        command->user->token == NULL) {
        return SR_API_NONE;
    }
    /* A revoked user must not get in by logging in over another certificate. The fingerprint
     * belongs to the actor's certificate, so it is not compared with the user's bindings. */
    return error != SR_API_NONE ? error : sr_identity_check(rules, command->user->user, NULL);
}

/* @grant may be NULL. @version is 0 if there is no policy. */
static bool is_outdated(const Strongroom__TokenGrant *grant, uint64_t version)
{
    return grant != NULL && (version == 0 || grant->policy_version != version);
}

enum sr_api_error sr_policy_admit(struct sr_store *store, const Strongroom__Command *command)
{
    const struct sr_policy *policy = sr_policy_current(store);
    /* sr_policy_current has just updated this cache. Revocations of certificates outlive the
     * settings in a restore with a new policy, so they apply even while there is no policy. */
    if (sr_policy_cache_revokes(store->apply_context->policy, command->revocation_id)) {
        return SR_API_CERTIFICATE_REVOKED; /* the node that accepted the connection was lagging */
    }
    /* Apply has neither the token nor a clock. So the node verifies it again under the new policy.
     */
    uint64_t version = policy != NULL ? store->apply_context->policy->version : 0;
    if (command->user != NULL && (is_outdated(command->user->token, version) ||
                                  is_outdated(command->user->end_user, version))) {
        return SR_API_POLICY_CHANGED;
    }
    /* A new cluster has no policy until its leader has proposed the first one, and so has no list
     * of administrators or bindings to check. */
    if (policy == NULL) {
        return SR_API_NONE;
    }
    enum sr_api_error error = check_identity(&store->apply_context->policy->identities, command);
    if (error != SR_API_NONE) {
        return error;
    }
    if (bypasses_policy(command)) {
        return SR_API_POLICY_INVALID;
    }
    return is_former_administrator(policy, command) &&
                   !sr_policy_admits_only_as_officer(store, command)
               ? SR_API_NOT_ADMINISTRATOR
               : SR_API_NONE;
}
