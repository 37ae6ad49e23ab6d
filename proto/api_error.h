/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists every error that a client can receive. Its name is the reason by which clients identify it
 * (docs/reference/errors.md), so names never change. Errors that exist in etcd have exactly its
 * code and message, because its clients compare those. For others, the server may send a message
 * that describes the case instead of the one here.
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

/* What a client may conclude from an error, and whether it sends the call again (decision 0236).
 * "No effect" is a guarantee about one attempt: it has not taken effect, and never will. */
enum sr_retry_class {
    /* No effect, and no retry: the request is wrong, or not permitted. */
    SR_RETRY_NEVER,
    /* No effect. The cause is temporary, so the client retries, possibly at the same node. */
    SR_RETRY_AGAIN,
    /* The same, for a cluster that is still starting or removing a member. Administrative commands,
     * which otherwise try each endpoint only once, also wait for that. */
    SR_RETRY_WHEN_READY,
    /* No effect. This node cannot serve the call, so the client retries at another one. */
    SR_RETRY_ELSEWHERE,
    /* No effect, and no retry. Every attempt has this result, so it also settles the outcome of an
       earlier attempt whose response was lost. */
    SR_RETRY_SETTLED,
    /* A write may have taken effect, or may still. The client retries at another node if that is
       safe, as it is with a request ID. */
    SR_RETRY_UNKNOWN,
    /* The change has been started, and may still take effect. A retry would not help. */
    SR_RETRY_UNDECIDED,
    /* The write has taken effect, and only its response is missing. */
    SR_RETRY_APPLIED,
};

