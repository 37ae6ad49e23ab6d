/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the snapshot format. A chunk is one byte for its kind, followed by records. The header,
 * the trailer, and each large record have their own chunk. Integers are big-endian. For use inside
 * storage/ only.
 *
 *    'H' header   magic 8, format u32, compatible flags u32, incompatible flags u32, cluster u64;
 *                 index u64, term u64, configuration index u64, revision u64,
 *                 compact revision u64, state hash 32;
 *                 first deduplication entry u64, their count u64; size u16 and configuration;
 *                 the membership, and each other system record whose incompatible flag is set:
 *                 size u32 and packed record (empty: none), then its secret, if it has one;
 *                 the deduplication clock (storage/mvcc/dedup/request_clock.h);
 *                 the timeline (storage/mvcc/timeline.h);
 *                 with incompatible flag 4: leases ever granted u64, current leases u64;
 *                 with incompatible flag 64: base and head of the audit log, each number u64 and
 *                 hash 32;
 *                 with incompatible flag 256: epoch u32, rows u32, version u64 of the subjects;
 *                 with incompatible flag 2048: changes u64 and revision u64 of the control rows
 *    'L' leases   see leases.h
 *    'K' control  control rows, sorted by ID (storage/mvcc/control/rows.h)
 *    'S' subjects one part of their table (storage/erasure/subject_pages.h); never in a backup
 *    'R' requests number u64, size u32 and record (storage/mvcc/dedup/request_record.h)
 *    'A' audit    size u32 and block (storage/audit/block.h). A position counts their entries in
 *                 `request`, after the last request
 *    'V' versions revision u64, name size u16, header (storage/mvcc/lmdb/header.h), name,
 *                 value, author; only those that a compaction to the compact revision would keep
 *    'T' trailer  requests u64, versions u64, bytes of the preceding chunks u64
 *
 * A snapshot's ID is a prefix of the SHA-256 of its header, so two snapshots of the same point have
 * the same ID.
 *
 * All nodes split chunks at the same positions: before a record that would exceed
 * SR_SNAPSHOT_CHUNK_FILL, or before a new revision once the chunk is three quarters full. Many
 * chunks therefore end on a revision boundary, where a writer can flush.
 */
#ifndef SR_STORAGE_SNAPSHOT_FORMAT_H
#define SR_STORAGE_SNAPSHOT_FORMAT_H

#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/memtable/memtable.h"
#include "storage/snapshot/snapshot.h"

#define SR_SNAPSHOT_FORMAT     2
#define SR_SNAPSHOT_CHUNK_FILL ((size_t)1024 * 1024)

/* Incompatible flags for the optional sections. The system records define further ones. */
#define SR_SNAPSHOT_FLAG_LEASES   4u
#define SR_SNAPSHOT_FLAG_AUDIT    64u
#define SR_SNAPSHOT_FLAG_SUBJECTS 256u
#define SR_SNAPSHOT_FLAG_CONTROL  2048u

enum sr_snapshot_kind {
    SR_SNAPSHOT_HEADER = 'H',
    SR_SNAPSHOT_LEASES = 'L',
    SR_SNAPSHOT_CONTROL = 'K',
    SR_SNAPSHOT_SUBJECTS = 'S',
    SR_SNAPSHOT_REQUESTS = 'R',
    SR_SNAPSHOT_AUDIT = 'A',
    SR_SNAPSHOT_VERSIONS = 'V',
    SR_SNAPSHOT_TRAILER = 'T'
};

struct sr_snapshot_header {
    uint64_t cluster_id;
    struct sr_state state;
    uint64_t request_first;
    uint64_t request_count;
    uint64_t lease_count;
    struct sr_snapshot_system_record {
        struct sr_bytes packed; /* empty: there is none yet; not owned */
        struct sr_bytes secret; /* likewise */
    } system_records[SR_SYSTEM_RECORDS];
};
void sr_snapshot_header_pack(const struct sr_snapshot_header *header, struct sr_buf *out);
/* Parses a snapshot's header. @chunk is the entire chunk; ret->system_records point into it.
 * SR_CORRUPT, SR_FORMAT. */
int sr_snapshot_header_unpack(struct sr_bytes chunk, struct sr_snapshot_header *ret,
                              struct sr_err *err);

/* Compute the id of a snapshot from its header chunk. SR_CRYPTO. */
int sr_snapshot_id(struct sr_bytes header, uint8_t ret_id[SR_SNAPSHOT_ID_BYTES],
                   struct sr_err *err);
/* Update the running hash @content with chunk @number. SR_CRYPTO. */
int sr_snapshot_content_add(uint8_t content[SR_SNAPSHOT_HASH_BYTES], uint64_t number,
                            struct sr_bytes data, struct sr_err *err);

void sr_snapshot_request_pack(const struct sr_dedup_entry *item, struct sr_buf *chunk);
/* Release *@ret with sr_free. */
int sr_snapshot_request_read(struct sr_reader *reader, struct sr_dedup_entry **ret,
                             struct sr_err *err);

struct sr_snapshot_version {
    struct sr_version version;
    struct sr_bytes key;
    struct sr_bytes value;
    struct sr_bytes author; /* packed (storage/mvcc/version_author.h) */
};
size_t sr_snapshot_version_bytes(const struct sr_snapshot_version *version);
void sr_snapshot_version_pack(const struct sr_snapshot_version *version, struct sr_buf *chunk);
/* Parses the next version. @ret points into the chunk. SR_CORRUPT. */
int sr_snapshot_version_read(struct sr_reader *reader, struct sr_snapshot_version *ret,
                             struct sr_err *err);

void sr_snapshot_trailer_pack(const struct sr_snapshot_position *position, struct sr_buf *chunk);
/* SR_CORRUPT: @data is not the trailer that belongs to the chunks before @position. */
int sr_snapshot_trailer_check(struct sr_bytes data, const struct sr_snapshot_position *position,
                              struct sr_err *err);

/* The position after the trailer. */
#define SR_SNAPSHOT_END INT64_MAX

#endif
