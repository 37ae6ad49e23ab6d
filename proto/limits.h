/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines every limit of the product and the reason for its value. The code that enforces a limit
 * either returns a clear error or applies backpressure. Nodes with little memory lower some of them
 * (proto/budgets.h).
 */
#ifndef SR_PROTO_LIMITS_H
#define SR_PROTO_LIMITS_H

/* ---- Client requests ---- */

/* etcd limits keys only by the request size. Vault needs about 60 bytes for each part of a path,
 * and an S3 object name has up to 1,024. Keys of more than 465 bytes cost more (decision 0086). */
#define SR_KEY_BYTES_MAX 32768
/* The size of one replicated command: the default of client.max_request_bytes, which is that of
 * etcd's --max-request-bytes, and its highest value (decision 0087). Kubernetes needs 3 MiB. */
#define SR_REQUEST_BYTES_MAX     (1536 * 1024)
#define SR_REQUEST_BYTES_CEILING (3584 * 1024)
/* etcd's gRPC bound: the default request limit and 512 KiB of overhead. It follows the setting. */
#define SR_MESSAGE_BYTES_MAX (2048 * 1024)
/* The default and lowest value of client.max_txn_ops, which is etcd's --max-txn-ops, and its
 * highest. A nested transaction gets its parent's remaining budget. */
#define SR_TXN_OPS_MAX     128
#define SR_TXN_OPS_CEILING 4096
/* The cost of one write, for which all other writes wait (decision 0125). A unit is one short key
 * that is examined or written, or SR_COST_UNIT_BYTES of memory. This many take a few tenths of a
 * second, and fit in the smallest node. Reads run in batches, and have no such limit. */
#define SR_COMMAND_COST_MAX 250000
#define SR_COST_UNIT_BYTES  128
/* Once the commands of a log entry have cost this much, only small ones still run in it. The others
 * are proposed again. */
#define SR_ENTRY_FILL_COST    100000
#define SR_SMALL_COMMAND_COST 16
/* What a write pays for each key range, and at most for consecutive deleted keys in it. */
#define SR_SCAN_COST          64
#define SR_TOMBSTONE_RUN_COST 256
/* Maximum message nesting, checked before unpacking because protobuf-c recurses without a limit.
 * etcd's operation budget allows 127 nested transactions, at two message levels each. */
#define SR_MESSAGE_DEPTH_MAX 300
/* One unary response. A larger Range fails with an error that suggests pagination. */
#define SR_RESPONSE_BYTES_MAX (256 * 1024 * 1024)
/* Memory that unpacking one message may take: many tiny fields cost more than their bytes. The
 * whole command is measured before it is proposed. */
#define SR_UNPACK_BYTES_MAX (48 * 1024 * 1024)
/* The same for a command that is being applied. No command of SR_BATCH_BYTES_MAX can take more: a
 * packed byte takes less than 155 bytes of memory. */
#define SR_APPLY_UNPACK_BYTES_MAX (704 * 1024 * 1024)
/* A response stored for deduplication. For larger ones, only the request ID is stored. It fits
 * that of SR_TXN_OPS_CEILING puts or deletes, at up to 15 bytes each. */
#define SR_DEDUP_RESULT_BYTES_MAX (64 * 1024)
/* Maximum number of request IDs kept for deduplication: ten minutes at 10,000 requests per second,
 * at about 32 bytes of memory each. Beyond that, requests with new IDs are rejected. */
#define SR_DEDUP_TIMED_ENTRIES_MAX (1 << 23)
/* The identity in a client certificate: a common name (64 bytes, X.520), or a SPIFFE ID. */
#define SR_ACTOR_BYTES_MAX 255
#define SR_SPIFFE_PREFIX   "spiffe://"

/* ---- Subjects that can be erased ---- */

/* Rows of the subject table, including those that only backups need. Writes for further subjects
 * are rejected. */
#define SR_SUBJECTS_MAX              (1u << 24)
#define SR_SUBJECT_PATTERNS_MAX      16
#define SR_SUBJECT_PATTERN_BYTES_MAX 127
/* A command whose values were encrypted after its size was checked. The margin allows for 13,000
 * encrypted values. */
