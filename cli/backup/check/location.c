/* SPDX-License-Identifier: Apache-2.0
 *
 * Observes how a bucket or directory treats test objects. Its settings are no evidence, because
 * some servers accept a setting and then ignore it (decision 0358).
 *
 * A running cluster may use the same location, and the bucket may keep every object for years. So:
 *
 * - Nothing outside a new, random folder is written or deleted.
 * - Large objects are stored only after a small one could be deleted.
 * - Only one small object is locked, for a few seconds by the server's clock.
 *
 * Each test records its result, or returns the error of a request. An error that shows only an
 * outage ends the tests, and does not count against the bucket.
 */
#include "cli/backup/check/location.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/util/progress.h"
#include "storage/backup/subject_keys.h"
#include "storage/encryption/aead.h"
#include "storage/state/backup/protection.h"
#include "storage/target/deletion_check.h"

#define SMALL_BYTES ((size_t)1000)
#define PART_BYTES  ((size_t)SR_TARGET_PART_BYTES_MIN)
#define LOCK_MS     15000
/* Servers report times in whole seconds, and a response takes time to arrive. */
#define CLOCK_MARGIN_MS 2000

/* ---- Test objects ---- */

static const char *format_name(const struct check_location *location, const char *object, char *out)
{
    (void)snprintf(out, SR_TARGET_NAME_MAX, "%s%s", location->folder, object);
    return out;
}

/* The full name of a test object, valid in the enclosing block. */
#define NAME(location, object) format_name(location, object, (char[SR_TARGET_NAME_MAX]){0})

/* The content of all test objects. Its period is a prime, so a misplaced part or range shows. */
static uint8_t byte_at(uint64_t offset)
{
    return (uint8_t)(offset % 251);
}

static uint8_t *new_content(size_t size)
{
    uint8_t *content = sr_alloc(size);
    for (size_t i = 0; i < size; i++) {
        content[i] = byte_at(i);
    }
    return content;
}

static int put_object(struct sr_target *target, const char *name, size_t size,
                      struct sr_target_put_options options, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *content = new_content(size);
    return sr_target_put_bytes(target, name, content, size, &options, err);
}

struct comparison {
    uint64_t offset, end;
};

static int compare_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct comparison *at = arg;
    for (size_t i = 0; i < size; i++, at->offset++) {
        if (at->offset == at->end || ((const uint8_t *)data)[i] != byte_at(at->offset)) {
            return sr_err_set(err, SR_CORRUPT, "the content differs from what was stored");
        }
    }
    return SR_OK;
}

/* Verifies @size bytes from @offset. With the offset 0, they must be the entire object. */
static int read_back(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                     struct sr_err *err)
{
    struct comparison at = {offset, offset + size};
    SR_TRY(sr_target_get(target, name, offset, offset == 0 ? 0 : size, compare_data, &at, err));
    return at.offset == at.end ? SR_OK : sr_err_set(err, SR_CORRUPT, "%s is truncated", name);
}

static int add_copy(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct check_copies *copies = arg;
    if (copies->count == CHECK_COPIES_MAX) {
        return sr_err_set(err, SR_FORMAT, "the server lists more objects than were stored");
    }
    copies->list[copies->count++] = *object;
    return SR_OK;
}

struct counts {
    size_t soft_deleted, others;
    uint64_t expires_ms; /* the latest */
};

static int count_copy(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct counts *counts = arg;
    (void)err;
    counts->soft_deleted += object->copy == SR_TARGET_COPY_SOFT_DELETED;
    counts->others += object->copy != SR_TARGET_COPY_SOFT_DELETED;
    if (object->expires_ms > counts->expires_ms) {
        counts->expires_ms = object->expires_ms;
    }
    return SR_OK;
}

static int count_copies(struct sr_target *target, const char *prefix, struct counts *ret,
                        struct sr_err *err)
{
    *ret = (struct counts){0};
    return sr_target_list_versions(target, prefix, count_copy, ret, err);
}

/* Returns SR_OK, so that a test can end with it. */
__attribute__((format(printf, 3, 4))) static int
record(struct check_result *result, enum check_outcome outcome, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(result->text, sizeof(result->text), format, args);
    va_end(args);
    result->outcome = outcome;
    return SR_OK;
}

/* ---- Access ---- */

/* A wrong region or a lack of locks fails a probe, and would hide all other results. So each of
 * those settings is used only in its own test. */