/* X(name, gRPC code, retry class, message). CONTRIBUTING.md describes how to add an error. */
#define SR_API_ERRORS(X)                                                                           \
    X(NONE, OK, NEVER, "")                                                                         \
    X(KEY_NOT_PROVIDED, INVALID_ARGUMENT, SETTLED, "etcdserver: key is not provided")              \
    X(KEY_NOT_FOUND, INVALID_ARGUMENT, NEVER, "etcdserver: key not found")                         \
    X(VALUE_PROVIDED, INVALID_ARGUMENT, SETTLED, "etcdserver: value is provided")                  \
    X(LEASE_PROVIDED, INVALID_ARGUMENT, SETTLED, "etcdserver: lease is provided")                  \
    X(TOO_MANY_OPS, INVALID_ARGUMENT, NEVER, "etcdserver: too many operations in txn request")     \
    X(DUPLICATE_KEY, INVALID_ARGUMENT, SETTLED, "etcdserver: duplicate key given in txn request")  \
    X(REQUEST_TOO_LARGE, INVALID_ARGUMENT, NEVER, "etcdserver: request is too large")              \
    X(INVALID_SORT, INVALID_ARGUMENT, SETTLED, "etcdserver: invalid sort option")                  \
    X(LEASE_NOT_FOUND, NOT_FOUND, NEVER, "etcdserver: requested lease not found")                  \
    X(PERMISSION_DENIED, PERMISSION_DENIED, NEVER, "etcdserver: permission denied")                \
    X(NO_SPACE, RESOURCE_EXHAUSTED, NEVER, "etcdserver: mvcc: database space exceeded")            \
    X(COMPACTED, OUT_OF_RANGE, NEVER, "etcdserver: mvcc: required revision has been compacted")    \
    X(FUTURE_REVISION, OUT_OF_RANGE, NEVER,                                                        \
      "etcdserver: mvcc: required revision is a future revision")                                  \
    X(NO_LEADER, UNAVAILABLE, AGAIN, "etcdserver: no leader")                                      \
    X(LEADER_CHANGED, UNAVAILABLE, AGAIN, "etcdserver: leader changed")                            \
    X(STOPPED, UNAVAILABLE, ELSEWHERE, "etcdserver: server stopped")                               \
    X(TIMED_OUT, UNAVAILABLE, UNKNOWN, "etcdserver: request timed out")                            \
    X(TIMED_OUT_LEADER, UNAVAILABLE, UNKNOWN,                                                      \
      "etcdserver: request timed out, possibly due to previous leader failure")                    \
    X(TIMED_OUT_CONNECTION, UNAVAILABLE, UNKNOWN,                                                  \
      "etcdserver: request timed out, possibly due to connection lost")                            \
    X(TIMED_OUT_APPLY, UNAVAILABLE, UNKNOWN,                                                       \
      "etcdserver: request timed out, waiting for the applied index took too long")                \
    X(DEADLINE, DEADLINE_EXCEEDED, UNKNOWN, "context deadline exceeded")                           \
    X(TOO_MANY_REQUESTS, UNKNOWN, AGAIN, "etcdserver: too many requests")                          \
    X(CORRUPT, DATA_LOSS, NEVER, "etcdserver: corrupt cluster")                                    \
    X(NOT_LEADER, FAILED_PRECONDITION, NEVER, "etcdserver: not leader")                            \
    X(BAD_TRANSFEREE, FAILED_PRECONDITION, NEVER, "etcdserver: bad leader transferee")             \
    X(TRANSFER_TIMED_OUT, UNKNOWN, UNDECIDED,                                                      \
      "etcdserver: request timed out, leader transfer took too long")                              \
    X(MEMBER_URLS_INVALID, INVALID_ARGUMENT, NEVER, "etcdserver: given member URLs are invalid")   \
    X(MEMBER_NOT_FOUND, NOT_FOUND, NEVER, "etcdserver: member not found")                          \
    X(MEMBER_EXISTS, FAILED_PRECONDITION, NEVER, "etcdserver: member ID already exist")            \
    X(PEER_URL_EXISTS, FAILED_PRECONDITION, NEVER, "etcdserver: Peer URLs already exists")         \
    X(NOT_A_LEARNER, FAILED_PRECONDITION, NEVER, "etcdserver: can only promote a learner member")  \
    X(LEARNER_NOT_READY, FAILED_PRECONDITION, NEVER,                                               \
      "etcdserver: can only promote a learner member which is in sync with leader")                \
    X(TOO_MANY_LEARNERS, FAILED_PRECONDITION, NEVER,                                               \
      "etcdserver: too many learner members in cluster")                                           \
    X(NOT_ENOUGH_STARTED, UNKNOWN, NEVER,                                                          \
      "etcdserver: re-configuration failed due to not enough started members")                     \
    X(UNHEALTHY, UNAVAILABLE, ELSEWHERE, "etcdserver: unhealthy cluster")                          \
    X(NOT_FOR_LEARNER, UNAVAILABLE, ELSEWHERE, "etcdserver: rpc not supported for learner")        \
    X(KEY_TOO_LONG, INVALID_ARGUMENT, SETTLED,                                                     \
      "strongroom: key is longer than 32768 bytes, the longest that can be stored")                \
    X(RESPONSE_TOO_LARGE, RESOURCE_EXHAUSTED, NEVER,                                               \
      "strongroom: response is larger than 256 MiB or a quarter of the node's memory: "            \
      "paginate with limit")                                                                       \
    X(TOO_EXPENSIVE, INVALID_ARGUMENT, NEVER,                                                      \
      "strongroom: a write may examine about 250000 keys, delete half as many, or return 30 MiB: " \
      "nothing was written; use smaller ranges, or `strongroom del --in-batches`")                 \
    X(ENTRY_FULL, UNAVAILABLE, AGAIN,                                                              \
      "strongroom: too many expensive writes at once: nothing was written; try again")             \
    X(LEASE_FULL, FAILED_PRECONDITION, NEVER,                                                      \
      "strongroom: a lease has at most 50000 keys, or fewer long ones: use another lease")         \
    X(RESULT_NOT_STORED, ALREADY_EXISTS, APPLIED,                                                  \
      "strongroom: the request with this ID took effect, but its response is not available: "      \
      "it was too large to store, or a purge or an erasure has withheld it")                       \
    X(REQUEST_ID_REUSED, INVALID_ARGUMENT, SETTLED,                                                \
      "strongroom: request ID was already used for a different request: nothing was written; use " \
      "a new ID for each write")                                                                   \
    X(MEMBERSHIP_UNKNOWN, UNAVAILABLE, WHEN_READY,                                                 \
      "strongroom: cluster membership is not initialized yet: try again")                          \
    X(MEMBERSHIP_CHANGED, ABORTED, NEVER,                                                          \
      "strongroom: cluster membership changed concurrently: check it and try again")               \
    X(MEMBER_INVALID, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: the member's name, zone, addresses or token are not valid")                     \
    X(MEMBER_NAME_EXISTS, FAILED_PRECONDITION, NEVER, "strongroom: another member has this name")  \
    X(MEMBER_REMOVED, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: the ID belongs to a removed member and cannot be reused")                       \
    X(MEMBER_CLAIMED, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: another node has already joined as this member")                                \
    X(TOO_MANY_MEMBERS, FAILED_PRECONDITION, NEVER, "strongroom: a cluster has at most 9 members") \
    X(QUARANTINED, UNAVAILABLE, ELSEWHERE,                                                         \
      "strongroom: this node is quarantined because its state differs from the other members: "    \
      "rebuild it from them")                                                                      \
    X(ALARM_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: unknown alarm")                         \
    X(BACKUP_NO_CATALOG, UNAVAILABLE, WHEN_READY,                                                  \
      "strongroom: the backup catalog is not initialized yet: try again")                          \
    X(BACKUP_CLAIMED, ABORTED, NEVER,                                                              \
      "strongroom: another member holds the claim for this backup")                                \
    X(BACKUP_CLAIM_LOST, ABORTED, NEVER, "strongroom: backup claim lost to another member")        \
    X(BACKUP_CATALOG_FULL, RESOURCE_EXHAUSTED, NEVER,                                              \
      "strongroom: the backup catalog is full: prune backups or remove targets")                   \
    X(BACKUP_NOT_FOUND, NOT_FOUND, NEVER, "strongroom: backup not found in the catalog")           \
    X(BACKUP_KEY_CHANGED, NOT_FOUND, NEVER,                                                        \
      "strongroom: the key is no longer the signing key of the backups")                           \
    X(BACKUP_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: invalid change to the backup catalog") \
    X(OUTCOME_UNKNOWN, UNAVAILABLE, UNKNOWN,                                                       \
      "strongroom: outcome unknown: this node stopped serving before it knew whether the "         \
      "write took effect")                                                                         \
    X(STORE_FAILED, UNAVAILABLE, ELSEWHERE,                                                        \
      "strongroom: this node stopped serving after a storage failure")                             \
    X(MEMBER_LEAVING, UNAVAILABLE, WHEN_READY,                                                     \
      "strongroom: another member is still being removed: try again")                              \
    X(MEMBER_UNREACHABLE, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: the member is unreachable at the new address: start it there first")            \
    X(NOT_ADMINISTRATOR, PERMISSION_DENIED, NEVER,                                                 \
      "strongroom: this operation requires a certificate whose identity is in "                    \
      "cluster.administrators")                                                                    \
    X(LEASE_EXISTS, FAILED_PRECONDITION, NEVER, "etcdserver: lease already exists")                \
    X(LEASE_TTL_TOO_LARGE, OUT_OF_RANGE, NEVER, "etcdserver: too large lease TTL")                 \
    X(USER_EMPTY, INVALID_ARGUMENT, NEVER, "etcdserver: user name is empty")                       \
    X(ROLE_EMPTY, INVALID_ARGUMENT, NEVER, "etcdserver: role name is empty")                       \
    X(AUTHENTICATION_FAILED, INVALID_ARGUMENT, NEVER,                                              \
      "etcdserver: authentication failed, invalid user ID or password")                            \
    X(PERMISSION_NOT_GIVEN, INVALID_ARGUMENT, NEVER, "etcdserver: permission not given")           \
    X(INVALID_AUTH_MANAGEMENT, INVALID_ARGUMENT, NEVER, "etcdserver: invalid auth management")     \
    X(AUTH_REVISION_OLD, INVALID_ARGUMENT, AGAIN, "etcdserver: revision of auth store is old")     \
    X(ROOT_USER_NOT_FOUND, FAILED_PRECONDITION, NEVER, "etcdserver: root user does not exist")     \
    X(ROOT_ROLE_NOT_FOUND, FAILED_PRECONDITION, NEVER,                                             \
      "etcdserver: root user does not have root role")                                             \
    X(USER_EXISTS, FAILED_PRECONDITION, NEVER, "etcdserver: user name already exists")             \
    X(USER_NOT_FOUND, FAILED_PRECONDITION, NEVER, "etcdserver: user name not found")               \
    X(ROLE_EXISTS, FAILED_PRECONDITION, NEVER, "etcdserver: role name already exists")             \
    X(ROLE_NOT_FOUND, FAILED_PRECONDITION, NEVER, "etcdserver: role name not found")               \
    X(ROLE_NOT_GRANTED, FAILED_PRECONDITION, NEVER, "etcdserver: role is not granted to the user") \
    X(PERMISSION_NOT_GRANTED, FAILED_PRECONDITION, NEVER,                                          \
      "etcdserver: permission is not granted to the role")                                         \
    X(AUTH_NOT_ENABLED, FAILED_PRECONDITION, NEVER, "etcdserver: authentication is not enabled")   \
    X(INVALID_TOKEN, UNAUTHENTICATED, NEVER, "etcdserver: invalid auth token")                     \
    X(LOGINS_BUSY, UNAVAILABLE, AGAIN, "strongroom: too many pending password checks: try again")  \
    X(AUTH_PENDING, UNAVAILABLE, WHEN_READY,                                                       \
      "strongroom: auth.required is set on this node, but the leader has not enabled "             \
      "authentication yet: try again")                                                             \
    X(PERMISSIONS_STALE, UNAVAILABLE, ELSEWHERE,                                                   \
      "strongroom: this node's permissions are older than auth.max_staleness: use another node")   \
    X(LOG_IN_AGAIN, UNAVAILABLE, UNKNOWN,                                                          \
      "strongroom: the auth token of this call is no longer valid: log in again")                  \
    X(READ_ERASED, ABORTED, NEVER,                                                                 \
      "strongroom: an erasure changed the records during the read: read again")                    \
    X(AUTH_REQUIRED, FAILED_PRECONDITION, NEVER,                                                   \
      "strongroom: authentication cannot be disabled while auth.required is set")                  \
    X(ACCESS_PENDING, FAILED_PRECONDITION, UNDECIDED,                                              \
      "strongroom: this change widens access, so it waits for a second administrator")             \
    X(DECLARATIONS_STALE, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: users, roles, or indexes have changed since this policy was requested: apply "  \
      "it again")                                                                                  \
    X(TOO_FEW_REPLICAS, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: protected keys would have too few replicas: add a member first, or lower "      \
      "cluster.zone_failure_tolerance in the policy")                                              \
    X(HISTORY_PROTECTED, PERMISSION_DENIED, NEVER,                                                 \
      "strongroom: compacting the history of protected keys needs the role compact, or a shorter " \
      "storage.history_retention in the policy")                                                   \
    X(EMERGENCY_DISABLED, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: emergency access needs authentication, the audit log, and an "                  \
      "auth.emergency_access.max_duration above 0")                                                \
    X(EMERGENCY_INVALID, INVALID_ARGUMENT, NEVER,                                                  \
      "strongroom: emergency access takes a certificate without a login, a subject of at most "    \
      "1024 bytes, and at most auth.emergency_access.max_duration")                                \
    X(TOO_MANY_EMERGENCIES, RESOURCE_EXHAUSTED, NEVER,                                             \
      "strongroom: auth.emergency_access.max_per_day, or 32 for all administrators, is reached")   \
    X(EMERGENCY_NOT_OPEN, NOT_FOUND, NEVER,                                                        \
      "strongroom: subject: no emergency access to it is open")                                    \
    X(USERS_FULL, RESOURCE_EXHAUSTED, NEVER,                                                       \
      "strongroom: users, roles, and permissions exceed 768 KiB or 1024 patterns in total")        \
    X(USER_NAME_TOO_LONG, INVALID_ARGUMENT, NEVER,                                                 \
      "strongroom: the name of a user or role is longer than 64 bytes (255 for a SPIFFE ID "       \
      "without a password)")                                                                       \
    X(HASH_INVALID, INVALID_ARGUMENT, NEVER,                                                       \
      "strongroom: hashedPassword is not the base64 of a bcrypt string of cost 4 to 12")           \
    X(SUBJECT_KEY_CHANGED, UNAVAILABLE, AGAIN,                                                     \
      "strongroom: a subject key changed concurrently and nothing was written: try again")         \
    X(SUBJECTS_UNKNOWN, UNAVAILABLE, AGAIN,                                                        \
      "strongroom: key: the cluster has not applied its pattern from erasure.subjects yet; "       \
      "try again")                                                                                 \
    X(TOO_MANY_SUBJECTS, RESOURCE_EXHAUSTED, NEVER,                                                \
      "strongroom: a cluster has at most 16777216 subjects")                                       \
    X(NOT_A_SUBJECT, INVALID_ARGUMENT, NEVER,                                                      \
      "strongroom: subject: does not exactly match a pattern in erasure.subjects")                 \
    X(REASON_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: reason: must have 1 to 512 bytes")     \
    X(SUBJECT_PATTERN, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: erasure.subjects: a pattern overlaps another, or there are more than 16")       \
    X(ERASURE_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: invalid change to the erasure state") \
    X(ERASURE_NOT_DUE, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: the grace period of the erasure has not ended")                                 \
    X(SUBJECT_HIDDEN, FAILED_PRECONDITION, NEVER, "strongroom: key: its subject is being erased")  \
    X(SUBJECT_NOT_HIDDEN, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: subject: it has no erasure in its grace period")                                \
    X(SUBJECT_TOO_LARGE, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: unchanged_since: the subject has too many records to check: erase it by name")  \
    X(ERASURE_BEGUN, FAILED_PRECONDITION, NEVER,                                                   \
      "strongroom: the erasure of the subject has begun, and can no longer be stopped")            \
    X(TOO_MANY_HIDDEN, RESOURCE_EXHAUSTED, NEVER,                                                  \
      "strongroom: too many erasures are in their grace period: confirm or cancel some")           \
    X(SECOND_APPROVER, PERMISSION_DENIED, NEVER,                                                   \
      "strongroom: the action must be confirmed by an identity in cluster.administrators "         \
      "(or an eligible privacy officer) other than its requester")                                 \
    X(NOT_A_FORMER_HOLDER, NOT_FOUND, NEVER, "strongroom: id: not a former key holder")            \
    X(LOCK_KEY_CHANGED, UNAVAILABLE, AGAIN,                                                        \
      "strongroom: the key was written during its release and was not deleted: try again")         \
    X(STREAM_SORT, UNIMPLEMENTED, NEVER, "RangeStream does not support custom sort orders")        \
    X(STREAM_FILTER, UNIMPLEMENTED, NEVER, "RangeStream does not support revision filters")        \
    X(NO_DOWNGRADE, UNIMPLEMENTED, NEVER,                                                          \
      "strongroom: no downgrade preparation is needed: nodes of an older version can join "        \
      "whenever cluster.max_feature_level allows it")                                              \
    X(TOO_MANY_LEASES, RESOURCE_EXHAUSTED, NEVER,                                                  \
      "strongroom: a cluster has at most 1048576 leases")                                          \
    X(EXPORT_DENIED, PERMISSION_DENIED, NEVER,                                                     \
      "strongroom: an etcd snapshot is unencrypted and requires the role `export`, which even "    \
      "root must be granted")                                                                      \
    X(TIME_COMPACTED, OUT_OF_RANGE, NEVER,                                                         \
      "strongroom: the history of that time has been compacted")                                   \
    X(ATTRIBUTION_REQUIRED, PERMISSION_DENIED, NEVER,                                              \
      "strongroom: a role requires the metadata on-behalf-of and purpose for these keys")          \
    X(REGION_NO_STANDBY, FAILED_PRECONDITION, NEVER, "strongroom: the region has no standby")      \
    X(REGION_NOT_ALLOWED, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: the region is not an allowed region")                                           \
    X(MEMBER_NO_REGION, INVALID_ARGUMENT, NEVER,                                                   \
      "strongroom: a switchover requires that every voter has a region")                           \
    X(MEMBER_IS_STANDBY, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: only a switchover or a promotion makes a standby a voter")                      \
    X(PROMOTION_INVALID, INVALID_ARGUMENT, NEVER,                                                  \
      "strongroom: the promotion is malformed, is in the wrong log entry, or leaves no voter")     \
    X(CONTROL_ROWS_INVALID, INVALID_ARGUMENT, NEVER,                                               \
      "strongroom: the control rows are malformed, or do not follow a promotion")                  \
    X(PROMOTION_PENDING, UNAVAILABLE, ELSEWHERE,                                                   \
      "strongroom: the node has not applied the promotion of its cluster yet")                     \
    X(FAILOVER_DENIED, PERMISSION_DENIED, NEVER,                                                   \
      "strongroom: the certificate is not in cluster.failover_operators")                          \
    X(NOT_FROM_STANDBY, UNAVAILABLE, ELSEWHERE,                                                    \
      "strongroom: a standby accepts no administrative command; call a voter")                     \
    X(SHARE_EXCEEDED, RESOURCE_EXHAUSTED, NEVER, "strongroom: the identity has used up its share") \
    X(THROTTLED, UNAVAILABLE, AGAIN,                                                               \
      "strongroom: the identity is throttled for exceeding its share")                             \
    X(REQUEST_CANCELED, ABORTED, SETTLED,                                                          \
      "strongroom: the request was canceled, and had no effect")                                   \
    X(OTHER_CLUSTER, FAILED_PRECONDITION, NEVER,                                                   \
      "strongroom: the node belongs to another cluster")                                           \
    X(PAGE_TOKEN, INVALID_ARGUMENT, NEVER, "strongroom: page_token: it is not from this request")  \
    X(REVISION_BOUNDS, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: a revision is negative, or the lower bound exceeds the upper bound")            \
    X(TIME_BOUNDS, INVALID_ARGUMENT, NEVER, "strongroom: min_time_ms: it exceeds max_time_ms")     \
    X(EXPORT_PATTERN, INVALID_ARGUMENT, NEVER, "strongroom: pattern: it is not a key pattern")     \
    X(EXPORT_AFTER, INVALID_ARGUMENT, NEVER, "strongroom: after: it is outside the range")         \
    X(SINCE_COMPACTED, OUT_OF_RANGE, NEVER,                                                        \
      "strongroom: since_revision: it was compacted, or precedes a takeover")                      \
    X(POSITION_INVALID, INVALID_ARGUMENT, NEVER,                                                   \
      "strongroom: position: it is not from a feed with this range and pattern")                   \
    X(POSITION_COMPACTED, OUT_OF_RANGE, NEVER,                                                     \
      "strongroom: position: the changes since then were compacted: start the feed again")         \
    X(POSITION_REPLACED, OUT_OF_RANGE, NEVER,                                                      \
      "strongroom: position: a takeover has replaced its history: start the feed again")           \
    X(COMPRESSION_INVALID, INTERNAL, NEVER, "strongroom: invalid sizes of compressed values")      \
    X(POLICY_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: invalid change to the policy")         \
    X(POLICY_UNKNOWN, UNAVAILABLE, WHEN_READY,                                                     \
      "strongroom: the node does not have the cluster's policy yet")                               \
    X(POLICY_DROPS_SUBJECTS, FAILED_PRECONDITION, NEVER,                                           \
      "strongroom: erasure.subjects: a pattern cannot be removed")                                 \
    X(TOO_MANY_RETAINED, INVALID_ARGUMENT, NEVER,                                                  \
      "strongroom: storage.retention: a cluster retains the history of at most 64 patterns")       \
    X(POLICY_EXCLUDES_MEMBER, FAILED_PRECONDITION, NEVER,                                          \
      "strongroom: backup.allowed_regions: a member is in another region")                         \
    X(KEY_INTERNAL, INVALID_ARGUMENT, NEVER,                                                       \
      "strongroom: key: its prefix is reserved for the server")                                    \
    X(BLOB_DESCRIPTOR, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: value: a blob's descriptor cannot be written; copy or move the blob")           \
    X(BLOB_SOURCE, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: blob: needs either upload or copy, and excludes value and ignore_value")        \
    X(ORIGIN_DENIED, PERMISSION_DENIED, NEVER,                                                     \
      "strongroom: a put with an origin requires the role `import-history`")                       \
    X(ORIGIN_INVALID, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: origin: needs a time in the past and valid texts, and excludes ignore_value")   \
    X(ORIGIN_OUTDATED, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: origin: the record has a write at that time or later")                          \
    X(BLOB_SOURCE_CHANGED, UNAVAILABLE, AGAIN,                                                     \
      "strongroom: the source of a blob changed concurrently: nothing was written; try again")     \
    X(BLOB_ARGUMENT, INVALID_ARGUMENT, NEVER,                                                      \
      "strongroom: invalid offset, size, revision, or ttl; a blob has up to 32768 chunks of 1 "    \
      "MiB")                                                                                       \
    X(BLOB_NOT_FOUND, NOT_FOUND, NEVER, "strongroom: blob not found")                              \
    X(NOT_A_BLOB, INVALID_ARGUMENT, NEVER, "strongroom: the record is not a blob")                 \
    X(UPLOAD_NOT_FOUND, NOT_FOUND, NEVER,                                                          \
      "strongroom: the upload is closed or expired, or belongs to another user or key")            \
    X(UPLOAD_INCOMPLETE, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: the chunks of the upload do not match its size")                                \
    X(UPLOAD_CONFLICT, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: the upload has other data at this offset")                                      \
    X(UPLOAD_SIZE, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: the chunk does not match the size that the upload has declared")                \
    X(MEDIA_TYPE, INVALID_ARGUMENT, NEVER,                                                         \
      "strongroom: the media type must be like text/plain; charset=utf-8, in at most 255 bytes")   \
    X(EXPORT_SUBJECT, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: the subject to export must end with a slash, as in person/4711/")               \
    X(DICTIONARY_INVALID, INVALID_ARGUMENT, NEVER,                                                 \
      "strongroom: content: not a zstd dictionary of at most 128 KiB")                             \
    X(DICTIONARY_NAME, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: name: must be 1 to 63 of a-z, 0-9, and inner '-'")                              \
    X(DICTIONARY_EXISTS, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: content: another dictionary has the same ID")                                   \
    X(DICTIONARIES_FULL, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: a cluster holds at most 128 dictionaries, of 1.5 MiB in total")                 \
    X(DICTIONARY_MISSING, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: storage.dictionaries: no such name and version; add the dictionary first")      \
    X(DICTIONARY_NOT_FOUND, NOT_FOUND, NEVER,                                                      \
      "strongroom: no dictionary has this name and version")                                       \
    X(DICTIONARY_PERMANENT, FAILED_PRECONDITION, NEVER,                                            \
      "strongroom: a policy has named this dictionary, so stored values may need it")              \
    X(BLOB_CONDITION, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: the record does not meet the condition")                                        \
    X(INDEX_DUPLICATE, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: another record has this value in a unique index")                               \
    X(INDEX_VALUE, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: value: cannot be indexed: the JSON is malformed, ambiguous, or too large")      \
    X(INDEX_LIMIT, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: value: cannot be indexed: its fields have too many values")                     \
    X(INDEX_TIME, INVALID_ARGUMENT, NEVER,                                                         \
      "strongroom: value: cannot be indexed: a time field has a value that is not a time")         \
    X(INDEX_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: invalid definition of an index")        \
    X(INDEX_EXISTS, FAILED_PRECONDITION, NEVER,                                                    \
      "strongroom: an index of this name has another definition, or is being dropped")             \
    X(INDEX_NOT_FOUND, NOT_FOUND, NEVER, "strongroom: no index has this name")                     \
    X(INDEX_NOT_READY, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: the index is being built or dropped, or has failed")                            \
    X(INDEX_SUSPENDED, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: a unique index cannot check this value until it is built again; see "           \
      "`strongroom index list`")                                                                   \
    X(TOO_MANY_INDEXES, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: a cluster has at most 64 indexes")                                              \
    X(FIND_FIELDS, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: the lookup has more values and bounds than the index has fields")               \
    X(FIND_BOUND, INVALID_ARGUMENT, NEVER,                                                         \
      "strongroom: a bound is longer than the part of a string that this index orders")            \
    X(FIND_TIME, INVALID_ARGUMENT, NEVER,                                                          \
      "strongroom: a time field takes a time such as 2026-03-29T02:30:00+01:00, 2026-03-29, "      \
      "2026-03, or 2026")                                                                          \
    X(FIND_INVALID, INVALID_ARGUMENT, NEVER,                                                       \
      "strongroom: a lookup takes a value, a bound, or `all`, no prefix longer than a key, and "   \
      "no negative limit")                                                                         \
    X(SUBJECT_HELD, FAILED_PRECONDITION, NEVER, "strongroom: the subject is under a legal hold")   \
    X(SUBJECT_NOT_HELD, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: the subject is not under a legal hold of this case")                            \
    X(SUBJECT_CHANGED, FAILED_PRECONDITION, NEVER,                                                 \
      "strongroom: the subject has been written since it was listed")                              \
    X(TOO_MANY_HOLDS, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: too many legal holds: release some, or hold a prefix instead")                  \
    X(HOLD_NAME, INVALID_ARGUMENT, NEVER,                                                          \
      "strongroom: a hold or a purge takes a name of at most 4096 bytes, not a pattern")           \
    X(REMAINDER_UNREAD, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: backups of a superseded cluster may have legal holds that this cluster lacks: " \
      "see `strongroom backup status`")                                                            \
    X(NO_REMAINDER, NOT_FOUND, NEVER,                                                              \
      "strongroom: cluster_id: no target has a remainder of this cluster")                         \
    X(HOLDS_CHANGED, FAILED_PRECONDITION, NEVER,                                                   \
      "strongroom: hold_digest: the legal holds have changed: review them again")                  \
    X(NOTHING_TO_PURGE, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: the record has no earlier version, and a purge keeps the current one: correct " \
      "or delete the record first")                                                                \
    X(PURGE_OUTDATED, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: a takeover has undone the correction of this record: correct it, and request "  \
      "the purge again")                                                                           \
    X(ACTION_NOT_PENDING, NOT_FOUND, NEVER, "strongroom: id: no such action is pending")           \
    X(TOO_MANY_PENDING, RESOURCE_EXHAUSTED, NEVER,                                                 \
      "strongroom: too many actions are pending: confirm or cancel some")                          \
    X(CERTIFICATE_REVOKED, PERMISSION_DENIED, NEVER,                                               \
      "strongroom: the client's certificate is revoked")                                           \
    X(REQUESTER_REVOKED, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: the credential that requested this action is revoked: cancel the action")       \
    X(KEY_NOT_BOUND, PERMISSION_DENIED, NEVER,                                                     \
      "strongroom: cluster.public_keys binds the certificate's name to another key")               \
    X(IDENTITY_REVOKED, PERMISSION_DENIED, NEVER, "strongroom: the client's identity is revoked")  \
    X(ADMINISTRATOR_REVOKED, PERMISSION_DENIED, NEVER,                                             \
      "strongroom: this administrator is revoked, and can only revoke the administrator who did "  \
      "that, whom the status page names")                                                          \
    X(IDENTITY_INVALID, INVALID_ARGUMENT, NEVER,                                                   \
      "strongroom: name: must have 1 to 255 bytes, and no control characters")                     \
    X(IDENTITY_NOT_REVOKED, NOT_FOUND, NEVER, "strongroom: name: this identity is not revoked")    \
    X(LAST_ADMINISTRATOR, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: cluster.administrators must list an identity that could undo this revocation")  \
    X(TOO_MANY_REVOKED, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: too many identities are revoked: reinstate those whose certificates have "      \
      "expired")                                                                                   \
    X(RETENTION_DATE, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: retain_until: specify either a removal, or a date as YYYY-MM-DD from 1970 to "  \
      "150 years ahead")                                                                           \
    X(RETENTION_NO_SUBJECT, FAILED_PRECONDITION, NEVER,                                            \
      "strongroom: no record is encrypted for this subject: check the spelling, or first put one") \
    X(RETENTION_ERASED, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: the retain-until date is for a subject that has since been erased")             \
    X(RETENTION_HIDDEN, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: the subject is being erased: to retain it, first cancel its erasure")           \
    X(TOO_MANY_SHORTENINGS, FAILED_PRECONDITION, NEVER,                                            \
      "strongroom: too many shortenings of a retention are pending: confirm or cancel some")       \
    X(HOLD_CASE, INVALID_ARGUMENT, NEVER,                                                          \
      "strongroom: case_name: a legal hold needs the name of its case, of at most 128 bytes")      \
    X(HOLD_PREFIX, INVALID_ARGUMENT, NEVER,                                                        \
      "strongroom: the prefix of a legal hold must be the start of a subject, without a star")     \
    X(HOLD_EMPTY, FAILED_PRECONDITION, NEVER,                                                      \
      "strongroom: the legal hold would cover no record: check the spelling")                      \
    X(HOLD_HAS_HISTORY, FAILED_PRECONDITION, NEVER,                                                \
      "strongroom: this hold retains older history than the hold on its prefix: first place a "    \
      "hold of that case on the subject")                                                          \
    X(BLOB_OTHER_SUBJECT, INVALID_ARGUMENT, NEVER,                                                 \
      "strongroom: a blob cannot be copied or moved into or out of a subject, because an erasure " \
      "would miss its other key: upload it to its subject")                                        \
    X(AUDIT_NOT_STARTED, UNAVAILABLE, ELSEWHERE,                                                   \
      "strongroom: this read must be audited, but auditing has not started: try again")            \
    X(CLUSTER_IS_REHEARSAL, FAILED_PRECONDITION, NEVER,                                            \
      "strongroom: this cluster is a rehearsal, and never writes to a target")                     \
    X(BACKUP_NOT_CONFIGURED, FAILED_PRECONDITION, NEVER,                                           \
      "strongroom: backups are not configured: the policy has no backup section, or this node "    \
      "cannot open its targets")                                                                   \
    X(TARGET_NOT_FOUND, NOT_FOUND, NEVER, "strongroom: target: not found in the backup catalog")   \
    X(HTTP_ONLY, UNIMPLEMENTED, NEVER, "strongroom: this method is not for gRPC")                  \
    X(JOIN_TOKEN_NOT_STORED, FAILED_PRECONDITION, APPLIED,                                         \
      "strongroom: an earlier attempt added the member, but its join token is not stored: remove " \
      "the member, and add it again")                                                              \
    X(KEY_KIND_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: kind: must be data or backup")       \
    X(SUBJECT_IDS_INVALID, INVALID_ARGUMENT, NEVER,                                                \
      "strongroom: ids: must be 1 to 4096 sorted IDs of 16 bytes, with the next_page_token of "    \
      "the previous page")                                                                         \
    X(SERVICE_NOT_FOUND, NOT_FOUND, NEVER, "unknown service")                                      \
    X(ALARM_ACTION_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: unknown alarm action")           \
    X(SEAL_DENIED, PERMISSION_DENIED, NEVER,                                                       \
      "strongroom: only the certificates in cluster.sealers may seal, or without that list those " \
      "in cluster.administrators")                                                                 \
    X(SEAL_REASON_TOO_LONG, INVALID_ARGUMENT, NEVER, "strongroom: reason: longer than 200 bytes")  \
    X(LOCK_EXPIRED, UNKNOWN, NEVER, "mutex: session is expired")                                   \
    X(ELECTION_NOT_LEADER, UNKNOWN, NEVER, "election: not leader")                                 \
    X(ELECTION_NO_LEADER, UNKNOWN, NEVER, "election: no leader")                                   \
    X(LEADER_NOT_PROVIDED, UNKNOWN, NEVER, "\"leader\" field must be provided")                    \
    X(REQUEST_TOO_SLOW, UNAVAILABLE, ELSEWHERE,                                                    \
      "strongroom: request sent too slowly; it had no effect")                                     \
    X(TOO_MANY_CALLS, RESOURCE_EXHAUSTED, NEVER,                                                   \
      "strongroom: too many open calls: close some, or share one stream among watches")            \
    X(HEADERS_TOO_LARGE, RESOURCE_EXHAUSTED, NEVER, "the request's headers are too large")         \
    X(PASSWORD_REJECTED, INVALID_ARGUMENT, NEVER,                                                  \
      "strongroom: the password does not meet the policy")                                         \
    X(TARGET_IN_USE, FAILED_PRECONDITION, NEVER, "strongroom: the target is still in the policy")  \
    X(RESTART_LOCK_HELD, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: another member holds the restart lock")                                         \
    X(OTHER_MEMBER, FAILED_PRECONDITION, NEVER, "strongroom: the request is for another member")   \
    X(MEMBERSHIP_UNSAFE, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: the change would break a quorum or zone rule")                                  \
    X(SWITCHOVER_REJECTED, FAILED_PRECONDITION, NEVER,                                             \
      "strongroom: the region cannot take over now")                                               \
    X(METHOD_NOT_FOUND, UNIMPLEMENTED, NEVER, "strongroom: unknown service or method")             \
    X(REQUEST_MALFORMED, INTERNAL, NEVER, "strongroom: the request violates gRPC or protobuf")     \
    X(FAILOVER_UNAVAILABLE, UNAVAILABLE, UNKNOWN,                                                  \
      "strongroom: this step of the failover did not complete")                                    \
    X(DEFRAGMENTATION_FAILED, FAILED_PRECONDITION, NEVER, "strongroom: defragmentation failed")    \
    X(FAILOVER_REJECTED, FAILED_PRECONDITION, NEVER,                                               \
      "strongroom: the state of the node does not allow this step of the failover")                \
    X(ROTATION_INTERRUPTED, UNAVAILABLE, UNKNOWN,                                                  \
      "strongroom: the key rotation did not complete: try again")                                  \
    X(ROTATION_REJECTED, FAILED_PRECONDITION, NEVER, "strongroom: the key cannot be rotated")      \
    X(AUDIT_PRUNED, ABORTED, NEVER, "strongroom: audit entries were pruned during the read")       \
    X(AUDIT_OUT_OF_RANGE, OUT_OF_RANGE, NEVER,                                                     \
      "strongroom: the audit log does not have these entries")                                     \
    X(AUDIT_UNREADABLE, DATA_LOSS, NEVER, "strongroom: the audit log cannot be read")              \
    X(VALUE_UNREADABLE, DATA_LOSS, NEVER, "strongroom: a value cannot be decrypted")               \
    X(READ_FAILED, UNAVAILABLE, ELSEWHERE, "strongroom: this node cannot complete the read")       \
    X(WAIT_REJECTED, UNKNOWN, NEVER,                                                               \
      "strongroom: the watch that waits for the lock or the election was rejected")                \
    X(MESSAGE_TOO_LARGE, RESOURCE_EXHAUSTED, NEVER,                                                \
      "strongroom: the message exceeds the limit of the transport")                                \
    X(MESSAGE_INCOMPLETE, UNKNOWN, NEVER, "strongroom: the request ended before its message")      \
    X(ENCODING_UNSUPPORTED, UNIMPLEMENTED, NEVER,                                                  \
      "strongroom: the grpc-encoding is not supported")                                            \
    X(METADATA_INVALID, INVALID_ARGUMENT, NEVER,                                                   \
      "strongroom: a value in the metadata is not valid")                                          \
    X(TXN_WROTE_NOTHING, ABORTED, SETTLED,                                                         \
      "strongroom: the transaction wrote nothing, and its response is not available: run it "      \
      "again "                                                                                     \
      "with a new request ID")                                                                     \
    X(NOT_CANCELABLE, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: strongroom-request-cancel: a call of this method cannot be canceled")           \
    X(KEY_NOT_ENCODED, INVALID_ARGUMENT, NEVER,                                                    \
      "strongroom: key: its text matches a subject pattern, so it is not encoded: use base64")     \
    X(COMPARE_TARGET, INVALID_ARGUMENT, NEVER,                                                     \
      "strongroom: compare: its value is not that of its target, whose default is VERSION")        \
    X(JSON_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: the JSON is not a valid request")        \
    X(TRANSFER_INVALID, INVALID_ARGUMENT, NEVER,                                                   \
      "strongroom: the URL, headers, or length of the blob transfer are not valid")                \
    X(TOKEN_REJECTED, UNAUTHENTICATED, NEVER, "strongroom: the identity token is not valid")       \
    X(TOKEN_EXPIRED, UNAUTHENTICATED, NEVER, "strongroom: the identity token has expired")         \
    X(TOO_MANY_INVALID_TOKENS, RESOURCE_EXHAUSTED, AGAIN,                                          \
      "strongroom: this connection has sent too many invalid tokens: try again later")             \
    X(ISSUER_KEY_UNAVAILABLE, UNAVAILABLE, AGAIN,                                                  \
      "strongroom: the cluster has not been able to fetch the key of this token yet: try again")   \
    X(END_USER_REJECTED, PERMISSION_DENIED, NEVER,                                                 \
      "strongroom: the end user's token is not valid")                                             \
    X(END_USER_REQUIRED, PERMISSION_DENIED, NEVER,                                                 \
      "strongroom: a role requires the end user's token and a purpose for these keys")             \
    X(POLICY_CHANGED, UNAVAILABLE, WHEN_READY,                                                     \
      "strongroom: the policy changed after the token was verified: try again")                    \
    X(NAME_RESERVED, PERMISSION_DENIED, NEVER,                                                     \
      "strongroom: a name of the form oidc:ISSUER:ACCOUNT needs a token of that issuer")           \
    X(CERTIFICATE_REQUIRED, PERMISSION_DENIED, NEVER,                                              \
      "strongroom: this needs an administrator's certificate instead of an identity token")        \
    X(SECOND_PERSON_UNKNOWN, PERMISSION_DENIED, NEVER,                                             \
      "strongroom: if the requester or the approver uses an identity token, the other must use "   \
      "an administrator's certificate that the issuer's `people` lists as a different person")     \
    X(UPGRADE_INCOMPLETE, FAILED_PRECONDITION, NEVER,                                              \
      "strongroom: this needs a higher feature level: upgrade all nodes, and remove "              \
      "cluster.max_feature_level")                                                                 \
    X(NOT_ON_CONSOLE, PERMISSION_DENIED, NEVER,                                                    \
      "strongroom: the console port does not serve this method: use the client port")              \
    X(CONSOLE_DENIED, PERMISSION_DENIED, NEVER,                                                    \
      "strongroom: the console is only for administrators and the roles privacy-officer and "      \
      "audit, with a certificate or with a token of an issuer that has `console`")                 \
    X(AUDIT_QUERY_INVALID, INVALID_ARGUMENT, NEVER, "strongroom: the query can match no entry")    \
    X(SUBJECT_ERASED, FAILED_PRECONDITION, NEVER,                                                  \
      "strongroom: key: its subject is erased, and that ID cannot be used again")                  \
    X(ERASURE_PENDING, FAILED_PRECONDITION, UNDECIDED,                                             \
      "strongroom: the request is recorded, but the subject is unchanged until a second person "   \
      "approves it")                                                                               \
    X(END_USER_DENIED, PERMISSION_DENIED, NEVER,                                                   \
      "strongroom: the roles of the end user do not permit this call")