#define SR_ENCRYPTED_COMMAND_BYTES_MAX (SR_BATCH_BYTES_MAX - 4096)
/* The reason for an erasure, or the error that blocks it. */
#define SR_ERASURE_TEXT_BYTES_MAX 512
/* Incomplete erasures that are listed in the erasure state. Further ones are only counted. */
#define SR_ERASURES_LISTED_MAX 128
/* Former key holders and locations of subject keys. Beyond this, the oldest are merged. */
#define SR_KEY_COPIES_MAX 64
/* The clusters whose recorded wipe is remembered. An older one may have to be recorded again. */
#define SR_WIPED_CLUSTERS_MAX 256
/* The memory for erasures in their grace period: about 800,000 with UUIDs and short reasons. */
#define SR_HIDDEN_BYTES_MAX ((size_t)256 << 20)
/* The bytes of a subject beyond this length count many times, which bounds the size of a page. */
#define SR_HIDDEN_LONG_BYTES  256
#define SR_HIDDEN_LONG_FACTOR 256
/* Likewise for the requester and the reason together. */
#define SR_HIDDEN_LONG_TEXT_BYTES 576
/* The weight of the keys that one command deletes of a subject that is too large to erase at once.
 */
#define SR_ERASURE_STEP_WEIGHT 50000
/* Hidden subjects in one response. */
#define SR_HIDDEN_LISTED_MAX 1000
/* The requests for erasures that await an approval, or that a legal hold has suspended. */
#define SR_UNDECIDED_ERASURES_MAX      100000
#define SR_ERASURE_REFERENCE_BYTES_MAX 128
/* Rows that one command sweeps, or in which it starts grace periods. */
#define SR_SUBJECT_BATCH_ROWS_MAX 4096

/* ---- Leases ---- */

/* etcd's bounds, in seconds. The minimum is 1.5 times its election timeout of 1 s, rounded up. */
#define SR_LEASE_TTL_MIN 2
#define SR_LEASE_TTL_MAX INT64_C(9000000000)
/* Concurrent leases, at about 100 bytes of memory each. Further grants are rejected. */
#define SR_LEASES_MAX (1 << 20)
/* The keys of one lease, which are deleted in one revision. A key of SR_COST_UNIT_BYTES or more
 * counts as several. Further puts with the lease are rejected. */
#define SR_LEASE_WEIGHT_MAX 50000
/* Leases that the leader expires per tick. The rest follow in later ticks. */
#define SR_LEASES_EXPIRED_MAX 1000
/* Timers that one search for expired leases may reschedule or drop, in a few milliseconds. After an
 * election, those of all leases with the same TTL are due at once. */
#define SR_LEASE_TIMERS_MAX 16384
/* With more leases, LeaseLeases sorts them on its own thread. */
#define SR_LEASES_LISTED_INLINE_MAX 4096
/* Leases in one query to the leader, which must fit in one envelope. */
#define SR_LEASE_QUERIES_MAX 8192

/* Chunks of one blob, and of all uploads that one transaction publishes. */
#define SR_BLOB_CHUNKS_MAX 32768
/* The media type of a blob, with its parameters. */
#define SR_MEDIA_TYPE_BYTES_MAX 255
/* Seconds without a new chunk after which an upload expires. */
#define SR_UPLOAD_TTL_DEFAULT 600
#define SR_UPLOAD_TTL_MAX     86400
/* Chunks and other internal keys that one command frees. */
#define SR_BLOB_GARBAGE_KEYS_MAX 256
/* Pending keepalives of one stream. At this limit, the node stops reading from the stream. */
#define SR_RENEWALS_WAITING_MAX 4096

/* ---- Client connections ---- */

/* Client connections per node, at about 100 KiB each when idle. One host may use three quarters of
 * them, so that it cannot lock out all others. */
