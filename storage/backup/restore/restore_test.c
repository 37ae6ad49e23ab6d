/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one restore test: restores a full backup and its incremental backups into a scratch
 * directory, because only a restore shows that a backup is usable (decision 0022).
 *
 *   plan ──► space? ──► fetch ──► stage, read back, compare ──► a signed result
 *     └────────┴──────────┴─────────┴──► a failure caused by the backup: a failed result
 *                                        by the target or this machine: an error
 *
 * The distinction matters because a result is signed and stored as a statement about the backup. An
 * outage or a full local disk must not mark a good backup as failed.
 *
 * The test usually shares its disk with a running node. So it checks the space first, writes its
 * downloads back to the disk as they arrive, and deletes its files in steps. Writing or freeing
 * gigabytes at once would stall the node's syncs. That disk has space for only one copy of the
 * state, so the consolidated backups, which overlap, are streamed instead of fetched.
 */
#include "storage/backup/restore/restore_test.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/secret.h"
#include "base/tree.h"
#include "proto/file_names.h"
#include "storage/backup/restore/absence.h"
#include "storage/backup/restore/stage.h"
#include "storage/encryption/aead.h"
#include "storage/mvcc/usable_size.h"

/* Where no node knows the size of the state, it is estimated as this multiple of its archives. If
 * that is too low, the test fails later with SR_NO_SPACE. */
#define SPACE_FACTOR 3
/* The cluster prunes backups during the test. If it does so after the target was listed, the plan
 * sees a gap that a new listing does not have. So it is made up to this many times. */
#define PLANS_MAX 3
#define PAUSE_MS  1000

struct test_run {
    const struct sr_restore_test_options *options;
    struct sr_restore_test_result *result;
    struct sr_plan *plan;
    struct sr_fetch fetch;
    struct sr_archive_stream consolidated;
    char fetched[PATH_MAX];
    char state[PATH_MAX];
    char keyring_path[PATH_MAX];
    struct sr_keyring *keyring;
    uint64_t cluster_id; /* of the scratch state */
    uint64_t member_id;
    bool is_known;   /* the result identifies its archive */
    bool lacks_keys; /* the backup's subject keys were not found, so the test was aborted */
    /* The archive whose failed download aborted the test; or NULL. */
    const struct sr_manifest *unread;
};

/* ---- The work directory ---- */

static uint64_t streamed_bytes(const struct sr_plan *plan)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < plan->step_count; i++) {
        bytes += sr_stage_streams(plan->steps[i]) ? plan->steps[i]->body->size : 0;
    }
    return bytes;
}

static int check_space(struct test_run *test_run, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    const struct sr_plan *plan = test_run->plan;
    uint64_t archive_bytes = 0;
    uint64_t free_bytes = 0;
    SR_TRY(sr_fetch_space(&test_run->fetch, plan->steps, plan->step_count, &archive_bytes,
                          &free_bytes, err));
    /* The state replaces the files as they are read, so only the larger of the two counts. That can
     * be the files, if they have versions that the node has since compacted. */
    uint64_t file_bytes = archive_bytes - streamed_bytes(plan);
    uint64_t larger = file_bytes > options->state_bytes ? file_bytes : options->state_bytes;
    uint64_t needed_bytes =
        options->state_bytes > 0 ? sr_copy_bytes(larger) : SPACE_FACTOR * archive_bytes;
    needed_bytes += options->disk_reserve_bytes;
    if (free_bytes < needed_bytes) {
        return sr_err_set(err, SR_NO_SPACE,
                          "%" PRIu64 " MiB are free for %s, but a restore test needs %" PRIu64
                          " MiB, including the reserve",
                          free_bytes >> 20, options->work, needed_bytes >> 20);
    }
    return SR_OK;
}

/* Nothing depends on accepting EEXIST, because make_workdir has just removed the whole tree. */
static int make_dir(const char *path, struct sr_err *err)
{
    return mkdir(path, S_IRWXU) == 0 || errno == EEXIST
               ? SR_OK
               : sr_err_errno(err, SR_IO, errno, "create %s", path);
}

