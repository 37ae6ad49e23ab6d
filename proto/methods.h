/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares every method of the client API, once (decision 0235).
 *
 * The server, the JSON gateway, the audit filter, the command, and the libraries must agree on the
 * path and the messages of each method. Protobuf does not detect a disagreement, because almost any
 * message can be parsed as any other. So all of them read this table, and name a method by its ID.
 *
 * The table does not state who may call a method. That is next to its handler (struct api_method in
 * node/api/core/core.h). CONTRIBUTING.md describes how to add a method.
 */
#ifndef SR_PROTO_METHODS_H
#define SR_PROTO_METHODS_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "base/check.h"

/* When a call creates an audit entry, provided that the audit log is enabled. In every class, a
 * rejected call also creates one (node/api/audit/denials.c). */
enum sr_method_audit {
    /* Every call. The handler runs only after the entry is committed. */
    SR_AUDITED_ALWAYS,
    /* Every call, but the handler does not wait for the entry, so it works without a quorum. */
    SR_AUDITED_ASYNC,
    /* A call whose request reads a key under audit.read_prefixes. The handler runs only after the
     * entry is committed. The keys are in the fields `key` and `range_end`, and the pipeline also
     * requires the permission to read them. A request without the first field may read any key, so
     * its handler must check the permission itself. */
    SR_AUDITED_BY_KEYS,
    /* The same calls, but the first request does not determine the keys, as in a watch or an index
     * lookup. So the handler must propose the entry itself. */
    SR_AUDITED_BY_HANDLER,
    /* The method changes something, and the code that makes the change records it. Usually that is
     * apply, which names the entry after the command. Give the method that same name. */
    SR_AUDITED_AS_CHANGE,
    /* A successful call creates no entry with the name of this method. */
    SR_AUDITED_IF_REJECTED,
};

/* X(ID, gRPC path,
 *   request type, response type,
 *   path in the JSON gateway or NULL, operation name in the audit log, audit class)
 *
 * A type is written as its package and its name in protobuf-c: V1(hold_request) stands for
 * strongroom.v1.HoldRequest. methods.c defines the packages.
 *
 * Paths are searched in this order, so the busiest methods come first. The numbers of the IDs are
 * neither stored nor sent, so a row can be inserted anywhere. */