#define SR_CONNECTIONS_MAX 10000
/* Event loops that serve the client port, each on its own thread. */
#define SR_CLIENT_LOOPS_MAX 8
/* The networks in client.trusted_proxies. Each new connection is compared with all of them. */
#define SR_TRUSTED_PROXIES_MAX 64
/* Additional connections that have not yet presented a certificate. At this limit, silent and old
 * ones are closed (node/net/handshakes.h). */
#define SR_PENDING_HANDSHAKES_MAX 256
/* Descriptors that clients never get: 256 for connections without a certificate yet, 192 for the
 * peer port, 80 for the admin port, and the rest for the log, the state, snapshots, targets and
 * links. */
#define SR_DESCRIPTORS_RESERVED 704
/* Memory of all open calls, at about 3.5 KiB each. Beyond, new calls are rejected. */
#define SR_CALL_BYTES_MAX ((size_t)512 * 1024 * 1024)
/* Bytes of unary responses queued on one connection. At this limit, its further calls wait. */
#define SR_CONNECTION_WRITE_BYTES_MAX (4 * 1024 * 1024)
/* Bytes of large pending requests on one connection. At this limit, the HTTP/2 windows of further
 * requests stay closed. */
#define SR_CONNECTION_BODY_BYTES_MAX (16 * 1024 * 1024)
/* Maximum total size of the request bodies that are arriving on all connections. Above it, the
 * slowest requests are rejected; above 1.5 times the limit, all but the smallest are. */
#define SR_BODY_BYTES_MAX ((size_t)256 * 1024 * 1024)
/* Maximum total size of the request bodies being served. At this limit, further requests wait. It
 * is below SR_PROPOSAL_BYTES_WAITING_MAX, so that they are not rejected. */
#define SR_BODY_BYTES_SERVED_MAX ((size_t)48 * 1024 * 1024)
/* Responses being built or sent on all connections: enough for two of the largest. At this limit,
 * reads wait and very slow clients are disconnected. */
#define SR_RESPONSE_BYTES_TOTAL_MAX ((size_t)512 * 1024 * 1024)
/* One message of a client stream. It fits a watch request with the longest range. */
#define SR_STREAM_MESSAGE_BYTES_MAX ((uint32_t)2 * SR_KEY_BYTES_MAX + 2048)
/* Unsent messages of a server stream. While less than half of this is queued, one more message may
 * exceed it. */
#define SR_STREAM_BYTES_WAITING_MAX ((size_t)1024 * 1024)
/* Watchers on a node, of about 240 bytes each, and all their keys and range ends. More are
 * rejected. */
#define SR_WATCHERS_MAX           (1 << 20)
#define SR_WATCHED_KEYS_BYTES_MAX ((int64_t)256 * 1024 * 1024)
/* One message of a RangeStream, unless a single value is larger. */
#define SR_RANGE_CHUNK_BYTES_MAX ((size_t)256 * 1024)
/* Minimum request body rate in bytes per second. Slower bodies are rejected after 30 seconds. */
#define SR_BODY_RATE_MIN UINT64_C(8192)
/* Maximum time from the first byte of a request's headers to the last. */
#define SR_HEAD_TIMEOUT_MS 10000
/* Header block of one request. It has space for two identity tokens of the largest size. */
#define SR_HEADER_BYTES_MAX (40 * 1024)
/* Maximum time from TCP accept to the end of TLS handshake and HTTP/2 preface, or to a member's
 * hello. */
#define SR_HANDSHAKE_TIMEOUT_MS 10000
/* Maximum time from TCP accept to the first byte. Every client sends immediately. */
#define SR_FIRST_BYTE_TIMEOUT_MS 3000

/* ---- Shares of identities ---- */

/* Identities that have their own account on a node, at about 700 bytes each. */
#define SR_SHARES_MAX 8192
/* The time of each call that does not count, on a client loop and in apply. A put or a get takes
 * about a tenth of it. */
#define SR_SHARE_FREE_CALL_NS 50000
/* The time that an identity may use ahead of what it has earned. Beyond, its calls wait. */
#define SR_SHARE_BURST_NS 100000000
/* Watchers that cost this much while they are paused lose their streams. */
#define SR_SHARE_DEBT_NS_MAX 1000000000
/* Calls of one identity in progress on a node. The maximum is too low to overload a client loop,
 * and the minimum is enough for group commit. A flood gets less. */
