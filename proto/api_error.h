/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists every error that a client can receive, as a gRPC code and a message. Errors that exist in
 * etcd match it exactly, because clients compare them.
 */
#ifndef SR_PROTO_API_ERROR_H
#define SR_PROTO_API_ERROR_H

#include <stdbool.h>

enum sr_grpc_code {
    SR_GRPC_OK = 0,
    SR_GRPC_CANCELLED = 1,
    SR_GRPC_UNKNOWN = 2,
    SR_GRPC_INVALID_ARGUMENT = 3,
    SR_GRPC_DEADLINE_EXCEEDED = 4,
    SR_GRPC_NOT_FOUND = 5,
    SR_GRPC_ALREADY_EXISTS = 6,
    SR_GRPC_PERMISSION_DENIED = 7,
    SR_GRPC_RESOURCE_EXHAUSTED = 8,
    SR_GRPC_FAILED_PRECONDITION = 9,
    SR_GRPC_ABORTED = 10,
    SR_GRPC_OUT_OF_RANGE = 11,
    SR_GRPC_UNIMPLEMENTED = 12,
    SR_GRPC_INTERNAL = 13,
    SR_GRPC_UNAVAILABLE = 14,
    SR_GRPC_DATA_LOSS = 15,
    SR_GRPC_UNAUTHENTICATED = 16
};