/* Creates new keys to encrypt the restored state. They exist only in memory and under @work,
 * wrapped by a key that is wiped immediately. So whatever a crash leaves of the scratch state
 * cannot be decrypted. */
static int make_keyring(struct test_run *test_run, struct sr_err *err)
{
    uint8_t master_key[SR_KEY_BYTES];
    SR_AUTO_WIPE(master_key);
    sr_random_bytes(master_key, sizeof(master_key));
    sr_random_bytes(&test_run->cluster_id, sizeof(test_run->cluster_id));
    sr_random_bytes(&test_run->member_id, sizeof(test_run->member_id));
    /* An ID of 0 means "none". */
    test_run->cluster_id |= 1;
    test_run->member_id |= 1;
    SR_TRY(sr_keyring_create(test_run->keyring_path, master_key, test_run->cluster_id,
                             test_run->member_id, err));
    return sr_keyring_open(test_run->keyring_path, master_key, test_run->cluster_id,
                           test_run->member_id, &test_run->keyring, err);
}

static int make_workdir(struct test_run *test_run, struct sr_err *err)
{
    const char *work = test_run->options->work;
    sr_path_join(test_run->fetched, work, "fetched");
    sr_path_join(test_run->state, work, SR_DIR_STATE);
    sr_path_join(test_run->keyring_path, work, SR_FILE_KEYRING);
    /* An interrupted test may have left files, and a state can be built only in an empty
     * directory. */
    SR_TRY(sr_tree_remove_slowly(work, test_run->options->stop, err));
    SR_TRY(make_dir(work, err));
    SR_TRY(make_dir(test_run->fetched, err));
    SR_TRY(make_dir(test_run->state, err));
    return make_keyring(test_run, err);
}

/* ---- Progress ---- */

static bool is_stopped(const struct test_run *test_run)
{
    const atomic_bool *stop = test_run->options->stop;
    return stop != NULL && atomic_load(stop);
}

static void report_progress(const struct test_run *test_run, const char *phase, uint64_t done,
                            uint64_t size)
{
    if (test_run->options->progress != NULL) {
        test_run->options->progress(test_run->options->arg, phase, done, size);
    }
}

/* ---- Identifying the archive ---- */

static void set_bytes(ProtobufCBinaryData *out, uint8_t *copy, const void *data, size_t size)
{
    memcpy(copy, data, size);
    *out = (ProtobufCBinaryData){.data = copy, .len = size};
}

static void name_archive(struct test_run *test_run, uint64_t cluster_id, const char *target,
                         uint64_t sequence, const uint8_t *archive_id, const uint8_t *sha256)
{
    struct sr_restore_test_result *result = test_run->result;
    Strongroom__RestoreTestResult *body = &result->body;
    (void)snprintf(result->target_name, sizeof(result->target_name), "%s", target);
    body->cluster_id = cluster_id;
    body->target = result->target_name;
    body->sequence = sequence;
    set_bytes(&body->archive_id, result->archive_id, archive_id, SR_ARCHIVE_ID_BYTES);
    set_bytes(&body->manifest_sha256, result->manifest_sha256, sha256, SR_MANIFEST_HASH_BYTES);
    test_run->is_known = true;
}

static void start_test(struct test_run *test_run)
{
    const struct sr_restore_test_options *options = test_run->options;
    struct sr_restore_test_result *result = test_run->result;
    strongroom__restore_test_result__init(&result->body);
    result->body.format = SR_MANIFEST_FORMAT;
    result->body.started_ms = sr_clock_wall_ms();
    (void)snprintf(result->tester, sizeof(result->tester), "%s", options->tester);
    result->body.tester = result->tester;
    result->body.reason = result->reason;
    /* The caller has named the backup, so even its absence can be reported as a failed result. */
    if (options->sequence != 0) {
        name_archive(test_run, options->cluster_id, options->target_name, options->sequence,
                     options->archive_id, options->manifest_sha256);
    }
}

