/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the internals of a snapshot writer, which storage/backup/restore/staging.c needs to apply
 * incremental backups after the snapshot. For use inside storage/ only.
 */
#ifndef SR_STORAGE_SNAPSHOT_WRITER_IMPL_H
#define SR_STORAGE_SNAPSHOT_WRITER_IMPL_H

#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/new_cluster.h"
#include "storage/snapshot/progress.h"

struct sr_sorter;

/* The check of the pages of a large state, which runs while the records are read back. */
struct sr_full_check {
    bool is_running;
    pthread_t thread;
    struct sr_err err; /* its result, once the thread has exited */
};

struct sr_snapshot_writer {
    struct sr_snapshot_writer_options options; /* dir is owned */
    char *dir;
    const struct sr_snapshot_new_cluster *new_cluster; /* NULL: none */
    struct sr_store *store;
    struct sr_snapshot_position position; /* what was put */
    struct sr_snapshot_position durable;
    struct sr_buf header; /* its chunk; empty: not there yet */
    struct sr_snapshot_header point;
    uint8_t expected[SR_SNAPSHOT_HASH_BYTES]; /* expected hash of the staged state */
    bool failed;
    struct sr_sorter *headers;   /* of all flushed versions; NULL: they must be read from the log */
    const atomic_bool *stopping; /* cancels the long steps of finishing; may be NULL */
    struct sr_full_check check;
    struct sr_staging_progress progress;
    const char *log_component; /* this and the next are for sr_snapshot_writer_log_progress */
    uint64_t logged_ms;
};

/* Close the store and open it again, with @check_bytes_max as in struct sr_store_options. From then
 * on, every flush syncs. */
int sr_snapshot_writer_reopen(struct sr_snapshot_writer *writer, uint64_t check_bytes_max,
                              struct sr_err *err);
/* Flush what was put, if a flush is due or @force is set. If an earlier flush ran out of space, it
 * is finished first; nothing has been put since. Never call this in the middle of a revision. */
int sr_snapshot_writer_flush(struct sr_snapshot_writer *writer, bool force, struct sr_err *err);
/* Call these before and after each transaction. The first returns SR_NO_SPACE if the disk is below
 * its reserve, and the second SR_IO. */
int sr_snapshot_writer_check_space(struct sr_snapshot_writer *writer, struct sr_err *err);
int sr_snapshot_writer_write_behind(struct sr_snapshot_writer *writer, struct sr_err *err);
/* Throttles the writer @arg after it has processed @bytes. Returns false if it is canceled. */
bool sr_snapshot_writer_proceed(void *arg, size_t bytes);
/* Reports the progress of sr_indexes_rebuild for the writer @arg. */
void sr_snapshot_writer_report_indexes(void *arg, uint64_t done, uint64_t total);
/* Adds @chunk to the running hash @content. SR_CORRUPT: the chunk states another result. */
int sr_snapshot_chunk_verify(uint8_t content[SR_SNAPSHOT_HASH_BYTES],
                             const struct sr_snapshot_chunk *chunk, struct sr_err *err);
/* As sr_snapshot_writer_put, for a caller that has verified the chunk's running hash. The writer of
 * a new cluster then cannot use sr_snapshot_writer_finish. */
int sr_snapshot_writer_put_hashed(struct sr_snapshot_writer *writer,
                                  const struct sr_snapshot_chunk *chunk, struct sr_err *err);
/* Appends the blocks in @reader to the audit log, skipping those that it already has.
 * SR_CORRUPT. */
int sr_snapshot_writer_put_audit(struct sr_snapshot_writer *writer, struct sr_reader *reader,
                                 struct sr_err *err);

/* Whether the revision of @version has already changed the same key. The store treats that as a
 * bug, so corrupt input must be rejected first. A revision is always within one memtable. */
bool sr_snapshot_writer_is_duplicate(const struct sr_snapshot_writer *writer,
                                     const struct sr_snapshot_version *version);
/* Take the point from @header: the next flush stores it with the state. The snapshot left out
 * superseded versions up to its compact revision, so the state counts as compacted up to there. A
 * second call changes nothing. sr_snapshot_writer_build_index must have succeeded.
 * If later rows were put, @point_holds are the legal holds of the snapshot itself; else NULL. */
int sr_snapshot_writer_set_state(struct sr_snapshot_writer *writer,
                                 const struct sr_snapshot_header *header,
                                 struct sr_hold_set *point_holds, struct sr_err *err);

/* writer_index.c: notes the headers of @memtable, which has just been flushed, before
 * writer->durable advances. SR_IO. */
int sr_snapshot_writer_collect(struct sr_snapshot_writer *writer,
                               const struct sr_memtable *memtable, struct sr_err *err);
/* Flushes all versions, and builds their index by key. None may be added afterward. It can be
 * repeated after SR_NO_SPACE. SR_CLOSED: canceled. */
int sr_snapshot_writer_build_index(struct sr_snapshot_writer *writer, struct sr_err *err);

/* writer_check.c: syncs the flushed state, opens it as a node would, and checks that the index has
 * @versions entries. The pages of a small state are checked too. */
int sr_snapshot_writer_sync(struct sr_snapshot_writer *writer, uint64_t versions,
                            struct sr_err *err);
/* Makes the transactions of the store sync, or, with the option defers_sync, not sync. A switch to
 * the former syncs what has been written. SR_IO. */
int sr_snapshot_writer_set_syncing(struct sr_snapshot_writer *writer, bool syncs,
                                   struct sr_err *err);
/* Checks the pages and the digest of the table `entries`. SR_CORRUPT, SR_IO. */
int sr_snapshot_writer_check_entries(const struct sr_snapshot_writer *writer, struct sr_err *err);
/* Starts to check all pages and tables on another thread, unless opening has done that. The store
 * must not change until the next function has returned. */
void sr_snapshot_writer_check_begin(struct sr_snapshot_writer *writer);
/* Waits for that check, if it is running, and returns its result. */
int sr_snapshot_writer_check_end(struct sr_snapshot_writer *writer, struct sr_err *err);

/* writer_read_back.c: compares the synced state with the snapshot, checks its pages, and builds its
 * indexes. It can be repeated after SR_NO_SPACE. SR_CORRUPT. SR_CLOSED: canceled. */
int sr_snapshot_writer_read_back(struct sr_snapshot_writer *writer, struct sr_err *err);

#endif
