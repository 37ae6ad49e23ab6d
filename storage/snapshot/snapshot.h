/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes Raft snapshots: the entire replicated state at one log index, as a stream of
 * chunks. A snapshot serves a member that needs truncated log entries, or a new cluster that starts
 * from an old state.
 *
 *    store ──reader──► chunk 0, 1, 2 … last ──(TLS, or a call)──► writer ──► staged state directory
 *
 * Two nodes at the same index produce the same bytes: names, values, and metadata in revision
 * order, and nothing node-specific (storage/snapshot/format.h). The stream is plaintext, so never
 * write it to disk. The writer encrypts it with its own node's keyring.
 *
 * Each chunk carries a running hash: SHA-256 over the previous hash, the chunk's number, and its
 * bytes. The writer rejects a chunk that is corrupt, truncated, missing, repeated, out of order, or
 * from another snapshot. After the last chunk it reads the staged state back from disk, and the
 * hash must match.
 *
 * All calls block. Use each object on one thread at a time. Memory use is bounded by one chunk, one
 * memtable, and a sort buffer, regardless of the size of the state.
 */
#ifndef SR_STORAGE_SNAPSHOT_SNAPSHOT_H
#define SR_STORAGE_SNAPSHOT_SNAPSHOT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/keyring.h"

struct sr_store;

#define SR_SNAPSHOT_ID_BYTES   16
#define SR_SNAPSHOT_HASH_BYTES 32
/* Chunks are filled up to 1 MiB. A larger record has a chunk of its own. The first chunk holds all
 * system records, whose largest size tests/unit/storage/snapshot/test_header_size.c computes. */
#define SR_SNAPSHOT_CHUNK_BYTES_MAX ((size_t)7 * 1024 * 1024)

/* A position in a snapshot. Everything before it has been read or durably staged. A writer passes
 * it to a reader to resume a transfer. */
struct sr_snapshot_position {
    uint8_t id[SR_SNAPSHOT_ID_BYTES]; /* of the snapshot; zeros when @chunk is 0 */
    uint64_t chunk;                   /* the next chunk; 0: from the start */
    uint64_t bytes;                   /* of the chunks before */
    uint64_t request;                 /* the next deduplication entry */
    int64_t revision;                 /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t requests; /* records before it */
    uint64_t versions;
    uint8_t content[SR_SNAPSHOT_HASH_BYTES];
};
#define SR_SNAPSHOT_POSITION_BYTES (SR_SNAPSHOT_ID_BYTES + 8 * 6 + 4 + SR_SNAPSHOT_HASH_BYTES)
void sr_snapshot_position_pack(const struct sr_snapshot_position *position,
                               uint8_t out[SR_SNAPSHOT_POSITION_BYTES]);
void sr_snapshot_position_unpack(const uint8_t in[SR_SNAPSHOT_POSITION_BYTES],
                                 struct sr_snapshot_position *ret);

struct sr_snapshot_chunk {
    uint64_t number;
    struct sr_bytes data;                    /* at most SR_SNAPSHOT_CHUNK_BYTES_MAX */
    uint8_t content[SR_SNAPSHOT_HASH_BYTES]; /* the running hash, this chunk included */
    bool last;
};

/* ---- Reader ---- */

struct sr_snapshot_reader;

/* Describes the snapshot being read. */
struct sr_snapshot_info {
    uint8_t id[SR_SNAPSHOT_ID_BYTES];
    uint64_t index; /* the point: that of the last flush */
    uint64_t term;
    int64_t revision;
    uint64_t bytes; /* estimated stream size; for progress only */
};

/* Starts reading a snapshot of @store as of its last flush. Compaction and the removal of expired
 * request IDs pause until the reader is closed, or its pin expires (storage/mvcc/pin.c). In the
 * latter case, or if an erasure destroys a subject key before the
 * subject keys have been read, the reader returns SR_REJECTED and the snapshot must restart at a
 * later index. SR_NOT_FOUND: nothing is flushed yet. SR_LIMIT: too many views or readers; retry
 * later. Any other error means that the store failed. */
int sr_snapshot_reader_open(struct sr_store *store, struct sr_snapshot_reader **ret,
                            struct sr_err *err);
/* The same for a full backup, which omits the backup catalog, the backup secret, and the subject
 * keys, and has @cluster_id in the header. */
int sr_snapshot_reader_open_backup(struct sr_store *store, uint64_t cluster_id,
                                   struct sr_snapshot_reader **ret, struct sr_err *err);
/* Before the first chunk: limits the versions to those that etcd would have. */
void sr_snapshot_reader_omit_retained(struct sr_snapshot_reader *reader);
void sr_snapshot_reader_info(const struct sr_snapshot_reader *reader, struct sr_snapshot_info *ret);
/* Continue from @position, which a writer of the same snapshot gave. position.chunk 0 is the start
 * and is always accepted. SR_NOT_FOUND: the position belongs to another snapshot, or does not exist
 * in this one; the reader stays where it was. */