/* ---- Plan ---- */

/* The plan does not use salvage, which would skip the very corruption that the test must report. */
static int plan_once(struct test_run *test_run, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    struct sr_restore_options plan_options = {.cluster_id = options->cluster_id,
                                              .current = options->current,
                                              .signed_by = options->fingerprint,
                                              .public_key = options->public_key,
                                              .target = options->target_name,
                                              .sequence = options->sequence,
                                              .oldest_incremental = options->oldest_incremental,
                                              .last_incremental = options->last_incremental};
    report_progress(test_run, "listing backups", 0, 0);
    sr_plan_free(test_run->plan);
    test_run->plan = NULL;
    return sr_plan_create(options->target, &plan_options, &test_run->plan, err);
}

static int check_base(struct test_run *test_run, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    const struct sr_manifest *base = sr_plan_base(test_run->plan);
    /* Otherwise another backup under the same name could pass in place of the one that the cluster
     * has recorded. */
    if (options->sequence != 0 &&
        memcmp(base->sha256, options->manifest_sha256, SR_MANIFEST_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_REJECTED,
                          "swapped: the manifest of full backup %" PRIu64
                          " is not the one that was uploaded",
                          options->sequence);
    }
    /* A manifest with another length is rejected when it is parsed, so a target cannot cause this
     * abort. */
    sr_check(base->body->archive_id.len == SR_ARCHIVE_ID_BYTES);
    memcpy(test_run->result->fingerprint, test_run->plan->fingerprint,
           sizeof(test_run->result->fingerprint));
    name_archive(test_run, base->body->cluster_id, base->body->target, base->body->sequence,
                 base->body->archive_id.data, base->sha256);
    return SR_OK;
}

/* With these statuses, the plan objects to the backups that it found, which can change while it
 * reads them. They would become a failed result, so they are confirmed first. An outage gives no
 * result, and the caller can repeat the test. */
static bool may_be_transient(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT || status == SR_REJECTED;
}

static int make_plan(struct test_run *test_run, struct sr_err *err)
{
    int status = plan_once(test_run, err);
    for (int i = 1; i < PLANS_MAX && may_be_transient(status) && !is_stopped(test_run); i++) {
        (void)sr_clock_sleep(PAUSE_MS, test_run->options->stop);
        status = plan_once(test_run, err);
    }
    SR_TRY(status);
    return check_base(test_run, err);
}

/* ---- Fetch ---- */

static void on_fetch(void *arg, const struct sr_manifest *manifest, uint64_t bytes)
{
    report_progress(arg,
                    manifest->body->kind == SR_ARCHIVE_FULL ? "fetching the full backup"
                                                            : "fetching incremental backups",
                    bytes, manifest->body->size);
}

static int fetch_archives(struct test_run *test_run, struct sr_err *err)
{
    SR_TRY(check_space(test_run, err));
    /* The full backup comes last. It can take hours, in which the cluster deletes the incremental
     * backups that it has consolidated. */
    for (size_t i = test_run->plan->step_count; i-- > 0;) {
        const struct sr_manifest *step = test_run->plan->steps[i];
        int status = sr_stage_streams(step) ? SR_OK : sr_fetch_archive(&test_run->fetch, step, err);
        if (status != SR_OK) {
            test_run->unread = step;
            return status;
        }
    }
    return SR_OK;
}

/* ---- Stage ---- */

static void on_stage(void *arg, size_t number, uint64_t bytes)
{
    const struct test_run *test_run = arg;
    report_progress(arg,
                    number == 0 ? "restoring the full backup" : "restoring incremental backups",
                    bytes, test_run->plan->steps[number]->body->size);
}

