/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of a new cluster from the backups of an old one.
 *
 *   plan ──► fetch all steps ──► WORK/new, state staged ──► log, installation ──► data_dir
 *
 * WORK is the work directory of the destination, so an interruption before the last step leaves no
 * partial data directory. A download can take hours, so the archives stay in WORK for the next
 * attempt.
 *
 * The plan lists the steps: a full backup, and the incremental backups after it. Call
 * sr_restore_fetch, and then sr_restore_create. They are separate so that the caller can choose
 * another plan if an archive is corrupt. Both block.
 */
#ifndef SR_NODE_DATADIR_FROM_BACKUP_H
#define SR_NODE_DATADIR_FROM_BACKUP_H

#include "node/config/config.h"
#include "node/datadir/create.h"
#include "storage/backup/restore/fetch.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/stage.h"
#include "storage/backup/restore/subject_keys_fetch.h"

struct sr_restore {
    struct sr_config *config; /* of the new node */
    const struct sr_plan *plan;
    struct sr_targets targets; /* where to fetch from: one archive at a time from each */
    struct sr_fetch *fetch;    /* as sr_fetch_all takes it */
    const struct sr_archive_keyring *keys;
    struct sr_recovery_keys other_keys; /* as in struct sr_stage */
    /* Where to find the subject keys. They are stored apart from the archives, so that an erasure
     * can destroy them. Without a target, the first of the targets above is used. */
    struct sr_subject_source subjects;
    /* The latest users, legal holds, and erasures of all sources, as in struct sr_staged_options.
     * They are installed because access must not go back in time with the records. */
    struct sr_bytes control_rows;
    const struct sr_later_audit *later_audit; /* as in struct sr_stage */
    const struct sr_destination *dest;        /* of data_dir */
    /* The new cluster takes the initial policy of its configuration instead of the restored one. */
    bool drops_policy;
    uint64_t rehearsal_ms; /* when the rehearsal started; 0: this is none */
    struct sr_create_takeover takeover;
    /* Called with what was built, before the takeover is announced or anything is installed. An
     * error abandons the restore. Optional. Some losses, such as records without a key, are known
     * only then, and need the operator's consent. */
    int (*confirm)(void *arg, const struct sr_stage_result *result, struct sr_err *err);
    void *confirm_arg;
    /* For sr_fetch_all.progress, sr_stage.progress, and sr_staged_options.progress. */
    void (*fetched)(void *arg, size_t completed, uint64_t bytes);
    void (*staged)(void *arg, size_t number, uint64_t bytes);
    void (*finishing)(void *arg, enum sr_staging_phase phase, double fraction);
    void *arg;
    /* When sr_restore_fetch fails: the manifest of the archive that failed, if any. */
    const struct sr_manifest *failed;
};

struct sr_restored {
    uint64_t cluster_id; /* new */
    uint64_t member_id;  /* new */
    struct sr_stage_result result;
};

/* Downloads the missing archives. Returns SR_NO_SPACE before downloading anything if they do not
 * all fit. Other errors are those of sr_fetch_all. */
int sr_restore_fetch(struct sr_restore *restore, struct sr_err *err);
/* Creates the data directory from the archives that were fetched. The IDs and members of the
 * configuration are replaced. SR_EXISTS: data_dir is not empty. Other errors are those of
 * sr_stage_run, of the storage, and of the callbacks that confirm and announce. */
int sr_restore_create(struct sr_restore *restore, struct sr_restored *ret, struct sr_err *err);

#endif