enum sr_api_error {
#define X(name, code, retry, text) SR_API_##name,
    SR_API_ERRORS(X)
#undef X
        SR_API_ERROR_COUNT
};

/* Whether apply describes @error in the body of its outcome. The body then has the error's detail
 * and a NUL, if the error has one (sr_api_error_detail_name), followed by the end of the message.
 */
static inline bool sr_api_error_has_body(enum sr_api_error error)
{
    return error == SR_API_INDEX_DUPLICATE || error == SR_API_INDEX_VALUE ||
           error == SR_API_INDEX_LIMIT || error == SR_API_INDEX_TIME ||
           error == SR_API_INDEX_SUSPENDED || error == SR_API_INDEX_INVALID ||
           error == SR_API_ACCESS_PENDING;
}

/* Whether @error reports that the request is recorded, and waits for a second person. */
static inline bool sr_api_error_is_pending(enum sr_api_error error)
{
    return error == SR_API_ACCESS_PENDING || error == SR_API_ERASURE_PENDING;
}

/* Whether apply has only deferred the command: its log entry had no budget left, or it was built
 * from a blob or a policy that has changed since. The receiving node then builds and proposes it
 * again, so apply neither audits this attempt nor stores its outcome under the request ID. */
static inline bool sr_api_error_defers_command(enum sr_api_error error)
{
    return error == SR_API_ENTRY_FULL || error == SR_API_BLOB_SOURCE_CHANGED ||
           error == SR_API_POLICY_CHANGED;
}

enum sr_grpc_code sr_api_error_code(enum sr_api_error error);
enum sr_retry_class sr_api_error_retry(enum sr_api_error error);
const char *sr_api_error_text(enum sr_api_error error);
/* Returns the name of @error, such as "KEY_NOT_FOUND". Audit entries and deduplication entries
 * store it, so renaming or removing an error changes those formats. */
const char *sr_api_error_name(enum sr_api_error error);
/* Returns the name of the detail that accompanies @error, such as "index", or NULL. */
const char *sr_api_error_detail_name(enum sr_api_error error);
/* Whether @error is one of those that etcd's Go client declares. */
bool sr_api_error_is_from_etcd(enum sr_api_error error);
/* Returns the error that is called @name, or SR_API_NONE. */
enum sr_api_error sr_api_error_of_name(const char *name);
/* Returns etcd's error with the message @text, or SR_API_NONE. This is only for the responses of
 * an etcd server, which have no reasons. */
enum sr_api_error sr_api_error_of_etcd_text(const char *text);

#endif