static int stage(struct test_run *test_run, struct sr_stage_result *ret, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    struct sr_stage stage = {
        .plan = test_run->plan,
        .fetch = &test_run->fetch,
        .keys = &options->keys,
        .subjects = options->subjects,
        .staged = {.writer = {.dir = test_run->state,
                              .keyring = test_run->keyring,
                              .cluster_id = test_run->cluster_id,
                              .member_id = test_run->member_id,
                              .disk_reserve_bytes = options->disk_reserve_bytes},
                   .configuration = sr_bytes_of("restore-test")}, /* no node ever starts with it */
        .consumes_archives = true,
        .consolidated = &test_run->consolidated,
        .stopping = options->stop,
        .progress = on_stage,
        .arg = test_run,
    };
    int status = sr_stage_run(&stage, ret, err);
    test_run->lacks_keys = stage.lacks_keys;
    sr_archive_stream_close(&test_run->consolidated);
    if (test_run->consolidated.err.status != SR_OK) {
        test_run->unread = test_run->consolidated.manifest;
    }
    return status;
}

static int restore(struct test_run *test_run, struct sr_err *err)
{
    struct sr_restore_test_result *result = test_run->result;
    const struct sr_manifest *last = sr_plan_last(test_run->plan);
    struct sr_stage_result stage_result = {0};
    SR_TRY(stage(test_run, &stage_result, err));
    /* A restore accepts this, but a test that has compared nothing must not pass. */
    if (!stage_result.state_hash_is_verified) {
        return sr_err_set(err, SR_CORRUPT, "the manifest of %s has no state hash to compare with",
                          last->body->object);
    }
    result->body.revision = stage_result.staged.revision;
    result->body.incremental_sequence =
        last->body->kind == SR_ARCHIVE_INCREMENTAL ? last->body->sequence : 0;
    /* The result is stored unencrypted, so it gets the keyed hash that the manifest shows too. */
    set_bytes(&result->body.state_hash, result->state_hash, stage_result.keyed_state,
              sizeof(stage_result.keyed_state));
    result->versions = stage_result.staged.versions;
    return SR_OK;
}

/* ---- The result ---- */

/* A test can take so long that its backups expire. If someone else has deleted them, the plan of
 * the next test finds the gap. */
static int check_not_pruned(const struct test_run *test_run, struct sr_err *err)
{
    enum sr_manifest_presence presence;
    SR_TRY(sr_manifest_find(test_run->options->target, test_run->unread, &presence, err));
    return presence == SR_MANIFEST_ABSENT
               ? sr_err_set(err, SR_NOT_FOUND, "%s was deleted during the test",
                            test_run->unread->body->object)
               : SR_OK;
}

/* Fails if the state of the target can explain @status, which then shows nothing about the backup.
 * A target that is missing, empty, or denies access gives the same statuses as a bad backup. The
 * probes do not write, because a test needs only read access. */
static int confirm_fault(const struct test_run *test_run, int status, struct sr_err *err)
{
    const struct sr_restore_test_options *options = test_run->options;
    SR_TRY(sr_target_probe(options->target, false, err));
    SR_TRY(sr_check_has_full_backups(options->target, test_run->result->body.cluster_id, err));
    return status == SR_NOT_FOUND && test_run->unread != NULL ? check_not_pruned(test_run, err)
                                                              : SR_OK;
}

/* Whether @status is the fault of the backup. Otherwise @err has the cause. */
static bool is_backup_fault(const struct test_run *test_run, int status, struct sr_err *err)
{
    struct sr_err other = {0};
    /* During a download, SR_REJECTED and SR_FORMAT come from the target. The probe below would miss
     * that if the target has recovered since. */
    bool is_fault = status == SR_CORRUPT || status == SR_NOT_FOUND ||
                    (test_run->unread == NULL && (status == SR_REJECTED || status == SR_FORMAT));
    /* The cluster's own secret must decrypt its backups; an operator may just have passed the wrong
     * recovery key. */
    is_fault = is_fault || (status == SR_KEY && test_run->options->keys.secret != NULL);
    /* A result must name its backup, and a canceled test shows nothing about it. */
    if (!is_fault || !test_run->is_known || is_stopped(test_run)) {
        return false;
    }
    /* The keys are not part of the backup. Their location may be unmounted, or unknown to the
     * caller, and a node stores lost ones again. A failed result would outlast all of that. */
    if (test_run->lacks_keys) {
        sr_err_prefix(err, "no result, because the keys are lost or at another location");
        return false;
    }
    if (confirm_fault(test_run, status, &other) != SR_OK) {
        *err = other;
        return false;
    }
    return true;
}

