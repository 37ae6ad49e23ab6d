/* SPDX-License-Identifier: Apache-2.0
 *
 * The calls of a client loop arrive here. A table says which function serves the path of a call,
 * and on which nodes and for which clients. Mail and ticks go to turn.c.
 */
#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "node/api/audit.h"
#include "node/api/auth.h"
#include "node/api/erasure.h"
#include "node/api/internal.h"
#include "node/api/method.h"
#include "node/api/v1.h"
#include "node/api/v1_node.h"
#include "node/cluster/token.h"
#include "proto/election.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/message.h"
#include "proto/strongroom.pb-c.h"
#include "proto/watch.pb-c.h"
#include "storage/keys/seal.h"

/* The busiest come first, since service_method_of searches from the beginning. */
static const struct service_method methods[] = {
    {"/etcdserverpb.KV/Range", &etcdserverpb__range_request__descriptor, service_range, 0},
    {"/etcdserverpb.KV/Put", &etcdserverpb__put_request__descriptor, service_put, 0},
    {"/etcdserverpb.KV/Txn", &etcdserverpb__txn_request__descriptor, service_txn, 0},
    {"/etcdserverpb.Lease/LeaseKeepAlive", &etcdserverpb__lease_keep_alive_request__descriptor,
     service_lease_keep_alive, STREAM | OPEN}, /* Patroni does not log in again for it */
    {"/etcdserverpb.Lease/LeaseGrant", &etcdserverpb__lease_grant_request__descriptor,
     service_lease_grant, 0},
    {"/etcdserverpb.Lease/LeaseRevoke", &etcdserverpb__lease_revoke_request__descriptor,
     service_lease_revoke, 0},
    {"/etcdserverpb.Lease/LeaseTimeToLive", &etcdserverpb__lease_time_to_live_request__descriptor,
     service_lease_time_to_live, 0},
    {"/etcdserverpb.Lease/LeaseLeases", &etcdserverpb__lease_leases_request__descriptor,
     service_lease_leases, 0},
    {"/etcdserverpb.KV/DeleteRange", &etcdserverpb__delete_range_request__descriptor,
     service_delete_range, 0},
    {"/etcdserverpb.KV/Compact", &etcdserverpb__compaction_request__descriptor, service_compact,
     GUARDED},
    {"/etcdserverpb.KV/RangeStream", &etcdserverpb__range_request__descriptor, service_range_stream,
     0},
    {"/etcdserverpb.Watch/Watch", &etcdserverpb__watch_request__descriptor, service_watch,
     STREAM | OPEN}, /* each of its watchers is checked */
    {"/etcdserverpb.Cluster/MemberList", &etcdserverpb__member_list_request__descriptor,
     service_member_list, OPEN}, /* Patroni asks before it logs in */
    {"/etcdserverpb.Cluster/MemberAdd", &etcdserverpb__member_add_request__descriptor,
     service_member_add, GUARDED},
    {"/etcdserverpb.Cluster/MemberRemove", &etcdserverpb__member_remove_request__descriptor,
     service_member_remove, GUARDED},
    {"/etcdserverpb.Cluster/MemberUpdate", &etcdserverpb__member_update_request__descriptor,
     service_member_update, GUARDED},
    {"/etcdserverpb.Cluster/MemberPromote", &etcdserverpb__member_promote_request__descriptor,
     service_member_promote, GUARDED},
    {"/etcdserverpb.Maintenance/Status", &etcdserverpb__status_request__descriptor, service_status,
     ON_ANY},
    {"/etcdserverpb.Maintenance/Alarm", &etcdserverpb__alarm_request__descriptor, service_alarm,
     ON_QUARANTINED | GUARDED},
    {"/etcdserverpb.Maintenance/MoveLeader", &etcdserverpb__move_leader_request__descriptor,
     service_move_leader, GUARDED | NOTED},
    {"/etcdserverpb.Maintenance/Hash", &etcdserverpb__hash_request__descriptor, service_hash,
     ON_QUARANTINED | GUARDED},
    {"/etcdserverpb.Maintenance/HashKV", &etcdserverpb__hash_kvrequest__descriptor, service_hash_kv,
     ON_QUARANTINED | GUARDED},
    {"/etcdserverpb.Maintenance/Defragment", &etcdserverpb__defragment_request__descriptor,
     service_defragment, ON_QUARANTINED | GUARDED | NOTED},
    {"/etcdserverpb.Maintenance/Downgrade", &etcdserverpb__downgrade_request__descriptor,
     service_downgrade, GUARDED},
    {"/etcdserverpb.Maintenance/Snapshot", &etcdserverpb__snapshot_request__descriptor,
     service_export, ON_LEARNER | GUARDED | STREAM | AUDITED},
    {"/v3lockpb.Lock/Lock", &v3lockpb__lock_request__descriptor, service_lock, 0},
    {"/v3lockpb.Lock/Unlock", &v3lockpb__unlock_request__descriptor, service_unlock, 0},
    {"/v3electionpb.Election/Campaign", &v3electionpb__campaign_request__descriptor,
     service_campaign, 0},
    {"/v3electionpb.Election/Proclaim", &v3electionpb__proclaim_request__descriptor,
     service_proclaim, 0},
    {"/v3electionpb.Election/Leader", &v3electionpb__leader_request__descriptor, service_leader, 0},
    {"/v3electionpb.Election/Observe", &v3electionpb__leader_request__descriptor, service_observe,
     0},
    {"/v3electionpb.Election/Resign", &v3electionpb__resign_request__descriptor, service_resign, 0},
    {"/etcdserverpb.Auth/Authenticate", &etcdserverpb__authenticate_request__descriptor,
     service_authenticate, OPEN},
    {"/etcdserverpb.Auth/AuthEnable", &etcdserverpb__auth_enable_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/AuthDisable", &etcdserverpb__auth_disable_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/AuthStatus", &etcdserverpb__auth_status_request__descriptor,
     service_auth_status, OPEN},
    {"/etcdserverpb.Auth/UserAdd", &etcdserverpb__auth_user_add_request__descriptor,
     service_user_password, ROOT},
    {"/etcdserverpb.Auth/UserGet", &etcdserverpb__auth_user_get_request__descriptor,
     service_user_get, 0},
    {"/etcdserverpb.Auth/UserList", &etcdserverpb__auth_user_list_request__descriptor,
     service_user_list, ROOT},
    {"/etcdserverpb.Auth/UserDelete", &etcdserverpb__auth_user_delete_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/UserChangePassword",
     &etcdserverpb__auth_user_change_password_request__descriptor, service_user_password, ROOT},
    {"/etcdserverpb.Auth/UserGrantRole", &etcdserverpb__auth_user_grant_role_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/UserRevokeRole", &etcdserverpb__auth_user_revoke_role_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleAdd", &etcdserverpb__auth_role_add_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleGet", &etcdserverpb__auth_role_get_request__descriptor,
     service_role_get, 0},
    {"/etcdserverpb.Auth/RoleList", &etcdserverpb__auth_role_list_request__descriptor,
     service_role_list, ROOT},
    {"/etcdserverpb.Auth/RoleDelete", &etcdserverpb__auth_role_delete_request__descriptor,
     service_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleGrantPermission",
     &etcdserverpb__auth_role_grant_permission_request__descriptor, service_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleRevokePermission",
     &etcdserverpb__auth_role_revoke_permission_request__descriptor, service_auth_change, ROOT},
    {"/strongroom.v1.Node/Seal", &strongroom__v1__seal_request__descriptor, service_seal, OPEN},
    {"/strongroom.v1.Node/Reload", &strongroom__v1__reload_request__descriptor, service_reload,
     ON_ANY | GUARDED | NOTED},
    {"/strongroom.v1.Node/TlsStatus", &strongroom__v1__tls_status_request__descriptor,
     service_tls_status, ON_ANY | GUARDED},
    {"/strongroom.v1.Audit/Status", &strongroom__v1__audit_status_request__descriptor,
     service_audit_status, ON_ANY | GUARDED},
    {"/strongroom.v1.Audit/Read", &strongroom__v1__audit_read_request__descriptor,
     service_audit_read, ON_ANY | GUARDED | AUDITED},
    {"/strongroom.v1.Audit/Adopt", &strongroom__v1__audit_adopt_request__descriptor,
     service_audit_adopt, GUARDED},
    {"/strongroom.v1.Cluster/MemberStatus", &strongroom__v1__member_status_request__descriptor,
     service_member_status, ON_ANY},
    {"/strongroom.v1.Cluster/MemberAdd", &strongroom__v1__member_add_request__descriptor,
     service_v1_member_add, GUARDED},
    {"/strongroom.v1.Cluster/MemberRemove", &strongroom__v1__member_remove_request__descriptor,
     service_v1_member_remove, GUARDED},
    {"/strongroom.v1.Cluster/MemberUpdate", &strongroom__v1__member_update_request__descriptor,
     service_v1_member_update, GUARDED},
    {"/strongroom.v1.Cluster/MemberPromote", &strongroom__v1__member_promote_request__descriptor,
     service_v1_member_promote, GUARDED},
    {"/strongroom.v1.Cluster/Drain", &strongroom__v1__drain_request__descriptor, service_drain,
     ON_ANY | GUARDED | NOTED},
    {"/strongroom.v1.Keys/List", &strongroom__v1__key_list_request__descriptor, service_key_list,
     ON_ANY | GUARDED},
    {"/strongroom.v1.Keys/Rotate", &strongroom__v1__key_rotate_request__descriptor,
     service_key_rotate, ON_LEARNER | GUARDED | AUDITED},
    {"/strongroom.v1.Keys/Rewrap", &strongroom__v1__key_rewrap_request__descriptor,
     service_key_rewrap, ON_ANY | GUARDED | AUDITED},
    {"/strongroom.v1.Cluster/OffsiteStatus", &strongroom__v1__offsite_status_request__descriptor,
     service_offsite_status, ON_ANY},
    {"/strongroom.v1.Cluster/SnapshotNow", &strongroom__v1__snapshot_now_request__descriptor,
     service_snapshot_now, GUARDED | AUDITED},
    {"/strongroom.v1.Cluster/SnapshotForget", &strongroom__v1__snapshot_forget_request__descriptor,
     service_snapshot_forget, GUARDED},
    {"/strongroom.v1.Erasure/Erase", &strongroom__v1__erase_request__descriptor, service_erase,
     GUARDED},
    {"/strongroom.v1.Erasure/Status", &strongroom__v1__erasure_status_request__descriptor,
     service_erasure_status, GUARDED},
    {"/strongroom.v1.Cluster/UserUnlock", &strongroom__v1__user_unlock_request__descriptor,
     service_user_unlock, GUARDED},
    {"/grpc.health.v1.Health/Check", &grpc__health__v1__health_check_request__descriptor,
     service_health, ON_ANY | OPEN},
    {"/grpc.health.v1.Health/Watch", &grpc__health__v1__health_check_request__descriptor,
     service_health_watch, ON_ANY | STREAM | OPEN},
};
#define METHOD_COUNT (sizeof(methods) / sizeof(methods[0]))

