/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an incremental backup: everything that changed after one revision and up to another, as a
 * stream of chunks. It has all versions in revision order, including deletions, and the
 * deduplication entries of that span. Applying it to a state at or after the first revision yields
 * the state at the last (storage/backup/restore/staging.h).
 *
 *    header ──► leases ──► audit ──► versions ──► requests ──► trailer
 *
 * Unlike a snapshot (storage/snapshot/snapshot.h), the stream must not omit what compaction would
 * remove: a missing deletion would resurrect its key. The reader therefore rejects a start revision
 * after which anything has been compacted, and compaction pauses while it reads.
 */
#ifndef SR_STORAGE_SNAPSHOT_INCREMENTAL_H
#define SR_STORAGE_SNAPSHOT_INCREMENTAL_H

#include "storage/audit/block.h"
#include "storage/mvcc/timeline.h"
#include "storage/snapshot/snapshot.h"

struct sr_incremental_reader;

struct sr_incremental_info {
    int64_t since;
    int64_t until;
    uint64_t index; /* of the flush that was read: the one that wrote @until, or a later one */
    uint64_t term;
    int64_t compact_revision; /* at that flush, but at most @until */
    bool at_point;            /* @until is the last revision of that flush, and the hash is known */
    uint8_t state_hash[32];   /* zeros unless @at_point */
    struct sr_audit_span audit; /* the entries that the stream has; zeros: there is no audit log */
    /* As of that flush, if the stream passes the gap of a takeover; otherwise zeros. */
    struct sr_timeline timeline;
};

struct sr_incremental_bounds {
    int64_t since;        /* the revisions after this one */
    int64_t until_max;    /* 0: no bound */
    uint64_t audit_since; /* and the entries of the audit log after this one */
    bool allows_empty;    /* even if there are none, for the users and the policy */
};

/* Starts reading what @store has flushed within @bounds. SR_NOT_FOUND, with a text: nothing has
 * changed. SR_REJECTED: compaction has removed some of it. SR_INVALID: @since is in the future.
 * SR_LIMIT: too many readers or views. Any other error means that the store failed. */
int sr_incremental_reader_open(struct sr_store *store, struct sr_incremental_bounds bounds,
                               struct sr_incremental_reader **ret, struct sr_err *err);
void sr_incremental_reader_info(const struct sr_incremental_reader *reader,
                                struct sr_incremental_info *ret);
/* Name @cluster_id in the header instead of the store's own cluster. Call it before the first
 * chunk. */
void sr_incremental_reader_set_cluster_id(struct sr_incremental_reader *reader,
                                          uint64_t cluster_id);
/* Works as sr_snapshot_reader_next. */
int sr_incremental_reader_next(struct sr_incremental_reader *reader, struct sr_snapshot_chunk *ret,
                               struct sr_err *err);
void sr_incremental_reader_close(
    struct sr_incremental_reader *reader); /* before the store; accepts NULL */

#endif
