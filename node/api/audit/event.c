/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a call in an audit event, and proposes that. Consensus batches events like writes.
 */
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/auth/tokens.h"
#include "proto/command.h"
#include "proto/message.h"

const Strongroom__V1__AuditState *api_audit_state(struct sr_api *api)
{
    struct api_audit *audit = api_audit(api);
    if (audit->state == NULL || audit->state->epoch != sr_store_audit_epoch(api->env->store)) {
        sr_shared_unref(audit->state);
        audit->state = sr_store_audit(api->env->store);
    }
    return audit->state;
}

bool api_audit_is_on(struct sr_api *api)
{
    return api_audit_state(api)->policy->enabled;
}

bool api_reads_all_keys(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__snapshot_request__descriptor ||
           message->descriptor == &etcdserverpb__hash_kvrequest__descriptor ||
           message->descriptor == &etcdserverpb__hash_request__descriptor;
}

bool api_lists_lease_keys(const ProtobufCMessage *message)
{
    return message->descriptor == &etcdserverpb__lease_time_to_live_request__descriptor &&
           ((const Etcdserverpb__LeaseTimeToLiveRequest *)message)->keys;
}

bool api_is_sign_in(const struct sr_call *call)
{
    return call->is_console && sr_method_find(call->path)->id == SR_METHOD_AUTH_DESCRIBE_CALLER;
}

const char *api_audit_describe(struct sr_api *api, const struct sr_call *call,
                               const ProtobufCMessage *message)
{
    struct sr_audit_description *description = &api_audit(api)->description;
    Strongroom__Caller caller;
    sr_audit_description_clear(description);
    sr_buf_append_text(&description->operation, api_is_sign_in(call)
                                                    ? "auth.sign_in"
                                                    : sr_method_find(call->path)->audit_name);
    if (message != NULL && message->descriptor == &etcdserverpb__authenticate_request__descriptor) {
        /* An unknown user name may be a password typed into the wrong field. */
        const Strongroom__User *user = sr_access_user(
            api_access(api), ((const Etcdserverpb__AuthenticateRequest *)message)->name);
        return user != NULL ? user->name : "";
    }
    if (message != NULL && (api_reads_all_keys(message) || api_lists_lease_keys(message))) {
        sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_READ, (struct sr_bytes){0});
    }
    if (message != NULL) {
        sr_audit_describe(description, message);
    }
    (void)api_identify(api, call, &caller);
    return caller.user[0] != 0 ? caller.user : api_token_identity(call);
}

void api_audit_fill_client(const struct sr_call *call, Strongroom__Command *command)
{
    command->client = (ProtobufCBinaryData){call->client.size, sr_unconst(call->client.data)};
}

enum sr_api_error api_audit_propose(struct sr_api *api, const struct sr_call *call,
                                    const char *user, const char *outcome,
                                    struct api_pending *pending)
{
    struct sr_audit_description *description = &api_audit(api)->description;
    Strongroom__V1__AuditEvent event = STRONGROOM__V1__AUDIT_EVENT__INIT;
    if (api_has_expired_token(call)) {
        sr_audit_detail(description, SR_AUDIT_EXPIRED_TOKEN, "1");
    }
    sr_audit_detail(description, "node", "%016llx", (unsigned long long)api->env->member_id);
    sr_buf_append_u8(&description->operation, 0);
    event.operation = (char *)description->operation.data;
    event.user = sr_unconst(user);
    event.outcome = sr_unconst(outcome);
    event.detail = (ProtobufCBinaryData){description->detail.size, description->detail.data};
    event.keys = (ProtobufCBinaryData){description->keys.size, description->keys.data};
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(EVENT, event, &event);
    Strongroom__Command command = SR_COMMAND(AUDIT, audit, &change);
    command.actor = sr_unconst(call->actor);
    command.attribution = sr_binary_from(call->attribution);
    api_audit_fill_client(call, &command);
    return api_propose_internal(api, &command, pending);
}

enum sr_api_error api_audit_await(struct sr_api *api, struct sr_call *call, const char *user,
                                  const struct api_pending_ops *ops)
{
    struct api_pending *pending = api_pending_add(api, call, ops);
    if (pending == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }

    enum sr_api_error error = api_audit_propose(api, call, user, "admitted", pending);
    if (error != SR_API_NONE) {
        api_pending_drop(api, pending);
    }
    return error;
}