/* ---- Calls ---- */

const struct service_method *service_method_of(const char *path)
{
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        if (strcmp(methods[i].path, path) == 0) {
            return &methods[i];
        }
    }
    return NULL;
}

static bool is_service(const char *name, size_t size)
{
    for (size_t i = 0; i < METHOD_COUNT; i++) {
        const char *known = methods[i].path + 1;
        if (strncmp(known, name, size) == 0 && known[size] == '/') {
            return true;
        }
    }
    return false;
}

/* With the texts of grpc-go, since clients may compare them. */
static void fail_unknown(struct sr_call *call)
{
    char text[512];
    const char *name = call->path[0] == '/' ? call->path + 1 : call->path;
    const char *slash = strrchr(name, '/');
    if (slash == NULL) {
        snprintf(text, sizeof(text), "malformed method name: \"%s\"", call->path);
    } else if (is_service(name, (size_t)(slash - name))) {
        snprintf(text, sizeof(text), "unknown method %s for service %.*s", slash + 1,
                 (int)(slash - name), name);
    } else {
        snprintf(text, sizeof(text), "unknown service %.*s", (int)(slash - name), name);
    }
    sr_call_fail(call, SR_GRPC_UNIMPLEMENTED, text);
}

static void fail_unmarshalling(struct sr_call *call, const struct sr_err *err)
{
    char text[SR_ERR_TEXT_MAX + 64];
    snprintf(text, sizeof(text), "grpc: error unmarshalling request: %s", err->text);
    sr_call_fail(call, SR_GRPC_INTERNAL, text);
}

