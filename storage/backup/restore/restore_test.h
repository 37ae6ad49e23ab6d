/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one restore test. It downloads a full backup and the incremental ones after it, restores
 * them into a scratch directory, reads the state back from disk, and compares it with the
 * manifests. The result is signed. Used by nodes (node/backup/restore_test) and by `strongroom
 * backup test`.
 *
 * Only a restore shows that a backup is usable (decision 0022). The result is stored at the target,
 * where it outlives the cluster. It is signed because any writer of the target could otherwise
 * claim that a backup has passed. A failure that is not the backup's fault gives an error and no
 * result, so that an outage does not mark a good backup as failed.
 *
 * Blocks. Use it on one thread.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_H
#define SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_H

#include <stdatomic.h>

#include "base/buf.h"
#include "proto/archive.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/encryption/archive_key.h"
#include "storage/target/target.h"

struct sr_restore_test_options {
    /* What to test; all borrowed. */
    struct sr_target *target;
    uint64_t cluster_id; /* 0: the only one at the target, or the current one */
    /* The generation that the target announces. Each takeover adds a cluster at the same target,
     * and this selects the current one. */
    const Strongroom__Generation *current; /* as in struct sr_restore_options */
    /* A renamed target keeps the backups of its earlier name, which have their own sequence
     * numbers. This excludes them. */
    const char *target_name; /* as the cluster's configuration names it; NULL: any */
    /* Without a required signer, a forged backup could pass. A node gives its cluster's key, and an
     * operator the fingerprint that they have recorded. */
    const uint8_t *public_key; /* that must have signed the manifests; NULL: any */
    const char *fingerprint;   /* the same key, as a fingerprint */
    /* The full backup to test, as the cluster's catalog of backups records it; 0: the newest one at
     * the target. Also set the next two fields, target_name, and cluster_id. A backup that is
     * missing or was replaced then gives a failed result that names it. */
    uint64_t sequence;
    const uint8_t *archive_id;
    const uint8_t *manifest_sha256; /* of its manifest's file */
    /* Optional. The range of sequence numbers in the catalog, which saves listing all incremental
     * backups. It needs sequence and cluster_id. It does not end the test at last_incremental,
     * because the target may be ahead of the catalog. */
    uint64_t oldest_incremental;
    uint64_t last_incremental;
    struct sr_archive_keyring keys; /* to decrypt the archives */
    /* Where the keys of the subjects (the people whose records can be erased) are. No archive has
     * them, and their records are unreadable without them, so they are tested too. If they are
     * missing or corrupt, the test returns that error, and no result. */
    struct sr_subject_source subjects;

    /* How to run the test. */
    const char *work; /* a directory for this test alone; removed before and after */
    /* The space to leave for a node on the same disk. With less, sr_restore_test returns
     * SR_NO_SPACE and no result. */
    uint64_t disk_reserve_bytes;
    /* The usual size of the state on disk; 0: unknown. Archives are compressed, so their size alone
     * can underestimate the space that the test needs. */
    uint64_t state_bytes;
    /* Signs the result. A node passes the cluster's backup signing key. The command has no access
     * to that, and passes the signing key that belongs to the recovery key. */
    const uint8_t *signing_seed;
    /* The name under which the result reports who has run the test. */
    const char *tester;
    const atomic_bool *stop; /* stop soon, with SR_CLOSED; NULL: never */
    /* Called periodically with a short name of the current phase. @size 0: unknown. Optional. */
    void (*progress)(void *arg, const char *phase, uint64_t done, uint64_t size);
    void *arg;
};

struct sr_restore_test_result {
    Strongroom__RestoreTestResult body;
    struct sr_buf file; /* the signed result, to store under sr_test_result_name */
    /* @body points into these fields, so the struct must not be copied. */
    char target_name[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    char reason[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    char tester[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    uint8_t archive_id[SR_ARCHIVE_ID_BYTES];
    uint8_t manifest_sha256[SR_MANIFEST_HASH_BYTES];
    uint8_t state_hash[32];
    /* These two are only for display. An operator who has required no signer must compare the
     * fingerprint with the cluster's. */
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* of the manifests' signer; "": unknown */
    uint64_t versions;                          /* that were restored */
};

/* Runs the test. SR_OK: there is a result, passed or failed; release it with
 * sr_restore_test_result_close. Any other status means that the backup could not be tested.
 * SR_NETWORK, SR_TIMEOUT, SR_AGAIN, SR_REJECTED, SR_NOT_FOUND: the target itself failed.
 * SR_NOT_FOUND also means that it is empty, or that a backup was pruned during the test.
 * SR_NO_SPACE, SR_IO: the local disk, or a target that is a directory. SR_KEY: the recovery key
 * does not decrypt the backup, and may be the wrong one. The cluster's secret must decrypt it, so
 * with that, this is a failed result. SR_CLOSED: options->stop was set. Without options->sequence,
 * every error of sr_plan_create is returned too, because a result must name a backup. */
int sr_restore_test(const struct sr_restore_test_options *options,
                    struct sr_restore_test_result **ret, struct sr_err *err);
void sr_restore_test_result_close(struct sr_restore_test_result *result); /* accepts NULL */

/* Uploads the result to the target, where a backup has one name for its result, so a repeated test
 * replaces the earlier one. Fails like sr_target_put_bytes. It is a separate step, so that the
 * caller has the result even if the target rejects the upload. */
int sr_restore_test_result_put(const struct sr_restore_test_result *result,
                               struct sr_target *target, struct sr_err *err);

#endif