static struct sr_target_config basic_settings(const struct check_location *location)
{
    struct sr_target_config settings = location->settings;
    settings.allowed_regions_count = 0;
    settings.object_lock_mode = SR_TARGET_LOCK_NONE;
    if (!sr_target_is_local(settings.url)) {
        settings.part_bytes = PART_BYTES;
        settings.upload_concurrency = 1;
    }
    return settings;
}

static int test_access(struct check_location *location, struct check_result *result,
                       struct sr_err *err)
{
    struct sr_target_config settings = basic_settings(location);
    SR_TRY(sr_target_open(&settings, &location->target, err));
    SR_TRY(sr_target_probe(location->target, false, err));
    return record(result, CHECK_OK, "the location exists, and is accessible");
}

static int probe_with(const struct sr_target_config *settings, struct sr_err *err)
{
    struct sr_target *target = NULL;
    SR_TRY(sr_target_open(settings, &target, err));
    int status = sr_target_probe(target, false, err);
    sr_target_close(target);
    return status;
}

static int test_shared(struct check_location *location, struct check_result *result,
                       struct sr_err *err)
{
    if (location->cluster->target == NULL) {
        return record(result, CHECK_NOT_TESTED, "%s", location->cluster->obstacle.text);
    }
    SR_TRY(check_cluster_compare(location->cluster, location->target, err));
    return record(result, CHECK_OK,
                  "this machine sees the full backups of the cluster; check the other members too");
}

static int test_region(struct check_location *location, struct check_result *result,
                       struct sr_err *err)
{
    static const char *const nowhere = "nowhere";
    struct sr_target_config settings = location->settings;
    if (settings.allowed_regions_count == 0) {
        return record(result, CHECK_NOT_TESTED, "allowed_regions is not set");
    }
    settings.object_lock_mode = SR_TARGET_LOCK_NONE;
    SR_TRY(probe_with(&settings, err));
    if (sr_target_is_local(settings.url)) {
        return record(result, CHECK_NOT_OBSERVED, "a directory does not report its region");
    }
    /* Some S3 servers report an empty region, which matches any. The hosted services do not, and
     * their default endpoint can depend on the region. */
    settings.region = nowhere;
    settings.allowed_regions = &nowhere;
    settings.allowed_regions_count = 1;
    if (settings.endpoint != NULL && probe_with(&settings, err) == SR_OK) {
        return record(result, CHECK_NOT_OBSERVED, "the server does not name its region");
    }
    return record(result, CHECK_OK, "the server reports %s", location->settings.region);
}

/* ---- Small objects ---- */

static int test_write(struct check_location *location, struct check_result *result,
                      struct sr_err *err)
{
    const char *name = NAME(location, "small");
    struct sr_target_object object;
    location->has_written = true; /* even a failed put may have arrived */
    SR_TRY(put_object(location->target, name, SMALL_BYTES, (struct sr_target_put_options){0}, err));
    uint64_t stored_ms = sr_clock_monotonic_ms();
    SR_TRY(sr_target_head(location->target, name, &object, err));
    uint64_t server_ms = object.modified_ms != 0 ? object.modified_ms : sr_clock_wall_ms();
    location->clock_offset_ms = (int64_t)server_ms - (int64_t)stored_ms;
    SR_TRY(read_back(location->target, name, 0, SMALL_BYTES, err));
    return record(result, CHECK_OK, "an object was read back unchanged");
}

static int test_ranges(struct check_location *location, struct check_result *result,
                       struct sr_err *err)
{
    SR_TRY(read_back(location->target, NAME(location, "small"), 100, 300, err));
    SR_TRY(read_back(location->target, NAME(location, "small"), SMALL_BYTES - 1, 1, err));
    return record(result, CHECK_OK, "parts of an object can be read");
}

static int test_no_overwrite(struct check_location *location, struct check_result *result,
                             struct sr_err *err)
{
    const char *name = NAME(location, "small");
    int status = put_object(location->target, name, 1, (struct sr_target_put_options){0}, err);
    if (status != SR_EXISTS) {
        SR_TRY(status);
        return record(result, CHECK_FAILED, "a second upload replaced an existing object");
    }
    SR_TRY(read_back(location->target, name, 0, SMALL_BYTES, err));
    return record(result, CHECK_OK, "an existing object is detected, and kept");
}

