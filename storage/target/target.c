/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the interface common to all targets: validates arguments, dispatches to the kind of
 * target, and prefixes errors with the target and operation.
 *
 * Each kind implements only the operations (target_impl.h), and relies on what this file ensures:
 *
 *   - A name is valid. It cannot leave the target's prefix, or name an unfinished file.
 *   - A target has at most one open put, and after a failed write, that put is only aborted.
 *   - A put, a removal, and a cleanup first pass the guard, which stops a superseded cluster.
 *
 * Callers act on the status. They take SR_NOT_FOUND to mean that an object is gone, so the kinds
 * take care to report a missing bucket or mount differently when they read or remove one.
 */
#include "storage/target/target.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/target/target_impl.h"

/* ---- Names ---- */

static bool is_name_character(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '=' || c == '-';
}

bool sr_target_name_is_valid(const char *name)
{
    size_t size = strnlen(name, SR_TARGET_NAME_MAX);
    if (size == 0 || size == SR_TARGET_NAME_MAX) {
        return false;
    }
    /* No component may be empty or start with a dot. That excludes "..", and leaves such names to
     * the unfinished files of a directory. */
    char before = '/';
    for (size_t i = 0; i < size; i++) {
        if (name[i] == '/' ? before == '/'
                           : (!is_name_character(name[i]) || (name[i] == '.' && before == '/'))) {
            return false;
        }
        before = name[i];
    }
    return before != '/';
}

static int check_name(const char *name, struct sr_err *err)
{
    if (sr_target_name_is_valid(name)) {
        return SR_OK;
    }
    return sr_err_set(err, SR_INVALID, "invalid object name");
}

/* ---- Open ---- */

