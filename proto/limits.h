/* SPDX-License-Identifier: Apache-2.0
 *
 * Every limit of the product, and the reason for its value. The code that enforces a limit decides
 * what happens there: it gives a clear error, or stops reading until there is room. A node with
 * little memory has lower values for some of them (proto/budgets.h).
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
/* etcd's --max-txn-ops. A nested transaction gets what its parent has left. */
#define SR_TXN_OPS_MAX 128
/* Keys that a transaction which writes may look at, in compares and ranges of more than one key.
 * All other writes wait for it, and this many take some tenths of a second. Kubernetes and Patroni
 * look at single keys, locks and elections at one key for each client that waits. Reads and deletes
 * on their own have no such limit, nor have transactions that only read, which run in slices. */
#define SR_TXN_COST_MAX 250000
/* Deleted keys count toward that only in a transaction that covers one key with more intervals than
 * this, in its compares and both branches. A lock or an election has two. */
#define SR_TXN_FREE_PASSES_MAX 8
/* How deep messages may be nested. protobuf-c recurses without a limit, so a deeper one is refused
 * before. etcd's budget rule allows a txn inside a txn 127 times, at two message levels each. */
#define SR_MESSAGE_DEPTH_MAX 300
/* One unary answer. For a larger Range the client gets an error that tells it to use pages. */
#define SR_RESPONSE_BYTES_MAX (256 * 1024 * 1024)
/* Memory that unpacking one message may take: many tiny fields cost more than their bytes. The
 * whole command is measured before it is proposed. */
#define SR_UNPACK_BYTES_MAX (48 * 1024 * 1024)
/* The same for a command that is being applied. No command of SR_BATCH_BYTES_MAX can take more: a
 * packed byte takes less than 140 bytes of memory. */
#define SR_APPLY_UNPACK_BYTES_MAX (640 * 1024 * 1024)
/* A remembered answer of a request with an id; larger ones are remembered without content. */
#define SR_DEDUP_RESULT_BYTES_MAX (16 * 1024)
/* Maximum number of request IDs kept for deduplication: ten minutes at 10,000 requests per second,
 * at about 32 bytes of memory each. Beyond that, requests with new IDs are rejected. */
#define SR_DEDUP_TIMED_ENTRIES_MAX (1 << 23)
/* The identity in a client certificate: a common name (64 bytes, X.520), or a SPIFFE ID. */
#define SR_ACTOR_BYTES_MAX 255
#define SR_SPIFFE_PREFIX   "spiffe://"

/* ---- Subjects that can be erased ---- */

/* Subjects that ever had a key, erased ones included. Beyond, writes for new ones are refused. */
#define SR_SUBJECTS_MAX              (1u << 24)
#define SR_SUBJECT_PATTERNS_MAX      16
#define SR_SUBJECT_PATTERN_BYTES_MAX 127
/* A command whose values were sealed after it was weighed. That leaves room for 13,000 of them. */
#define SR_ENCRYPTED_COMMAND_BYTES_MAX (SR_BATCH_BYTES_MAX - 4096)
/* The reason for an erasure, and what keeps one from being completed. */
#define SR_ERASURE_TEXT_BYTES_MAX 512
/* Erasures that the record names while they are not complete. Further ones are only counted. */
#define SR_ERASURES_LISTED_MAX 128
/* The packed list of erasures in their grace period: about 6,000 with short names. */
#define SR_HIDDEN_LIST_BYTES_MAX ((size_t)384 * 1024)
/* The live records of a subject with a grace period, which are rewritten in one revision. */
#define SR_HIDDEN_SUBJECT_BYTES_MAX ((size_t)128 * 1024 * 1024)

/* ---- Leases ---- */

/* etcd's bounds, in seconds. The least is one and a half of its election timeouts, of 1 s. */
#define SR_LEASE_TTL_MIN 2
#define SR_LEASE_TTL_MAX INT64_C(9000000000)
/* Leases at a time. Each takes about 100 bytes of memory. Beyond, no more are granted. */
#define SR_LEASES_MAX (1 << 20)
/* Leases that the leader ends in one tick. The others follow in the next ones. */
#define SR_LEASES_EXPIRED_MAX 1000
/* Leases that a member asks the leader about in one question, which must fit into one envelope. */
#define SR_LEASE_QUERIES_MAX 8192
/* Renewals of one stream that are not answered yet. Beyond, no more are read from it. */
#define SR_RENEWALS_WAITING_MAX 4096