static void make_call(struct sr_service *service, struct sr_call *call)
{
    const struct service_method *method = service_method_of(call->path);
    if (method == NULL) {
        fail_unknown(call);
        return;
    }
    struct sr_err err = {0};
    call->on_fail = service_audit_on_fail;
    call->on_fail_arg = service;
    service_access_catch_up(service);
    ProtobufCMessage *message = sr_message_unpack(method->request, &service->arena,
                                                  call->message.data, call->message.size, &err);
    enum sr_api_error error =
        message == NULL ? SR_API_NONE : service_refusal(service, call, method, message);
    if (message == NULL) {
        fail_unmarshalling(call, &err);
    } else if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if ((error = service_access_refusal(service, call, method, message)) != SR_API_NONE) {
        service_change_refuse(service, call, error);
    } else if (service_audit_admits(service, call, message, method->also)) {
        method->run(service, call, message);
    }
    sr_arena_reset(&service->arena);
}

ProtobufCMessage *service_unpack_again(struct sr_service *service, const struct sr_call *call)
{
    return sr_message_unpack(service_method_of(call->path)->request, &service->arena,
                             call->message.data, call->message.size, NULL);
}

static bool is_stream(void *arg, const char *path)
{
    (void)arg;
    const struct service_method *method = service_method_of(path);
    return method != NULL && (method->also & STREAM) != 0;
}