static int check_residency(const struct sr_target_config *config, struct sr_err *err)
{
    if (config->allowed_regions_count == 0) {
        return SR_OK;
    }
    if (config->region == NULL) {
        return sr_err_set(err, SR_REJECTED,
                          "allowed_regions is set, but this target has no region");
    }
    for (size_t i = 0; i < config->allowed_regions_count; i++) {
        if (strcmp(config->allowed_regions[i], config->region) == 0) {
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_REJECTED, "residency: region %s is not in allowed_regions",
                      config->region);
}

/* Returns the size of @url without trailing slashes. The root directory keeps its slash. */
static size_t title_size(const char *url)
{
    size_t size = strlen(url);
    while (size > strlen("file:///") && url[size - 1] == '/') {
        size--;
    }
    return size;
}

int sr_target_open(const struct sr_target_config *config, struct sr_target **ret,
                   struct sr_err *err)
{
    sr_check(config->url != NULL);
    /* Azure issues a signature as the query of a URL. As part of a prefix, it would reach the audit
     * log and every message, so this error does not quote the URL. Release 0.9.0 accepts "?" for
     * its kinds. */
    if (strchr(config->url, '?') != NULL && !sr_target_is_local(config->url) &&
        sr_target_cloud(config->url) != SR_CLOUD_AWS) {
        return sr_err_set(err, SR_INVALID,
                          "the URL of a target must not have a query; put a shared access "
                          "signature in credentials_file");
    }
    size_t size = title_size(config->url);
    if (size >= SR_TARGET_TITLE_MAX / 2) {
        return sr_err_set(err, SR_INVALID, "the url of a target is too long");
    }
    struct sr_target *target = NULL;
    SR_TRY_PREFIX(check_residency(config, err), err, "%.*s", (int)size, config->url);
    SR_TRY_PREFIX(sr_target_open_by_scheme(config, &target, err), err, "%.*s", (int)size,
                  config->url);
    snprintf(target->title, sizeof(target->title), "%.*s", (int)size, config->url);
    target->lock_mode = config->object_lock_mode;
    target->is_lock_optional = config->is_lock_optional;
    *ret = target;
    return SR_OK;
}

void sr_target_close(struct sr_target *target)
{
    if (target != NULL) {
        sr_check(!target->putting);
        target->operations->close(target);
    }
}

const char *sr_target_title(const struct sr_target *target)
{
    return target->title;
}

const char *sr_target_region(const struct sr_target *target)
{
    return target->region;
}

void sr_target_cancel(struct sr_target *target)
{
    atomic_store(&target->canceled, true);
    target->operations->wake(target);
}

void sr_target_stats(const struct sr_target *target, struct sr_target_stats *ret)
{
    *ret = target->stats;
}

unsigned long long sr_target_moved_bytes(const struct sr_target *target)
{
    return atomic_load_explicit(&target->moved_bytes, memory_order_relaxed);
}

/* ---- The guard ---- */

void sr_target_set_guard(struct sr_target *target, struct sr_target_guard guard)
{
    target->guard = guard;
}

static int run_guard(const struct sr_target *target, struct sr_err *err)
{
    const struct sr_target_guard *guard = &target->guard;
    return guard->check == NULL ? SR_OK : guard->check(guard, err);
}

/* The caller must not mistake the guard's status for one about its own object. */
static int check_guard(const struct sr_target *target, struct sr_err *err)
{
    struct sr_err cause = {0};
    int status = run_guard(target, &cause);
    if (status == SR_EXISTS || (status == SR_NOT_FOUND && target->guard.source != target)) {
        status = SR_REJECTED;
    }
    /* The caller adds the title. Twice, it would push the cause out of a stored reason. */
    size_t size = strlen(target->title);
    bool has_title =
        strncmp(cause.text, target->title, size) == 0 && strncmp(cause.text + size, ": ", 2) == 0;
    return status == SR_OK ? SR_OK
                           : sr_err_set(err, status, "%s", cause.text + (has_title ? size + 2 : 0));
}

struct version_search {
    const char *name;
    bool is_found;
};

static int note_earlier_version(void *arg, const struct sr_target_object *object,
                                struct sr_err *err)
{
    struct version_search *search = arg;
    (void)err;
    search->is_found |=
        object->copy == SR_TARGET_COPY_VERSION && strcmp(object->name, search->name) == 0;
    return SR_OK;
}

/* Whether @name may have a noncurrent version. */
static bool may_have_earlier_version(struct sr_target *target, const char *name)
{
    struct version_search search = {.name = name};
    return target->operations->list_versions != NULL &&
           (target->operations->list_versions(target, name, note_earlier_version, &search,
                                              &(struct sr_err){0}) != SR_OK ||
            search.is_found);
}

/* Removes @name if its writer was superseded during its upload. */
static int withdraw(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_err cause = {0};
    if (run_guard(target, &cause) != SR_EXISTS) {
        return SR_OK;
    }
    /* A removal takes all versions, and a backup may need an earlier one, such as one that a delete
     * marker had hidden. The successor has then not removed this name yet, and will find both. */
    if (!may_have_earlier_version(target, name)) {
        (void)target->operations->remove(target, name, err);
    }
    return sr_err_set(err, SR_REJECTED, "%s", cause.text);
}

/* ---- Put ---- */

static int begin_put(struct sr_target *target, const char *name,
                     const struct sr_target_put_options *options, struct sr_target_put **ret,
                     struct sr_err *err)
{
    SR_TRY(check_name(name, err));
    if (options->retain_until_ms != 0 && target->lock_mode == SR_TARGET_LOCK_NONE) {
        return sr_err_set(err, SR_INVALID,
                          "object lock was requested, but no lock mode is configured");
    }
    SR_TRY(check_guard(target, err));
    /* This saves the upload, and is the only such check for S3. It is not atomic: another writer
     * can create the name before the put finishes. */
    if (!options->replace) {
        struct sr_target_object existing;
        int found = target->operations->head(target, name, &existing, err);
        if (found != SR_NOT_FOUND) {
            SR_TRY(found);
            return sr_err_set(err, SR_EXISTS, "the object already exists");
        }
    }
    return target->operations->put_begin(target, name, options, ret, err);
}

int sr_target_put_begin(struct sr_target *target, const char *name,
                        const struct sr_target_put_options *options, struct sr_target_put **ret,
                        struct sr_err *err)
{
    static const struct sr_target_put_options none;
    options = options == NULL ? &none : options;
    sr_check(!target->putting);
    SR_TRY_PREFIX(begin_put(target, name, options, ret, err), err, "%s: put %s", target->title,
                  name);
    struct sr_target_put *put = *ret;
    put->target = target;
    snprintf(put->name, sizeof(put->name), "%s", name);
    put->options = *options;
    target->putting = true;
    return SR_OK;
}

int sr_target_put_write(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct sr_target_put *put = arg;
    sr_check(!put->failed);
    int status = put->target->operations->put_write(put, data, size, err);
    if (status != SR_OK) {
        put->failed = true;
        sr_err_prefix(err, "%s: put %s", put->target->title, put->name);
        return status;
    }
    put->size += size;
    return SR_OK;
}

int sr_target_put_finish(struct sr_target_put *put, struct sr_target_object *ret,
                         struct sr_err *err)
{
    struct sr_target *target = put->target;
    char name[SR_TARGET_NAME_MAX];
    struct sr_target_object object;
    sr_check(!put->failed && target->putting);
    /* put_finish frees the put, also if it fails. */
    memcpy(name, put->name, sizeof(name));
    target->putting = false;
    bool may_withdraw = put->options.withdraw;
    int status = target->operations->put_finish(put, &object, err);
    if (may_withdraw && withdraw(target, name, err) != SR_OK) { /* a failed put may have arrived */
        status = SR_REJECTED;
    }
    SR_TRY_PREFIX(status, err, "%s: put %s", target->title, name);
    if (ret != NULL) {
        *ret = object;
    }
    return SR_OK;
}

void sr_target_put_abort(struct sr_target_put *put)
{
    if (put != NULL) {
        sr_check(put->target->putting); /* it was finished, or aborted before */
        put->target->putting = false;
        put->target->operations->put_abort(put);
    }
}

int sr_target_put_bytes(struct sr_target *target, const char *name, const void *data, size_t size,
                        const struct sr_target_put_options *options, struct sr_err *err)
{
    struct sr_target_put *put = NULL;
    SR_TRY(sr_target_put_begin(target, name, options, &put, err));
    int status = sr_target_put_write(put, data, size, err);
    if (status != SR_OK) {
        sr_target_put_abort(put);
        return status;
    }
    return sr_target_put_finish(put, NULL, err);
}

/* ---- Get, head, list, remove ---- */

int sr_target_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                  sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    SR_TRY_PREFIX(check_name(name, err), err, "%s: get %s", target->title, name);
    SR_TRY_PREFIX(target->operations->get(target, name, offset, size, on_data, arg, err), err,
                  "%s: get %s", target->title, name);
    return SR_OK;
}

