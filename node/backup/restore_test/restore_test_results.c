/* SPDX-License-Identifier: Apache-2.0
 *
 * Records restore test results in the catalog, and imports result files from the target. Those come
 * from other machines, or from members that failed to record them. A result is accepted only if the
 * cluster or one of its recovery keys signed it, and if it refers to exactly the archive in the
 * catalog.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/restore_test/restore_tests_internal.h"
#include "proto/command.h"
#include "proto/message.h"

#define RESULT_BYTES_MAX ((size_t)64 * 1024)
/* How far the clock of the tester may be ahead of ours. */
#define CLOCK_SKEW_MS_MAX UINT64_C(300000)
#define ATTEMPTS_MAX      20
#define PAUSE_MS          100
#define LIST_MAX          64 /* results that are read in one round: those of the newest backups */

/* ---- Publishing ---- */

static bool is_final_error(enum sr_api_error error)
{
    return error == SR_API_BACKUP_NOT_FOUND || error == SR_API_BACKUP_INVALID ||
           error == SR_API_BACKUP_NO_CATALOG || error == SR_API_STOPPED;
}

bool restore_test_publish(struct restore_test_job *job,
                          const Strongroom__BackupRestoreTest *outcome)
{
    const struct sr_restore_tests *tests = job->tests;
    enum sr_api_error error = SR_API_STOPPED;
    Strongroom__BackupChange change =
        SR_BACKUP_CHANGE(RESTORE_TEST, restore_test, sr_unconst(outcome));
    for (unsigned i = 0; i < ATTEMPTS_MAX && !atomic_load(&tests->worker.is_stopping); i++) {
        error = tests->options.env.change(tests->options.env.arg, &change);
        if (error == SR_API_NONE || is_final_error(error)) {
            break;
        }
        (void)sr_clock_sleep(PAUSE_MS, &tests->worker.is_stopping);
    }
    if (error != SR_API_NONE && !atomic_load(&tests->worker.is_stopping)) {
        sr_count(&job->metrics.failed[SR_RESTORE_TEST_CATALOG], 1);
        sr_log(SR_LOG_WARN, "backup", "failed to record restore test result",
               "target=%s sequence=%" PRIu64 " reason=\"%s\"", job->config->name, outcome->sequence,
               sr_api_error_text(error));
    }
    return error == SR_API_NONE;
}

/* ---- One result ---- */

static bool equal(const ProtobufCBinaryData *a, const ProtobufCBinaryData *b)
{
    return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

/* Whether @result refers to @entry and is newer than the recorded result. */
static bool is_newer(const struct restore_test_job *job, const Strongroom__BackupEntry *entry,
                     const Strongroom__RestoreTestResult *result)
{
    uint64_t now_ms = sr_clock_wall_ms();
    return result->sequence == entry->sequence && equal(&result->archive_id, &entry->archive_id) &&
           equal(&result->manifest_sha256, &entry->manifest_sha256) &&
           strcmp(result->target, job->config->name) == 0 &&
           result->finished_ms > entry->tested_ms &&
           result->finished_ms <= now_ms + CLOCK_SKEW_MS_MAX;
}

static bool import_result(struct restore_test_job *job, const Strongroom__BackupEntry *entry,
                          const Strongroom__RestoreTestResult *result)
{
    Strongroom__BackupRestoreTest outcome = STRONGROOM__BACKUP_RESTORE_TEST__INIT;
    outcome.target = job->config->name;
    outcome.sequence = entry->sequence;
    outcome.archive_id = entry->archive_id;
    outcome.now_ms = result->finished_ms;
    outcome.duration_ms =
        result->finished_ms > result->started_ms ? result->finished_ms - result->started_ms : 0;
    outcome.success = result->success;
    outcome.reason = result->reason;
    if (!restore_test_publish(job, &outcome)) {
        return false;
    }
    sr_count(&job->metrics.imported, 1);
    sr_log(result->success ? SR_LOG_INFO : SR_LOG_ERROR, "backup", "restore test result imported",
           "target=%s sequence=%" PRIu64 " tester=\"%s\" passed=%s reason=\"%s\"",
           job->config->name, entry->sequence, result->tester, result->success ? "true" : "false",
           result->reason);
    return true;
}

bool restore_test_import(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog,
                         const Strongroom__BackupEntry *entry)
{
    const struct sr_restore_tests *tests = job->tests;
    struct sr_err err = {0};
    Strongroom__RestoreTestResult *result = NULL;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uint8_t *data = NULL;
    size_t size = 0;
    sr_test_result_name(job->prefix_id, entry->sequence, name);
    int status = sr_target_get_bytes(job->target, name, RESULT_BYTES_MAX, &data, &size, &err);
    if (status != SR_OK) {
        return false;
    }
    status = sr_test_result_open((struct sr_bytes){data, size}, job->prefix_id, tests->tester_keys,
                                 tests->tester_key_count, &result, &err);
    sr_free(data);
    if (status != SR_OK) {
        /* A result from before a member was removed is signed with an old key, which that member
         * knows. It was recorded at the time. */
        bool is_old = !sr_backup_can_decrypt(catalog, entry);
        sr_log(is_old ? SR_LOG_DEBUG : SR_LOG_WARN, "backup",
               "failed to verify restore test result; ignoring",
               "target=%s sequence=%" PRIu64 " reason=\"%s\"", job->config->name, entry->sequence,
               err.text);
        return false;
    }
    bool imported = is_newer(job, entry, result) && import_result(job, entry, result);
    sr_message_free(result);
    return imported;
}

/* ---- All results of a target ---- */

struct found {
    const char *prefix;
    uint64_t sequences[LIST_MAX]; /* the highest, as a ring */
    size_t count;
};

static int each_result(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct found *found = arg;
    char *end = NULL;
    (void)err;
    uint64_t sequence = strtoull(object->name + strlen(found->prefix), &end, 10);
    if (strcmp(end, ".srp") == 0) {
        found->sequences[found->count++ % LIST_MAX] = sequence;
    }
    return SR_OK;
}

void restore_test_import_all(struct restore_test_job *job, const Strongroom__BackupCatalog *catalog)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, job->config->name, false);
    struct sr_err err = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    struct found found = {.prefix = prefix};
    sr_test_result_name(job->prefix_id, 0, prefix);
    *(strrchr(prefix, '/') + 1) = 0;
    if (sr_target_list(job->target, prefix, each_result, &found, &err) != SR_OK) {
        return; /* the backup jobs report target errors */
    }
    size_t count = found.count < LIST_MAX ? found.count : LIST_MAX;
    for (size_t i = 0; i < count && !atomic_load(&job->tests->worker.is_stopping); i++) {
        const Strongroom__BackupEntry *entry =
            sr_backup_entry(catalog, job->config->name, found.sequences[i]);
        if (entry != NULL && (!entry->test_passed || entry == newest)) {
            (void)restore_test_import(job, catalog, entry);
        }
    }
}