/* ---- Client connections ---- */

/* Client connections of one node. Each costs about 100 KiB at rest. One host may have three
 * quarters of them, so that it cannot keep all others out. */
#define SR_CONNECTIONS_MAX 10000
/* Further connections, which have not shown a certificate yet. Beyond, silent and old ones are
 * closed (node/net/handshakes.h). */
#define SR_PENDING_HANDSHAKES_MAX 256
/* Descriptors that clients never get: 256 for connections without a certificate yet, 192 for the
 * peer port, 80 for the admin port, and the rest for the log, the state, snapshots, targets and
 * links. */
#define SR_DESCRIPTORS_RESERVED 704
/* Memory of all open calls, at about 3.5 KiB each. Beyond, new calls are rejected. */
#define SR_CALL_BYTES_MAX ((size_t)512 * 1024 * 1024)
/* Bytes of answers that wait in one connection. Beyond, its next calls wait. */
#define SR_CONNECTION_WRITE_BYTES_MAX (4 * 1024 * 1024)
/* Bytes of large requests of one connection that are not answered yet. Beyond, the HTTP/2 windows
 * of further ones stay shut. */
#define SR_CONNECTION_BODY_BYTES_MAX (16 * 1024 * 1024)
/* Request bodies that are arriving on all connections. Beyond, the slowest are rejected, and
 * beyond one and a half times as much, all but the smallest. */
#define SR_BODY_BYTES_MAX ((size_t)256 * 1024 * 1024)
/* Request bodies that are being served. Beyond, complete requests wait. This is less than
 * SR_PROPOSAL_BYTES_WAITING_MAX, at which they would be refused. */
#define SR_BODY_BYTES_SERVED_MAX ((size_t)48 * 1024 * 1024)
/* Answers of all connections that are being made or sent: room for two of the largest. Beyond,
 * reads wait, and clients that hardly take their answers are cut off. */
#define SR_RESPONSE_BYTES_TOTAL_MAX ((size_t)512 * 1024 * 1024)
/* One message of a client that sends several in a call. It has room for a watch of the longest
 * range. */
#define SR_STREAM_MESSAGE_BYTES_MAX ((uint32_t)2 * SR_KEY_BYTES_MAX + 2048)
/* Messages of a stream that its client has not taken yet. While less than half of this waits, one
 * more message may be larger. */
#define SR_STREAM_BYTES_WAITING_MAX ((size_t)1024 * 1024)
/* Watchers on a node, of about 240 bytes each, and all their keys and range ends. More are
 * rejected. */
#define SR_WATCHERS_MAX           (1 << 20)
#define SR_WATCHED_KEYS_BYTES_MAX ((int64_t)256 * 1024 * 1024)
/* One message of a RangeStream, unless a single value is larger. */
#define SR_RANGE_CHUNK_BYTES_MAX ((size_t)256 * 1024)
/* Bytes a second that any line can carry. Slower bodies are refused after half a minute. */
#define SR_BODY_RATE_MIN UINT64_C(8192)
/* From the first byte of a request's headers to the last. */
#define SR_HEAD_TIMEOUT_MS 10000
/* Header block of one request. */
#define SR_HEADER_BYTES_MAX (16 * 1024)
/* From TCP accept to the end of TLS handshake and HTTP/2 preface, or to a member's hello. */
#define SR_HANDSHAKE_TIMEOUT_MS 10000
/* From TCP accept to the first byte: every client speaks at once. */
#define SR_FIRST_BYTE_TIMEOUT_MS 3000

/* ---- Consensus ---- */

/* Commands that wait to be proposed or forwarded, in number and bytes. Beyond, they are refused. */
#define SR_PROPOSALS_WAITING_MAX      16384
#define SR_PROPOSAL_BYTES_WAITING_MAX (64 * 1024 * 1024)
/* One log entry. It has room for a command of the largest size. Several commands share an entry
 * only up to the second size. */