/* clang-format off */
#define SR_METHODS(X)                                                                              \
    X(KV_RANGE, "/etcdserverpb.KV/Range",                                                          \
      ETCD(range_request), ETCD(range_response),                                                   \
      "/kv/range", "range", BY_KEYS)                                                               \
    X(KV_PUT, "/etcdserverpb.KV/Put",                                                              \
      ETCD(put_request), ETCD(put_response),                                                       \
      "/kv/put", "put", AS_CHANGE)                                                                 \
    X(KV_TXN, "/etcdserverpb.KV/Txn",                                                              \
      ETCD(txn_request), ETCD(txn_response),                                                       \
      "/kv/txn", "txn", BY_KEYS)                                                                   \
    X(KV_DELETE_RANGE, "/etcdserverpb.KV/DeleteRange",                                             \
      ETCD(delete_range_request), ETCD(delete_range_response),                                     \
      "/kv/deleterange", "delete_range", AS_CHANGE)                                                \
    X(KV_COMPACT, "/etcdserverpb.KV/Compact",                                                      \
      ETCD(compaction_request), ETCD(compaction_response),                                         \
      "/kv/compaction", "compaction", AS_CHANGE)                                                   \
    X(KV_RANGE_STREAM, "/etcdserverpb.KV/RangeStream",                                             \
      ETCD(range_request), ETCD(range_stream_response),                                            \
      NULL, "range_stream", BY_KEYS)                                                               \
                                                                                                   \
    X(LEASE_KEEP_ALIVE, "/etcdserverpb.Lease/LeaseKeepAlive",                                      \
      ETCD(lease_keep_alive_request), ETCD(lease_keep_alive_response),                             \
      "/lease/keepalive", "lease.keep_alive", IF_REJECTED)                                         \
    X(LEASE_GRANT, "/etcdserverpb.Lease/LeaseGrant",                                               \
      ETCD(lease_grant_request), ETCD(lease_grant_response),                                       \
      "/lease/grant", "lease.grant", AS_CHANGE)                                                    \
    X(LEASE_REVOKE, "/etcdserverpb.Lease/LeaseRevoke",                                             \
      ETCD(lease_revoke_request), ETCD(lease_revoke_response),                                     \
      "/lease/revoke", "lease.revoke", AS_CHANGE)                                                  \
    X(LEASE_TIME_TO_LIVE, "/etcdserverpb.Lease/LeaseTimeToLive",                                   \
      ETCD(lease_time_to_live_request), ETCD(lease_time_to_live_response),                         \
      "/lease/timetolive", "lease.lease_time_to_live", BY_KEYS)                                    \
    X(LEASE_LEASES, "/etcdserverpb.Lease/LeaseLeases",                                             \
      ETCD(lease_leases_request), ETCD(lease_leases_response),                                     \
      "/lease/leases", "lease.lease_leases", IF_REJECTED)                                          \
                                                                                                   \
    X(WATCH, "/etcdserverpb.Watch/Watch",                                                          \
      ETCD(watch_request), ETCD(watch_response),                                                   \
      "/watch", "watch", BY_HANDLER)                                                               \
                                                                                                   \
    X(AUTH_AUTHENTICATE, "/etcdserverpb.Auth/Authenticate",                                        \
      ETCD(authenticate_request), ETCD(authenticate_response),                                     \
      "/auth/authenticate", "auth.login", AS_CHANGE)                                               \
    X(AUTH_ENABLE, "/etcdserverpb.Auth/AuthEnable",                                                \
      ETCD(auth_enable_request), ETCD(auth_enable_response),                                       \
      "/auth/enable", "auth.enable", AS_CHANGE)                                                    \
    X(AUTH_DISABLE, "/etcdserverpb.Auth/AuthDisable",                                              \
      ETCD(auth_disable_request), ETCD(auth_disable_response),                                     \
      "/auth/disable", "auth.disable", AS_CHANGE)                                                  \
    X(AUTH_STATUS, "/etcdserverpb.Auth/AuthStatus",                                                \
      ETCD(auth_status_request), ETCD(auth_status_response),                                       \
      "/auth/status", "auth.auth_status", IF_REJECTED)                                             \
    X(AUTH_USER_ADD, "/etcdserverpb.Auth/UserAdd",                                                 \
      ETCD(auth_user_add_request), ETCD(auth_user_add_response),                                   \
      "/auth/user/add", "auth.user_add", AS_CHANGE)                                                \
    X(AUTH_USER_GET, "/etcdserverpb.Auth/UserGet",                                                 \
      ETCD(auth_user_get_request), ETCD(auth_user_get_response),                                   \
      "/auth/user/get", "auth.user_get", IF_REJECTED)                                              \
    X(AUTH_USER_LIST, "/etcdserverpb.Auth/UserList",                                               \
      ETCD(auth_user_list_request), ETCD(auth_user_list_response),                                 \
      "/auth/user/list", "auth.user_list", IF_REJECTED)                                            \
    X(AUTH_USER_DELETE, "/etcdserverpb.Auth/UserDelete",                                           \
      ETCD(auth_user_delete_request), ETCD(auth_user_delete_response),                             \
      "/auth/user/delete", "auth.user_delete", AS_CHANGE)                                          \
    X(AUTH_USER_CHANGE_PASSWORD, "/etcdserverpb.Auth/UserChangePassword",                          \
      ETCD(auth_user_change_password_request), ETCD(auth_user_change_password_response),           \
      "/auth/user/changepw", "auth.user_password", AS_CHANGE)                                      \
    X(AUTH_USER_GRANT_ROLE, "/etcdserverpb.Auth/UserGrantRole",                                    \
      ETCD(auth_user_grant_role_request), ETCD(auth_user_grant_role_response),                     \
      "/auth/user/grant", "auth.user_grant", AS_CHANGE)                                            \
    X(AUTH_USER_REVOKE_ROLE, "/etcdserverpb.Auth/UserRevokeRole",                                  \
      ETCD(auth_user_revoke_role_request), ETCD(auth_user_revoke_role_response),                   \
      "/auth/user/revoke", "auth.user_revoke", AS_CHANGE)                                          \
    X(AUTH_ROLE_ADD, "/etcdserverpb.Auth/RoleAdd",                                                 \
      ETCD(auth_role_add_request), ETCD(auth_role_add_response),                                   \
      "/auth/role/add", "auth.role_add", AS_CHANGE)                                                \
    X(AUTH_ROLE_GET, "/etcdserverpb.Auth/RoleGet",                                                 \
      ETCD(auth_role_get_request), ETCD(auth_role_get_response),                                   \
      "/auth/role/get", "auth.role_get", IF_REJECTED)                                              \
    X(AUTH_ROLE_LIST, "/etcdserverpb.Auth/RoleList",                                               \
      ETCD(auth_role_list_request), ETCD(auth_role_list_response),                                 \
      "/auth/role/list", "auth.role_list", IF_REJECTED)                                            \
    X(AUTH_ROLE_DELETE, "/etcdserverpb.Auth/RoleDelete",                                           \
      ETCD(auth_role_delete_request), ETCD(auth_role_delete_response),                             \
      "/auth/role/delete", "auth.role_delete", AS_CHANGE)                                          \
    X(AUTH_ROLE_GRANT_PERMISSION, "/etcdserverpb.Auth/RoleGrantPermission",                        \
      ETCD(auth_role_grant_permission_request), ETCD(auth_role_grant_permission_response),         \
      "/auth/role/grant", "auth.role_grant", AS_CHANGE)                                            \
    X(AUTH_ROLE_REVOKE_PERMISSION, "/etcdserverpb.Auth/RoleRevokePermission",                      \
      ETCD(auth_role_revoke_permission_request), ETCD(auth_role_revoke_permission_response),       \
      "/auth/role/revoke", "auth.role_revoke", AS_CHANGE)                                          \
                                                                                                   \
    X(AUTH_ROLE_CHANGE_RULE, "/strongroom.v1.Auth/RoleChangeRule",                                 \
      V1(role_change_rule_request), V1(role_change_rule_response),                                 \
      "/strongroom/auth/role-change-rule", "auth.role_rule", AS_CHANGE)                            \
    X(AUTH_ROLE_RULES, "/strongroom.v1.Auth/RoleRules",                                            \
      V1(role_rules_request), V1(role_rules_response),                                             \
      "/strongroom/auth/role-rules", "auth.role_rules", IF_REJECTED)                               \
    X(AUTH_USER_CLEAR_PASSWORD, "/strongroom.v1.Auth/UserClearPassword",                           \
      V1(user_clear_password_request), V1(user_clear_password_response),                           \
      "/strongroom/auth/user-clear-password", "auth.user_password", AS_CHANGE)                     \
    X(AUTH_USER_UNLOCK, "/strongroom.v1.Auth/UserUnlock",                                          \
      V1(user_unlock_request), V1(user_unlock_response),                                           \
      "/strongroom/auth/user-unlock", "auth.unlock", AS_CHANGE)                                    \
    X(AUTH_DESCRIBE_CALLER, "/strongroom.v1.Auth/DescribeCaller",                                  \
      V1(describe_caller_request), V1(describe_caller_response),                                   \
      "/strongroom/auth/describe-caller", "auth.describe_caller", IF_REJECTED)                     \
                                                                                                   \
    X(LOCK, "/v3lockpb.Lock/Lock",                                                                 \
      LOCK(lock_request), LOCK(lock_response),                                                     \
      "/lock/lock", "lock.lock", IF_REJECTED)                                                      \
    X(LOCK_UNLOCK, "/v3lockpb.Lock/Unlock",                                                        \
      LOCK(unlock_request), LOCK(unlock_response),                                                 \
      "/lock/unlock", "lock.unlock", IF_REJECTED)                                                  \
                                                                                                   \
    X(ELECTION_CAMPAIGN, "/v3electionpb.Election/Campaign",                                        \
      ELECTION(campaign_request), ELECTION(campaign_response),                                     \
      "/election/campaign", "election.campaign", IF_REJECTED)                                      \
    X(ELECTION_PROCLAIM, "/v3electionpb.Election/Proclaim",                                        \
      ELECTION(proclaim_request), ELECTION(proclaim_response),                                     \
      "/election/proclaim", "election.proclaim", IF_REJECTED)                                      \
    X(ELECTION_LEADER, "/v3electionpb.Election/Leader",                                            \
      ELECTION(leader_request), ELECTION(leader_response),                                         \
      "/election/leader", "election.leader", IF_REJECTED)                                          \
    X(ELECTION_OBSERVE, "/v3electionpb.Election/Observe",                                          \
      ELECTION(leader_request), ELECTION(leader_response),                                         \
      "/election/observe", "election.observe", IF_REJECTED)                                        \
    X(ELECTION_RESIGN, "/v3electionpb.Election/Resign",                                            \
      ELECTION(resign_request), ELECTION(resign_response),                                         \
      "/election/resign", "election.resign", IF_REJECTED)                                          \
                                                                                                   \
    X(BLOB_READ, "/strongroom.v1.Blob/Read",                                                       \
      V1(blob_read_request), V1(blob_read_response),                                               \
      "/strongroom/blob/read", "blob.read", BY_KEYS)                                               \
    X(BLOB_WRITE, "/strongroom.v1.Blob/Write",                                                     \
      V1(blob_upload_request), V1(blob_upload_response),                                           \
      "/strongroom/blob/write", "blob.write", AS_CHANGE)                                           \
    X(BLOB_CREATE, "/strongroom.v1.Blob/Create",                                                   \
      V1(blob_upload_request), V1(blob_upload_response),                                           \
      "/strongroom/blob/create", "blob.create", AS_CHANGE)                                         \
    X(BLOB_ABORT, "/strongroom.v1.Blob/Abort",                                                     \
      V1(blob_upload_request), V1(blob_upload_response),                                           \
      "/strongroom/blob/abort", "blob.abort", AS_CHANGE)                                           \
    /* A blob transfer over plain HTTP (node/rpc/transfer.h). No .proto service has this */        \
    /* method. Its request is empty, and only an upload ends with a response message. */           \
    X(BLOB_HTTP, "/strongroom.v1.Blob/Http",                                                       \
      V1(blob_upload_request), ETCD(put_response),                                                 \
      NULL, "blob.http", IF_REJECTED)                                                              \
                                                                                                   \
    X(SUBJECT_EXPORT, "/strongroom.v1.Subject/Export",                                             \
      V1(subject_export_request), V1(subject_export_response),                                     \
      "/strongroom/subject/export", "subject.export", BY_KEYS)                                     \
                                                                                                   \
    X(HISTORY_REVISION_AT, "/strongroom.v1.History/RevisionAt",                                    \
      V1(revision_at_request), V1(revision_at_response),                                           \
      "/strongroom/history/revision-at", "history.revision_at", IF_REJECTED)                       \
    X(HISTORY_LIST, "/strongroom.v1.History/List",                                                 \
      V1(history_request), V1(history_response),                                                   \
      "/strongroom/history/list", "history.list", BY_KEYS)                                         \
    X(HISTORY_EXPORT, "/strongroom.v1.History/Export",                                             \
      V1(export_request), V1(export_response),                                                     \
      "/strongroom/history/export", "history.export", BY_KEYS)                                     \
    X(HISTORY_CHANGES, "/strongroom.v1.History/Changes",                                           \
      V1(changes_request), V1(changes_response),                                                   \
      "/strongroom/history/changes", "history.changes", BY_KEYS)                                   \
                                                                                                   \
    X(INDEX_FIND, "/strongroom.v1.Index/Find",                                                     \
      V1(find_request), V1(find_response),                                                         \
      "/strongroom/index/find", "index.find", BY_HANDLER)                                          \
    X(INDEX_CREATE, "/strongroom.v1.Index/Create",                                                 \
      V1(index_create_request), V1(index_change_response),                                         \
      "/strongroom/index/create", "index.create", AS_CHANGE)                                       \
    X(INDEX_DROP, "/strongroom.v1.Index/Drop",                                                     \
      V1(index_drop_request), V1(index_change_response),                                           \
      "/strongroom/index/drop", "index.drop", AS_CHANGE)                                           \
    X(INDEX_LIST, "/strongroom.v1.Index/List",                                                     \
      V1(index_list_request), V1(index_list_response),                                             \
      "/strongroom/index/list", "index.list", IF_REJECTED)                                         \
                                                                                                   \
    X(AUDIT_STATUS, "/strongroom.v1.Audit/Status",                                                 \
      V1(audit_status_request), V1(audit_status_response),                                         \
      "/strongroom/audit/status", "audit.status", IF_REJECTED)                                     \
    X(AUDIT_READ, "/strongroom.v1.Audit/Read",                                                     \
      V1(audit_read_request), V1(audit_read_response),                                             \
      "/strongroom/audit/read", "audit.read", ALWAYS)                                              \
                                                                                                   \
    X(REVIEW_DESCRIBE_SUBJECT, "/strongroom.v1.Review/DescribeSubject",                            \
      V1(describe_subject_request), V1(describe_subject_response),                                 \
      "/strongroom/review/describe-subject", "review.describe_subject", ALWAYS)                    \
    X(REVIEW_SEARCH_AUDIT, "/strongroom.v1.Review/SearchAudit",                                    \
      V1(search_audit_request), V1(search_audit_response),                                         \
      "/strongroom/review/search-audit", "review.search_audit", ALWAYS)                            \
    X(REVIEW_COUNT_AUDIT, "/strongroom.v1.Review/CountAudit",                                      \
      V1(count_audit_request), V1(count_audit_response),                                           \
      "/strongroom/review/count-audit", "review.count_audit", ALWAYS)                              \
    X(REVIEW_LIST_PENDING, "/strongroom.v1.Review/ListPending",                                    \
      V1(list_pending_request), V1(list_pending_response),                                         \
      "/strongroom/review/list-pending", "review.list_pending", IF_REJECTED)                       \
    X(REVIEW_LIST_ACCESS, "/strongroom.v1.Review/ListAccess",                                      \
      V1(list_access_request), V1(list_access_response),                                           \
      "/strongroom/review/list-access", "review.list_access", IF_REJECTED)                         \
    X(REVIEW_DESCRIBE_ERASURE, "/strongroom.v1.Review/DescribeErasure",                            \
      V1(describe_erasure_request), V1(describe_erasure_response),                                 \
      "/strongroom/review/describe-erasure", "review.describe_erasure", ALWAYS)                    \
    X(REVIEW_REPORT, "/strongroom.v1.Review/Report",                                               \
      V1(report_request), V1(report_response),                                                     \
      "/strongroom/review/report", "review.report", ALWAYS)                                        \
                                                                                                   \
    X(ERASURE_ERASE, "/strongroom.v1.Erasure/Erase",                                               \
      V1(erase_request), V1(erase_response),                                                       \
      "/strongroom/erasure/erase", "erasure.erase", AS_CHANGE)                                     \
    X(ERASURE_CANCEL, "/strongroom.v1.Erasure/Cancel",                                             \
      V1(erase_request), V1(erase_response),                                                       \
      "/strongroom/erasure/cancel", "erasure.cancel", AS_CHANGE)                                   \
    X(ERASURE_APPROVE, "/strongroom.v1.Erasure/Approve",                                           \
      V1(erase_request), V1(erase_response),                                                       \
      "/strongroom/erasure/approve", "erasure.approve", AS_CHANGE)                                 \
    X(ERASURE_CONFIRM, "/strongroom.v1.Erasure/Confirm",                                           \
      V1(erase_request), V1(erase_response),                                                       \
      "/strongroom/erasure/confirm", "erasure.confirm", AS_CHANGE)                                 \
    X(ERASURE_RECORD_WIPE, "/strongroom.v1.Erasure/RecordWipe",                                    \
      V1(record_wipe_request), V1(record_wipe_response),                                           \
      "/strongroom/erasure/record-wipe", "erasure.wiped", AS_CHANGE)                               \
    X(ERASURE_STATUS, "/strongroom.v1.Erasure/Status",                                             \
      V1(erasure_status_request), V1(erasure_status_response),                                     \
      "/strongroom/erasure/status", "erasure.status", IF_REJECTED)                                 \
    X(ERASURE_LIST_DUE, "/strongroom.v1.Erasure/ListDue",                                          \
      V1(list_due_request), V1(list_due_response),                                                 \
      "/strongroom/erasure/list-due", "erasure.list_due", IF_REJECTED)                             \
    X(ERASURE_LIST_CLOSED, "/strongroom.v1.Erasure/ListClosed",                                    \
      V1(list_closed_request), V1(list_closed_response),                                           \
      "/strongroom/erasure/list-closed", "erasure.list_closed", IF_REJECTED)                       \
    X(ERASURE_RESOLVE, "/strongroom.v1.Erasure/Resolve",                                           \
      V1(resolve_request), V1(resolve_response),                                                   \
      "/strongroom/erasure/resolve", "erasure.resolve", IF_REJECTED)                               \
    X(ERASURE_QUERY, "/strongroom.v1.Erasure/Query",                                               \
      V1(erasure_query_request), V1(erasure_query_response),                                       \
      "/strongroom/erasure/query", "erasure.query", IF_REJECTED)                                   \
                                                                                                   \
    X(ETCD_CLUSTER_MEMBER_LIST, "/etcdserverpb.Cluster/MemberList",                                \
      ETCD(member_list_request), ETCD(member_list_response),                                       \
      "/cluster/member/list", "cluster.member_list", IF_REJECTED)                                  \
    X(ETCD_CLUSTER_MEMBER_ADD, "/etcdserverpb.Cluster/MemberAdd",                                  \
      ETCD(member_add_request), ETCD(member_add_response),                                         \
      "/cluster/member/add", "cluster.add", AS_CHANGE)                                             \
    X(ETCD_CLUSTER_MEMBER_REMOVE, "/etcdserverpb.Cluster/MemberRemove",                            \
      ETCD(member_remove_request), ETCD(member_remove_response),                                   \
      "/cluster/member/remove", "cluster.remove", AS_CHANGE)                                       \
    X(ETCD_CLUSTER_MEMBER_UPDATE, "/etcdserverpb.Cluster/MemberUpdate",                            \
      ETCD(member_update_request), ETCD(member_update_response),                                   \
      "/cluster/member/update", "cluster.update", AS_CHANGE)                                       \
    X(ETCD_CLUSTER_MEMBER_PROMOTE, "/etcdserverpb.Cluster/MemberPromote",                          \
      ETCD(member_promote_request), ETCD(member_promote_response),                                 \
      "/cluster/member/promote", "cluster.promote", AS_CHANGE)                                     \
                                                                                                   \
    X(CLUSTER_MEMBER_STATUS, "/strongroom.v1.Cluster/MemberStatus",                                \
      V1(member_status_request), V1(member_status_response),                                       \
      "/strongroom/cluster/member-status", "cluster.member_status", IF_REJECTED)                   \
    X(CLUSTER_MEMBER_ADD, "/strongroom.v1.Cluster/MemberAdd",                                      \
      V1(member_add_request), V1(member_add_response),                                             \
      "/strongroom/cluster/member-add", "cluster.add", AS_CHANGE)                                  \
    X(CLUSTER_MEMBER_REMOVE, "/strongroom.v1.Cluster/MemberRemove",                                \
      V1(member_remove_request), V1(member_remove_response),                                       \
      "/strongroom/cluster/member-remove", "cluster.remove", AS_CHANGE)                            \
    X(CLUSTER_MEMBER_UPDATE, "/strongroom.v1.Cluster/MemberUpdate",                                \
      V1(member_update_request), V1(member_update_response),                                       \
      "/strongroom/cluster/member-update", "cluster.update", AS_CHANGE)                            \
    X(CLUSTER_MEMBER_PROMOTE, "/strongroom.v1.Cluster/MemberPromote",                              \
      V1(member_promote_request), V1(member_promote_response),                                     \
      "/strongroom/cluster/member-promote", "cluster.promote", AS_CHANGE)                          \
    X(CLUSTER_SWITCHOVER, "/strongroom.v1.Cluster/Switchover",                                     \
      V1(switchover_request), V1(switchover_response),                                             \
      "/strongroom/cluster/switchover", "cluster.switchover", AS_CHANGE)                           \
    X(CLUSTER_DRAIN, "/strongroom.v1.Cluster/Drain",                                               \
      V1(drain_request), V1(drain_response),                                                       \
      "/strongroom/cluster/drain", "cluster.drain", ASYNC)                                         \
                                                                                                   \
    X(MAINTENANCE_MOVE_LEADER, "/etcdserverpb.Maintenance/MoveLeader",                             \
      ETCD(move_leader_request), ETCD(move_leader_response),                                       \
      "/maintenance/transfer-leadership", "maintenance.move_leader", ASYNC)                        \
    X(MAINTENANCE_STATUS, "/etcdserverpb.Maintenance/Status",                                      \
      ETCD(status_request), ETCD(status_response),                                                 \
      "/maintenance/status", "maintenance.status", IF_REJECTED)                                    \
    X(MAINTENANCE_ALARM, "/etcdserverpb.Maintenance/Alarm",                                        \
      ETCD(alarm_request), ETCD(alarm_response),                                                   \
      "/maintenance/alarm", "maintenance.alarm", IF_REJECTED)                                      \
    X(MAINTENANCE_HASH, "/etcdserverpb.Maintenance/Hash",                                          \
      ETCD(hash_request), ETCD(hash_response),                                                     \
      "/maintenance/hash", "maintenance.hash", ALWAYS)                                             \
    X(MAINTENANCE_HASH_KV, "/etcdserverpb.Maintenance/HashKV",                                     \
      ETCD(hash_kvrequest), ETCD(hash_kvresponse),                                                 \
      "/maintenance/hashkv", "maintenance.hash_kv", ALWAYS)                                        \
    X(MAINTENANCE_DEFRAGMENT, "/etcdserverpb.Maintenance/Defragment",                              \
      ETCD(defragment_request), ETCD(defragment_response),                                         \
      "/maintenance/defragment", "maintenance.defragment", ASYNC)                                  \
    X(MAINTENANCE_DOWNGRADE, "/etcdserverpb.Maintenance/Downgrade",                                \
      ETCD(downgrade_request), ETCD(downgrade_response),                                           \
      "/maintenance/downgrade", "maintenance.downgrade", IF_REJECTED)                              \
    X(MAINTENANCE_SNAPSHOT, "/etcdserverpb.Maintenance/Snapshot",                                  \
      ETCD(snapshot_request), ETCD(snapshot_response),                                             \
      "/maintenance/snapshot", "maintenance.snapshot", ALWAYS)                                     \
                                                                                                   \
    X(NODE_SEAL, "/strongroom.v1.Node/Seal",                                                       \
      V1(seal_request), V1(seal_response),                                                         \
      "/strongroom/node/seal", "node.seal", AS_CHANGE)                                             \
    X(NODE_RELOAD, "/strongroom.v1.Node/Reload",                                                   \
      V1(reload_request), V1(reload_response),                                                     \
      "/strongroom/node/reload", "node.reload", ASYNC)                                             \
    X(NODE_TLS_STATUS, "/strongroom.v1.Node/TlsStatus",                                            \
      V1(tls_status_request), V1(tls_status_response),                                             \
      "/strongroom/node/tls-status", "node.tls_status", IF_REJECTED)                               \
                                                                                                   \
    X(HEALTH_CHECK, "/grpc.health.v1.Health/Check",                                                \
      HEALTH(health_check_request), HEALTH(health_check_response),                                 \
      NULL, "health.check", IF_REJECTED)                                                           \
    X(HEALTH_WATCH, "/grpc.health.v1.Health/Watch",                                                \
      HEALTH(health_check_request), HEALTH(health_check_response),                                 \
      NULL, "health.watch", IF_REJECTED)                                                           \
                                                                                                   \
    X(BACKUP_STATUS, "/strongroom.v1.Backup/Status",                                               \
      V1(backup_status_request), V1(backup_status_response),                                       \
      "/strongroom/backup/status", "backup.status", IF_REJECTED)                                   \
    X(BACKUP_CREATE, "/strongroom.v1.Backup/Create",                                               \
      V1(backup_create_request), V1(backup_create_response),                                       \
      "/strongroom/backup/create", "backup.create", ALWAYS)                                        \
    X(BACKUP_REMOVE_TARGET, "/strongroom.v1.Backup/RemoveTarget",                                  \
      V1(backup_remove_target_request), V1(backup_remove_target_response),                         \
      "/strongroom/backup/remove-target", "backup.remove_target", AS_CHANGE)                       \
    X(BACKUP_WITNESSES, "/strongroom.v1.Backup/Witnesses",                                         \
      V1(backup_witnesses_request), V1(backup_witnesses_response),                                 \
      "/strongroom/backup/witnesses", "backup.witnesses", IF_REJECTED)                             \
    X(BACKUP_RECORD_MERGE, "/strongroom.v1.Backup/RecordMerge",                                    \
      V1(backup_record_merge_request), V1(policy_change_response),                                 \
      "/strongroom/backup/record-merge", "policy.merge", AS_CHANGE)                                \
    X(BACKUP_DISCARD, "/strongroom.v1.Backup/Discard",                                             \
      V1(backup_discard_request), V1(policy_change_response),                                      \
      "/strongroom/backup/discard", "policy.discard", AS_CHANGE)                                   \
                                                                                                   \
    X(ENCRYPTION_LIST, "/strongroom.v1.Encryption/List",                                           \
      V1(key_list_request), V1(key_list_response),                                                 \
      "/strongroom/encryption/list", "keys.list", IF_REJECTED)                                     \
    X(ENCRYPTION_ROTATE, "/strongroom.v1.Encryption/Rotate",                                       \
      V1(key_rotate_request), V1(key_list_response),                                               \
      "/strongroom/encryption/rotate", "keys.rotate", ALWAYS)                                      \
    X(ENCRYPTION_REWRAP, "/strongroom.v1.Encryption/Rewrap",                                       \
      V1(key_rewrap_request), V1(key_list_response),                                               \
      "/strongroom/encryption/rewrap", "keys.rewrap", ALWAYS)                                      \
                                                                                                   \
    X(FAILOVER_STATUS, "/strongroom.v1.Failover/Status",                                           \
      V1(failover_status_request), V1(failover_status_response),                                   \
      "/strongroom/failover/status", "failover.status", IF_REJECTED)                               \
    X(FAILOVER_READ_BACKUPS, "/strongroom.v1.Failover/ReadBackups",                                \
      V1(failover_read_request), V1(failover_read_response),                                       \
      "/strongroom/failover/read-backups", "failover.read_backups", IF_REJECTED)                   \
    X(FAILOVER_DETACH, "/strongroom.v1.Failover/Detach",                                           \
      V1(failover_request), V1(failover_status_response),                                          \
      "/strongroom/failover/detach", "failover.detach", IF_REJECTED)                               \
    X(FAILOVER_DECIDE, "/strongroom.v1.Failover/Decide",                                           \
      V1(failover_request), V1(failover_status_response),                                          \
      "/strongroom/failover/decide", "failover.decide", IF_REJECTED)                               \
    X(FAILOVER_PROMOTE, "/strongroom.v1.Failover/Promote",                                         \
      V1(failover_request), V1(failover_status_response),                                          \
      "/strongroom/failover/promote", "failover.promote", IF_REJECTED)                             \
    X(FAILOVER_ATTACH, "/strongroom.v1.Failover/Attach",                                           \
      V1(failover_request), V1(failover_status_response),                                          \
      "/strongroom/failover/attach", "failover.attach", IF_REJECTED)                               \
                                                                                                   \
    X(POLICY_GET, "/strongroom.v1.Policy/Get",                                                     \
      V1(policy_get_request), V1(policy_get_response),                                             \
      "/strongroom/policy/get", "policy.get", IF_REJECTED)                                         \
    X(POLICY_APPLY, "/strongroom.v1.Policy/Apply",                                                 \
      V1(policy_apply_request), V1(policy_change_response),                                        \
      "/strongroom/policy/apply", "policy.apply", AS_CHANGE)                                       \
    X(POLICY_CONFIRM, "/strongroom.v1.Policy/Confirm",                                             \
      V1(pending_action_request), V1(policy_change_response),                                      \
      "/strongroom/policy/confirm", "pending.confirm", AS_CHANGE)                                  \
    X(POLICY_CANCEL, "/strongroom.v1.Policy/Cancel",                                               \
      V1(pending_action_request), V1(policy_change_response),                                      \
      "/strongroom/policy/cancel", "pending.cancel", AS_CHANGE)                                    \
    X(POLICY_REVOKE_IDENTITY, "/strongroom.v1.Policy/RevokeIdentity",                              \
      V1(identity_request), V1(policy_change_response),                                            \
      "/strongroom/policy/revoke-identity", "policy.revoke_identity", AS_CHANGE)                   \
    X(POLICY_REINSTATE_IDENTITY, "/strongroom.v1.Policy/ReinstateIdentity",                        \
      V1(identity_request), V1(policy_change_response),                                            \
      "/strongroom/policy/reinstate-identity", "policy.reinstate_identity", AS_CHANGE)             \
    X(POLICY_DESCRIBE_ACCESS, "/strongroom.v1.Policy/DescribeAccess",                              \
      V1(describe_access_request), V1(describe_access_response),                                   \
      "/strongroom/policy/describe-access", "policy.describe_access", IF_REJECTED)                 \
    X(POLICY_OPEN_EMERGENCY_ACCESS, "/strongroom.v1.Policy/OpenEmergencyAccess",                   \
      V1(emergency_access_request), V1(policy_change_response),                                    \
      "/strongroom/policy/open-emergency-access", "policy.open_emergency", AS_CHANGE)              \
    X(POLICY_CLOSE_EMERGENCY_ACCESS, "/strongroom.v1.Policy/CloseEmergencyAccess",                 \
      V1(emergency_access_request), V1(policy_change_response),                                    \
      "/strongroom/policy/close-emergency-access", "policy.close_emergency", AS_CHANGE)            \
    X(POLICY_HOLD, "/strongroom.v1.Policy/Hold",                                                   \
      V1(hold_request), V1(policy_change_response),                                                \
      "/strongroom/policy/hold", "policy.hold", AS_CHANGE)                                         \
    X(POLICY_RELEASE_HOLD, "/strongroom.v1.Policy/ReleaseHold",                                    \
      V1(hold_request), V1(policy_change_response),                                                \
      "/strongroom/policy/release-hold", "policy.release_hold", AS_CHANGE)                         \
    X(POLICY_LIST_HOLDS, "/strongroom.v1.Policy/ListHolds",                                        \
      V1(list_holds_request), V1(list_holds_response),                                             \
      "/strongroom/policy/list-holds", "policy.list_holds", IF_REJECTED)                           \
    X(POLICY_PURGE, "/strongroom.v1.Policy/Purge",                                                 \
      V1(purge_request), V1(policy_change_response),                                               \
      "/strongroom/policy/purge", "policy.purge", AS_CHANGE)                                       \
    X(POLICY_SET_RETENTION, "/strongroom.v1.Policy/SetRetention",                                  \
      V1(set_retention_request), V1(policy_change_response),                                       \
      "/strongroom/policy/set-retention", "retention.set", AS_CHANGE)                              \
    X(POLICY_GET_RETENTION, "/strongroom.v1.Policy/GetRetention",                                  \
      V1(get_retention_request), V1(get_retention_response),                                       \
      "/strongroom/policy/get-retention", "retention.get", ALWAYS)                                 \
    X(POLICY_ADD_DICTIONARY, "/strongroom.v1.Policy/AddDictionary",                                \
      V1(add_dictionary_request), V1(policy_change_response),                                      \
      "/strongroom/policy/add-dictionary", "policy.add_dictionary", AS_CHANGE)                     \
    X(POLICY_REMOVE_DICTIONARY, "/strongroom.v1.Policy/RemoveDictionary",                          \
      V1(remove_dictionary_request), V1(policy_change_response),                                   \
      "/strongroom/policy/remove-dictionary", "policy.remove_dictionary", AS_CHANGE)
