/* SPDX-License-Identifier: Apache-2.0
 *
 * The definition of a staged state: the store that a restore builds from a full backup and the
 * incremental backups after it (staging.h). Private to the staging*.c files.
 *
 * A restore can stop within an archive, at the requested revision or time, which is called the
 * bound. The struct therefore tracks three positions. The records end at the bound. The Raft index
 * and term are those of the last complete archive, because an archive records them only for its
 * end. The users, the policy, and the control rows (facts about access, such as legal holds) are
 * those at the end of the last archive, complete or not, because a restore must not bring back a
 * deleted user or drop a hold.
 *
 * The system records of incremental backups are kept here in packed form, and only the last ones
 * are stored, by sr_staged_finish.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_STAGING_IMPL_H
#define SR_STORAGE_BACKUP_RESTORE_STAGING_IMPL_H

#include <openssl/evp.h>

#include "storage/backup/archive_check.h"
#include "storage/backup/restore/staging.h"
#include "storage/mvcc/state_hash.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/snapshot/writer_impl.h"
#include "storage/state/index/derive.h"

enum sr_staged_phase {
    SR_STAGED_EMPTY,       /* waits for a full backup */
    SR_STAGED_FULL,        /* inside a full backup */
    SR_STAGED_READY,       /* between two archives */
    SR_STAGED_INCREMENTAL, /* inside an incremental backup */
    /* After an error in put, end, or finish that leaves the state invalid, and also after a
     * successful finish, which cannot be repeated. */
    SR_STAGED_FAILED
};

/* The progress of reading the versions back. */
struct sr_staged_read_back {
    EVP_CIPHER_CTX *sum;   /* as struct sr_staged has it for the versions that were put */
    int64_t last_revision; /* later versions are the restore's own */
    int64_t revision;      /* the next version is at or after (revision, sub) */
    uint32_t sub;
    uint64_t versions;   /* in the sum */
    uint64_t log_digest; /* of the log table, when it had been read back */
};

struct sr_staged {
    struct sr_staged_options options;
    /* Copies of these two options, into which new_cluster points for as long as the writer
     * lives. */
    struct sr_buf configuration;
    struct sr_buf membership;
    struct sr_snapshot_new_cluster new_cluster;
    struct sr_snapshot_writer *writer;
    enum sr_staged_phase phase;
    /* Verifies the order and the running hash of the chunks, and shows whether the last one has
     * arrived. */
    struct sr_archive_check check; /* of the archive that is being put */

    /* What is staged so far. */
    struct sr_state state; /* index, term, compact revision: of the last complete archive */
    /* The position of the next version within state.revision. A chunk is put again after a full
     * disk, and this shows which of its versions are staged already. */
    uint32_t next_sub;
    /* Incremental backups had values that are encrypted with a subject's key. Their keys must then
     * be checked, even if the full backup knows of no subjects. */
    bool has_encrypted;
    /* The old cluster had state.hash too, so it can be compared with a manifest. That is known only
     * if the hash was taken from an archive, because it also covers operations that leave no
     * version. */
    bool original;
    /* The number of versions that were put, which the finished database must have too. */
    uint64_t versions;
    /* The number of request IDs in the full backup. Nothing reads it: the result takes the store's
     * count. */
    uint64_t requests;
    struct sr_buf audit_state; /* empty: that of the full backup */
    /* Likewise; the users at the end of the audit log. The restore's own audit entry states whether
     * they had authentication enabled. After a gap in the log, the field users is later than this
     * one. */
    struct sr_buf audit_users;
    struct sr_buf policy; /* likewise; at the end of the last complete archive */
    /* The newest compression dictionaries in any incremental backup, which its values may need. */
    struct sr_buf dictionaries;
    /* The users, the policy, and the control rows are all as of this entry. It is the end of the
     * last archive, even if the restore stops within that, because access never goes back in time.
     */
    uint64_t control_index;
    struct sr_buf users; /* empty: those of the full backup */
    /* Both policies are kept because the later one may retain less history. Finish extends it to
     * what the earlier one retained. */
    struct sr_buf later_policy; /* likewise */
    /* The rows of legal holds in all archives, in order. Those of the full backup end at the first
     * offset, and those of the last complete archive at the second. The store has only the latest
     * rows, but finish must know which history was retained at those two points. It lets compaction
     * remove what was released since the first, and extends later holds to what the second
     * retained. */
    struct sr_buf hold_rows;
    size_t full_holds_end, point_holds_end;
    uint64_t unknown_leases;            /* as in struct sr_staged_result */
    uint64_t erased, keyless;           /* as in struct sr_staged_result */
    struct sr_control_installed merged; /* likewise */
    /* A checksum over all versions as they were put. It is a GMAC, and hence a cipher context. The
     * digests of the archives cover only the input, and would not show a version that was changed
     * on its way into the database. */
    EVP_CIPHER_CTX *sum;
    struct sr_staged_read_back read_back;
    struct sr_staged_sweep *sweep; /* NULL: not begun, or the state has no subjects */