#define SR_BATCH_BYTES_MAX    (4 * 1024 * 1024)
#define SR_BATCH_FILL_BYTES   (2 * 1024 * 1024)
#define SR_BATCH_COMMANDS_MAX 4096
/* Entries that the leader sends to a follower before it waits for an answer. */
#define SR_INFLIGHT_ENTRIES_MAX 1024
/* Reads that wait for a read index. Beyond, they are refused. */
#define SR_READS_WAITING_MAX 65536
/* Committed and not yet applied, in entries and bytes. Beyond, the leader stops proposing. */
#define SR_APPLY_ENTRIES_MAX 4096
#define SR_APPLY_BYTES_MAX   (64 * 1024 * 1024)
/* Calls of one client loop that wait for consensus or for their turn to read. Beyond, they are
 * refused. */
#define SR_CALLS_WAITING_MAX 65536
/* Long reads, of more than one slice, that a client loop works on at a time. The others wait. */
#define SR_LONG_READS_MAX 8
/* A node whose disk takes longer for a write is not ready. If it leads, it gives up leadership. */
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
/* Bulk connections that are served at a time, each by a thread: this many for snapshots, and as
 * many for nodes that join. One certificate may have half of them, so that it cannot keep all
 * others waiting. */
#define SR_PEER_BULK_MAX          4
#define SR_PEER_BULK_PER_CERT_MAX 2
/* Bytes a second of a frame on a bulk connection. A slower frame is given up. */
#define SR_PEER_BULK_RATE_MIN (64 * 1024)
/* The lowest limit for the rate of snapshots, in bytes a second. With a lower one, and as many
 * connections as there may be, each would be silent for longer than the other side waits, and no
 * snapshot would ever arrive. */
#define SR_SNAPSHOT_RATE_MIN (1024 * 1024)

/* ---- Cluster ---- */

/* Seven voters and two learners. More voters would make a majority slower, and nothing safer. */
#define SR_MEMBERS_MAX 9
/* Links of a node: to members, and to removed members that may still vote. */
#define SR_PEERS_MAX (2 * SR_MEMBERS_MAX)
/* Names in cluster.administrators. */
#define SR_ADMINISTRATORS_MAX 64
/* How much log the leader keeps for a follower that fetches a snapshot: this many times what it
 * keeps anyway, but at least so many bytes, and for so long at most. Beyond, the follower starts
 * over. */
#define SR_RETENTION_FACTOR    4
#define SR_RETENTION_BYTES_MIN ((uint64_t)256 * 1024 * 1024)
#define SR_SNAPSHOT_PIN_MS_MAX ((uint64_t)2 * 3600 * 1000)
/* A configuration entry of SR_MEMBERS_MAX members, as libraft packs it: 9 bytes, and for each
 * member an id, a short name of ours and a role. */
#define SR_CONFIGURATION_BYTES_MAX 512
/* etcd's limit for members that only learn: each costs the leader a full copy of its traffic. */
#define SR_LEARNERS_MAX 1
/* Client URLs of one member. */
#define SR_CLIENT_URLS_MAX 16
/* Ids of removed members that are remembered, to tell those that they were removed. Older ones are
 * refused as unknown. */
#define SR_REMOVED_MAX 4096
/* Two kinds for each member. */
#define SR_ALARMS_MAX (2 * (SR_MEMBERS_MAX + 1)) /* member 0 is the cluster */
/* SHA-256 of a token that claims a place in the cluster. */
#define SR_TOKEN_HASH_BYTES 32

/* No term that is further ahead of our own is believed: elections cannot have led there. Two of
 * them a second would need three months. And a liar needs 2^40 steps of this size to use up all
 * terms, each with a write to the disk. */
#define SR_TERM_JUMP_MAX ((uint64_t)1 << 24)

/* ---- Users ---- */

/* Names of roles, and of users with a password, whose sessions each hold the name. A user without a
 * password may instead be named by a SPIFFE ID, of up to SR_ACTOR_BYTES_MAX. */
#define SR_USER_NAME_BYTES_MAX 64
/* All users, roles and permissions: about 5000 users. Every change packs them again. They and the
 * sessions fit into the first chunk of a snapshot, beside the other parts. */
#define SR_USERS_BYTES_MAX ((size_t)768 * 1024)
/* Sessions of all users, and of one. The oldest end first. A user needs no more than two on each
 * client loop of each node, since these share them. */
