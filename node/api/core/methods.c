/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of methods: which function serves the path of a call, on which nodes, and for which
 * clients.
 */
#include <stdio.h>
#include <string.h>

#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/cluster/v1.h"
#include "node/api/core/internal.h"
#include "node/api/core/method.h"
#include "node/api/erasure/erasure.h"
#include "node/api/maintenance/node.h"
#include "proto/backup_service.pb-c.h"
#include "proto/election.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/strongroom.pb-c.h"
#include "proto/watch.pb-c.h"

/* The busiest come first, since api_method_of searches from the beginning. */
static const struct api_method methods[] = {
    {"/etcdserverpb.KV/Range", &etcdserverpb__range_request__descriptor, api_range, 0},
    {"/etcdserverpb.KV/Put", &etcdserverpb__put_request__descriptor, api_put, 0},
    {"/etcdserverpb.KV/Txn", &etcdserverpb__txn_request__descriptor, api_txn, 0},
    {"/etcdserverpb.Lease/LeaseKeepAlive", &etcdserverpb__lease_keep_alive_request__descriptor,
     api_lease_keep_alive, STREAM | OPEN}, /* Patroni does not log in again for it */
    {"/etcdserverpb.Lease/LeaseGrant", &etcdserverpb__lease_grant_request__descriptor,
     api_lease_grant, 0},
    {"/etcdserverpb.Lease/LeaseRevoke", &etcdserverpb__lease_revoke_request__descriptor,
     api_lease_revoke, 0},
    {"/etcdserverpb.Lease/LeaseTimeToLive", &etcdserverpb__lease_time_to_live_request__descriptor,
     api_lease_time_to_live, 0},
    {"/etcdserverpb.Lease/LeaseLeases", &etcdserverpb__lease_leases_request__descriptor,
     api_lease_leases, 0},
    {"/etcdserverpb.KV/DeleteRange", &etcdserverpb__delete_range_request__descriptor,
     api_delete_range, 0},
    {"/etcdserverpb.KV/Compact", &etcdserverpb__compaction_request__descriptor, api_compact,
     ADMIN_ONLY},
    {"/etcdserverpb.KV/RangeStream", &etcdserverpb__range_request__descriptor, api_range_stream, 0},
    {"/etcdserverpb.Watch/Watch", &etcdserverpb__watch_request__descriptor, api_watch,
     STREAM | OPEN}, /* each of its watchers is checked */
    {"/etcdserverpb.Cluster/MemberList", &etcdserverpb__member_list_request__descriptor,
     api_member_list, OPEN}, /* Patroni asks before it logs in */
    {"/etcdserverpb.Cluster/MemberAdd", &etcdserverpb__member_add_request__descriptor,
     api_member_add, ADMIN_ONLY},
    {"/etcdserverpb.Cluster/MemberRemove", &etcdserverpb__member_remove_request__descriptor,
     api_member_remove, ADMIN_ONLY},
    {"/etcdserverpb.Cluster/MemberUpdate", &etcdserverpb__member_update_request__descriptor,
     api_member_update, ADMIN_ONLY},
    {"/etcdserverpb.Cluster/MemberPromote", &etcdserverpb__member_promote_request__descriptor,
     api_member_promote, ADMIN_ONLY},
    {"/etcdserverpb.Maintenance/Status", &etcdserverpb__status_request__descriptor, api_status,
     ON_ANY},
    {"/etcdserverpb.Maintenance/Alarm", &etcdserverpb__alarm_request__descriptor, api_alarm,
     ON_QUARANTINED | ADMIN_ONLY},
    {"/etcdserverpb.Maintenance/MoveLeader", &etcdserverpb__move_leader_request__descriptor,
     api_move_leader, ADMIN_ONLY | AUDITED_ASYNC},
    {"/etcdserverpb.Maintenance/Hash", &etcdserverpb__hash_request__descriptor, api_hash,
     ON_QUARANTINED | ADMIN_ONLY | AUDITED},
    {"/etcdserverpb.Maintenance/HashKV", &etcdserverpb__hash_kvrequest__descriptor, api_hash_kv,
     ON_QUARANTINED | ADMIN_ONLY | AUDITED},
    {"/etcdserverpb.Maintenance/Defragment", &etcdserverpb__defragment_request__descriptor,
     api_defragment, ON_QUARANTINED | ADMIN_ONLY | AUDITED_ASYNC},
    {"/etcdserverpb.Maintenance/Downgrade", &etcdserverpb__downgrade_request__descriptor,
     api_downgrade, ADMIN_ONLY},
    {"/etcdserverpb.Maintenance/Snapshot", &etcdserverpb__snapshot_request__descriptor,
     api_etcd_snapshot, ON_LEARNER | ADMIN_ONLY | STREAM | AUDITED},
    {"/v3lockpb.Lock/Lock", &v3lockpb__lock_request__descriptor, api_lock, 0},
    {"/v3lockpb.Lock/Unlock", &v3lockpb__unlock_request__descriptor, api_unlock, 0},
    {"/v3electionpb.Election/Campaign", &v3electionpb__campaign_request__descriptor, api_campaign,
     0},
    {"/v3electionpb.Election/Proclaim", &v3electionpb__proclaim_request__descriptor, api_proclaim,
     0},
    {"/v3electionpb.Election/Leader", &v3electionpb__leader_request__descriptor, api_leader, 0},
    {"/v3electionpb.Election/Observe", &v3electionpb__leader_request__descriptor, api_observe, 0},
    {"/v3electionpb.Election/Resign", &v3electionpb__resign_request__descriptor, api_resign, 0},
    {"/etcdserverpb.Auth/Authenticate", &etcdserverpb__authenticate_request__descriptor,
     api_authenticate, OPEN},
    {"/etcdserverpb.Auth/AuthEnable", &etcdserverpb__auth_enable_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/AuthDisable", &etcdserverpb__auth_disable_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/AuthStatus", &etcdserverpb__auth_status_request__descriptor,
     api_auth_status, OPEN},
    {"/etcdserverpb.Auth/UserAdd", &etcdserverpb__auth_user_add_request__descriptor,
     api_user_password, ROOT},
    {"/etcdserverpb.Auth/UserGet", &etcdserverpb__auth_user_get_request__descriptor, api_user_get,
     0},
    {"/etcdserverpb.Auth/UserList", &etcdserverpb__auth_user_list_request__descriptor,
     api_user_list, ROOT},
    {"/etcdserverpb.Auth/UserDelete", &etcdserverpb__auth_user_delete_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/UserChangePassword",
     &etcdserverpb__auth_user_change_password_request__descriptor, api_user_password, ROOT},
    {"/etcdserverpb.Auth/UserGrantRole", &etcdserverpb__auth_user_grant_role_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/UserRevokeRole", &etcdserverpb__auth_user_revoke_role_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleAdd", &etcdserverpb__auth_role_add_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleGet", &etcdserverpb__auth_role_get_request__descriptor, api_role_get,
     0},
    {"/etcdserverpb.Auth/RoleList", &etcdserverpb__auth_role_list_request__descriptor,
     api_role_list, ROOT},
    {"/etcdserverpb.Auth/RoleDelete", &etcdserverpb__auth_role_delete_request__descriptor,
     api_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleGrantPermission",
     &etcdserverpb__auth_role_grant_permission_request__descriptor, api_auth_change, ROOT},
    {"/etcdserverpb.Auth/RoleRevokePermission",
     &etcdserverpb__auth_role_revoke_permission_request__descriptor, api_auth_change, ROOT},
    {"/strongroom.v1.Node/Seal", &strongroom__v1__seal_request__descriptor, api_seal, OPEN},
    {"/strongroom.v1.Node/Reload", &strongroom__v1__reload_request__descriptor, api_reload,
     ON_ANY | ADMIN_ONLY | AUDITED_ASYNC},
    {"/strongroom.v1.Node/TlsStatus", &strongroom__v1__tls_status_request__descriptor,
     api_tls_status, ON_ANY | ADMIN_ONLY},
    {"/strongroom.v1.Audit/Status", &strongroom__v1__audit_status_request__descriptor,
     api_audit_status, ON_ANY | ADMIN_ONLY},
    {"/strongroom.v1.Audit/Read", &strongroom__v1__audit_read_request__descriptor, api_audit_read,
     ON_ANY | ADMIN_ONLY | AUDITED},
    {"/strongroom.v1.Audit/ApplyPolicy", &strongroom__v1__audit_apply_policy_request__descriptor,
     api_audit_apply_policy, ADMIN_ONLY},
    {"/strongroom.v1.Cluster/MemberStatus", &strongroom__v1__member_status_request__descriptor,
     api_member_status, ON_ANY},
    {"/strongroom.v1.Cluster/MemberAdd", &strongroom__v1__member_add_request__descriptor,
     api_v1_member_add, ADMIN_ONLY},
    {"/strongroom.v1.Cluster/MemberRemove", &strongroom__v1__member_remove_request__descriptor,
     api_v1_member_remove, ADMIN_ONLY},
    {"/strongroom.v1.Cluster/MemberUpdate", &strongroom__v1__member_update_request__descriptor,
     api_v1_member_update, ADMIN_ONLY},
    {"/strongroom.v1.Cluster/MemberPromote", &strongroom__v1__member_promote_request__descriptor,
     api_v1_member_promote, ADMIN_ONLY},
    {"/strongroom.v1.Cluster/Drain", &strongroom__v1__drain_request__descriptor, api_drain,
     ON_ANY | ADMIN_ONLY | AUDITED_ASYNC},
    {"/strongroom.v1.Encryption/List", &strongroom__v1__key_list_request__descriptor, api_key_list,
     ON_ANY | ADMIN_ONLY},
    {"/strongroom.v1.Encryption/Rotate", &strongroom__v1__key_rotate_request__descriptor,
     api_key_rotate, ON_LEARNER | ADMIN_ONLY | AUDITED},
    {"/strongroom.v1.Encryption/Rewrap", &strongroom__v1__key_rewrap_request__descriptor,
     api_key_rewrap, ON_ANY | ADMIN_ONLY | AUDITED},
    {"/strongroom.v1.Backup/Status", &strongroom__v1__backup_status_request__descriptor,
     api_backup_status, ON_ANY},
    {"/strongroom.v1.Backup/Create", &strongroom__v1__backup_create_request__descriptor,
     api_backup_create, ADMIN_ONLY | AUDITED},
    {"/strongroom.v1.Backup/RemoveTarget",
     &strongroom__v1__backup_remove_target_request__descriptor, api_backup_remove_target,
     ADMIN_ONLY},
    {"/strongroom.v1.Erasure/Erase", &strongroom__v1__erase_request__descriptor, api_erase,
     ADMIN_ONLY},
    {"/strongroom.v1.Erasure/Cancel", &strongroom__v1__erase_request__descriptor,
     api_erasure_cancel, ADMIN_ONLY},
    {"/strongroom.v1.Erasure/Confirm", &strongroom__v1__erase_request__descriptor,
     api_erasure_confirm, ADMIN_ONLY},
    {"/strongroom.v1.Erasure/Status", &strongroom__v1__erasure_status_request__descriptor,
     api_erasure_status, ADMIN_ONLY},
    {"/strongroom.v1.Auth/UserUnlock", &strongroom__v1__user_unlock_request__descriptor,
     api_user_unlock, ADMIN_ONLY},
    {"/grpc.health.v1.Health/Check", &grpc__health__v1__health_check_request__descriptor,
     api_health, ON_ANY | OPEN},
    {"/grpc.health.v1.Health/Watch", &grpc__health__v1__health_check_request__descriptor,
     api_health_watch, ON_ANY | STREAM | OPEN},
};
#define METHOD_COUNT (sizeof(methods) / sizeof(methods[0]))
_Static_assert(METHOD_COUNT < SR_RPC_METHODS_MAX, "each method needs a slot for its metrics");

const struct api_method *api_method_of(const char *path)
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
void api_fail_unknown(struct sr_call *call)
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
