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
 * Blocks. Use it on one thread at a time. The records need only a few chunks, one memtable, and a
 * sort buffer, but all subject keys and legal holds are kept in memory.
 *
 * The bound selects only the records. Control rows, which are facts about access such as users,
 * legal holds, and erasures, must never go back in time, so finish also installs later ones. A
 * subject is a person whose records are encrypted with their own key. Those keys are in no archive,
 * so that an erasure can destroy them.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_STAGING_H
#define SR_STORAGE_BACKUP_RESTORE_STAGING_H

#include <stdatomic.h>

#include "storage/backup/archive.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/snapshot/progress.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/takeover/install.h"
#include "storage/state/takeover/later_keys.h"

struct sr_staged;

struct sr_staged_options {
    struct sr_snapshot_writer_options writer; /* dir, keyring, ids of the NEW cluster and so on */
    uint64_t from_cluster_id;                 /* of the archives */
    uint64_t successor_id; /* of the later archives, if another cluster has made those; or 0 */
    /* These two replace the archive's, which name the members of the old cluster. */
    struct sr_bytes configuration; /* of the new cluster, as libraft packs it; copied */
    struct sr_bytes membership;    /* packed; empty: the leader creates it */
    int64_t until_revision;        /* stop at this revision; 0: no bound */
    uint64_t until_ms;             /* stop at the state of this time; 0: no bound */
    /* The Raft log index of the last archive that had started by until_ms; 0: no bound. It bounds
     * archives that add no revision, and so have no commit time. */
    uint64_t until_index;
    /* Continue at sr_first_revision for origin.time_ms. Clients may have seen later revisions than
     * the backups have, and those must not be reused (decision 0147). */
    bool skips_revisions;
    /* With skips_revisions: continue above this revision too, which another source shows. It must
     * be below INT64_MAX / 2. */
    int64_t shown_revision;
    /* Drop the settings of the restored policy, so that the new cluster takes its initial policy.
     * The old one may name only administrators whose keys are lost, or targets that no longer
     * exist. */
    bool drops_policy;
    /* Make finish fail with SR_LIMIT if a lease exceeds SR_LEASE_WEIGHT_MAX. One from etcd can have
     * more keys than a single command may delete when it expires. */
    bool limits_leases;
    /* Mark the new state as compacted at its last revision. Then clients that watch from an earlier
     * revision get an error, and throw their caches away. */
    bool mark_compacted;
    /* An import from etcd passes on the compaction of its snapshot here, because the history before
     * that is incomplete. */
    int64_t compact_revision; /* the new state is compacted here at least; -1, 0: it need not be */
    struct sr_bytes subject_keys; /* decrypted (subject_keys.h); borrowed; may be empty */
    /* The log entry up to which those keys show all erasures, which are therefore not repeated. */
    struct sr_keys_point keys_point;
    struct sr_bytes control_rows; /* of later backups and other sources; a merged list; borrowed */
    /* The log entry of the keys if they are older than the archives, or zero. The erasures after it
     * are repeated, because such keys still decrypt those subjects. */
    struct sr_keys_point stale_keys;
    /* Reasons to prefer the control rows where they and the keys disagree about a subject. */
    struct sr_keys_doubts keys_doubts;
    /* The keys of later clusters, whose erasures are repeated too. They are borrowed. */
    const struct sr_later_keys *later_keys;
    size_t later_key_count;
    /* Delete the records whose subject keys are lost. Otherwise they make finish fail. */
    bool drops_keyless;
    struct sr_audit_origin origin; /* for the audit entries of deleted records; zeros: none */
    /* Set it from any thread to make finish return SR_CLOSED soon. May be NULL. */
    const atomic_bool *stopping;
    bool uses_all_cores;                 /* to build indexes; not for a node that serves clients */
    struct sr_staging_progress progress; /* of sr_staged_finish */
};

/* Creates an empty store in options->writer.dir. Release @ret with sr_staged_close, which leaves
 * the directory. SR_INVALID: an option is out of range. Other errors are the snapshot writer's. */