#define SR_SHARE_CALLS_MIN 64
#define SR_SHARE_CALLS_MAX 768
/* The weight of one identity's writes in progress on a node: at worst, a second of apply time. */
#define SR_SHARE_WRITE_WEIGHT_MAX 1024
/* Keys of one identity whose leases expire in a tenth of a second. Further leases expire later. */
#define SR_SHARE_EXPIRING_KEYS_MAX 8192

/* ---- Consensus ---- */

/* Commands waiting to be proposed or forwarded, by count and bytes. Further ones are rejected. */
#define SR_PROPOSALS_WAITING_MAX      16384
#define SR_PROPOSAL_BYTES_WAITING_MAX (64 * 1024 * 1024)
/* One log entry, which fits the largest command. Several commands share an entry only up to the
 * fill size. */
#define SR_BATCH_BYTES_MAX    (4 * 1024 * 1024)
#define SR_BATCH_FILL_BYTES   (2 * 1024 * 1024)
#define SR_BATCH_COMMANDS_MAX 4096
/* Unacknowledged entries in flight from the leader to one follower. */
#define SR_INFLIGHT_ENTRIES_MAX 1024
/* Reads waiting for a read index. Further ones are rejected. */
#define SR_READS_WAITING_MAX 65536
/* Committed and not yet applied, in entries and bytes. Beyond, the leader stops proposing. */
#define SR_APPLY_ENTRIES_MAX 4096
#define SR_APPLY_BYTES_MAX   (64 * 1024 * 1024)
/* Calls of one client event loop that wait for consensus or a read. Further ones are rejected. */
#define SR_CALLS_WAITING_MAX 65536
/* Concurrent multi-batch reads per client event loop. Others wait. */
#define SR_LONG_READS_MAX 8
/* A node whose disk write takes longer is not ready, and steps down if it is the leader. */
#define SR_DISK_STALL_TIMEOUT_MS 2000
/* How long a call waits for consensus, without reading. etcd: 5 s and two election timeouts. */
#define SR_REQUEST_TIMEOUT_MS 5000

/* The default of raft.rollback_timeout (decision 0025). */
#define SR_ROLLBACK_TIMEOUT_MS 10000

/* ---- Peers ---- */

/* One frame: a batch of entries, or one entry of the largest size. */
#define SR_PEER_FRAME_BYTES_MAX (8 * 1024 * 1024)
/* The envelope of a frame, without payloads. */
#define SR_PEER_ENVELOPE_BYTES_MAX (256 * 1024)
/* Bytes that wait to be written to one peer. Beyond, messages are dropped, and Raft sends them
 * again. */
#define SR_PEER_WRITE_BYTES_MAX (32 * 1024 * 1024)
/* Concurrent bulk connections, each served by a thread: this many for snapshots, and as many for
 * joining nodes. One certificate may use half of them, so that it cannot starve the others. */
#define SR_PEER_BULK_MAX          4
#define SR_PEER_BULK_PER_CERT_MAX 2
/* Minimum rate of a frame on a bulk connection, in bytes per second. Slower frames are aborted. */
#define SR_PEER_BULK_RATE_MIN (64 * 1024)
/* The lowest configurable snapshot rate, in bytes per second. With less, and the maximum number of
 * connections, each would be idle longer than the receiver's timeout, and no snapshot would
 * complete. */
#define SR_SNAPSHOT_RATE_MIN (1024 * 1024)

/* ---- Cluster ---- */

/* Seven voters and two learners. More voters would slow commits without adding safety. */
#define SR_MEMBERS_MAX 9
/* Links of a node: to members, and to removed members that may still vote. */
#define SR_PEERS_MAX (2 * SR_MEMBERS_MAX)
/* The policy with all its defaults, packed. It fits in a request under any policy. */
#define SR_POLICY_BYTES_MAX ((size_t)60 * 1024)
/* Its settings, lists, and sections. Only a policy with declarations can reach this. */
#define SR_POLICY_FIELDS_MAX 1024
/* One compression dictionary, and all of them. They fit in the first chunk of a snapshot. */
#define SR_DICTIONARY_BYTES_MAX   ((size_t)128 * 1024)
#define SR_DICTIONARIES_BYTES_MAX ((size_t)1536 * 1024)
#define SR_DICTIONARIES_MAX       128
/* Entries of storage.dictionaries. */
#define SR_DICTIONARY_RULES_MAX 32
/* The values that a dictionary compresses. Padding hides the size of most smaller ones, and larger
 * ones gain little. */