#define SR_SESSIONS_MAX          4096
#define SR_SESSIONS_PER_USER_MAX 256
/* Users whose wrong passwords are counted. The oldest are forgotten first. */
#define SR_FAILED_LOGINS_MAX 1024
/* Passwords that wait to be hashed or checked, on all client loops. Beyond, logins are refused. */
#define SR_PASSWORDS_WAITING_MAX 256
/* Wrong passwords that a node recognizes, so that their repeats do not count toward a lockout. */
#define SR_WRONG_PASSWORDS_MAX 1024
/* A longer password is refused: hashing it would take others' time. */
#define SR_PASSWORD_BYTES_MAX 1024
/* Users whose last good login a client loop remembers. */
#define SR_LOGIN_CACHE_MAX 256

/* ---- Backups ---- */

/* Backup targets in the configuration, and in the catalogue. */
#define SR_BACKUP_TARGETS_MAX 8
/* Full backups in the catalogue, of all targets. Each takes about 200 bytes, and every change packs
 * the whole catalogue again. */
#define SR_BACKUP_ENTRIES_MAX 1024
/* Manifests under earlier names of targets that a full one vouches for: entries, and last changes.
 */
#define SR_BACKUP_RENAMED_MAX (SR_BACKUP_ENTRIES_MAX + SR_BACKUP_TARGETS_MAX)
/* Archive secrets from before a removal. Their public halves still tell which archives are our own,
 * for as long as these may be kept: who replaces three members each month has 36 removals a year.
 * Each takes 100 bytes of the manifest of a snapshot. */
#define SR_BACKUP_RETIRED_KEYS_MAX 256
/* The newest of them are in the manifests of changes, of which there are thousands a day. */
#define SR_INCREMENTAL_RETIRED_KEYS_MAX 32
#define SR_BACKUP_NAME_BYTES_MAX        64 /* of a target */
/* The reason why a backup or a restore test failed. Longer ones are cut. */
#define SR_BACKUP_REASON_BYTES_MAX 256

/* ---- Storage ---- */

/* A memtable is frozen and flushed at any of these three limits. Two of them, one that fills and
 * one that is flushed, are the node's largest memory. */
#define SR_MEMTABLE_ENTRIES_MAX 25000
#define SR_MEMTABLE_BYTES_MAX   (32 * 1024 * 1024)
#define SR_FLUSH_INTERVAL_MS    2000
/* The index buffer: headers in memory that the index in LMDB lacks yet, about 150 bytes each. There
 * may be twice as many while a full buffer is flushed. A larger buffer means fewer page writes for
 * a put. But a restart reads all of them again, with their values: hence the second limit. */
#define SR_INDEX_BUFFER_ENTRIES_MAX     200000
#define SR_INDEX_BUFFER_VALUE_BYTES_MAX ((size_t)128 * 1024 * 1024)
/* Records are split into pieces of this size in LMDB. Two fill a page, so that there are no
 * overflow pages. */
#define SR_RECORD_CHUNK_BYTES 2012
/* LMDB readers: a view for each client loop, snapshots, tools. */
#define SR_VIEWS_MAX 126
/* The keys, or KiB of values, that a long read looks at before it lets others use its loop. */
#define SR_READ_BATCH_KEYS 1000
/* Snapshots of the state that are being read at a time. */
#define SR_SNAPSHOT_READERS_MAX 8
/* Compaction leaves old versions for the next incremental backup: at most this many revisions, and
 * no longer than this after the last backup asked for them. */
#define SR_KEEP_REVISIONS_MAX ((int64_t)500000)
#define SR_KEEP_MS_MAX        ((uint64_t)10 * 60 * 1000)
/* Versions that compaction removes in one transaction. */
#define SR_COMPACTION_BATCH_EVENTS 10000

/* Prefixes whose reads are audited: in one node's configuration, and in the policy. */
#define SR_AUDIT_READS_MAX        64
#define SR_AUDIT_POLICY_READS_MAX 1024
/* One of these prefixes. The policy must fit into the first chunk of a snapshot. */
#define SR_AUDIT_PREFIX_BYTES_MAX 465

/* What the audit keeps of a connection: the serial number of its certificate, and its address. */
#define SR_SERIAL_BYTES_MAX 20
#define SR_CLIENT_BYTES_MAX 96

#endif
