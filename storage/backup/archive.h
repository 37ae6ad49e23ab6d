/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and reads archives. An archive is one backup as an encrypted file that may leave the
 * cluster. A full archive holds the state at one revision (storage/snapshot/snapshot.h). An
 * incremental one holds the changes between two revisions (storage/snapshot/incremental.h).
 *
 *   store ──reader──► chunks ──zstd──► blocks of 1 MiB ──AES-256-GCM──► sink
 *   source ──► blocks ──► chunks ──► storage/backup/restore/staging.h, or only a check
 *
 * Each archive has its own key. Only its header is unencrypted, with the fields needed to choose an
 * archive. docs/formats/archive.md describes the format.
 *
 * Each block is bound to its archive, its position, and whether it is the last one. A reader
 * therefore detects a block that was modified, truncated, appended, moved, or taken from another
 * archive before using any of it. The inner stream ends with its own counts and content hash.
 *
 * All calls block. Use an object on one thread at a time. It takes about 16 MiB of memory,
 * regardless of the archive's size.
 */
#ifndef SR_STORAGE_BACKUP_ARCHIVE_H
#define SR_STORAGE_BACKUP_ARCHIVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/archive_key.h"
#include "storage/snapshot/incremental.h"

#define SR_ARCHIVE_BLOCK_BYTES ((size_t)1024 * 1024) /* of compressed stream */

/* ---- Sinks and sources ---- */

/* Receives the next @size bytes. An error aborts the write and is returned from it. */
struct sr_archive_sink {
    int (*put)(void *arg, const void *data, size_t size, struct sr_err *err);
    void *arg;
};

/* Returns between 1 and @size bytes, or 0 at the end. */
struct sr_archive_source {
    int (*get)(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err);
    void *arg;
};

/* ---- Headers and totals ---- */

/* The unencrypted header. Every block authenticates it. */
struct sr_archive_header {
    enum sr_archive_kind kind;
    uint64_t cluster_id;
    uint8_t id[SR_ARCHIVE_ID_BYTES]; /* random */
    int64_t since;                   /* incremental: changes after this revision; full: 0 */
    int64_t revision;                /* up to this revision */
    uint64_t index;                  /* of the flush that was read */
    uint64_t term;
    uint32_t compatible; /* features that a reader may ignore */
};

/* Totals, known once the entire archive has been written or read. */
struct sr_archive_info {
    struct sr_archive_header header;
    uint8_t content[SR_SNAPSHOT_HASH_BYTES]; /* hash of the chunks; equal for equal content */
    uint8_t state_hash[32];                  /* at @header.revision; zeros when it is not known */
    /* The two hashes under a key of this archive. Only these may be stored or shown unencrypted,
     * because the plain ones confirm a guess of the records. Set by the writer and the reader. */
    uint8_t keyed_content[32];
    uint8_t keyed_state[32];
    struct sr_audit_span audit; /* its entries; zeros: there is no audit log */
    int64_t compact_revision;
    uint64_t chunks;
    uint64_t versions;
    uint64_t requests;
    uint64_t control_rows;
    uint64_t plain_bytes;    /* of the chunks */
    uint64_t bytes;          /* of the archive */
    uint64_t newest_time_ms; /* the latest commit time; 0: it has no revision */
};

/* ---- Writing ---- */

struct sr_archive_options {
    const struct sr_archive_keys *keys;
    int level;            /* of zstd; 0: 1 */
    uint64_t audit_since; /* the last entry of the audit log that is backed up already */
    bool allows_empty;    /* as in struct sr_incremental_bounds */
    uint64_t cluster_id;  /* the id in the header; 0: that of the store */
};

/* Writes a full backup of @store as of its last flush. Compaction waits meanwhile, within the
 * limits of storage/snapshot/snapshot.h. The output is invalid unless this returns SR_OK.
 * SR_NOT_FOUND: nothing is flushed yet. SR_REJECTED: compaction could not wait any longer, or disk
 * space is low; start again. SR_LIMIT: too many snapshots are being read; retry later. Any other
 * status comes from the sink, the keys, or the store. */
int sr_archive_write_full(struct sr_store *store, const struct sr_archive_options *options,
                          const struct sr_archive_sink *sink, struct sr_archive_info *ret,
                          struct sr_err *err);

/* Write an incremental backup: what changed after revision @since and up to @until_max (0: all that
 * is flushed). Otherwise as sr_archive_write_full.
 * SR_NOT_FOUND, with a text: nothing has changed, and nothing was written. SR_REJECTED before
 * anything was written: compaction has removed some of the changes, so make a full backup.
 * sr_store_keep_after prevents that. */
int sr_archive_write_incremental(struct sr_store *store, int64_t since, int64_t until_max,
                                 const struct sr_archive_options *options,
                                 const struct sr_archive_sink *sink, struct sr_archive_info *ret,
                                 struct sr_err *err);

/* ---- Reading ---- */

struct sr_archive_reader;

/* Read the header and unwrap the key. @source and @keys are borrowed until close. The reader reads
 * ahead of the chunks that it returns. Do not trust the header before the first chunk has come.
 * SR_CORRUPT, SR_FORMAT (a newer version made it), SR_KEY, or the status of @source. */
int sr_archive_reader_open(const struct sr_archive_source *source,
                           const struct sr_archive_keys *keys, struct sr_archive_reader **ret,
                           struct sr_err *err);
const struct sr_archive_header *sr_archive_reader_header(const struct sr_archive_reader *reader);
/* Reads the next chunk, whose data is valid until the next call. When ret->last is set, the entire
 * archive has been read and is intact. SR_NOT_FOUND: the last chunk has been read. SR_CORRUPT: the
 * archive was modified, truncated, or has trailing data; the message names the block. */
int sr_archive_reader_next(struct sr_archive_reader *reader, struct sr_snapshot_chunk *ret,
                           struct sr_err *err);
/* Gets the archive's metadata. Call this after the last chunk. */
void sr_archive_reader_info(const struct sr_archive_reader *reader, struct sr_archive_info *ret);
void sr_archive_reader_close(struct sr_archive_reader *reader); /* wipes; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_archive_reader_close, struct sr_archive_reader *);

/* Reads the entire archive and checks the order, bounds, and counts of all records. Nothing is
 * stored. Fails like the reader. */
int sr_archive_verify(const struct sr_archive_source *source, const struct sr_archive_keys *keys,
                      struct sr_archive_info *ret, struct sr_err *err);

/* Parses the fixed part of a header without a key, so the result is unauthenticated. @size may be
 * more than the header. SR_CORRUPT, SR_FORMAT. */
int sr_archive_peek(const void *data, size_t size, struct sr_archive_header *ret,
                    struct sr_err *err);

#endif