#define SR_DICTIONARY_VALUE_BYTES_MIN 128
#define SR_DICTIONARY_VALUE_BYTES_MAX ((size_t)64 * 1024)
/* The pending actions of administrators. At most one of them is a policy. Below feature level 2,
 * the next three kinds count toward this limit too. */
#define SR_PENDING_ACTIONS_MAX 16
/* Privacy officers and applications can request these, and must not crowd out any other kind. */
#define SR_PENDING_RELEASES_MAX    128
#define SR_PENDING_PURGES_MAX      16
#define SR_PENDING_SHORTENINGS_MAX 8
/* The actions of each of those three kinds, packed. The first chunk of a snapshot has them all. */
#define SR_PENDING_KIND_BYTES_MAX ((size_t)48 * 1024)
/* All of those together. Requests for erasures are stored separately. */
#define SR_PENDING_TOTAL_MAX                                                                       \
    (SR_PENDING_ACTIONS_MAX + SR_PENDING_RELEASES_MAX + SR_PENDING_PURGES_MAX +                    \
     SR_PENDING_SHORTENINGS_MAX)
/* The people in approval.approvers, and the identities of each. */
#define SR_APPROVERS_MAX           64
#define SR_APPROVER_IDENTITIES_MAX 8
/* How far ahead a retain-until date can be. A later one is probably mistyped. */
#define SR_RETAIN_UNTIL_YEARS_MAX 150
/* A pending change of a user or a role, packed. */
#define SR_PENDING_ACCESS_BYTES_MAX 4096
/* The most entries of SupersededBackups.newest. */
#define SR_NEWEST_BACKUPS_MAX 2
/* Emergency accesses within 24 hours, of all administrators together. */
#define SR_EMERGENCIES_MAX 32
/* The subject of an emergency access. */
#define SR_EMERGENCY_SUBJECT_BYTES_MAX 1024
/* The patterns of storage.retention. */
#define SR_RETENTION_RULES_MAX 16
/* The same, with the removed ones whose history a legal hold or another pattern needs. */
#define SR_RETAINED_PATTERNS_MAX 64
/* All legal holds, in memory. Each counts with the overhead, its subject, its reason, and its
 * requester. So 100,000 fit if those three have 400 bytes. A takeover may exceed this. */
#define SR_HOLDS_BYTES_MAX     ((size_t)64 * 1024 * 1024)
#define SR_HOLD_OVERHEAD_BYTES 256
/* The subject of a legal hold, or the key of a purge. */
#define SR_HOLD_NAME_BYTES_MAX 4096
/* The name of the case of a legal hold. */
#define SR_HOLD_CASE_BYTES_MAX 128
/* Revoked certificates that the cluster remembers. Beyond that, it forgets the oldest of the CA
 * that has the most. Each takes 8 bytes in every backup. */
#define SR_REVOKED_MAX 16384
/* If the revocation lists of a port have more entries, none is replicated, since they would
 * displace those of other lists. */
#define SR_REVOKED_PER_PORT_MAX 5000
/* A revocation ID identifies its CA in the bits from here on. */
#define SR_REVOKED_ISSUER_SHIFT 48
/* Revocation IDs in one command. */
#define SR_REVOKED_PER_COMMAND_MAX 1024
/* The IDs of erased subjects in the pending action that finishes a merge. */
#define SR_RETIRED_PER_MERGE_MAX 512
/* Names in cluster.administrators. */
#define SR_ADMINISTRATORS_MAX 64
/* Entries of cluster.public_keys. */
#define SR_BOUND_KEYS_MAX 256
/* Identities that are revoked by name. An administrator can be revoked even beyond this. */
#define SR_REVOKED_IDENTITIES_MAX 1024
/* Those that one administrator has revoked. The rest stays free, in case that is a thief. */
#define SR_REVOKED_BY_ONE_MAX 512
/* Remembered names of users and roles that have had access to protected keys. From this many, all
 * names count as such. */
