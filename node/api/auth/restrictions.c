/* SPDX-License-Identifier: Apache-2.0
 *
 * An administrator or a privacy officer can erase and purge records without a permission on their
 * keys. Restrictions bind those calls too, or an application with such a role would evade them.
 *
 * But one administrator can restrict another at once, and lifting that takes two. So no restriction
 * keeps an administrator from canceling, from placing a hold, or from confirming a change of access
 * or settings (decision 0412). A thief could otherwise request erasures that no one can stop.
 */
#include "node/api/auth/restrictions.h"

#include "proto/erasure.pb-c.h"
#include "proto/review.pb-c.h"
#include "proto/shared.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy_change/pending_command.h"

enum sr_api_error api_assume_more(Strongroom__Caller *caller)
{
    if (!caller->is_attributed) {
        caller->is_attributed = true;
        return SR_API_ATTRIBUTION_REQUIRED;
    }
    if (!caller->is_end_user_verified) {
        sr_caller_ignore_end_user(caller);
        return SR_API_END_USER_REQUIRED;
    }
    if (!caller->ignores_end_user) {
        caller->ignores_end_user = true;
        return SR_API_END_USER_DENIED;
    }
    return SR_API_PERMISSION_DENIED;
}

ProtobufCBinaryData api_subject_of(const ProtobufCMessage *message)
{
    if (message->descriptor == &strongroom__v1__erase_request__descriptor) {
        return ((const Strongroom__V1__EraseRequest *)message)->subject;
    }
    if (message->descriptor == &strongroom__v1__erasure_query_request__descriptor) {
        return ((const Strongroom__V1__ErasureQueryRequest *)message)->subject;
    }
    if (message->descriptor == &strongroom__v1__set_retention_request__descriptor) {
        return ((const Strongroom__V1__SetRetentionRequest *)message)->subject;
    }
    if (message->descriptor == &strongroom__v1__get_retention_request__descriptor) {
        return ((const Strongroom__V1__GetRetentionRequest *)message)->subject;
    }
    if (message->descriptor == &strongroom__v1__describe_subject_request__descriptor) {
        return ((const Strongroom__V1__DescribeSubjectRequest *)message)->subject;
    }
    return (ProtobufCBinaryData){0};
}

/* Whether the action @id is known to be no purge, release of a hold, or shorter retention. A node
 * that lags may not know it yet, and then repeats its check once it has caught up. */
static bool is_administrative_action(struct sr_store *store, uint64_t id)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    for (size_t i = 0; i < state->n_pending; i++) {
        if (state->pending[i]->id == id) {
            return !sr_pending_is_for_privacy_officers(state->pending[i]);
        }
    }
    return false;
}

/* Whether an administrator may need @call to stop an attack, or to repair its effects. */
static bool is_protective(struct sr_store *store, const struct api_restricted_call *call)
{
    switch (call->method) {
    case SR_METHOD_ERASURE_QUERY: /* shows what there is to cancel */
    case SR_METHOD_ERASURE_CANCEL:
    case SR_METHOD_POLICY_CANCEL:
    case SR_METHOD_POLICY_HOLD:
        return true;
    case SR_METHOD_POLICY_CONFIRM:
        return is_administrative_action(
            store, ((const Strongroom__V1__PendingActionRequest *)call->message)->id);
    default:
        return false;
    }
}

static enum sr_api_error check_subject(struct sr_access *access, Strongroom__Caller caller,
                                       ProtobufCBinaryData subject, unsigned flags)
{
    enum sr_api_error error = SR_API_NONE;
    while (sr_access_subject_needs_attribution(access, &caller, subject)) {
        error = api_assume_more(&caller);
    }
    if (error != SR_API_NONE) {
        return error;
    }
    enum sr_right right = (flags & ERASES) != 0 ? SR_RIGHT_ERASE : SR_RIGHT_READ;
    bool is_denied = sr_access_subject_denies_end_user(access, &caller, right, subject) ||
                     ((flags & WRITES_SUBJECT) != 0 &&
                      sr_access_subject_denies_end_user(access, &caller, SR_RIGHT_WRITE, subject));
    return is_denied ? SR_API_END_USER_DENIED : SR_API_NONE;
}

/* A privacy officer's other calls, such as a purge or the confirmation of an action by its ID, can
 * affect any key. So each restriction applies, and the end user must be able to erase all keys. */
static enum sr_api_error check_all_keys(struct sr_access *access, Strongroom__Caller caller)
{
    static const struct sr_bytes all_keys = {(const uint8_t *)"", 1};
    enum sr_api_error error = SR_API_NONE;
    while (sr_access_needs_attribution(access, &caller, all_keys, all_keys)) {
        error = api_assume_more(&caller);
    }
    if (error != SR_API_NONE) {
        return error;
    }
    return sr_access_denies_end_user(access, &caller, SR_RIGHT_ERASE, all_keys, all_keys)
               ? SR_API_END_USER_DENIED
               : SR_API_NONE;
}

enum sr_api_error api_check_restrictions(struct sr_access *access, struct sr_store *store,
                                         Strongroom__Caller caller,
                                         const struct api_restricted_call *call)
{
    bool is_exempt = call->is_administrator && is_protective(store, call);
    ProtobufCBinaryData subject = api_subject_of(call->message);
    if (subject.len > 0) {
        /* The attribution is still needed, as in apply. Any caller can state one. */
        caller.is_end_user_verified |= is_exempt;
        caller.ignores_end_user |= is_exempt;
        return check_subject(access, caller, subject, call->flags);
    }
    /* Release 0.9.0 did not restrict these calls, and its members would still accept them. */
    if (is_exempt || sr_store_feature_level(store) == 1) {
        return SR_API_NONE;
    }
    return check_all_keys(access, caller);
}
