/* SPDX-License-Identifier: Apache-2.0
 *
 * Restores the downloaded archives of a plan into a directory, and compares the result with the
 * manifests.
 *
 *   for each archive:  header matches? ──► storage/backup/restore/staging.h ──► totals match?
 *   at the end:        finish, read back from disk ──► revision and state hash match?
 *
 * Blocks. Use it on one thread at a time. It takes less than 64 MB of memory, and 130 bytes
 * for each subject.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_STAGE_H
#define SR_STORAGE_BACKUP_RESTORE_STAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/backup/restore/fetch.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/staging.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/encryption/archive_key.h"

struct sr_stage {
    const struct sr_plan *plan;
    const struct sr_fetch *fetch;          /* knows where the archives are; its progress is not
                                            * called */
    const struct sr_archive_keyring *keys; /* recovery_private, or the cluster's secret */
    struct sr_recovery_keys
        other_keys; /* for archives that the recovery key of @keys does not decrypt */
    struct sr_subject_source subjects; /* without a target: that of @fetch */
    /* The caller sets writer, configuration, membership, skips_revisions, and mark_compacted. The
     * old cluster's ID and the bounds come from the plan. */
    struct sr_staged_options staged;
    const atomic_bool *stopping; /* NULL: never */
    /* Called periodically: @bytes of step @number (from 0) are staged. Optional. */
    /* A second thread may call it, but never two at once. */
    void (*progress)(void *arg, size_t number, uint64_t bytes);
    void *arg;
};

struct sr_stage_result {
    struct sr_staged_result staged;
    /* The restored state has the hash that the last manifest names. False: the plan stops inside
     * its last archive, or the manifest has no hash. A different hash is a failure. */
    bool state_hash_is_verified;
    uint8_t keyed_state[32];               /* if verified: as in that manifest; safe to display */
    struct sr_subject_keys_name keys_head; /* of the subject keys that were used; zero: none */
    struct sr_subject_keys_corruption keys_corruption;
};

/* Runs the restore. The directory is invalid unless this returns SR_OK. SR_KEY: the keys do not
 * decrypt an archive. SR_REJECTED: an archive is swapped, or does not follow the previous one.
 * SR_CORRUPT: an archive, or the restored state, does not match the manifests. SR_NOT_FOUND: the
 * requested time is before all backups. SR_NO_SPACE, SR_IO, SR_CLOSED. */
int sr_stage_run(struct sr_stage *stage, struct sr_stage_result *ret, struct sr_err *err);

#endif