#define SR_GUARDED_NAMES_MAX 8192
/* The log that the leader retains for a follower that is fetching a snapshot: this multiple of its
 * normal retention, but at least the minimum size, and for the maximum time without progress. Both
 * limits grow with the snapshot (decision 0440). Beyond them, the follower starts over. */
#define SR_RETENTION_FACTOR    4
#define SR_RETENTION_BYTES_MIN ((uint64_t)256 * 1024 * 1024)
#define SR_SNAPSHOT_PIN_MS_MAX ((uint64_t)2 * 3600 * 1000)
/* A configuration entry of SR_MEMBERS_MAX members, as libraft packs it: 9 bytes, and for each
 * member an id, a short name of ours and a role. */
#define SR_CONFIGURATION_BYTES_MAX 512
/* etcd's limit on learners. Each costs the leader a full copy of its replication traffic. */
#define SR_LEARNERS_MAX 1
/* Promotions in a lineage. A member of an older predecessor is rejected as one of another cluster.
 */
#define SR_PROMOTIONS_MAX 8
/* A generation as clients get it: four numbers of 16 digits, three hyphens, and a terminator. */
#define SR_CLIENT_GENERATION_BYTES 68
/* How often a takeover follows a later policy to further backup targets. */
#define SR_LATER_POLICIES_MAX 4
/* What a promotion takes from the backups must fit in its first log entry. That is about 10,000
 * control rows. */
#define SR_PROMOTION_ROWS_BYTES_MAX ((size_t)3 * 1024 * 1024)
/* One for each target of each policy, one for further policies, and two for too many rows. */
#define SR_PROMOTION_LOSSES_MAX ((1 + SR_LATER_POLICIES_MAX) * SR_BACKUP_TARGETS_MAX + 3)
/* The cost of hiding, showing, and erasing subjects in that entry. It bounds the memtable. */
#define SR_PROMOTION_COST_MAX ((size_t)8 * SR_COMMAND_COST_MAX)
/* The packed signature of each, with the operator's certificate chain. */
#define SR_PROMOTION_SIGNATURE_BYTES_MAX 6144
/* The takeover keys that can sign one restore or recovery. */
#define SR_TAKEOVER_SIGNATURES_MAX 4
/* The later clusters that a restore or a recovery records as former key holders. */
#define SR_ABANDONED_CLUSTERS_MAX 64
/* Entries of BackupCatalog.superseded, for all targets together. */
#define SR_SUPERSEDED_MAX 128
/* Entries of BackupCatalog.inherited. Beyond it, the oldest are forgotten, and their backups become
 * remainders again. */
#define SR_INHERITED_MAX 256
/* Entries of BackupCatalog.missing_backups_of. Further clusters are not recorded, but erasures wait
 * until all of these are discarded. */
#define SR_MISSING_BACKUPS_MAX 128
/* Entries of BackupCatalog.unchecked_ends. Each takeover adds at most one, and drops the oldest
 * beyond this. */
#define SR_UNCHECKED_ENDS_MAX 16
/* A node keeps its previous policy for at most this long, so that a target that the new one drops
 * gets a last backup. */
#define SR_LAST_BACKUP_TIMEOUT_MS 10000
/* Subject IDs in one ResolveRequest. */
#define SR_RESOLVE_IDS_MAX 4096
/* Client URLs of one member. */
#define SR_CLIENT_URLS_MAX 16
/* IDs of removed members that are kept in order to notify them of their removal. Older ones are
 * rejected as unknown. */
#define SR_REMOVED_MAX 4096
/* Two kinds for each member. */
#define SR_ALARMS_MAX (2 * (SR_MEMBERS_MAX + 1)) /* member 0 is the cluster */
/* SHA-256 of a join token. */
#define SR_TOKEN_HASH_BYTES 32