    /* The incremental backup that is being put. */
    struct sr_incremental_info incremental;
    struct sr_staged_hints hints;
    /* It ends after control_index. An overlapping older archive must not replace later rows. */
    bool imports_control;
    /* Its audit entries continue the staged ones. The log is a hash chain, and can have no gap. */
    bool imports_audit;
    /* Archives can overlap, so versions up to this revision are skipped. */
    int64_t base; /* the last revision before this archive */
    /* A version beyond the bound has appeared, so the state at the archive's end is too new. It is
     * never reset, because any further version would follow a gap. */
    bool stopped;
    /* A revision can span chunks, so its link in the state hash is completed only when something
     * else follows. */
    bool link_open; /* the hash of the last revision is being made */
    /* It has something new. Otherwise the state at its end is not taken, since that may be
     * older. */
    bool added;
    struct sr_statehash *hash;

    /* Keeps a flush from compacting versions that finish has yet to read. */
    struct sr_pin pin;
    bool pinned;
};

/* staging_incremental.c: the next chunk of an incremental backup. */
int sr_staged_put_incremental(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                              struct sr_err *err);
/* Completes the state hash, and takes the state at the archive's end if the restore has reached
 * it. */
int sr_staged_end_incremental(struct sr_staged *staged, struct sr_err *err);

/* staging_subjects.c: give the state its subjects' keys, and set staged->sweep if it has subjects.
 * SR_CORRUPT, or the store's error. It cannot be repeated. */
int sr_staged_import_subjects(struct sr_staged *staged, struct sr_err *err);
/* The `inspect` of struct sr_derive_source, for the struct sr_staged @arg. Notes the versions that
 * the sweep must visit. SR_NO_SPACE, SR_IO. */
int sr_staged_inspect(void *arg, struct sr_view *view, const struct sr_event *event,
                      bool is_readable, struct sr_err *err);
/* Once all versions have been inspected: delete the records of erased subjects, complete the table
 * of keys, and start a new epoch. SR_CORRUPT, SR_CLOSED, or the store's error. It cannot be
 * repeated. */
int sr_staged_sweep(struct sr_staged *staged, struct sr_err *err);
void sr_staged_sweep_free(struct sr_staged_sweep *sweep); /* accepts NULL */

/* staging_verify.c: set up both sums. */
void sr_staged_sums_begin(struct sr_staged *staged);
/* Add @size bytes of packed versions to staged->sum. SR_CRYPTO. */
int sr_staged_sum(struct sr_staged *staged, const void *data, size_t size, struct sr_err *err);
/* The next three verify the synced and reopened store. They fail with SR_CORRUPT, SR_CRYPTO,
 * SR_CLOSED, or the store's error. The first reads everything but the versions, and must precede
 * any change of the store. */
int sr_staged_verify_begin(struct sr_staged *staged, struct sr_err *err);
/* The `read` of struct sr_derive_source, for the pinned struct sr_staged @arg. */
int sr_staged_verify_some(void *arg, struct sr_view *view, struct sr_derive_batch *batch,
                          struct sr_err *err);
/* Compares the versions that were read with those that were put. It cannot be repeated, because it
 * finalizes both sums. */
int sr_staged_verify_end(struct sr_staged *staged, struct sr_err *err);

/* Ends the pin of @staged, if it has one. Flushes can then compact again. */
static inline void sr_staged_unpin(struct sr_staged *staged)
{
    if (staged->pinned) {
        sr_pin_end(staged->writer->store, &staged->pin);
        staged->pinned = false;
    }
}

#endif
