/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes. A valid request becomes a Command, which is proposed. The answer comes when this node
 * applies it, or when consensus refuses it. The checks have the same order as etcd's: space,
 * arguments, backlog, size.
 */
#include "base/check.h"
#include "base/clock.h"
#include "node/api/audit.h"
#include "node/api/auth.h"
#include "node/api/erasure.h"
#include "node/api/internal.h"
#include "node/api/request_id.h"
#include "proto/command.h"
#include "proto/level.h"
#include "proto/validate.h"
#include "storage/state/cluster.h"

/* Writes are refused while more entries than this are committed and not applied, as in etcd. */
#define BACKLOG_ENTRIES_MAX 5000

static bool is_far_behind(const struct sr_service *service)
{
    struct sr_consensus_info info;
    sr_consensus_info(service->context->consensus, &info);
    return info.commit_index > info.applied_index + BACKLOG_ENTRIES_MAX;
}

bool service_has_space(const struct sr_service_context *context)
{
    struct sr_consensus_info info;
    sr_consensus_info(context->consensus, &info);
    return sr_store_has_space(context->store) && !info.log_full;
}

bool api_accepts_puts(const struct sr_service *service)
{
    return service_has_space(service->context) &&
           (sr_store_alarms(service->context->store) & SR_ALARM_NO_PUTS) == 0;
}

struct service_pending *service_propose(struct sr_service *service, struct sr_call *call,
                                        Strongroom__Command *command, enum service_kind kind)
{
    sr_check(command->operation_case != STRONGROOM__COMMAND__OPERATION__NOT_SET);
    if (!api_audit_has_space(service, call)) {
        sr_call_fail_api(call, SR_API_NO_SPACE);
        return NULL;
    }
    struct service_pending *pending =
        is_far_behind(service) ? NULL : service_pending_add(service, call, kind);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return NULL;
    }
    command->origin = service->origin;
    command->sequence = pending->sequence;
    uint8_t request_id[SR_REQUEST_ID_BYTES];
    service_request_identify(call, command, request_id);
    command->actor = service_unconst(call->actor);
    if (service_audit_is_on(service) ||
        (service->context->audit.enabled && service_acts_at(service, SR_FEATURE_LEVEL_AUDIT))) {
        command->client =
            (ProtobufCBinaryData){call->client.size, service_unconst(call->client.data)};
    }
    Strongroom__Caller caller;
    if (service_acts_at(service, SR_FEATURE_LEVEL_LEASES)) {
        service_fill_caller(service, call, &caller);
        command->user = &caller;
    }
    pending->is_anonymous = !sr_access_auth_state(service->access)->enabled;
    command->wall_ms = sr_clock_wall_ms();
    enum sr_api_error error = sr_validate_size(strongroom__command__get_packed_size(command),
                                               service->context->request_bytes_max);
    if (error != SR_API_NONE) {
        command->user = NULL; /* it points into this stack frame */
        service_pending_fail(service, pending, error);
        return NULL;
    }
    if (!api_encrypt_values(service, pending, command)) {
        return NULL;
    }
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    error = sr_command_pack(command, &proposal->command);
    if (error == SR_API_NONE && !sr_consensus_propose(service->context->consensus, proposal)) {
        error = SR_API_TOO_MANY_REQUESTS;
    }
    if (error != SR_API_NONE) {
        sr_proposal_free(proposal);
        service_pending_fail(service, pending, error);
        return NULL;
    }
    call->on_fail = NULL; /* apply records what becomes of it */
    return pending;
}

void service_put(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    Etcdserverpb__PutRequest *request = (Etcdserverpb__PutRequest *)message;
    enum sr_api_error error =
        api_accepts_puts(service) ? sr_validate_put(request) : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = request;
    (void)service_propose(service, call, &command, SERVICE_WRITE);
}

void service_propose_delete(struct sr_service *service, struct sr_call *call,
                            Etcdserverpb__DeleteRangeRequest *request)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_DELETE_RANGE;
    command.delete_range = request;
    (void)service_propose(service, call, &command, SERVICE_WRITE);
}

void service_compact(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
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
    (void)service_propose(service, call, &command, SERVICE_WRITE);
}

bool service_acts_at(const struct sr_service *service, unsigned level)
{
    const struct sr_service_context *context = service->context;
    return context->feature_level != NULL && context->feature_level(context->arg) >= level;
}

void service_propose_txn(struct sr_service *service, struct sr_call *call,
                         const Etcdserverpb__TxnRequest *request)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_TXN;
    command.txn = service_unconst(request);
    if (sr_txn_has_intervals(request) && service_acts_at(service, SR_FEATURE_LEVEL_TRUST)) {
        command.txn_max_cost = SR_TXN_WORK_MAX; /* it was weighed, but the state may have grown */
    }
    (void)service_propose(service, call, &command, SERVICE_WRITE);
}

void api_write_on_result(struct sr_service *service, struct service_pending *pending,
                            struct sr_result *result)
{
    if (result->error == SR_API_SUBJECT_KEY_CHANGED) {
        api_retry_encryption(service, pending);
        return;
    }
    if (result->error == SR_API_USER_EMPTY && pending->is_anonymous) {
        /* Authentication was enabled ahead of it in the log. Now the caller can be identified. */
        struct sr_call *call = pending->call;
        service_pending_drop(service, pending);
        service_call_again(service, call, 1);
        return;
    }
    if (result->error != SR_API_NONE) {
        service_pending_fail(service, pending, result->error);
        return;
    }
    struct sr_call *call = pending->call;
    service_pending_drop(service, pending);
    if (result->body.size > SERVICE_COPIED_BYTES_MAX && !sr_call_gather(call, result->body.size)) {
        sr_call_fail_api(call, SR_API_RESULT_NOT_STORED); /* no memory, but it took effect */
        return;
    }
    service_reply_with(service, call, result->revision, result->term, &result->body);
}
