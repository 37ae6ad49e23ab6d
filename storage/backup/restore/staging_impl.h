/* SPDX-License-Identifier: Apache-2.0
 *
 * The definition of a staged state, for the staging*.c files. Private to storage/.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_STAGING_IMPL_H
#define SR_STORAGE_BACKUP_RESTORE_STAGING_IMPL_H

#include <openssl/evp.h>

#include "storage/backup/archive_check.h"
#include "storage/backup/restore/staging.h"
#include "storage/mvcc/state_hash.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/snapshot/writer_impl.h"

enum sr_staged_phase {
    SR_STAGED_EMPTY,       /* waits for a full backup */
    SR_STAGED_FULL,        /* inside a full backup */
    SR_STAGED_READY,       /* between two archives */
    SR_STAGED_INCREMENTAL, /* inside an incremental backup */
    SR_STAGED_FAILED
};

struct sr_staged {
    struct sr_staged_options options;
    struct sr_buf configuration;
    struct sr_buf membership;
    struct sr_snapshot_new_cluster new_cluster;
    struct sr_snapshot_writer *writer;
    enum sr_staged_phase phase;
    struct sr_archive_check check; /* of the archive that is being put */

    /* What is staged so far. */
    struct sr_state state; /* index, term, compact revision: of the last complete archive */
    uint32_t next_sub;     /* with state.revision: the next version to take */
    bool has_encrypted;    /* incremental backups had encrypted values of subjects */
    bool original;         /* state.hash is that of the old cluster */
    uint64_t versions;
    uint64_t requests;
    struct sr_buf audit_state;  /* empty: that of the full backup */
    struct sr_buf audit_users;  /* likewise; the users at the end of the audit log */
    struct sr_buf policy;       /* likewise; at the end of the last complete archive */
    struct sr_buf dictionaries; /* the newest state in any incremental backup */
    /* The users, the policy, and the control rows are all as of this entry. It is the end of the
     * last archive, even if the restore stops within that, because access never goes back in time.
     */
    uint64_t control_index;
    struct sr_buf users;        /* empty: those of the full backup */
    struct sr_buf later_policy; /* likewise */
    /* The rows of legal holds in all archives, in order. Those of the full backup end at the first
     * offset, and those of the last complete archive at the second. */
    struct sr_buf hold_rows;
    size_t full_holds_end, point_holds_end;
    uint64_t erased, keyless;           /* as in struct sr_staged_result */
    struct sr_control_installed merged; /* likewise */
    EVP_CIPHER_CTX *sum;                /* over all versions, as they were put */
    EVP_CIPHER_CTX *readback_sum;       /* likewise, as they are read back */

    /* The incremental backup that is being put. */
    struct sr_incremental_info incremental;
    bool imports_control; /* it ends after control_index */
    bool imports_audit;   /* its audit entries continue the staged ones */
    int64_t base;         /* the last revision before this archive */
    bool stopped;         /* the bound is reached; never reset */
    bool link_open;       /* the hash of the last revision is being made */
    bool added;           /* this archive had something new */
    struct sr_statehash *hash;

    struct sr_pin pin;
    bool pinned;
};

/* staging_incremental.c: the next chunk of an incremental backup. */
int sr_staged_put_incremental(struct sr_staged *staged, const struct sr_snapshot_chunk *chunk,
                              struct sr_err *err);
int sr_staged_end_incremental(struct sr_staged *staged, struct sr_err *err);

/* staging_subjects.c: give the verified state its subjects' keys, and delete the records of erased
 * subjects. SR_CORRUPT, SR_CLOSED, SR_NO_SPACE. It cannot be repeated. */
int sr_staged_import_subjects(struct sr_staged *staged, struct sr_err *err);

/* staging_verify.c: set up both sums. */
void sr_staged_sums_begin(struct sr_staged *staged);
/* Add @size bytes of packed versions to staged->sum. SR_CRYPTO. */
int sr_staged_sum(struct sr_staged *staged, const void *data, size_t size, struct sr_err *err);
/* Read all versions of the struct sr_staged @arg back from disk and compare them with what was put.
 * Then read everything else that a snapshot would need. SR_CORRUPT, SR_CLOSED. */
int sr_staged_verify(void *arg, struct sr_err *err);

#endif