/* clang-format on */

enum sr_method_id {
#define X(id, ...) SR_METHOD_##id,
    SR_METHODS(X)
#undef X
        SR_METHOD_COUNT
};

/* One row of SR_METHODS. Everything in it is constant, so any thread may read it. */
struct sr_method {
    enum sr_method_id id;
    enum sr_method_audit audit;
    const char *path; /* in gRPC, and in the labels of metrics */
    const ProtobufCMessageDescriptor *request;
    const ProtobufCMessageDescriptor *response; /* for a stream, the type of each message */
    const char *http_path;  /* follows "/v3" in the JSON gateway; NULL: it is not served there */
    const char *audit_name; /* methods that have the same effect may share one */
};

extern const struct sr_method sr_methods[SR_METHOD_COUNT];

static inline const struct sr_method *sr_method(enum sr_method_id id)
{
    sr_check((unsigned)id < SR_METHOD_COUNT);
    return &sr_methods[id];
}

/* Returns the method with the gRPC path @path, or NULL if there is none. */
const struct sr_method *sr_method_find(const char *path);
/* Whether @id belongs to the package strongroom.v1, and not to the API that etcd also serves. */
bool sr_method_is_own(enum sr_method_id id);
/* Whether @one and @other belong to the same gRPC service. */
bool sr_method_same_service(enum sr_method_id one, enum sr_method_id other);

/* The fields `bytes key` and `bytes range_end` of a request, from which they are borrowed. */
struct sr_request_keys {
    ProtobufCBinaryData key;
    ProtobufCBinaryData range_end; /* empty: a single key */
    bool is_range;                 /* the request's type has both fields */
    bool is_read;                  /* its type has the first, and its method is audited BY_KEYS */
};

/* Returns the keys that @request names; all zero if its type has no field `key`. Authorization and
 * auditing both use this, so a read that is declared BY_KEYS cannot get one without the other. */
struct sr_request_keys sr_request_keys(const ProtobufCMessage *request);

#endif
