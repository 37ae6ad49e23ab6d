/* SPDX-License-Identifier: Apache-2.0
 *
 * A snapshot: the whole replicated state at one point of the log, as a stream of chunks. It serves
 * a member that needs log entries which are gone, and a new cluster that starts from an old state.
 *
 *   store ──reader──► chunk 0, 1, 2 … last ──(TLS, or a call)──► writer ──► staged state directory
 *
 * Two nodes at the same point produce the same bytes. The stream has names, values and metadata in
 * the order of revisions, and nothing that belongs to the node that made it. It is plaintext, so
 * never write it to disk. The writer encrypts it with the keyring of its own node.
 * storage/snapshot/format.h has the format.
 *
 * Each chunk carries a running hash: SHA-256 over the previous hash, the chunk's number and its
 * bytes. The writer refuses a chunk that is damaged, cut, missing, repeated, out of order or from
 * another snapshot. After the last chunk it reads the staged state back from disk, and the hash
 * must come out the same.
 *
 * Reader, writer and verification block. Use each object on one thread at a time. Memory is
 * bounded by one chunk and one memtable, however large the state is.
 */
#ifndef SR_STORAGE_SNAPSHOT_SNAPSHOT_H
#define SR_STORAGE_SNAPSHOT_SNAPSHOT_H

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
 * system records. */
#define SR_SNAPSHOT_CHUNK_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* A place in a snapshot. Everything before it has been read, or is safely staged. A writer gives it
 * to a reader, which then continues from there. */
struct sr_snapshot_position {
    uint8_t id[SR_SNAPSHOT_ID_BYTES]; /* of the snapshot; zeros when @chunk is 0 */
    uint64_t chunk;                   /* the next chunk; 0: from the start */
    uint64_t bytes;                   /* of the chunks before */
    uint64_t request;                 /* the next remembered request */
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

/* What a reader reads. */
struct sr_snapshot_info {
    uint8_t id[SR_SNAPSHOT_ID_BYTES];
    uint64_t index; /* the point: that of the last flush */
    uint64_t term;
    int64_t revision;
    uint64_t bytes; /* about how large the stream will be; for progress only */
};

/* Begin to read a snapshot of @store, as its last flush left it. Until the reader is closed,
 * compaction and the forgetting of request ids wait for it, but not for ever. They continue after
 * SR_SNAPSHOT_PIN_MS_MAX, or when the disk runs into its reserve. From then on the reader returns
 * SR_REJECTED, and the snapshot has to start again at a later point. So it has if an erasure
 * destroys a key before the subjects' keys were read. SR_NOT_FOUND: nothing is flushed yet.
 * SR_LIMIT: there are too many views or readers; try again later. Any other status: the store
 * failed. */
int sr_snapshot_reader_open(struct sr_store *store, struct sr_snapshot_reader **ret,
                            struct sr_err *err);
/* The same for a backup that leaves the cluster: without the backup catalogue, its secret and the
 * subjects' keys, and with @cluster_id in the header. */
int sr_snapshot_reader_open_backup(struct sr_store *store, uint64_t cluster_id,
                                   struct sr_snapshot_reader **ret, struct sr_err *err);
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
    struct sr_snapshot_reader *reader); /* before the store; NULL is fine */

/* ---- Writer ---- */

struct sr_snapshot_writer;

/* Hears of each chunk that is read back, and may sleep. False ends the work with SR_CLOSED. */
typedef bool sr_snapshot_throttle_fn(void *arg, size_t bytes);

struct sr_snapshot_writer_options {
    const char *dir; /* of the staged state; exists; empty, or left by a writer */
    const struct sr_keyring *keyring;
    uint64_t cluster_id; /* of the snapshot too */
    uint64_t member_id;
    size_t map_bytes;                  /* as in struct sr_store_options */
    uint64_t disk_reserve_bytes;       /* likewise: below it, SR_NO_SPACE */
    size_t staged_entries_max;         /* entries in one transaction, about; 0: 50,000.
                                        * The index follows after twice as many; 0: the store's default */
    size_t staged_bytes_max;           /* their bytes, about; 0: 4 MiB */
    sr_snapshot_throttle_fn *throttle; /* may be NULL */
    void *arg;
};

/* Begin to stage a snapshot, or continue what an earlier writer staged in @dir. SR_NO_SPACE, SR_IO.
 * SR_CORRUPT and the like: what is there cannot be continued; delete it and start again. */
int sr_snapshot_writer_open(const struct sr_snapshot_writer_options *options,
                            struct sr_snapshot_writer **ret, struct sr_err *err);
/* The position from which a writer would continue after a crash. It counts only what is durable, so
 * it may be behind what was put. Right after opening, ask the reader to continue from here. */
void sr_snapshot_writer_position(const struct sr_snapshot_writer *writer,
                                 struct sr_snapshot_position *ret);
/* Whether every chunk is durable. Then no reader is needed any more, and only
 * sr_snapshot_writer_finish is left to do. @ret_index: the log index of the snapshot. */
bool sr_snapshot_writer_is_complete(const struct sr_snapshot_writer *writer, uint64_t *ret_index);
/* Stage the next chunk; its data is copied.
 * SR_CORRUPT: it is damaged, or not the next chunk of this snapshot. SR_REJECTED: the snapshot
 * belongs to another cluster. SR_FORMAT: a newer version made it. SR_NO_SPACE: nothing was taken;
 * put the same chunk again when there is room. After any other error the writer can only be closed.
 */
int sr_snapshot_writer_put(struct sr_snapshot_writer *writer, const struct sr_snapshot_chunk *chunk,
                           struct sr_err *err);
/* Call this after the last chunk. It completes the index, records the snapshot's point in the
 * staged state, syncs, and reads everything back.
 * SR_OK: the directory holds the whole state. SR_NO_SPACE: call again when there is room. SR_AGAIN:
 * chunks are missing. Any other status: delete the directory. */
int sr_snapshot_writer_finish(struct sr_snapshot_writer *writer, struct sr_err *err);
/* Close the writer. What is durable stays, so that another writer can continue. NULL is fine. */
void sr_snapshot_writer_close(struct sr_snapshot_writer *writer);

/* Read and authenticate every record and every remembered request of @store, in slices, as a
 * snapshot would; nothing is written. @ret_bytes: roughly the size of names and values. Fails as
 * the reader does. */
int sr_snapshot_scrub(struct sr_store *store, uint64_t *ret_bytes, struct sr_err *err);

/* Read all of @store through a reader. SR_CORRUPT: the content hash is not @content. */
int sr_snapshot_verify(struct sr_store *store, const uint8_t content[SR_SNAPSHOT_HASH_BYTES],
                       sr_snapshot_throttle_fn *throttle, void *arg, struct sr_err *err);

#endif
