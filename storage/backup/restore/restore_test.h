/* SPDX-License-Identifier: Apache-2.0
 *
 * One restore test. It downloads a full backup and the incremental ones after it, restores them
 * into a scratch directory, reads the state back from disk, and compares it with the manifests.
 * The result is signed. The nodes (node/backup/restore_test/restore_tests.h) and `strongroom drill`
 * both use it.
 *
 * Blocks. Use it on one thread.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_H
#define SR_STORAGE_BACKUP_RESTORE_RESTORE_TEST_H

#include <stdatomic.h>

#include "base/buf.h"
#include "proto/archive.pb-c.h"
#include "storage/backup/manifest.h"
#include "storage/backup/restore/subject_keys.h"
#include "storage/encryption/archive_key.h"
#include "storage/target/target.h"

struct sr_restore_test_options {
    /* What to test; all borrowed. */
    struct sr_target *target;
    uint64_t cluster_id;       /* 0: the only one at the target */
    const char *target_name;   /* as the cluster's configuration names it; NULL: any */
    const uint8_t *public_key; /* that must have signed the manifests; NULL: any */
    const char *fingerprint;   /* the same key, as a fingerprint */
    /* Which full backup, as the catalogue describes it. Then set all three, target_name and
     * cluster_id too, and a missing archive is a bad result. 0: the newest one at the target. */
    uint64_t sequence;
    const uint8_t *archive_id;
    const uint8_t *manifest_sha256; /* of its manifest's file */
    struct sr_archive_keyring keys; /* to open the archives with */
    struct sr_subject_source subjects;

    /* How to test, and who does it. */
    const char *work;            /* a directory for this test alone; removed before and after */
    uint64_t disk_reserve_bytes; /* to keep free; below it, SR_NO_SPACE */
    uint64_t state_bytes;        /* the usual size of the state on disk; 0: not known */
    const uint8_t *signing_seed; /* of the proof */
    const char *tester;
    uint64_t (*wall_ms)(void *arg);
    void *arg;
    const atomic_bool *stop; /* stop soon, with SR_CLOSED; NULL: never */
    /* Called from time to time with the current step in a few words. @size 0: not known. NULL: not
     * called. */
    void (*progress)(void *arg, const char *phase, uint64_t done, uint64_t size);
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
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* who signed the manifests; "": not known */
    uint64_t versions;                          /* that were restored */
};

/* Run the test.
 * SR_OK: there is a result, good or bad; release it with sr_restore_test_result_close. Any other
 * status says nothing about the backup, because it could not be tested. SR_NETWORK, SR_TIMEOUT,
 * SR_AGAIN, SR_REJECTED, SR_NOT_FOUND: the target as a whole. SR_NO_SPACE, SR_IO: the disk here.
 * SR_CLOSED. */
int sr_restore_test(const struct sr_restore_test_options *options,
                    struct sr_restore_test_result **ret, struct sr_err *err);
void sr_restore_test_result_close(struct sr_restore_test_result *result); /* NULL is fine */

/* Store the result at the target, beside the manifest. It replaces an earlier one. Fails as
 * sr_target_put_bytes. */
int sr_restore_test_result_put(const struct sr_restore_test_result *result,
                               struct sr_target *target, struct sr_err *err);

#endif