struct download {
    struct sr_buf bytes;
    size_t size_max;
};

static int append_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct download *download = arg;
    if (size > download->size_max - download->bytes.size) {
        return sr_err_set(err, SR_LIMIT, "larger than %zu bytes", download->size_max);
    }
    sr_buf_append(&download->bytes, data, size);
    return SR_OK;
}

int sr_target_get_bytes(struct sr_target *target, const char *name, size_t size_max,
                        uint8_t **ret_data, size_t *ret_size, struct sr_err *err)
{
    struct download download = {.size_max = size_max};
    int status = sr_target_get(target, name, 0, 0, append_data, &download, err);
    if (status != SR_OK) {
        sr_buf_close(&download.bytes);
        return status;
    }
    /* This terminates a text, and gives an empty object a buffer too. */
    sr_buf_append_u8(&download.bytes, 0);
    *ret_data = download.bytes.data;
    *ret_size = download.bytes.size - 1;
    return SR_OK;
}

int sr_target_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                   struct sr_err *err)
{
    struct sr_target_object object = {0};
    SR_TRY_PREFIX(check_name(name, err), err, "%s: head %s", target->title, name);
    SR_TRY_PREFIX(target->operations->head(target, name, &object, err), err, "%s: head %s",
                  target->title, name);
    *ret = object;
    return SR_OK;
}

int sr_target_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                   struct sr_err *err)
{
    SR_TRY_PREFIX(target->operations->list(target, prefix, each, arg, err), err, "%s: list %s",
                  target->title, prefix);
    return SR_OK;
}

int sr_target_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    SR_TRY_PREFIX(check_name(name, err), err, "%s: remove %s", target->title, name);
    SR_TRY_PREFIX(check_guard(target, err), err, "%s: remove %s", target->title, name);
    SR_TRY_PREFIX(target->operations->remove(target, name, err), err, "%s: remove %s",
                  target->title, name);
    return SR_OK;
}

int sr_target_remove_unchecked(struct sr_target *target, const char *name, struct sr_err *err)
{
    if (target->operations->remove_unchecked == NULL) {
        return sr_target_remove(target, name, err);
    }
    sr_check(target->guard.check == NULL && sr_target_name_is_valid(name));
    SR_TRY_PREFIX(target->operations->remove_unchecked(target, name, err), err, "%s: remove %s",
                  target->title, name);
    return SR_OK;
}

const char *sr_target_copy_text(enum sr_target_copy copy)
{
    sr_check(copy <= SR_TARGET_COPY_SOFT_DELETED);
    static const char *const texts[] = {
        [SR_TARGET_COPY_CURRENT] = "the current version",
        [SR_TARGET_COPY_VERSION] = "a noncurrent version",
        [SR_TARGET_COPY_SNAPSHOT] = "a snapshot",
        [SR_TARGET_COPY_UNFINISHED] = "an unfinished upload",
        [SR_TARGET_COPY_SOFT_DELETED] = "a soft-deleted copy",
    };
    return texts[copy];
}