/* Sets the reason to @text, truncated at a character boundary and without control characters. An
 * error can quote the target, and a result with such a text would be rejected as malformed. */
static void set_reason(struct sr_restore_test_result *result, const char *text)
{
    size_t size = strnlen(text, SR_MANIFEST_TEXT_CHARS_MAX + 1);
    while (size > SR_MANIFEST_TEXT_CHARS_MAX ||
           (size > 0 && ((unsigned char)text[size] & 0xc0) == 0x80)) {
        size--;
    }
    for (size_t i = 0; i < size; i++) {
        unsigned char before = i == 0 ? 0 : (unsigned char)result->reason[i - 1];
        bool is_printable = sr_manifest_is_text_byte(before, (unsigned char)text[i]);
        result->reason[i] = (char)(is_printable ? text[i] : '?');
    }
    result->reason[size] = 0;
}

static int finish_test(struct test_run *test_run, int status, struct sr_err *err)
{
    struct sr_restore_test_result *result = test_run->result;
    if (status != SR_OK && !is_backup_fault(test_run, status, err)) {
        /* is_backup_fault may have replaced the error by its cause. */
        return err->status == SR_OK ? status : err->status;
    }
    result->body.success = status == SR_OK;
    if (status != SR_OK) {
        set_reason(result, err->text);
    }
    uint64_t now_ms = sr_clock_wall_ms();
    result->body.bytes = test_run->fetch.fetched_bytes + test_run->consolidated.fetched_bytes;
    /* The clock may have moved backward, and a result that finishes before it starts is rejected as
     * malformed. */
    result->body.finished_ms = now_ms > result->body.started_ms ? now_ms : result->body.started_ms;
    return sr_test_result_sign(&result->body, test_run->options->signing_seed, &result->file, err);
}

static int run_test(struct test_run *test_run, struct sr_err *err)
{
    SR_TRY(make_workdir(test_run, err));
    SR_TRY(make_plan(test_run, err));
    SR_TRY(fetch_archives(test_run, err));
    return restore(test_run, err);
}

int sr_restore_test(const struct sr_restore_test_options *options,
                    struct sr_restore_test_result **ret, struct sr_err *err)
{
    struct sr_err ignored = {0};
    struct test_run test_run = {.options = options, .result = sr_zalloc(sizeof(*test_run.result))};
    test_run.fetch = (struct sr_fetch){.target = options->target,
                                       .dir = test_run.fetched,
                                       .is_background = true,
                                       .stopping = options->stop,
                                       .progress = on_fetch,
                                       .arg = &test_run};
    test_run.consolidated =
        (struct sr_archive_stream){.target = options->target, .stopping = options->stop};
    start_test(&test_run);
    int status = finish_test(&test_run, run_test(&test_run, err), err);
    sr_plan_free(test_run.plan);
    sr_keyring_close(test_run.keyring);
    /* A failed cleanup shows nothing about the backup, so it does not replace the result. */
    (void)sr_tree_remove_slowly(options->work, options->stop, &ignored);
    if (status == SR_OK) {
        *ret = test_run.result;
    } else {
        sr_restore_test_result_close(test_run.result);
    }
    return status;
}

void sr_restore_test_result_close(struct sr_restore_test_result *result)
{
    if (result != NULL) {
        sr_buf_close(&result->file);
        sr_free(result);
    }
}

int sr_restore_test_result_put(const struct sr_restore_test_result *result,
                               struct sr_target *target, struct sr_err *err)
{
    /* A backup can be tested again, and has only one name for its result. */
    struct sr_target_put_options options = {.replace = true};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_test_result_name(result->body.cluster_id, result->body.sequence, name);
    return sr_target_put_bytes(target, name, result->file.data, result->file.size, &options, err);
}