int sr_staged_open(const struct sr_staged_options *options, struct sr_staged **ret,
                   struct sr_err *err);
/* Starts the next archive. SR_REJECTED: it does not fit, and nothing has changed. That includes a
 * full backup beyond until_revision, which cannot be restored in part. */
int sr_staged_begin(struct sr_staged *staged, const struct sr_archive_header *header,
                    struct sr_err *err);
/* Puts the next chunk of the archive; it is copied. Records beyond the bound are checked, but not
 * stored. SR_CORRUPT, SR_FORMAT. SR_NO_SPACE: put the same chunk again when there is space. After
 * any other error the directory is invalid. A restore uses sr_staged_put_all. The single steps are
 * for an import from etcd, which builds its own chunks. */
int sr_staged_put(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                  struct sr_err *err);
/* End the archive after its last chunk. SR_AGAIN: chunks are missing. */
int sr_staged_end(struct sr_staged *staged, struct sr_err *err);
/* What the manifest of an archive adds to it. A consolidated backup spans hours, so a restore that
 * stops within it knows less about that point than within an incremental one. */
struct sr_staged_hints {
    bool is_consolidated;
    /* Up to this revision, the compaction was at most compact_revision; 0: nothing is known. */
    int64_t revision;
    int64_t compact_revision;
};
/* Sets the hints for the archives that follow. Initially, they are zeros. */
void sr_staged_set_hints(struct sr_staged *staged, struct sr_staged_hints hints);
/* Whether the bound is reached. Then no further archive is needed. */
bool sr_staged_is_complete(const struct sr_staged *staged);

/* In seconds. */
#define SR_LOST_LEASE_TTL 60

struct sr_staged_result {
    int64_t revision; /* the last one of the old cluster that was restored */
    int64_t compact_revision;
    /* This can exceed the restored revision, because of skips_revisions, and because deleting
     * erased records adds revisions. */
    int64_t final_revision; /* the first of the new cluster */
    uint64_t index;         /* of the state: the new cluster's log starts after it */
    uint64_t term;
    uint64_t time_ms; /* the commit time of revision; 0: nothing was ever written */
    uint64_t versions;
    uint64_t requests;
    uint64_t erased;  /* records that were deleted, since their subjects are erased */
    uint64_t keyless; /* likewise, since their keys are lost; includes retained versions */
    /* Leases that may have keys, but whose TTL no consolidated backup has. They get
     * SR_LOST_LEASE_TTL. */
    uint64_t unknown_leases;
    struct sr_control_installed merged; /* from options.control_rows */
    uint8_t state_hash[32];
    /* The old cluster had the same hash at this revision, so it can be compared with a manifest.
     * That is known only at the end of an archive that records its hash. */
    bool state_hash_is_original;
};
/* Completes the state. SR_AGAIN: an archive is incomplete. SR_NO_SPACE: call it again when there is
 * space; that fails with SR_CLOSED if the state had already been verified. SR_LIMIT: see
 * limits_leases, or the merged users or indexes exceed their limit. SR_IO: the disk has failed, or
 * was full at the final sync. SR_CORRUPT: the data on disk differs from what was put, or records
 * lack their keys. SR_CLOSED: options.stopping was set, or an earlier call has failed. */
int sr_staged_finish(struct sr_staged *staged, struct sr_staged_result *ret, struct sr_err *err);
/* Whether sr_staged_finish has found records that the subject keys neither decrypt nor show as
 * erased. It is valid after a failure too. */
bool sr_staged_has_keyless(const struct sr_staged *staged);
void sr_staged_close(struct sr_staged *staged); /* accepts NULL */

/* Stages all of @reader, which has returned no chunk yet: begin, put each chunk, end. A second
 * thread may call its source meanwhile (storage/snapshot/pipeline.h). It fails as those three
 * functions and the reader do. It cannot be repeated even after SR_NO_SPACE, because the archive
 * has begun. */
int sr_staged_put_all(struct sr_staged *staged, struct sr_archive_reader *reader,
                      struct sr_err *err);

#endif