/* A term further ahead of the local term is rejected, because elections cannot have produced it: at
 * two per second, they would take three months. A faulty peer needs 2^40 such steps, each with a
 * disk write, to exhaust the terms. */
#define SR_TERM_JUMP_MAX ((uint64_t)1 << 24)

/* ---- Identity providers ---- */

/* Entries of auth.issuers. */
#define SR_ISSUERS_MAX 8
/* Rules of one issuer. */
#define SR_ISSUER_RULES_MAX 64
/* Roles that one such rule gives. */
#define SR_ISSUER_RULE_ROLES_MAX 8
/* Signing keys of one issuer. */
#define SR_KEY_SET_KEYS_MAX 32
/* Those keys as JSON, without their certificates. */
#define SR_KEY_SET_BYTES_MAX ((size_t)16 * 1024)
/* An identity token. One of Keycloak with 200 groups has about 12 KB. */
#define SR_IDENTITY_TOKEN_BYTES_MAX ((size_t)16 * 1024)
/* The different claims of one token that the patterns of its roles use. */
#define SR_TOKEN_CLAIMS_MAX 16
/* The name `oidc:ISSUER:ACCOUNT` of its holder. */
#define SR_TOKEN_IDENTITY_BYTES_MAX 200

/* ---- Users ---- */

/* Names of roles, and of users with a password, whose sessions each hold the name. A user without a
 * password may instead be named by a SPIFFE ID, of up to SR_ACTOR_BYTES_MAX. */
#define SR_USER_NAME_BYTES_MAX 64
/* All users, roles, and permissions: about 5,000 users. Every change repacks them. Together with
 * the sessions and the other system records, they fit in the first chunk of a snapshot. */
#define SR_USERS_BYTES_MAX ((size_t)768 * 1024)
/* The rules with a pattern in all roles. A check tries each one of its caller, for each key. */
#define SR_PATTERN_RULES_MAX 1024
/* Sessions in total and per user; the oldest are evicted first. Client event loops share sessions,
 * so a user needs at most two per loop on each node. */
#define SR_SESSIONS_MAX          4096
#define SR_SESSIONS_PER_USER_MAX 256
/* Users whose failed logins are counted. The oldest are evicted first. */
#define SR_FAILED_LOGINS_MAX 1024
/* Passwords waiting to be hashed or verified, on all event loops. Further logins are rejected. */
#define SR_PASSWORDS_WAITING_MAX 256
/* Wrong passwords that a node recognizes, so that their repeats do not count toward a lockout. */
#define SR_WRONG_PASSWORDS_MAX 1024
/* Longer passwords are rejected, because hashing them would delay other logins. */
#define SR_PASSWORD_BYTES_MAX 1024
/* Users whose last successful login each client event loop caches. */
#define SR_LOGIN_CACHE_MAX 256

/* ---- Backups ---- */

/* Backup targets in the configuration and in the catalog. */
#define SR_BACKUP_TARGETS_MAX 8
/* Full backups in the catalog, for all targets. Each takes about 200 bytes, and every change
 * repacks the entire catalog. */
#define SR_BACKUP_ENTRIES_MAX 1024
/* Manifests under former target names that a full backup's manifest lists: the full backups, and
 * each target's last incremental and last consolidated backup. */
#define SR_BACKUP_RENAMED_MAX (SR_BACKUP_ENTRIES_MAX + 2 * SR_BACKUP_TARGETS_MAX)
/* Retired backup secrets. Their public keys identify the cluster's own backups for as long as those
 * are retained; replacing three members a month retires 36 a year. Each adds 100 bytes to a full
 * backup's manifest. */
#define SR_BACKUP_RETIRED_KEYS_MAX 256
/* Incremental manifests, of which there are thousands a day, contain only the newest of them. */
#define SR_INCREMENTAL_RETIRED_KEYS_MAX 32
#define SR_BACKUP_NAME_BYTES_MAX        64 /* of a target */
/* The failure reason of a backup or restore test. Longer ones are truncated. */
#define SR_BACKUP_REASON_BYTES_MAX 256

