/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes. A valid request becomes a Command, which is proposed. The answer comes when this node
 * applies it, or when consensus refuses it. The checks have the same order as etcd's: space,
 * arguments, backlog, size.
 */
#include "base/check.h"
#include "base/clock.h"
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/core/internal.h"
#include "node/api/core/request_id.h"
#include "node/api/erasure/erasure.h"
#include "proto/command.h"
#include "proto/validate.h"
#include "storage/state/cluster/cluster.h"

/* Writes are refused while more entries than this are committed and not applied, as in etcd. */
#define BACKLOG_ENTRIES_MAX 5000

static bool is_apply_lagging(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.commit_index > info.applied_index + BACKLOG_ENTRIES_MAX;
}

bool api_has_space(const struct sr_api_env *env)
{
    struct sr_consensus_info info;
    sr_consensus_info(env->consensus, &info);
    return sr_store_has_space(env->store) && !info.log_full;
}

bool api_accepts_puts(const struct sr_api *api)
{
    return api_has_space(api->env) && (sr_store_alarms(api->env->store) & SR_ALARM_NO_PUTS) == 0;
}

struct api_pending *api_propose(struct sr_api *api, struct sr_call *call,
                                Strongroom__Command *command, enum api_pending_kind kind)
{
    sr_check(command->operation_case != STRONGROOM__COMMAND__OPERATION__NOT_SET);
    if (!api_audit_has_space(api, call)) {
        sr_call_fail_api(call, SR_API_NO_SPACE);
        return NULL;
    }
    struct api_pending *pending = is_apply_lagging(api) ? NULL : api_pending_add(api, call, kind);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return NULL;
    }
    command->origin = api->origin;
    command->sequence = pending->sequence;
    uint8_t request_id[SR_REQUEST_ID_BYTES];
    api_request_set_id(call, command, request_id);
    command->actor = api_unconst(call->actor);
    if (api_audit_is_on(api) || api->env->audit.enabled) {
        command->client = (ProtobufCBinaryData){call->client.size, api_unconst(call->client.data)};
    }
    Strongroom__Caller caller;
    api_fill_caller(api, call, &caller);
    command->user = &caller;
    pending->is_anonymous = !sr_access_auth_state(api->access)->enabled;
    command->wall_ms = sr_clock_wall_ms();
    enum sr_api_error error = sr_validate_size(strongroom__command__get_packed_size(command),
                                               api->env->request_bytes_max);
    if (error != SR_API_NONE) {
        command->user = NULL; /* it points into this stack frame */
        api_pending_fail(api, pending, error);
        return NULL;
    }
    if (!api_encrypt_values(api, pending, command)) {
        return NULL;
    }
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    error = sr_command_pack(command, &proposal->command);
    if (error == SR_API_NONE && !sr_consensus_propose(api->env->consensus, proposal)) {
        error = SR_API_TOO_MANY_REQUESTS;
    }
    if (error != SR_API_NONE) {
        sr_proposal_free(proposal);
        api_pending_fail(api, pending, error);
        return NULL;
    }
    call->on_fail = NULL; /* apply records what becomes of it */
    return pending;
}

void api_put(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__PutRequest *request = (Etcdserverpb__PutRequest *)message;
    enum sr_api_error error = api_accepts_puts(api) ? sr_validate_put(request) : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = request;
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

void service_propose_delete(struct sr_api *api, struct sr_call *call,
                            Etcdserverpb__DeleteRangeRequest *request)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_DELETE_RANGE;
    command.delete_range = request;
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

void api_compact(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__CompactionRequest *request = (Etcdserverpb__CompactionRequest *)message;
    enum sr_api_error error = sr_validate_compaction(request);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_COMPACTION;
    command.compaction = request;
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

void api_propose_txn(struct sr_api *api, struct sr_call *call,
                     const Etcdserverpb__TxnRequest *request)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_TXN;
    command.txn = api_unconst(request);
    if (sr_txn_has_intervals(request)) {
        command.txn_max_cost = SR_TXN_COST_MAX; /* it was weighed, but the state may have grown */
    }
    (void)api_propose(api, call, &command, API_PENDING_WRITE);
}

void api_write_on_result(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    if (result->error == SR_API_SUBJECT_KEY_CHANGED) {
        api_retry_encryption(api, pending);
        return;
    }
    if (result->error == SR_API_USER_EMPTY && pending->is_anonymous) {
        /* Authentication was enabled ahead of it in the log. Now the caller can be identified. */
        struct sr_call *call = pending->call;
        api_pending_drop(api, pending);
        api_call_retry(api, call, 1);
        return;
    }
    if (result->error != SR_API_NONE) {
        api_pending_fail(api, pending, result->error);
        return;
    }
    struct sr_call *call = pending->call;
    api_pending_drop(api, pending);
    if (result->body.size > API_COPIED_BYTES_MAX && !sr_call_reserve(call, result->body.size)) {
        sr_call_fail_api(call, SR_API_RESULT_NOT_STORED); /* no memory, but it took effect */
        return;
    }
    api_reply_with(api, call, result->revision, result->term, &result->body);
}
