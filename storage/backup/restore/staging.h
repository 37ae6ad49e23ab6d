/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the first state of a new cluster from backups: a full one, then incremental ones, up to
 * the requested revision or time.
 *
 *   open ──► (begin ──► put each chunk ──► end)* ──► finish
 *              full first, then incremental, in order
 *
 * begin rejects an archive that does not fit: one of another cluster, one after a gap, or an
 * incremental one without a full one. An incremental backup may overlap with what is staged; the
 * overlap is skipped. finish completes the state, reads it back from disk, and compares it with
 * what was put. The directory must be empty at the start. After a failure, delete it.
 *
 * Blocks. Use it on one thread at a time. Memory is bounded by a few chunks and one memtable.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_STAGING_H
#define SR_STORAGE_BACKUP_RESTORE_STAGING_H

#include <stdatomic.h>

#include "storage/backup/archive.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/control/install.h"

struct sr_staged;

struct sr_staged_options {
    struct sr_snapshot_writer_options writer; /* dir, keyring, ids of the NEW cluster and so on */
    uint64_t from_cluster_id;                 /* of the archives */
    struct sr_bytes configuration;            /* of the new cluster, as libraft packs it; copied */
    struct sr_bytes membership;               /* packed; empty: the leader creates it */
    int64_t until_revision;                   /* stop at this revision; 0: no bound */
    uint64_t until_ms;                        /* stop at the state of this time; 0: no bound */
    uint64_t until_index; /* of the last archive that started by until_ms; 0: no bound */
    bool skips_revisions; /* continue at sr_first_revision for origin.time_ms */
    bool drops_policy;    /* the new cluster takes its initial policy instead */
    bool limits_leases;   /* finish fails with SR_LIMIT if a lease exceeds SR_LEASE_WEIGHT_MAX */
    /* Mark the new state as compacted at its last revision. Then clients that watch from an earlier
     * revision get an error, and throw their caches away. */
    bool mark_compacted;
    int64_t compact_revision; /* the new state is compacted here at least; -1, 0: it need not be */
    struct sr_bytes subject_keys;    /* decrypted (subject_keys.h); borrowed; may be empty */
    struct sr_keys_point keys_point; /* of those */
    struct sr_bytes control_rows; /* of later backups and other sources; a merged list; borrowed */
    struct sr_keys_point stale_keys; /* their point if they are older than the archives; or zero */
    struct sr_keys_doubts keys_doubts;
    bool drops_keyless;            /* as in struct sr_subject_source */
    struct sr_audit_origin origin; /* for the audit entries of deleted records; zeros: none */
    /* Set it from any thread to make finish return SR_CLOSED soon. May be NULL. */
    const atomic_bool *stopping;
};

int sr_staged_open(const struct sr_staged_options *options, struct sr_staged **ret,
                   struct sr_err *err);
/* Starts the next archive. SR_REJECTED: it does not fit, and nothing has changed. */
int sr_staged_begin(struct sr_staged *staged, const struct sr_archive_header *header,
                    struct sr_err *err);
/* Puts the next chunk of the archive; it is copied. Records beyond the bound are checked, but not
 * stored. SR_CORRUPT, SR_FORMAT. SR_NO_SPACE: put the same chunk again when there is space. After
 * any other error the directory is invalid. */
int sr_staged_put(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                  struct sr_err *err);
/* End the archive after its last chunk. SR_AGAIN: chunks are missing. */
int sr_staged_end(struct sr_staged *staged, struct sr_err *err);
/* Whether the bound is reached. Then no further archive is needed. */
bool sr_staged_is_complete(const struct sr_staged *staged);

struct sr_staged_result {
    int64_t revision; /* the last one of the old cluster that was restored */
    int64_t compact_revision;
    int64_t final_revision; /* the first of the new cluster */
    uint64_t index;         /* of the state: the new cluster's log starts after it */
    uint64_t term;
    uint64_t time_ms; /* the commit time of revision; 0: nothing was ever written */
    uint64_t versions;
    uint64_t requests;
    uint64_t erased;  /* records that were deleted, since their subjects are erased */
    uint64_t keyless; /* likewise, since their keys are lost; includes retained versions */
    struct sr_control_installed merged; /* from options.control_rows */
    uint8_t state_hash[32];
    bool state_hash_is_original; /* the old cluster had the same hash at this revision */
};
/* Completes the state. SR_REJECTED: the bound is before the full backup, which cannot be undone.
 * SR_NO_SPACE: call it again when there is space. SR_CORRUPT: the data on disk differs from what
 * was put. SR_CLOSED: options.stopping was set. */
int sr_staged_finish(struct sr_staged *staged, struct sr_staged_result *ret, struct sr_err *err);
void sr_staged_close(struct sr_staged *staged); /* accepts NULL */

/* Stages all of @reader, which has returned no chunk yet: begin, put each chunk, end. A second
 * thread may call its source meanwhile (storage/snapshot/pipeline.h). */
int sr_staged_put_all(struct sr_staged *staged, struct sr_archive_reader *reader,
                      struct sr_err *err);

#endif