/* ---- Storage ---- */

/* A memtable is frozen and flushed at any of these three limits. The active and the flushing
 * memtable together are the node's largest use of memory. */
#define SR_MEMTABLE_ENTRIES_MAX 25000
#define SR_MEMTABLE_BYTES_MAX   (32 * 1024 * 1024)
#define SR_FLUSH_INTERVAL_MS    2000
/* The index buffer: headers in memory that the index in LMDB lacks yet, about 150 bytes each. There
 * may be twice as many while a full buffer is flushed. A larger buffer means fewer page writes for
 * a put. But a restart reads all of them again, with their values: hence the second limit. */
#define SR_INDEX_BUFFER_ENTRIES_MAX     200000
#define SR_INDEX_BUFFER_VALUE_BYTES_MAX ((size_t)128 * 1024 * 1024)
/* Records are split into chunks of up to this size in LMDB. Two fill a page, which avoids overflow
 * pages. */
#define SR_RECORD_CHUNK_BYTES 2012
/* Maximum number of open views (LMDB readers): one for each client loop, plus snapshots and
 * tools. */
#define SR_VIEWS_MAX 126
/* The keys, or KiB of values, that a long read processes before it yields its event loop. */
#define SR_READ_BATCH_KEYS 1000
/* Concurrent snapshot readers. */
#define SR_SNAPSHOT_READERS_MAX 8
/* Compaction retains old versions for the next incremental backup: at most this many revisions, and
 * at most this long after the last backup requested them. */
#define SR_KEEP_REVISIONS_MAX ((int64_t)500000)
#define SR_KEEP_MS_MAX        ((uint64_t)10 * 60 * 1000)
/* Versions that compaction removes in one transaction. */
#define SR_COMPACTION_BATCH_EVENTS 10000

/* Indexes of a cluster. */
#define SR_INDEXES_MAX 64
/* Maximum size of an index's name. */
#define SR_INDEX_NAME_BYTES_MAX 64
/* Fields of an index, and alternative paths of a field. */
#define SR_INDEX_FIELDS_MAX 4
#define SR_INDEX_PATHS_MAX  4
/* Maximum size of one path, and of all paths of an index. */
#define SR_INDEX_PATH_BYTES_MAX  255
#define SR_INDEX_PATHS_BYTES_MAX 1024
/* Segments of a path, including those in its filters. */
#define SR_INDEX_PATH_SEGMENTS_MAX 16
/* Entries of one record in all indexes. A distinct tuple of values has one, and one more for each
 * star in the index's pattern that a slash follows. */
#define SR_INDEX_ENTRIES_MAX 4096
/* The work of finding one record's entries in all indexes. A step visits one JSON value. */
#define SR_INDEX_STEPS_MAX ((size_t)1 << 20)
/* Indexed strings are ordered by at most this many bytes. Equality uses all of them. */
#define SR_INDEX_ORDERED_BYTES 128
/* The conflicts that one failed index lists, and that all list together. Each lists its first one
 * even beyond the second limit. */
#define SR_INDEX_CONFLICTS_MAX     100
#define SR_INDEX_ALL_CONFLICTS_MAX 200
/* A conflict has this much of each key. */
#define SR_INDEX_CONFLICT_KEY_BYTES_MAX 256
/* The cost of one step that builds or drops an index. */
#define SR_INDEX_STEP_COST 16384
/* A page of records ends before the one that would take it beyond this size, unless that is its
 * first. gRPC clients accept 4 MiB by default, and a record can have 3.5 MiB. */
#define SR_PAGE_BYTES ((size_t)1024 * 1024)

/* Prefixes whose reads are audited. */
#define SR_AUDIT_READS_MAX 64
/* Maximum size of an audited read prefix. The policy must fit into the first chunk of a
 * snapshot. */
#define SR_AUDIT_PREFIX_BYTES_MAX 465

/* What the audit log records of a connection: its certificate's serial number and its address. */
#define SR_SERIAL_BYTES_MAX 20
#define SR_CLIENT_BYTES_MAX 96

#endif