int sr_target_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                            void *arg, struct sr_err *err)
{
    /* Such a kind keeps no copy but the current one. */
    if (target->operations->list_versions == NULL) {
        return sr_target_list(target, prefix, each, arg, err);
    }
    SR_TRY_PREFIX(target->operations->list_versions(target, prefix, each, arg, err), err,
                  "%s: list versions of %s", target->title, prefix);
    return SR_OK;
}

int sr_target_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                          sr_target_each_cb each, void *arg, struct sr_err *err)
{
    if (target->operations->list_hidden == NULL) {
        return SR_OK;
    }
    SR_TRY_PREFIX(target->operations->list_hidden(target, prefix, after, each, arg, err), err,
                  "%s: list versions of %s", target->title, prefix);
    return SR_OK;
}

int sr_target_clean(struct sr_target *target, const char *prefix, uint64_t age_ms,
                    uint64_t *ret_count, struct sr_err *err)
{
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t count = 0;
    uint64_t before_ms = now_ms > age_ms ? now_ms - age_ms : 0;
    SR_TRY_PREFIX(check_guard(target, err), err, "%s: clean", target->title);
    if (target->operations->clean != NULL) {
        /* The age 0 means all uploads, even those that the server has dated after this node's
         * time. */
        SR_TRY_PREFIX(target->operations->clean(target, prefix,
                                                age_ms == 0 ? UINT64_MAX : before_ms, &count, err),
                      err, "%s: clean", target->title);
    }
    if (ret_count != NULL) {
        *ret_count = count;
    }
    return SR_OK;
}

/* ---- Probe ---- */

/* Put, read back, remove. It is fine if the object may not be removed, or not yet. */
static int probe_by_writing(struct sr_target *target, struct sr_err *err)
{
    static const char content[] = "Strongroom write probe.\n";
    const struct sr_target_put_options options = {.replace = true};
    char name[64];
    uint64_t random = 0;
    if (getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        return sr_err_set(err, SR_CRYPTO, "%s: failed to get random bytes", target->title);
    }
    snprintf(name, sizeof(name), "probe-%016llx", (unsigned long long)random);
    SR_TRY(sr_target_put_bytes(target, name, content, sizeof(content), &options, err));
    uint8_t *data = NULL;
    size_t size = 0;
    int status = sr_target_get_bytes(target, name, 4096, &data, &size, err);
    bool matches = status == SR_OK && size == sizeof(content) && memcmp(data, content, size) == 0;
    sr_free(data);
    /* The object is removed even if the read has failed, and that must not replace the error. */
    struct sr_err cause = {0};
    int removed = sr_target_remove(target, name, &cause);
    SR_TRY(status);
    if (!matches) {
        return sr_err_set(err, SR_CORRUPT, "%s: %s was read back with different content",
                          target->title, name);
    }
    if (removed != SR_OK && removed != SR_REJECTED) {
        return sr_err_set(err, removed, "%s", cause.text);
    }
    return SR_OK;
}

int sr_target_probe(struct sr_target *target, bool writing, struct sr_err *err)
{
    SR_TRY_PREFIX(target->operations->probe(target, err), err, "%s", target->title);
    if (target->lock_mode != SR_TARGET_LOCK_NONE && !target->is_lock_optional &&
        target->operations->probe_locks != NULL) {
        bool is_known = false; /* that is not required, because each upload verifies its own lock */
        SR_TRY_PREFIX(target->operations->probe_locks(target, &is_known, err), err, "%s",
                      target->title);
    }
    if (!writing) {
        return SR_OK;
    }
    SR_TRY_PREFIX(check_guard(target, err), err, "%s", target->title);
    return probe_by_writing(target, err);
}

int sr_target_probe_locks(struct sr_target *target, struct sr_err *err)
{
    bool is_known = false;
    if (target->operations->probe_locks == NULL) {
        return sr_err_set(err, SR_REJECTED, "%s: a directory has no object lock", target->title);
    }
    SR_TRY_PREFIX(target->operations->probe_locks(target, &is_known, err), err, "%s",
                  target->title);
    return is_known ? SR_OK
                    : sr_err_set(err, SR_REJECTED,
                                 "%s: the server does not show these credentials whether it "
                                 "supports object lock",
                                 target->title);
}

bool sr_target_same_url(const char *url, const char *other)
{
    size_t size = strlen(url);
    size_t other_size = strlen(other);
    while (size > 0 && url[size - 1] == '/') {
        size--;
    }
    while (other_size > 0 && other[other_size - 1] == '/') {
        other_size--;
    }
    return size == other_size && memcmp(url, other, size) == 0;
}