static bool on_message(void *arg, struct sr_call *call)
{
    struct sr_service *service = arg;
    struct service_stream *stream = call->stream;
    if (stream == NULL || stream->kind->message == NULL) {
        return true; /* it needs only the first one, as a unary call does */
    }
    struct sr_err err = {0};
    ProtobufCMessage *message =
        sr_message_unpack(service_method_of(call->path)->request, &service->arena,
                          call->message.data, call->message.size, &err);
    bool taken = true;
    if (message == NULL) {
        service_stream_cancel(service, stream);
        fail_unmarshalling(call, &err);
    } else {
        taken = stream->kind->message(service, stream, message);
    }
    sr_arena_reset(&service->arena);
    return taken;
}

static void on_half_close(void *arg, struct sr_call *call)
{
    struct service_stream *stream = call->stream;
    if (stream != NULL && stream->kind->half_close != NULL) {
        stream->kind->half_close(arg, stream);
    }
}

static void on_kick(void *arg)
{
    service_streams_turn(arg);
    service_watches_unblock(arg);
}

static void on_drain(void *arg)
{
    struct sr_service *service = arg;
    service->is_draining = true;
    service_audit_tick(service, UINT64_MAX);
    service_streams_fail_all(service, SR_API_STOPPED);
}

static void on_call(void *arg, struct sr_call *call)
{
    struct sr_service *service = arg;
    service->tries = 0;
    service_follow_reloads(service);
    make_call(service, call);
}

void service_call_refused(struct sr_service *service, struct service_pending *pending)
{
    struct sr_call *call = pending->call;
    unsigned tries = pending->change.tries;
    service_pending_drop(service, pending);
    service->is_current = true;
    service_call_again(service, call, tries);
    service->is_current = false;
}

void service_call_again(struct sr_service *service, struct sr_call *call, unsigned tries)
{
    service->tries = tries;
    make_call(service, call);
}

void service_call_cancel(struct sr_service *service, struct sr_call *call)
{
    if (call->stream != NULL) {
        service_stream_cancel(service, call->stream);
    }
    if (call->state != NULL) {
        service_pending_drop(service, call->state);
    }
}

static void on_cancel(void *arg, struct sr_call *call)
{
    service_call_cancel(arg, call);
}

static bool on_page(void *arg, struct sr_rpc_page *page)
{
    const struct sr_service *service = arg;
    return service->context->page != NULL && service->context->page(service->context->arg, page);
}

/* ---- Life ---- */

struct sr_service *sr_service_new(const struct sr_service_context *context, uint64_t origin,
                                  struct sr_mailbox *mailbox)
{
    struct sr_service *service = sr_zalloc(sizeof(*service));
    service->context = context;
    service->origin = origin;
    service->mailbox = mailbox;
    sr_arena_init(&service->arena, (size_t)SR_UNPACK_BYTES_MAX);
    service->token_secret = sr_secret_alloc(SR_TOKEN_SECRET_BYTES);
    sr_random_bytes(service->token_secret, SR_TOKEN_SECRET_BYTES);
    service->access = sr_access_new();
    sr_random_bytes(&service->own_origin, sizeof(service->own_origin));
    service_login_init(service);
    service_audit_init(service);
    service->sealer = sr_subject_sealer_new(context->store);
    service_header_init(service);
    service_pending_init(service);
    sr_list_init(&service->streams);
    sr_list_init(&service->turns);
    sr_list_init(&service->jobs);
    sr_list_init(&service->errands);
    sr_list_init(&service->ready_errands);
    service_watches_init(service);
    return service;
}

void sr_service_free(struct sr_service *service)
{
    if (service == NULL) {
        return;
    }
    service_errands_close(service);
    service_jobs_reap(service, true);
    service_pending_close(service);
    service_watches_close(service);
    sr_subject_sealer_free(service->sealer);
    service_login_close(service);
    service_audit_close(service);
    sr_access_free(service->access);
    sr_secret_free(service->token_secret, SR_TOKEN_SECRET_BYTES);
    sr_arena_close(&service->arena);
    sr_buf_close(&service->reply);
    sr_free(service);
}

struct sr_rpc_handler sr_service_handler(struct sr_service *service)
{
    return (struct sr_rpc_handler){.on_call = on_call,
                                   .is_stream = is_stream,
                                   .on_message = on_message,
                                   .on_half_close = on_half_close,
                                   .on_drain = on_drain,
                                   .on_cancel = on_cancel,
                                   .on_page = on_page,
                                   .on_mail = service_on_mail,
                                   .on_kick = on_kick,
                                   .on_tick = service_on_tick,
                                   .arg = service};
}
