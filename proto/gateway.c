/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps the JSON gateway's HTTP paths to gRPC methods and their messages.
 */
#include "proto/gateway.h"

#include <string.h>

#include "proto/audit.pb-c.h"
#include "proto/auth.pb-c.h"
#include "proto/backup_service.pb-c.h"
#include "proto/blob.pb-c.h"
#include "proto/election.pb-c.h"
#include "proto/encryption.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "proto/history.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/policy.pb-c.h"
#include "proto/promotion.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/strongroom.pb-c.h"
#include "proto/watch.pb-c.h"

/* A method of the package strongroom.v1. */
#define OWN(http_path, path, request, response)                                                    \
    {                                                                                              \
        "/strongroom/" http_path, "/strongroom.v1." path,                                          \
            &strongroom__v1__##request##_request__descriptor,                                      \
            &strongroom__v1__##response##_response__descriptor                                     \
    }

/* Searched linearly, so the busiest come first. As in etcd, three lease methods have two paths. */
static const struct sr_gateway_method methods[] = {
    {"/kv/range", "/etcdserverpb.KV/Range", &etcdserverpb__range_request__descriptor,
     &etcdserverpb__range_response__descriptor},
    {"/kv/put", "/etcdserverpb.KV/Put", &etcdserverpb__put_request__descriptor,
     &etcdserverpb__put_response__descriptor},
    {"/kv/txn", "/etcdserverpb.KV/Txn", &etcdserverpb__txn_request__descriptor,
     &etcdserverpb__txn_response__descriptor},
    {"/kv/deleterange", "/etcdserverpb.KV/DeleteRange",
     &etcdserverpb__delete_range_request__descriptor,
     &etcdserverpb__delete_range_response__descriptor},
    {"/kv/compaction", "/etcdserverpb.KV/Compact", &etcdserverpb__compaction_request__descriptor,
     &etcdserverpb__compaction_response__descriptor},
    {"/watch", "/etcdserverpb.Watch/Watch", &etcdserverpb__watch_request__descriptor,
     &etcdserverpb__watch_response__descriptor},
    {"/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive",
     &etcdserverpb__lease_keep_alive_request__descriptor,
     &etcdserverpb__lease_keep_alive_response__descriptor},
    {"/lease/grant", "/etcdserverpb.Lease/LeaseGrant",
     &etcdserverpb__lease_grant_request__descriptor,
     &etcdserverpb__lease_grant_response__descriptor},
    {"/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke",
     &etcdserverpb__lease_revoke_request__descriptor,
     &etcdserverpb__lease_revoke_response__descriptor},
    {"/kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke",
     &etcdserverpb__lease_revoke_request__descriptor,
     &etcdserverpb__lease_revoke_response__descriptor},
    {"/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive",
     &etcdserverpb__lease_time_to_live_request__descriptor,
     &etcdserverpb__lease_time_to_live_response__descriptor},
    {"/kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive",
     &etcdserverpb__lease_time_to_live_request__descriptor,
     &etcdserverpb__lease_time_to_live_response__descriptor},
    {"/lease/leases", "/etcdserverpb.Lease/LeaseLeases",
     &etcdserverpb__lease_leases_request__descriptor,
     &etcdserverpb__lease_leases_response__descriptor},
    {"/kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases",
     &etcdserverpb__lease_leases_request__descriptor,
     &etcdserverpb__lease_leases_response__descriptor},
    {"/auth/authenticate", "/etcdserverpb.Auth/Authenticate",
     &etcdserverpb__authenticate_request__descriptor,
     &etcdserverpb__authenticate_response__descriptor},
    {"/auth/status", "/etcdserverpb.Auth/AuthStatus",
     &etcdserverpb__auth_status_request__descriptor,
     &etcdserverpb__auth_status_response__descriptor},
    {"/auth/enable", "/etcdserverpb.Auth/AuthEnable",
     &etcdserverpb__auth_enable_request__descriptor,
     &etcdserverpb__auth_enable_response__descriptor},
    {"/auth/disable", "/etcdserverpb.Auth/AuthDisable",
     &etcdserverpb__auth_disable_request__descriptor,
     &etcdserverpb__auth_disable_response__descriptor},
    {"/auth/user/add", "/etcdserverpb.Auth/UserAdd",
     &etcdserverpb__auth_user_add_request__descriptor,
     &etcdserverpb__auth_user_add_response__descriptor},
    {"/auth/user/get", "/etcdserverpb.Auth/UserGet",
     &etcdserverpb__auth_user_get_request__descriptor,
     &etcdserverpb__auth_user_get_response__descriptor},
    {"/auth/user/list", "/etcdserverpb.Auth/UserList",
     &etcdserverpb__auth_user_list_request__descriptor,
     &etcdserverpb__auth_user_list_response__descriptor},
    {"/auth/user/delete", "/etcdserverpb.Auth/UserDelete",
     &etcdserverpb__auth_user_delete_request__descriptor,
     &etcdserverpb__auth_user_delete_response__descriptor},
    {"/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword",
     &etcdserverpb__auth_user_change_password_request__descriptor,
     &etcdserverpb__auth_user_change_password_response__descriptor},
    {"/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole",
     &etcdserverpb__auth_user_grant_role_request__descriptor,
     &etcdserverpb__auth_user_grant_role_response__descriptor},
    {"/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole",
     &etcdserverpb__auth_user_revoke_role_request__descriptor,
     &etcdserverpb__auth_user_revoke_role_response__descriptor},
    {"/auth/role/add", "/etcdserverpb.Auth/RoleAdd",
     &etcdserverpb__auth_role_add_request__descriptor,
     &etcdserverpb__auth_role_add_response__descriptor},
    {"/auth/role/get", "/etcdserverpb.Auth/RoleGet",
     &etcdserverpb__auth_role_get_request__descriptor,
     &etcdserverpb__auth_role_get_response__descriptor},
    {"/auth/role/list", "/etcdserverpb.Auth/RoleList",
     &etcdserverpb__auth_role_list_request__descriptor,
     &etcdserverpb__auth_role_list_response__descriptor},
    {"/auth/role/delete", "/etcdserverpb.Auth/RoleDelete",
     &etcdserverpb__auth_role_delete_request__descriptor,
     &etcdserverpb__auth_role_delete_response__descriptor},
    {"/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission",
     &etcdserverpb__auth_role_grant_permission_request__descriptor,
     &etcdserverpb__auth_role_grant_permission_response__descriptor},
    {"/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission",
     &etcdserverpb__auth_role_revoke_permission_request__descriptor,
     &etcdserverpb__auth_role_revoke_permission_response__descriptor},
    {"/cluster/member/list", "/etcdserverpb.Cluster/MemberList",
     &etcdserverpb__member_list_request__descriptor,
     &etcdserverpb__member_list_response__descriptor},
    {"/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd",
     &etcdserverpb__member_add_request__descriptor, &etcdserverpb__member_add_response__descriptor},
    {"/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove",
     &etcdserverpb__member_remove_request__descriptor,
     &etcdserverpb__member_remove_response__descriptor},
    {"/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate",
     &etcdserverpb__member_update_request__descriptor,
     &etcdserverpb__member_update_response__descriptor},
    {"/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote",
     &etcdserverpb__member_promote_request__descriptor,
     &etcdserverpb__member_promote_response__descriptor},
    {"/maintenance/status", "/etcdserverpb.Maintenance/Status",
     &etcdserverpb__status_request__descriptor, &etcdserverpb__status_response__descriptor},
    {"/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm",
     &etcdserverpb__alarm_request__descriptor, &etcdserverpb__alarm_response__descriptor},
    {"/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment",
     &etcdserverpb__defragment_request__descriptor, &etcdserverpb__defragment_response__descriptor},
    {"/maintenance/hash", "/etcdserverpb.Maintenance/Hash", &etcdserverpb__hash_request__descriptor,
     &etcdserverpb__hash_response__descriptor},
    {"/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV",
     &etcdserverpb__hash_kvrequest__descriptor, &etcdserverpb__hash_kvresponse__descriptor},
    {"/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot",
     &etcdserverpb__snapshot_request__descriptor, &etcdserverpb__snapshot_response__descriptor},
    {"/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader",
     &etcdserverpb__move_leader_request__descriptor,
     &etcdserverpb__move_leader_response__descriptor},
    {"/maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade",
     &etcdserverpb__downgrade_request__descriptor, &etcdserverpb__downgrade_response__descriptor},
    {"/lock/lock", "/v3lockpb.Lock/Lock", &v3lockpb__lock_request__descriptor,
     &v3lockpb__lock_response__descriptor},
    {"/lock/unlock", "/v3lockpb.Lock/Unlock", &v3lockpb__unlock_request__descriptor,
     &v3lockpb__unlock_response__descriptor},
    {"/election/campaign", "/v3electionpb.Election/Campaign",
     &v3electionpb__campaign_request__descriptor, &v3electionpb__campaign_response__descriptor},
    {"/election/proclaim", "/v3electionpb.Election/Proclaim",
     &v3electionpb__proclaim_request__descriptor, &v3electionpb__proclaim_response__descriptor},
    {"/election/leader", "/v3electionpb.Election/Leader", &v3electionpb__leader_request__descriptor,
     &v3electionpb__leader_response__descriptor},
    {"/election/observe", "/v3electionpb.Election/Observe",
     &v3electionpb__leader_request__descriptor, &v3electionpb__leader_response__descriptor},
    {"/election/resign", "/v3electionpb.Election/Resign", &v3electionpb__resign_request__descriptor,
     &v3electionpb__resign_response__descriptor},
    OWN("history/revision-at", "History/RevisionAt", revision_at, revision_at),
    OWN("history/list", "History/List", history, history),
    OWN("index/find", "Index/Find", find, find),
    OWN("index/create", "Index/Create", index_create, index_change),
    OWN("index/drop", "Index/Drop", index_drop, index_change),
    OWN("index/list", "Index/List", index_list, index_list),
    OWN("erasure/erase", "Erasure/Erase", erase, erase),
    OWN("erasure/list-due", "Erasure/ListDue", list_due, list_due),
    OWN("policy/hold", "Policy/Hold", hold, policy_change),
    OWN("policy/release-hold", "Policy/ReleaseHold", hold, policy_change),
    OWN("policy/list-holds", "Policy/ListHolds", list_holds, list_holds),
    OWN("erasure/resolve", "Erasure/Resolve", resolve, resolve),
    OWN("policy/purge", "Policy/Purge", purge, policy_change),
    OWN("erasure/cancel", "Erasure/Cancel", erase, erase),
    OWN("erasure/confirm", "Erasure/Confirm", erase, erase),
    OWN("erasure/record-wipe", "Erasure/RecordWipe", record_wipe, record_wipe),
    OWN("erasure/status", "Erasure/Status", erasure_status, erasure_status),
    OWN("erasure/query", "Erasure/Query", erasure_query, erasure_query),
    OWN("audit/status", "Audit/Status", audit_status, audit_status),
    OWN("audit/read", "Audit/Read", audit_read, audit_read),
    OWN("policy/get", "Policy/Get", policy_get, policy_get),
    OWN("policy/apply", "Policy/Apply", policy_apply, policy_change),
    OWN("policy/confirm", "Policy/Confirm", pending_action, policy_change),
    OWN("policy/cancel", "Policy/Cancel", pending_action, policy_change),
    OWN("policy/revoke-identity", "Policy/RevokeIdentity", identity, policy_change),
    OWN("policy/reinstate-identity", "Policy/ReinstateIdentity", identity, policy_change),
    OWN("policy/describe-access", "Policy/DescribeAccess", describe_access, describe_access),
    OWN("policy/open-emergency-access", "Policy/OpenEmergencyAccess", emergency_access,
        policy_change),
    OWN("policy/close-emergency-access", "Policy/CloseEmergencyAccess", emergency_access,
        policy_change),
    OWN("policy/add-dictionary", "Policy/AddDictionary", add_dictionary, policy_change),
    OWN("policy/remove-dictionary", "Policy/RemoveDictionary", remove_dictionary, policy_change),
    OWN("blob/create", "Blob/Create", blob_upload, blob_upload),
    OWN("blob/write", "Blob/Write", blob_upload, blob_upload),
    OWN("blob/abort", "Blob/Abort", blob_upload, blob_upload),
    OWN("blob/read", "Blob/Read", blob_read, blob_read),
    OWN("cluster/member-status", "Cluster/MemberStatus", member_status, member_status),
    OWN("cluster/member-add", "Cluster/MemberAdd", member_add, member_add),
    OWN("cluster/member-remove", "Cluster/MemberRemove", member_remove, member_remove),
    OWN("cluster/member-update", "Cluster/MemberUpdate", member_update, member_update),
    OWN("cluster/member-promote", "Cluster/MemberPromote", member_promote, member_promote),
    OWN("cluster/switchover", "Cluster/Switchover", switchover, switchover),
    OWN("cluster/drain", "Cluster/Drain", drain, drain),
    OWN("auth/user-unlock", "Auth/UserUnlock", user_unlock, user_unlock),
    OWN("auth/user-clear-password", "Auth/UserClearPassword", user_clear_password,
        user_clear_password),
    OWN("auth/role-change-rule", "Auth/RoleChangeRule", role_change_rule, role_change_rule),
    OWN("auth/role-rules", "Auth/RoleRules", role_rules, role_rules),
    OWN("backup/status", "Backup/Status", backup_status, backup_status),
    OWN("backup/create", "Backup/Create", backup_create, backup_create),
    OWN("backup/remove-target", "Backup/RemoveTarget", backup_remove_target, backup_remove_target),
    OWN("backup/witnesses", "Backup/Witnesses", backup_witnesses, backup_witnesses),
    OWN("backup/record-merge", "Backup/RecordMerge", backup_record_merge, policy_change),
    OWN("backup/discard", "Backup/Discard", backup_discard, policy_change),
    OWN("encryption/list", "Encryption/List", key_list, key_list),
    OWN("encryption/rotate", "Encryption/Rotate", key_rotate, key_list),
    OWN("encryption/rewrap", "Encryption/Rewrap", key_rewrap, key_list),
    OWN("failover/status", "Failover/Status", failover_status, failover_status),
    OWN("failover/read-backups", "Failover/ReadBackups", failover_read, failover_read),
    OWN("failover/detach", "Failover/Detach", failover, failover_status),
    OWN("failover/decide", "Failover/Decide", failover, failover_status),
    OWN("failover/attach", "Failover/Attach", failover, failover_status),
    OWN("failover/promote", "Failover/Promote", failover, failover_status),
    OWN("node/seal", "Node/Seal", seal, seal),
    OWN("node/reload", "Node/Reload", reload, reload),
    OWN("node/tls-status", "Node/TlsStatus", tls_status, tls_status),
};
#define METHOD_COUNT (sizeof(methods) / sizeof(methods[0]))

const struct sr_gateway_method *sr_gateway_find(struct sr_bytes http_path)
{
    static const char *const prefixes[] = {"/v3", "/v3beta"};
    for (size_t i = 0; i < 2 * METHOD_COUNT; i++) {
        const char *prefix = prefixes[i / METHOD_COUNT];
        const char *path = methods[i % METHOD_COUNT].http_path;
        size_t size = strlen(prefix);
        if (http_path.size == size + strlen(path) && memcmp(http_path.data, prefix, size) == 0 &&
            memcmp(http_path.data + size, path, http_path.size - size) == 0) {
            return &methods[i % METHOD_COUNT];
        }
    }
    return NULL;
}

const struct sr_gateway_method *sr_gateway_methods(size_t *ret_count)
{
    *ret_count = METHOD_COUNT;
    return methods;
}