static int test_listing(struct check_location *location, struct check_result *result,
                        struct sr_err *err)
{
    /* This name sorts first by bytes, but last by time or if case is ignored. */
    const char *first = NAME(location, "Z");
    struct check_copies found = {0};
    SR_TRY(put_object(location->target, first, 1, (struct sr_target_put_options){0}, err));
    SR_TRY(sr_target_list(location->target, location->folder, add_copy, &found, err));
    if (found.count != 2 || strcmp(found.list[0].name, first) != 0 || found.list[0].size != 1) {
        return record(result, CHECK_FAILED,
                      "two new objects are not listed in order, with their sizes");
    }
    return record(result, CHECK_OK, "new objects are listed at once, in order");
}

/* ---- Deletion ---- */

static int test_deletion(struct check_location *location, struct check_result *result,
                         struct sr_err *err)
{
    struct sr_deletion_check check;
    SR_TRY(sr_target_check_deletion(location->target, location->folder, &check, err));
    bool has_cause = check.cause.status != SR_OK;
    location->can_delete = check.outcome != SR_DELETION_REJECTED;
    switch (check.outcome) {
    case SR_DELETION_PERMANENT:
        return record(result, CHECK_OK, "the server lists no copy of a deleted object");
    case SR_DELETION_DELAYED:
        /* The text advises turning soft delete off, which only the keys would gain from. */
        return record(result, CHECK_DELAYED, "%s",
                      location->has_keys ? check.text
                                         : "soft delete keeps deleted backups for a time");
    case SR_DELETION_REJECTED:
        return record(result, CHECK_FAILED, "%s (%s)", check.text,
                      has_cause ? check.cause.text : "a deleted object is still listed");
    default:
        return record(result, CHECK_NOT_OBSERVED, "the copies of objects cannot be listed: %s",
                      has_cause ? check.cause.text : "the server omits even the current version");
    }
}

static int test_replacement(struct check_location *location, struct check_result *result,
                            struct sr_err *err)
{
    const char *name = NAME(location, "small");
    struct counts before, after;
    if (location->results[CHECK_DELETION].outcome == CHECK_NOT_OBSERVED) {
        return record(result, CHECK_NOT_TESTED, "the copies of objects cannot be listed");
    }
    SR_TRY(put_object(location->target, name, SMALL_BYTES / 2,
                      (struct sr_target_put_options){.replace = true}, err));
    SR_TRY(read_back(location->target, name, 0, SMALL_BYTES / 2, err));
    SR_TRY(count_copies(location->target, name, &before, err));
    SR_TRY(sr_target_remove(location->target, name, err));
    SR_TRY(count_copies(location->target, name, &after, err));
    if (after.others > 0) {
        return record(result, CHECK_FAILED, "a version remains after its deletion: %s",
                      sr_target_remedies(location->settings.url)->retention);
    }
    if (after.soft_deleted > 0) {
        return record(result, CHECK_DELAYED, "soft delete keeps replaced objects");
    }
    return before.others > 1
               ? record(result, CHECK_OK, "a replacement left a version, which was deleted")
               : record(result, CHECK_NOT_OBSERVED,
                        "a replacement left no version: versioning is off or unsupported");
}

/* Copies from a time when soft delete was on still delay erasures. No test object shows that.
 * Even with subject_keys_url, an erasure also lists the keys beside the backups, where they may
 * have been before. */
static int test_stored_keys(struct check_location *location, struct check_result *result,
                            struct sr_err *err)
{
    struct counts keys;
    char until[SR_RFC3339_CHARS];
    SR_TRY(count_copies(location->target, SR_TARGET_KEYS_PREFIX, &keys, err));
    return keys.soft_deleted == 0
               ? record(result, CHECK_OK, "the server lists no soft-deleted subject keys")
               : record(result, CHECK_DELAYED, "soft-deleted subject keys remain until %s",
                        sr_rfc3339_text(keys.expires_ms, until));
}

/* ---- Locks ---- */

/* By the local clock, which may be wrong, a lock could be expired already or last for years. */
static uint64_t server_time_ms(const struct check_location *location)
{
    return (uint64_t)((int64_t)sr_clock_monotonic_ms() + location->clock_offset_ms);
}

/* Each object costs a request, so only some are inspected. Heads have their own list, so that the
 * far more numerous pages cannot displace them. */
struct key_sample {
    struct check_copies heads, pages;
    size_t listed;
};

