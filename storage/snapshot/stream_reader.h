/* SPDX-License-Identifier: Apache-2.0
 *
 * The part that the readers of snapshots (reader.c) and of incremental backups
 * (incremental_reader.c) share. Both turn the state of one flush into a stream of chunks, while the
 * store keeps changing. They decide what each chunk contains, and this module does the rest:
 *
 * - It holds a pin, which keeps compaction from removing versions that have not been read yet.
 * - It reads through many short-lived views. One view for the whole stream would keep LMDB from
 *   reusing freed pages, so the file would grow for as long as the transfer lasts.
 * - It numbers and hashes the chunks, and advances the position only when a chunk is complete.
 *
 * A reader embeds struct sr_stream_reader. One thread at a time may use it.
 */
#ifndef SR_STORAGE_SNAPSHOT_STREAM_READER_H
#define SR_STORAGE_SNAPSHOT_STREAM_READER_H

#include "storage/mvcc/lmdb/log_ahead.h"
#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/snapshot.h"

/* The maximum number of events that a reader examines through one view. */
#define SR_STREAM_BATCH_EVENTS 20000

struct sr_stream_reader;
struct sr_view;

/* Both functions advance @after, a copy of the position, past the rows that they have read. */
struct sr_stream_type {
    const char *name; /* for errors, such as "snapshot" */
    /* Replaces stream->chunk with the next chunk. */
    int (*fill_chunk)(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                      struct sr_err *err);
    /* Appends rows from @view to stream->chunk. SR_AGAIN: the chunk needs another view. */
    int (*fill_batch)(struct sr_stream_reader *stream, struct sr_view *view,
                      struct sr_snapshot_position *after, struct sr_err *err);
};

struct sr_stream_reader {
    const struct sr_stream_type *type;
    struct sr_store *store;
    struct sr_pin pin;
    bool is_pinned;
    struct sr_snapshot_position position; /* where the next chunk starts */
    struct sr_buf chunk;                  /* in plaintext; its first byte is its type */
    struct sr_log_ahead log_ahead;
};

/* Initializes @stream and pins @store. Call it before reading the state that the stream will
 * describe, or compaction could remove versions of that state in between. @stream must not move,
 * and must be closed even after a failure. SR_LIMIT: the store has too many readers. */
int sr_stream_reader_open(struct sr_stream_reader *stream, const struct sr_stream_type *type,
                          struct sr_store *store, struct sr_err *err);
/* Releases the pin, and wipes the last chunk. */
void sr_stream_reader_close(struct sr_stream_reader *stream);

/* Reads the next chunk with fill_chunk, and sets all of @ret except `last`. Its data is valid until
 * the next call. SR_REJECTED ends only this stream; other errors are passed to sr_store_fail. @err
 * may be NULL. */
int sr_stream_reader_next(struct sr_stream_reader *stream, struct sr_snapshot_chunk *ret,
                          struct sr_err *err);

/* ---- For fill_chunk and fill_batch ---- */

/* Returns SR_REJECTED if the pin has expired, so that versions may be missing. */
int sr_stream_check_pin(const struct sr_stream_reader *stream, struct sr_err *err);
/* Calls fill_batch, each time with a new view, until the chunk is complete. */
int sr_stream_fill_from_views(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                              struct sr_err *err);
/* Fills the empty chunk with the stored results of requests, from number after->request up to at
 * most @end, which is excluded. */
int sr_stream_fill_requests(struct sr_stream_reader *stream, struct sr_view *view, uint64_t end,
                            struct sr_snapshot_position *after, struct sr_err *err);

#endif
