/* SPDX-License-Identifier: Apache-2.0
 *
 * Restores the downloaded archives of a plan into a directory, and compares the result with their
 * manifests. Archives are not signed, and any writer of the target can encrypt one. Only the
 * comparison with the signed manifests shows that the state is the one that the cluster has backed
 * up. Reading it back finds what was written incorrectly. Both restores and restore tests use this.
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
#include "storage/backup/restore/archive_stream.h"
#include "storage/backup/restore/fetch.h"
#include "storage/backup/restore/later_audit.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/staging.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/encryption/archive_key.h"

struct sr_stage {
    const struct sr_plan *plan;
    const struct sr_fetch *fetch; /* knows where the archives are; its progress is not
                                   * called */
    /* An operator decrypts with a private recovery key. A node has none, so its restore tests use
     * the secret. */
    const struct sr_archive_keyring *keys; /* recovery_private, or the cluster's secret */
    /* A plan that skips a corrupt full backup can span a change of the recovery keys. */
    struct sr_recovery_keys
        other_keys; /* for archives that the recovery key of @keys does not decrypt */
    /* Where to fetch the keys of the subjects (the people whose records can be erased). They are in
     * no archive, so that an erasure can destroy them. Without a target, that of @fetch is used. */
    struct sr_subject_source subjects;
    /* The caller sets the options that describe the new cluster. sr_stage_run overwrites the old
     * cluster's ID, the bounds, the stop flag, and everything about subject keys. It derives those
     * from the other fields, so that they cannot disagree with the plan. */
    struct sr_staged_options staged;
    const struct sr_later_audit *later_audit; /* for a plan with a bound; may be NULL */
    /* Frees the disk space of each archive as it is read, so that the state can take its place.
     * Another attempt must then download the archives again. */
    bool consumes_archives;
    /* Reads the consolidated backups, which then need not be downloaded first. They overlap each
     * other and the full backup, so together they can be much larger than the state. NULL: they
     * were downloaded like the other archives. */
    struct sr_archive_stream *consolidated;
    const atomic_bool *stopping; /* NULL: never */
    /* Called periodically: @bytes of step @number (from 0) are staged. Optional. A second thread
     * reads ahead in the archive, and may call it, but never two at once. */
    void (*progress)(void *arg, size_t number, uint64_t bytes);
    void *arg;
    /* Set by sr_stage_run: it has failed to read the subject keys, or they do not decrypt all
     * records. That failure shows nothing about the backups. */
    bool lacks_keys;
};

struct sr_stage_result {
    struct sr_staged_result staged;
    /* The restored state has the hash that the last manifest names. False: the manifest has no
     * hash, or the plan stops inside its last archive, whose hash is only of its end. A different
     * hash is a failure. A restore accepts false, but a restore test does not, because it has then
     * compared no hash. */
    bool state_hash_is_verified;
    /* If it is verified: the hash in the keyed form that the unencrypted manifest has, which is
     * safe to display. */
    uint8_t keyed_state[32];
    /* The subject keys are fetched during this call, and may be another cluster's than those that
     * the caller has checked before. This lets it check again whether it trusts that cluster,
     * because forged keys could show any person as erased. */
    struct sr_subject_keys_name keys_head; /* of the subject keys that were used; zero: none */
    /* What those keys lack. A restore succeeds with such keys only if stage->subjects allows that.
     * The caller must report it, because records or erasures may be missing. */
    struct sr_subject_keys_corruption keys_corruption;
    /* Why audit entries of stage->later_audit are missing, which the caller must report; or SR_OK.
     */
    struct sr_err later_audit_loss;
};

/* Whether a restore with sr_stage.consolidated reads the archive of @manifest from that stream. */
bool sr_stage_streams(const struct sr_manifest *manifest);

/* Runs the restore. Every archive of the plan must have been downloaded with sr_fetch_archive,
 * except for those that are streamed, and the directory staged.writer.dir must be empty. After
 * an error, the caller must delete that directory, because content is stored before it can be
 * compared with its manifest. SR_KEY: the keys do not decrypt an archive. SR_REJECTED: an archive
 * is swapped, or does not follow the previous one. SR_CORRUPT: an archive, or the restored state,
 * does not match the manifests, or the subject keys are corrupt or do not decrypt all records.
 * SR_NOT_FOUND: those keys are missing. SR_FORMAT: this build cannot read an archive. SR_LIMIT: the
 * merged users or indexes exceed their limit. SR_NO_SPACE, SR_IO, SR_CLOSED, or an error of the
 * target that has those keys, or one of sr_archive_stream_get. */
int sr_stage_run(struct sr_stage *stage, struct sr_stage_result *ret, struct sr_err *err);

#endif