static int sample_key(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct key_sample *sample = arg;
    struct sr_subject_keys_name name;
    if (!sr_subject_keys_parse(object->name, &name)) {
        return SR_OK;
    }
    sample->listed++;
    struct check_copies *copies = name.page == SR_SUBJECT_HEAD ? &sample->heads : &sample->pages;
    return copies->count < CHECK_COPIES_MAX ? add_copy(copies, object, err) : SR_OK;
}

/* SR_REJECTED: one of @keys has a hold, or a lock that is longer than the policy's. */
static int require_unlocked(const struct check_location *location, const struct check_copies *keys,
                            struct sr_err *err)
{
    for (size_t i = 0; i < keys->count; i++) {
        const char *name = keys->list[i].name;
        struct sr_target_object object;
        char until[SR_RFC3339_CHARS];
        int status = sr_target_head(location->target, name, &object, err);
        if (status == SR_NOT_FOUND) { /* a running cluster has replaced it */
            continue;
        }
        SR_TRY(status);
        if (object.retain_until_ms == UINT64_MAX) {
            return sr_err_set(err, SR_REJECTED, "%s has a hold: remove it", name);
        }
        uint64_t allowed_ms =
            location->key_lock_ms > 0 ? location->key_lock_ms + SR_LOCK_SKEW_MS : 0;
        if (object.retain_until_ms > server_time_ms(location) + allowed_ms) {
            return sr_err_set(err, SR_REJECTED, "%s is locked until %s", name,
                              sr_rfc3339_text(object.retain_until_ms, until));
        }
    }
    return SR_OK;
}

/* A long lock on a stored key blocks erasures, even if new objects can be deleted. */
static int test_key_locks(struct check_location *location, struct check_result *result,
                          struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct key_sample *sample = sr_zalloc(sizeof(*sample));
    SR_TRY(sr_target_list(location->target, SR_TARGET_KEYS_PREFIX, sample_key, sample, err));
    SR_TRY(require_unlocked(location, &sample->heads, err));
    SR_TRY(require_unlocked(location, &sample->pages, err));
    return record(result, CHECK_OK,
                  "no hold or excessive lock was found: %zu of %zu key objects were inspected",
                  sample->heads.count + sample->pages.count, sample->listed);
}

static int put_locked(struct check_location *location, struct sr_target *target, struct sr_err *err)
{
    const char *name = NAME(location, "locked");
    struct sr_target_object object;
    /* A node locks the keys at a separate location only if its settings show that it can. */
    SR_TRY(location->has_backups ? sr_target_probe(target, false, err)
                                 : sr_target_probe_locks(target, err));
    location->lock_until_ms = (server_time_ms(location) + LOCK_MS) / 1000 * 1000;
    SR_TRY(put_object(target, name, 1,
                      (struct sr_target_put_options){.retain_until_ms = location->lock_until_ms},
                      err));
    SR_TRY(sr_target_head(target, name, &object, err));
    return object.retain_until_ms >= location->lock_until_ms
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "the server did not store the lock");
}

static int test_lock_stored(struct check_location *location, struct check_result *result,
                            struct sr_err *err)
{
    struct sr_target_config settings = basic_settings(location);
    struct sr_target *target = NULL;
    settings.object_lock_mode = location->settings.object_lock_mode;
    if (settings.object_lock_mode == SR_TARGET_LOCK_NONE) {
        return record(result, CHECK_NOT_TESTED, "object_lock_mode is not set");
    }
    SR_TRY(sr_target_open(&settings, &target, err));
    int status = put_locked(location, target, err);
    sr_target_close(target);
    SR_TRY(status);
    return record(result, CHECK_OK, "the lock of an object was read back");
}

/* Runs only if unlocked objects can be deleted. Otherwise a missing permission would pass for a
 * lock. */
static int test_lock_enforced(struct check_location *location, struct check_result *result,
                              struct sr_err *err)
{
    const char *name = NAME(location, "locked");
    struct counts after;
    if (location->results[CHECK_LOCK_STORED].outcome != CHECK_OK) {
        return record(result, CHECK_NOT_TESTED, "no object was locked");
    }
    int status = sr_target_remove_unchecked(location->target, name, err);
    bool may_have_expired = server_time_ms(location) + CLOCK_MARGIN_MS >= location->lock_until_ms;
    SR_TRY(status == SR_REJECTED ? SR_OK : status);
    int listed = count_copies(location->target, name, &after, err);
    if (listed != SR_OK) {
        return sr_target_is_outage(listed) ? listed
                                           : record(result, CHECK_NOT_OBSERVED, "%s", err->text);
    }
    if (after.others > 0) {
        return record(result, CHECK_OK, "a locked object survived an attempt to delete it");
    }
    if (status == SR_REJECTED) {
        return record(result, CHECK_NOT_OBSERVED,
                      "the deletion was rejected, but the object is not listed");
    }
    return may_have_expired
               ? record(result, CHECK_NOT_OBSERVED, "the lock expired during the test: try again")
               : record(result, CHECK_FAILED, "the server deleted a locked object");
}