/* X(name, code, text) */
#define SR_API_ERRORS(X)                                                                           \
    X(NONE, OK, "")                                                                                \
    X(KEY_NOT_PROVIDED, INVALID_ARGUMENT, "etcdserver: key is not provided")                       \
    X(KEY_NOT_FOUND, INVALID_ARGUMENT, "etcdserver: key not found")                                \
    X(VALUE_PROVIDED, INVALID_ARGUMENT, "etcdserver: value is provided")                           \
    X(LEASE_PROVIDED, INVALID_ARGUMENT, "etcdserver: lease is provided")                           \
    X(TOO_MANY_OPS, INVALID_ARGUMENT, "etcdserver: too many operations in txn request")            \
    X(DUPLICATE_KEY, INVALID_ARGUMENT, "etcdserver: duplicate key given in txn request")           \
    X(REQUEST_TOO_LARGE, INVALID_ARGUMENT, "etcdserver: request is too large")                     \
    X(INVALID_SORT, INVALID_ARGUMENT, "etcdserver: invalid sort option")                           \
    X(LEASE_NOT_FOUND, NOT_FOUND, "etcdserver: requested lease not found")                         \
    X(PERMISSION_DENIED, PERMISSION_DENIED, "etcdserver: permission denied")                       \
    X(NO_SPACE, RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")                   \
    X(COMPACTED, OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted")           \
    X(FUTURE_REVISION, OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision")   \
    X(NO_LEADER, UNAVAILABLE, "etcdserver: no leader")                                             \
    X(LEADER_CHANGED, UNAVAILABLE, "etcdserver: leader changed")                                   \
    X(STOPPED, UNAVAILABLE, "etcdserver: server stopped")                                          \
    X(TIMED_OUT, UNAVAILABLE, "etcdserver: request timed out")                                     \
    X(TIMED_OUT_LEADER, UNAVAILABLE,                                                               \
      "etcdserver: request timed out, possibly due to previous leader failure")                    \
    X(TIMED_OUT_CONNECTION, UNAVAILABLE,                                                           \
      "etcdserver: request timed out, possibly due to connection lost")                            \
    X(TIMED_OUT_APPLY, UNAVAILABLE,                                                                \
      "etcdserver: request timed out, waiting for the applied index took too long")                \
    X(DEADLINE, DEADLINE_EXCEEDED, "context deadline exceeded")                                    \
    X(TOO_MANY_REQUESTS, UNKNOWN, "etcdserver: too many requests")                                 \
    X(CORRUPT, DATA_LOSS, "etcdserver: corrupt cluster")                                           \
    X(NOT_LEADER, FAILED_PRECONDITION, "etcdserver: not leader")                                   \
    X(BAD_TRANSFEREE, FAILED_PRECONDITION, "etcdserver: bad leader transferee")                    \
    X(TRANSFER_TIMED_OUT, UNKNOWN, "etcdserver: request timed out, leader transfer took too long") \
    X(MEMBER_URLS_INVALID, INVALID_ARGUMENT, "etcdserver: given member URLs are invalid")          \
    X(MEMBER_NOT_FOUND, NOT_FOUND, "etcdserver: member not found")                                 \
    X(MEMBER_EXISTS, FAILED_PRECONDITION, "etcdserver: member ID already exist")                   \
    X(PEER_URL_EXISTS, FAILED_PRECONDITION, "etcdserver: Peer URLs already exists")                \
    X(NOT_A_LEARNER, FAILED_PRECONDITION, "etcdserver: can only promote a learner member")         \
    X(LEARNER_NOT_READY, FAILED_PRECONDITION,                                                      \
      "etcdserver: can only promote a learner member which is in sync with leader")                \
    X(TOO_MANY_LEARNERS, FAILED_PRECONDITION, "etcdserver: too many learner members in cluster")   \
    X(NOT_ENOUGH_STARTED, UNKNOWN,                                                                 \
      "etcdserver: re-configuration failed due to not enough started members")                     \
    X(UNHEALTHY, UNAVAILABLE, "etcdserver: unhealthy cluster")                                     \
    X(NOT_FOR_LEARNER, UNAVAILABLE, "etcdserver: rpc not supported for learner")                   \
    X(KEY_TOO_LONG, INVALID_ARGUMENT,                                                              \
      "strongroom: key is longer than 32768 bytes, the longest that can be stored")                \
    X(RESPONSE_TOO_LARGE, RESOURCE_EXHAUSTED,                                                      \
      "strongroom: response is larger than 256 MiB or a quarter of the node's memory: "            \
      "paginate with limit")                                                                       \
    X(TOO_EXPENSIVE, INVALID_ARGUMENT,                                                             \
      "strongroom: a write may examine about 250000 keys, delete half as many, or return 30 MiB: " \
      "nothing was written; use smaller ranges, or `strongroom del --in-batches`")                 \
    X(ENTRY_FULL, UNAVAILABLE,                                                                     \
      "strongroom: too many expensive writes at once: nothing was written; try again")             \
    X(LEASE_FULL, FAILED_PRECONDITION,                                                             \
      "strongroom: a lease has at most 50000 keys, or fewer long ones: use another lease")         \
    X(RESULT_NOT_STORED, ALREADY_EXISTS,                                                           \
      "strongroom: the request with this ID took effect, but its response was too large to "       \
      "store")                                                                                     \
    X(REQUEST_ID_REUSED, INVALID_ARGUMENT,                                                         \
      "strongroom: request ID was already used for a different request: nothing was written; use " \
      "a new ID for each write")                                                                   \
    X(MEMBERSHIP_UNKNOWN, UNAVAILABLE,                                                             \
      "strongroom: cluster membership is not initialized yet: try again")                          \
    X(MEMBERSHIP_CHANGED, ABORTED,                                                                 \
      "strongroom: cluster membership changed concurrently: check it and try again")               \
    X(MEMBER_INVALID, INVALID_ARGUMENT,                                                            \
      "strongroom: the member's name, zone, addresses or token are not valid")                     \
    X(MEMBER_NAME_EXISTS, FAILED_PRECONDITION, "strongroom: another member has this name")         \
    X(MEMBER_REMOVED, FAILED_PRECONDITION,                                                         \
      "strongroom: the ID belongs to a removed member and cannot be reused")                       \
    X(MEMBER_CLAIMED, FAILED_PRECONDITION,                                                         \
      "strongroom: another node has already joined as this member")                                \
    X(TOO_MANY_MEMBERS, FAILED_PRECONDITION, "strongroom: a cluster has at most 9 members")        \
    X(QUARANTINED, UNAVAILABLE,                                                                    \
      "strongroom: this node is quarantined because its state differs from the other members: "    \
      "rebuild it from them")                                                                      \
    X(ALARM_INVALID, INVALID_ARGUMENT, "strongroom: unknown alarm")                                \
    X(BACKUP_NO_CATALOG, UNAVAILABLE,                                                              \
      "strongroom: the backup catalog is not initialized yet: try again")                          \
    X(BACKUP_CLAIMED, ABORTED, "strongroom: another member holds the claim for this backup")       \
    X(BACKUP_CLAIM_LOST, ABORTED, "strongroom: backup claim lost to another member")               \
    X(BACKUP_CATALOG_FULL, RESOURCE_EXHAUSTED,                                                     \
      "strongroom: the backup catalog is full: prune backups or remove targets")                   \
    X(BACKUP_NOT_FOUND, NOT_FOUND, "strongroom: backup not found in the catalog")                  \
    X(BACKUP_INVALID, INVALID_ARGUMENT, "strongroom: invalid change to the backup catalog")        \
    X(OUTCOME_UNKNOWN, UNAVAILABLE,                                                                \
      "strongroom: outcome unknown: this node stopped serving before it knew whether the "         \
      "write took effect")                                                                         \
    X(STORE_FAILED, UNAVAILABLE, "strongroom: this node stopped serving after a storage failure")  \
    X(MEMBER_LEAVING, UNAVAILABLE, "strongroom: another member is still being removed: try again") \
    X(MEMBER_UNREACHABLE, FAILED_PRECONDITION,                                                     \
      "strongroom: the member is unreachable at the new address: start it there first")            \
    X(NOT_ADMINISTRATOR, PERMISSION_DENIED,                                                        \
      "strongroom: this operation requires a certificate whose identity is in "                    \
      "cluster.administrators")                                                                    \
    X(LEASE_EXISTS, FAILED_PRECONDITION, "etcdserver: lease already exists")                       \
    X(LEASE_TTL_TOO_LARGE, OUT_OF_RANGE, "etcdserver: too large lease TTL")                        \
    X(USER_EMPTY, INVALID_ARGUMENT, "etcdserver: user name is empty")                              \
    X(ROLE_EMPTY, INVALID_ARGUMENT, "etcdserver: role name is empty")                              \
    X(AUTHENTICATION_FAILED, INVALID_ARGUMENT,                                                     \
      "etcdserver: authentication failed, invalid user ID or password")                            \
    X(PERMISSION_NOT_GIVEN, INVALID_ARGUMENT, "etcdserver: permission not given")                  \
    X(INVALID_AUTH_MANAGEMENT, INVALID_ARGUMENT, "etcdserver: invalid auth management")            \
    X(AUTH_REVISION_OLD, INVALID_ARGUMENT, "etcdserver: revision of auth store is old")            \
    X(ROOT_USER_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: root user does not exist")            \
    X(ROOT_ROLE_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: root user does not have root role")   \
    X(USER_EXISTS, FAILED_PRECONDITION, "etcdserver: user name already exists")                    \
    X(USER_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: user name not found")                      \
    X(ROLE_EXISTS, FAILED_PRECONDITION, "etcdserver: role name already exists")                    \
    X(ROLE_NOT_FOUND, FAILED_PRECONDITION, "etcdserver: role name not found")                      \
    X(ROLE_NOT_GRANTED, FAILED_PRECONDITION, "etcdserver: role is not granted to the user")        \
    X(PERMISSION_NOT_GRANTED, FAILED_PRECONDITION,                                                 \
      "etcdserver: permission is not granted to the role")                                         \
    X(AUTH_NOT_ENABLED, FAILED_PRECONDITION, "etcdserver: authentication is not enabled")          \
    X(INVALID_TOKEN, UNAUTHENTICATED, "etcdserver: invalid auth token")                            \
    X(LOGINS_BUSY, UNAVAILABLE, "strongroom: too many pending password checks: try again")         \
    X(AUTH_PENDING, UNAVAILABLE,                                                                   \
      "strongroom: auth.required is set on this node, but the leader has not enabled "             \
      "authentication yet: try again")                                                             \
    X(PERMISSIONS_STALE, UNAVAILABLE,                                                              \
      "strongroom: this node's permissions are older than auth.max_staleness: use another node")   \
    X(LOG_IN_AGAIN, UNAVAILABLE,                                                                   \
      "strongroom: the auth token of this call is no longer valid: log in again")                  \
    X(READ_ERASED, ABORTED,                                                                        \
      "strongroom: an erasure changed the records during the read: read again")                    \
    X(AUTH_REQUIRED, FAILED_PRECONDITION,                                                          \
      "strongroom: authentication cannot be disabled while auth.required is set")                  \
    X(ACCESS_PENDING, FAILED_PRECONDITION,                                                         \
      "strongroom: this change widens access, so it waits for a second administrator or for the "  \
      "grace period")                                                                              \
    X(DECLARATIONS_STALE, FAILED_PRECONDITION,                                                     \
      "strongroom: users, roles, or indexes have changed since this policy was requested: apply "  \
      "it again")                                                                                  \
    X(TOO_FEW_REPLICAS, FAILED_PRECONDITION,                                                       \
      "strongroom: protected keys would have too few replicas: add a member first, or lower "      \
      "cluster.zone_failure_tolerance in the policy")                                              \
    X(HISTORY_PROTECTED, PERMISSION_DENIED,                                                        \
      "strongroom: compacting the history of protected keys needs the role compact, or a shorter " \
      "storage.history_retention in the policy")                                                   \
    X(EMERGENCY_DISABLED, FAILED_PRECONDITION,                                                     \
      "strongroom: emergency access needs authentication, the audit log, and an "                  \
      "auth.emergency_access.max_duration above 0")                                                \
    X(EMERGENCY_INVALID, INVALID_ARGUMENT,                                                         \
      "strongroom: emergency access takes a certificate without a login, a subject of at most "    \
      "1024 bytes, and at most auth.emergency_access.max_duration")                                \
    X(TOO_MANY_EMERGENCIES, RESOURCE_EXHAUSTED,                                                    \
      "strongroom: auth.emergency_access.max_per_day, or 32 for all administrators, is reached")   \
    X(EMERGENCY_NOT_OPEN, NOT_FOUND, "strongroom: subject: no emergency access to it is open")     \
    X(USERS_FULL, RESOURCE_EXHAUSTED,                                                              \
      "strongroom: users, roles, and permissions exceed 768 KiB in total")                         \
    X(USER_NAME_TOO_LONG, INVALID_ARGUMENT,                                                        \
      "strongroom: the name of a user or role is longer than 64 bytes (255 for a SPIFFE ID "       \
      "without a password)")                                                                       \
    X(HASH_INVALID, INVALID_ARGUMENT,                                                              \
      "strongroom: hashedPassword is not the base64 of a bcrypt string of cost 4 to 12")           \
    X(SUBJECT_KEY_CHANGED, UNAVAILABLE,                                                            \
      "strongroom: a subject key changed concurrently and nothing was written: try again")         \
    X(SUBJECTS_UNKNOWN, UNAVAILABLE,                                                               \
      "strongroom: key: the cluster has not applied its pattern from erasure.subjects yet; "       \
      "try again")                                                                                 \
    X(TOO_MANY_SUBJECTS, RESOURCE_EXHAUSTED,                                                       \
      "strongroom: a cluster has at most 16777216 subjects")                                       \
    X(NOT_A_SUBJECT, INVALID_ARGUMENT,                                                             \
      "strongroom: subject: does not exactly match a pattern in erasure.subjects")                 \
    X(ERASURE_REASON, INVALID_ARGUMENT, "strongroom: reason: must have 1 to 512 bytes")            \
    X(SUBJECT_PATTERN, INVALID_ARGUMENT,                                                           \
      "strongroom: erasure.subjects: a pattern overlaps another, or there are more than 16")       \
    X(ERASURE_INVALID, INVALID_ARGUMENT, "strongroom: invalid change to the erasure state")        \
    X(SUBJECT_HIDDEN, FAILED_PRECONDITION, "strongroom: key: its subject is being erased")         \
    X(SUBJECT_NOT_HIDDEN, FAILED_PRECONDITION,                                                     \
      "strongroom: subject: it has no erasure in its grace period")                                \
    X(SUBJECT_TOO_LARGE, FAILED_PRECONDITION,                                                      \
      "strongroom: subject: its records exceed about 30 MiB or 80000 keys: delete some, "          \
      "then erase it")                                                                             \
    X(TOO_MANY_HIDDEN, RESOURCE_EXHAUSTED,                                                         \
      "strongroom: too many erasures are in their grace period: confirm or cancel some")           \
    X(SECOND_APPROVER, PERMISSION_DENIED,                                                          \
      "strongroom: the action must be confirmed by an identity in cluster.administrators "         \
      "other than its requester")                                                                  \
    X(NOT_A_FORMER_HOLDER, NOT_FOUND, "strongroom: id: not a former key holder")                   \
    X(LOCK_KEY_CHANGED, UNAVAILABLE,                                                               \
      "strongroom: the key was written during its release and was not deleted: try again")         \
    X(STREAM_SORT, UNIMPLEMENTED, "RangeStream does not support custom sort orders")               \
    X(STREAM_FILTER, UNIMPLEMENTED, "RangeStream does not support revision filters")               \
    X(NO_DOWNGRADE, UNIMPLEMENTED,                                                                 \
      "strongroom: no downgrade preparation is needed: nodes of an older version can join "        \
      "whenever cluster.max_feature_level allows it")                                              \
    X(TOO_MANY_LEASES, RESOURCE_EXHAUSTED, "strongroom: a cluster has at most 1048576 leases")     \
    X(EXPORT_DENIED, PERMISSION_DENIED,                                                            \
      "strongroom: an etcd snapshot is unencrypted and requires the role `export`, which even "    \
      "root must be granted")                                                                      \
    X(TIME_COMPACTED, OUT_OF_RANGE, "strongroom: the history of that time has been compacted")     \
    X(ATTRIBUTION_REQUIRED, PERMISSION_DENIED,                                                     \
      "strongroom: a role requires the metadata on-behalf-of and purpose for these keys")          \
    X(REGION_NO_STANDBY, FAILED_PRECONDITION, "strongroom: the region has no standby")             \
    X(REGION_NOT_ALLOWED, FAILED_PRECONDITION, "strongroom: the region is not an allowed region")  \
    X(MEMBER_IS_STANDBY, FAILED_PRECONDITION,                                                      \
      "strongroom: only a switchover or a promotion makes a standby a voter")                      \
    X(PROMOTION_PENDING, UNAVAILABLE,                                                              \
      "strongroom: the node has not applied the promotion of its cluster yet")                     \
    X(FAILOVER_DENIED, PERMISSION_DENIED,                                                          \
      "strongroom: the certificate is not in cluster.failover_operators")                          \
    X(NOT_FROM_STANDBY, UNAVAILABLE,                                                               \
      "strongroom: a standby accepts no administrative command; call a voter")                     \
    X(SHARE_EXCEEDED, RESOURCE_EXHAUSTED, "strongroom: the identity has used up its share")        \
    X(THROTTLED, UNAVAILABLE, "strongroom: the identity is throttled for exceeding its share")     \
    X(REQUEST_CANCELED, ABORTED, "strongroom: the request was canceled, and had no effect")        \
    X(OTHER_CLUSTER, FAILED_PRECONDITION, "strongroom: the node belongs to another cluster")       \
    X(PAGE_TOKEN, INVALID_ARGUMENT, "strongroom: page_token: it is not from this request")         \
    X(COMPRESSION_INVALID, INTERNAL, "strongroom: invalid sizes of compressed values")             \
    X(POLICY_INVALID, INVALID_ARGUMENT, "strongroom: invalid change to the policy")                \
    X(POLICY_UNKNOWN, UNAVAILABLE, "strongroom: the node does not have the cluster's policy yet")  \
    X(POLICY_DROPS_SUBJECTS, FAILED_PRECONDITION,                                                  \
      "strongroom: erasure.subjects: a pattern cannot be removed")                                 \
    X(POLICY_EXCLUDES_MEMBER, FAILED_PRECONDITION,                                                 \
      "strongroom: backup.allowed_regions: a member is in another region")                         \
    X(KEY_INTERNAL, INVALID_ARGUMENT, "strongroom: key: its prefix is reserved for the server")    \
    X(BLOB_DESCRIPTOR, INVALID_ARGUMENT,                                                           \
      "strongroom: value: a blob's descriptor cannot be written; copy or move the blob")           \
    X(BLOB_SOURCE, INVALID_ARGUMENT,                                                               \
      "strongroom: blob: needs either upload or copy, and excludes value and ignore_value")        \
    X(BLOB_ARGUMENT, INVALID_ARGUMENT,                                                             \
      "strongroom: invalid offset, size, revision, or ttl; a blob has up to 32768 chunks of 1 "    \
      "MiB")                                                                                       \
    X(BLOB_NOT_FOUND, NOT_FOUND, "strongroom: blob not found")                                     \
    X(NOT_A_BLOB, INVALID_ARGUMENT, "strongroom: the record is not a blob")                        \
    X(UPLOAD_NOT_FOUND, NOT_FOUND,                                                                 \
      "strongroom: the upload is closed or expired, or belongs to another user or key")            \
    X(UPLOAD_INCOMPLETE, FAILED_PRECONDITION,                                                      \
      "strongroom: the chunks of the upload do not match its size")                                \
    X(UPLOAD_CONFLICT, FAILED_PRECONDITION,                                                        \
      "strongroom: the upload has other data at this offset")                                      \
    X(DICTIONARY_INVALID, INVALID_ARGUMENT,                                                        \
      "strongroom: content: not a zstd dictionary of at most 128 KiB")                             \
    X(DICTIONARY_NAME, INVALID_ARGUMENT,                                                           \
      "strongroom: name: must be 1 to 63 of a-z, 0-9, and inner '-'")                              \
    X(DICTIONARY_EXISTS, FAILED_PRECONDITION,                                                      \
      "strongroom: content: another dictionary has the same ID")                                   \
    X(DICTIONARIES_FULL, FAILED_PRECONDITION,                                                      \
      "strongroom: a cluster holds at most 128 dictionaries, of 1.5 MiB in total")                 \
    X(DICTIONARY_MISSING, FAILED_PRECONDITION,                                                     \
      "strongroom: storage.dictionaries: no such name and version; add the dictionary first")      \
    X(DICTIONARY_NOT_FOUND, NOT_FOUND, "strongroom: no dictionary has this name and version")      \
    X(DICTIONARY_PERMANENT, FAILED_PRECONDITION,                                                   \
      "strongroom: a policy has named this dictionary, so stored values may need it")              \
    X(BLOB_CONDITION, FAILED_PRECONDITION, "strongroom: the record does not meet the condition")   \
    X(INDEX_DUPLICATE, FAILED_PRECONDITION,                                                        \
      "strongroom: another record has this value in a unique index")                               \
    X(INDEX_VALUE, INVALID_ARGUMENT,                                                               \
      "strongroom: value: cannot be indexed: the JSON is malformed, ambiguous, too deep, or has "  \
      "too many values")                                                                           \
    X(INDEX_INVALID, INVALID_ARGUMENT,                                                             \
      "strongroom: invalid name, key pattern, or field of an index")                               \
    X(INDEX_EXISTS, FAILED_PRECONDITION,                                                           \
      "strongroom: an index of this name has another definition, or is being dropped")             \
    X(INDEX_NOT_FOUND, NOT_FOUND, "strongroom: no index has this name")                            \
    X(INDEX_NOT_READY, FAILED_PRECONDITION,                                                        \
      "strongroom: the index is being built or dropped, or has failed")                            \
    X(TOO_MANY_INDEXES, FAILED_PRECONDITION, "strongroom: a cluster has at most 64 indexes")       \
    X(FIND_INVALID, INVALID_ARGUMENT,                                                              \
      "strongroom: a lookup takes a value, bounds of at most 128 bytes, or `all`, and no "         \
      "negative limit")                                                                            \
    X(SUBJECT_HELD, FAILED_PRECONDITION, "strongroom: the subject is under a legal hold")          \
    X(SUBJECT_NOT_HELD, FAILED_PRECONDITION,                                                       \
      "strongroom: the subject is not under a legal hold of this case")                            \
    X(SUBJECT_CHANGED, FAILED_PRECONDITION,                                                        \
      "strongroom: the subject has been written since it was listed")                              \
    X(TOO_MANY_HOLDS, FAILED_PRECONDITION,                                                         \
      "strongroom: too many legal holds: release some, or hold a prefix instead")                  \
    X(HOLD_NAME, INVALID_ARGUMENT,                                                                 \
      "strongroom: a hold or a purge takes a name of at most 4096 bytes, not a pattern")           \
    X(REMAINDER_UNREAD, FAILED_PRECONDITION,                                                       \
      "strongroom: backups of a superseded cluster may have legal holds that this cluster lacks: " \
      "see `strongroom backup status`")                                                            \
    X(NO_REMAINDER, NOT_FOUND,                                                                     \
      "strongroom: cluster_id: no target has a remainder of this cluster")                         \
    X(HOLDS_CHANGED, FAILED_PRECONDITION,                                                          \
      "strongroom: hold_digest: the legal holds have changed: review them again")                  \
    X(PURGE_OUTDATED, FAILED_PRECONDITION,                                                         \
      "strongroom: a takeover has undone the correction of this record: correct it, and request "  \
      "the purge again")                                                                           \
    X(ACTION_NOT_PENDING, NOT_FOUND, "strongroom: id: no such action is pending")                  \
    X(TOO_MANY_PENDING, RESOURCE_EXHAUSTED,                                                        \
      "strongroom: too many actions are pending: confirm or cancel some")                          \
    X(CERTIFICATE_REVOKED, PERMISSION_DENIED, "strongroom: the client's certificate is revoked")   \
    X(KEY_NOT_BOUND, PERMISSION_DENIED,                                                            \
      "strongroom: cluster.public_keys binds the certificate's name to another key")               \
    X(IDENTITY_REVOKED, PERMISSION_DENIED, "strongroom: the client's identity is revoked")         \
    X(ADMINISTRATOR_REVOKED, PERMISSION_DENIED,                                                    \
      "strongroom: this administrator is revoked, and can only revoke the administrator who did "  \
      "that, whom the status page names")                                                          \
    X(IDENTITY_INVALID, INVALID_ARGUMENT,                                                          \
      "strongroom: name: must have 1 to 255 bytes, and no control characters")                     \
    X(IDENTITY_NOT_REVOKED, NOT_FOUND, "strongroom: name: this identity is not revoked")           \
    X(LAST_ADMINISTRATOR, FAILED_PRECONDITION,                                                     \
      "strongroom: cluster.administrators must list an identity that could undo this revocation")  \
    X(TOO_MANY_REVOKED, FAILED_PRECONDITION,                                                       \
      "strongroom: too many identities are revoked: reinstate those whose certificates have "      \
      "expired")                                                                                   \
    X(HOLD_CASE, INVALID_ARGUMENT,                                                                 \
      "strongroom: case_name: a legal hold needs the name of its case, of at most 128 bytes")      \
    X(HOLD_PREFIX, INVALID_ARGUMENT,                                                               \
      "strongroom: the prefix of a legal hold must be the start of a subject, without a star")     \
    X(HOLD_EMPTY, FAILED_PRECONDITION,                                                             \
      "strongroom: the legal hold would cover no record: check the spelling")                      \
    X(HOLD_HAS_HISTORY, FAILED_PRECONDITION,                                                       \
      "strongroom: this hold retains older history than the hold on its prefix: first place a "    \
      "hold of that case on the subject")                                                          \
    X(BLOB_OTHER_SUBJECT, INVALID_ARGUMENT,                                                        \
      "strongroom: a blob cannot be copied or moved into or out of a subject, because an erasure " \
      "would miss its other key: upload it to its subject")

enum sr_api_error {
#define X(name, code, text) SR_API_##name,
    SR_API_ERRORS(X)
#undef X
        SR_API_ERROR_COUNT
};

/* Whether apply passes the end of the message for @error in the body of its outcome. */
static inline bool sr_api_error_has_detail(enum sr_api_error error)
{
    return error == SR_API_INDEX_DUPLICATE || error == SR_API_INDEX_VALUE ||
           error == SR_API_ACCESS_PENDING;
}

enum sr_grpc_code sr_api_error_code(enum sr_api_error error);
const char *sr_api_error_text(enum sr_api_error error);
/* Returns the error whose message is @text, or SR_API_NONE. Some messages may be followed by
 * details. */
enum sr_api_error sr_api_error_of_text(const char *text);

#endif
