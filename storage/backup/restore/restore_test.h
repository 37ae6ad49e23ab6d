/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one restore test. It downloads a full backup and the incremental ones after it, restores
 * them into a scratch directory, reads the state back from disk, and compares it with the
 * manifests. The result is signed. Used by nodes (node/backup/restore_test) and by `strongroom
 * backup test`.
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
    uint64_t cluster_id;                   /* 0: the only one at the target, or the current one */
    const Strongroom__Generation *current; /* as in struct sr_restore_options */
    const char *target_name;               /* as the cluster's configuration names it; NULL: any */
    const uint8_t *public_key;             /* that must have signed the manifests; NULL: any */
    const char *fingerprint;               /* the same key, as a fingerprint */
    /* The full backup to test, from the catalog. Set all three, and target_name and cluster_id; a
     * missing archive then fails the test. 0: the newest one at the target. */
    uint64_t sequence;
    const uint8_t *archive_id;
    const uint8_t *manifest_sha256; /* of its manifest's file */
    uint64_t oldest_incremental;    /* optional, as in sr_restore_options */
    uint64_t last_incremental;
    struct sr_archive_keyring keys; /* to decrypt the archives */
    struct sr_subject_source subjects;

    /* How to run the test. */
    const char *work;            /* a directory for this test alone; removed before and after */
    uint64_t disk_reserve_bytes; /* to keep free; below it, SR_NO_SPACE */
    uint64_t state_bytes;        /* the usual size of the state on disk; 0: unknown */
    const uint8_t *signing_seed; /* signs the result */
    const char *tester;
    const atomic_bool *stop; /* stop soon, with SR_CLOSED; NULL: never */
    /* Called periodically with a short name of the current phase. @size 0: unknown. Optional. */
    void (*progress)(void *arg, const char *phase, uint64_t done, uint64_t size);
    void *arg;
};

struct sr_restore_test_result {
    Strongroom__RestoreTestResult body;
    struct sr_buf file; /* the signed result, to store under sr_test_result_name */
    /* What @body points into. */
    char target_name[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    char reason[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    char tester[SR_MANIFEST_TEXT_CHARS_MAX + 1];
    uint8_t archive_id[SR_ARCHIVE_ID_BYTES];
    uint8_t manifest_sha256[SR_MANIFEST_HASH_BYTES];
    uint8_t state_hash[32];
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* of the manifests' signer; "": unknown */
    uint64_t versions;                          /* that were restored */
};

/* Runs the test. SR_OK: there is a result, passed or failed; release it with
 * sr_restore_test_result_close. Any other status means that the backup could not be tested.
 * SR_NETWORK, SR_TIMEOUT, SR_AGAIN, SR_REJECTED, SR_NOT_FOUND: the target itself failed.
 * SR_NO_SPACE, SR_IO: the local disk. SR_CLOSED. */
int sr_restore_test(const struct sr_restore_test_options *options,
                    struct sr_restore_test_result **ret, struct sr_err *err);
void sr_restore_test_result_close(struct sr_restore_test_result *result); /* accepts NULL */

/* Uploads the result to the target, replacing an earlier one. Fails like sr_target_put_bytes. */
int sr_restore_test_result_put(const struct sr_restore_test_result *result,
                               struct sr_target *target, struct sr_err *err);

#endif