/* ---- Large objects ---- */

static int test_multipart(struct check_location *location, struct check_result *result,
                          struct sr_err *err)
{
    const char *name = NAME(location, "large");
    size_t size = PART_BYTES + SMALL_BYTES;
    SR_TRY(put_object(location->target, name, size, (struct sr_target_put_options){0}, err));
    SR_TRY(read_back(location->target, name, 0, size, err));
    return record(result, CHECK_OK, "an object of 5 MiB was read back unchanged");
}

/* A part may be sent only when the next one is full, so this writes more than two. */
static int abort_upload(struct sr_target *target, const char *name, struct sr_err *err)
{
    size_t size = 2 * PART_BYTES + 1;
    SR_AUTO_PTR(sr_free) uint8_t *content = new_content(size);
    struct sr_target_put *put = NULL;
    SR_TRY(sr_target_put_begin(target, name, NULL, &put, err));
    int status = sr_target_put_write(put, content, size, err);
    sr_target_put_abort(put);
    return status;
}

static int test_abort(struct check_location *location, struct check_result *result,
                      struct sr_err *err)
{
    const char *name = NAME(location, "aborted");
    struct sr_target_object object;
    SR_TRY(abort_upload(location->target, name, err));
    int status = sr_target_head(location->target, name, &object, err);
    if (status != SR_NOT_FOUND) {
        SR_TRY(status);
        return record(result, CHECK_FAILED, "an aborted upload became an object");
    }
    return record(result, CHECK_OK, "an aborted upload leaves no object");
}

/* An erasure does the same for the uploads of subject keys. Only S3 has such a request. In a
 * directory, the call would also remove the files that a cluster is writing. */
static int test_unfinished(struct check_location *location, struct check_result *result,
                           struct sr_err *err)
{
    SR_TRY(sr_target_clean(location->target, location->folder, 0, NULL, err));
    return record(result, CHECK_OK, "unfinished uploads can be listed");
}

/* ---- Cleanup ---- */

/* Sets location->left. If the server does not list copies, it gets the current objects. */
static void list_left(struct check_location *location)
{
    struct sr_err err = {0};
    location->left.count = 0;
    location->cleanup_err = err;
    int status = sr_target_list_versions(location->target, location->folder, add_copy,
                                         &location->left, &err);
    if (status != SR_OK) {
        location->cleanup_err = err;
    }
    if (location->left.count == 0 && !sr_target_is_outage(status)) {
        (void)sr_target_list(location->target, location->folder, add_copy, &location->left, &err);
    }
}

static void wait_for_lock(const struct check_location *location)
{
    uint64_t now_ms = server_time_ms(location), end_ms = location->lock_until_ms + CLOCK_MARGIN_MS;
    if (location->waits_for_lock && location->can_delete && now_ms < end_ms) {
        progress_show("waiting for the lock of a test object to expire");
        (void)sr_clock_sleep(end_ms - now_ms, location->interrupted);
    }
}

/* Errors of the removals are ignored, because the last listing shows what they have left. */
static void clean_up(struct check_location *location)
{
    const char *locked = NAME(location, "locked");
    const char *directory = sr_target_directory(location->settings.url);
    struct sr_err ignored = {0};
    list_left(location);
    for (size_t i = 0; i < location->left.count; i++) {
        const char *name = location->left.list[i].name;
        /* A server that ignores the prefix of a listing must not make this delete a backup. */
        if (strncmp(name, location->folder, strlen(location->folder)) == 0 &&
            sr_target_remove(location->target, name, &ignored) == SR_REJECTED &&
            strcmp(name, locked) == 0) {
            wait_for_lock(location);
            (void)sr_target_remove_unchecked(location->target, name, &ignored);
        }
    }
    if (location->left.count > 0) {
        list_left(location);
    }
    for (size_t i = 0; i < location->left.count; i++) {
        struct sr_target_object *copy = &location->left.list[i], current;
        if (sr_target_head(location->target, copy->name, &current, &ignored) == SR_OK) {
            copy->retain_until_ms = current.retain_until_ms;
        } else if (strcmp(copy->name, locked) == 0) { /* the attempt to delete it has hidden it */
            copy->retain_until_ms = location->lock_until_ms;
        }
    }
    if (directory != NULL) {
        (void)rmdir(SR_PATH(directory, location->folder));
    }
}