int sr_snapshot_reader_seek(struct sr_snapshot_reader *reader,
                            const struct sr_snapshot_position *position, struct sr_err *err);
/* Read the next chunk. Its data is valid until the next call. SR_NOT_FOUND: the last one has been
 * read. SR_LIMIT: nothing has changed; try again. SR_REJECTED: see sr_snapshot_reader_open. Any
 * other status: the store failed. */
int sr_snapshot_reader_next(struct sr_snapshot_reader *reader, struct sr_snapshot_chunk *ret,
                            struct sr_err *err);
void sr_snapshot_reader_close(
    struct sr_snapshot_reader *reader); /* before the store; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_snapshot_reader_close, struct sr_snapshot_reader *);

/* ---- Writer ---- */

struct sr_snapshot_writer;

/* Called regularly while a state is finished; may sleep. Returning false aborts with SR_CLOSED. */
typedef bool sr_snapshot_throttle_fn(void *arg, size_t bytes);

struct sr_snapshot_writer_options {
    const char *dir; /* of the staged state; exists; empty, or left by a writer */
    const struct sr_keyring *keyring;
    uint64_t cluster_id; /* of the snapshot too */
    uint64_t member_id;
    size_t map_bytes;            /* as in struct sr_store_options */
    uint64_t disk_reserve_bytes; /* likewise: below it, SR_NO_SPACE */
    size_t staged_entries_max;   /* entries in one transaction, about; 0: 50,000 */
    size_t staged_bytes_max;     /* their bytes, about; 0: 4 MiB */
    /* Sync only when the state is finished. Staging then resumes after a crash of the process, but
     * may have to restart after one of the machine. After SR_IO, delete the directory. */
    bool defers_sync;
    /* The pages of a larger state are checked while it is read back, not before; 0: 64 MiB. */
    uint64_t check_first_bytes_max;
    sr_snapshot_throttle_fn *throttle; /* may be NULL */
    void *arg;
};

/* Starts staging a snapshot, or resumes what an earlier writer staged in @dir. SR_NO_SPACE, SR_IO.
 * On SR_CORRUPT and similar errors, resuming is impossible; delete the directory and restart. */
int sr_snapshot_writer_open(const struct sr_snapshot_writer_options *options,
                            struct sr_snapshot_writer **ret, struct sr_err *err);
/* Gets the durable position, from which a writer would resume after a crash. It may lag what was
 * put. After opening, seek the reader to this position. */
void sr_snapshot_writer_position(const struct sr_snapshot_writer *writer,
                                 struct sr_snapshot_position *ret);
/* Whether every chunk is durable. Then no reader is needed any more, and only
 * sr_snapshot_writer_finish is left to do. @ret_index: the log index of the snapshot. */
bool sr_snapshot_writer_is_complete(const struct sr_snapshot_writer *writer, uint64_t *ret_index);
/* Stages a copy of the next chunk. SR_CORRUPT: it is corrupt, or not the next chunk of this
 * snapshot. SR_REJECTED: the snapshot belongs to another cluster. SR_FORMAT: it is from a newer
 * version. SR_NO_SPACE: nothing was staged; retry the same chunk when there is space. After any
 * other error the writer can only be closed. */
int sr_snapshot_writer_put(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                           struct sr_err *err);
/* Completes the index, records the snapshot's point in the staged state, syncs, and reads
 * everything back. Call it after the last chunk. SR_OK: the directory holds the complete state.
 * SR_NO_SPACE: retry when there is space. SR_AGAIN: chunks are missing. On any other error, delete
 * the directory. */
int sr_snapshot_writer_finish(struct sr_snapshot_writer *writer, struct sr_err *err);
/* Makes finishing return SR_CLOSED soon after any thread sets @stopping, which must outlive
 * @writer. The staged data stays valid, so a later writer can finish it. */
void sr_snapshot_writer_cancel_on(struct sr_snapshot_writer *writer, const atomic_bool *stopping);
/* Closes @writer, which may be NULL. Durable data remains, so that another writer can resume. */
void sr_snapshot_writer_close(struct sr_snapshot_writer *writer);
SR_DEFINE_AUTO_PTR(sr_snapshot_writer_close, struct sr_snapshot_writer *);

/* Reads and authenticates every record and deduplication entry of @store in batches, as a snapshot
 * would, without writing. @ret_bytes is roughly the size of names and values. Fails as the reader
 * does. */
int sr_snapshot_scrub(struct sr_store *store, uint64_t *ret_bytes, struct sr_err *err);

#endif