/* ---- All tests ---- */

enum { FOR_BACKUPS = 1, FOR_S3 = 2, NEEDS_DELETION = 4, FOR_LOCKS = 8, FOR_CLUSTER = 16 };

static const struct {
    const char *name;
    int (*run)(struct check_location *location, struct check_result *result, struct sr_err *err);
    unsigned flags;
} tests[CHECK_TEST_COUNT] = {
    [CHECK_ACCESS] = {"access", test_access, 0},
    [CHECK_REGION] = {"region", test_region, 0},
    [CHECK_SHARED] = {"shared", test_shared, FOR_CLUSTER},
    [CHECK_WRITE] = {"write and read", test_write, 0},
    [CHECK_RANGES] = {"ranges", test_ranges, 0},
    [CHECK_NO_OVERWRITE] = {"no overwrite", test_no_overwrite, 0},
    [CHECK_LISTING] = {"listing", test_listing, 0},
    [CHECK_DELETION] = {"deletion", test_deletion, 0},
    [CHECK_REPLACEMENT] = {"versions", test_replacement, NEEDS_DELETION},
    [CHECK_STORED_KEYS] = {"stored keys", test_stored_keys, 0},
    [CHECK_KEY_LOCKS] = {"keys unlocked", test_key_locks, 0},
    [CHECK_LOCK_STORED] = {"lock stored", test_lock_stored, FOR_LOCKS},
    [CHECK_LOCK_ENFORCED] = {"lock enforced", test_lock_enforced, FOR_LOCKS | NEEDS_DELETION},
    [CHECK_MULTIPART] = {"large upload", test_multipart, FOR_BACKUPS | NEEDS_DELETION},
    [CHECK_ABORT] = {"aborted upload", test_abort, FOR_BACKUPS | NEEDS_DELETION},
    [CHECK_UNFINISHED] = {"upload cleanup", test_unfinished, FOR_S3},
};

/* Returns NULL if @test can run. */
static const char *reason_to_skip(const struct check_location *location, size_t test)
{
    if (location->is_incomplete) {
        return "the check ended early";
    }
    if (test > CHECK_WRITE && location->results[CHECK_WRITE].outcome != CHECK_OK) {
        return "objects cannot be stored and read";
    }
    if ((tests[test].flags & NEEDS_DELETION) != 0 && !location->can_delete) {
        return "even an object without a lock of its own could not be deleted";
    }
    return NULL;
}

static void run_test(struct check_location *location, size_t test)
{
    struct check_result *result = &location->results[test];
    struct sr_err err = {0};
    result->name = tests[test].name;
    location->is_incomplete |= atomic_load(location->interrupted);
    const char *reason = reason_to_skip(location, test);
    if (reason != NULL) {
        (void)record(result, CHECK_NOT_TESTED, "%s", reason);
        return;
    }
    progress_show("testing %s", result->name);
    int status = tests[test].run(location, result, &err);
    if (status != SR_OK) {
        (void)record(result, sr_target_is_outage(status) ? CHECK_NOT_TESTED : CHECK_FAILED, "%s",
                     err.text);
        location->is_incomplete = sr_target_is_outage(status) || test == CHECK_ACCESS;
    }
}

void check_location_run(struct check_location *location)
{
    bool has_locks =
        location->has_backups || location->settings.object_lock_mode != SR_TARGET_LOCK_NONE;
    unsigned excluded = (location->has_backups ? 0u : FOR_BACKUPS) | (has_locks ? 0u : FOR_LOCKS) |
                        (location->cluster != NULL ? 0u : FOR_CLUSTER) |
                        (sr_target_cloud(location->settings.url) == SR_CLOUD_AWS ? 0u : FOR_S3);
    (void)snprintf(location->folder, sizeof(location->folder), "check-%016" PRIx64 "/",
                   sr_random_id());
    for (size_t i = 0; i < CHECK_TEST_COUNT; i++) {
        if ((tests[i].flags & excluded) == 0) {
            run_test(location, i);
        }
    }
    if (location->has_written) {
        clean_up(location);
    }
    progress_clear();
    sr_target_close(location->target);
    location->target = NULL;
}
