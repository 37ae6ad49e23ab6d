/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a backup target in a directory on any mounted storage.
 *
 *    DIR/.incoming-RANDOM ──write, sync──► rename ──► DIR/NAME ──► sync of the directories
 *
 * DIR itself is never created, so if the mount is missing, nothing is written to the disk under the
 * mount point. Object names cannot start with a dot, so unfinished files are never listed.
 *
 * A call on DIR may hang if the mount's server is unreachable. So only the worker thread of
 * detached.h accesses DIR, and opening the target does not.
 */
#include "storage/target/file_target.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/file.h"
#include "storage/target/detached.h"
#include "storage/target/file_walk.h"

/* How long a call may take without progress. It is long, because a network file system has timeouts
 * of its own, and continues when its server is back. */
#define STALL_TIMEOUT_MS 600000

/* ---- Errors ---- */

/* Maps an errno of the target's file system to a status. sr_err_errno derives SR_NO_SPACE from
 * SR_IO. */
int sr_file_errno_status(int number)
{
    if (number != ENOSPC && number != EDQUOT && sr_err_is_shortage(number)) {
        return SR_AGAIN; /* our own limit: the target is not full */
    }
    switch (number) {
    case EACCES:
    case EPERM:
    case EROFS:
    case ELOOP:
        return SR_REJECTED;
    case ENOENT:
    case ENOTDIR:
        return SR_NOT_FOUND;
    case ESTALE:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENOTCONN:
        return SR_NETWORK;
    case ETIMEDOUT:
        return SR_TIMEOUT;
    case EFBIG:
        return SR_LIMIT;
    default:
        return SR_IO;
    }
}

int sr_file_check_canceled(const struct sr_target *target, struct sr_err *err)
{
    return atomic_load(&target->canceled) ? sr_err_set(err, SR_CLOSED, "the node is shutting down")
                                          : SR_OK;
}

/* ---- Paths ---- */

int sr_file_path(const struct sr_target *target, const char *name, char out[PATH_MAX],
                 struct sr_err *err)
{
    int size = snprintf(out, PATH_MAX, "%s/%s", ((const struct sr_file_target *)target)->dir, name);
    return size < PATH_MAX ? SR_OK : sr_err_set(err, SR_INVALID, "the path is too long");
}

int sr_file_is_directory(const char *path, struct sr_err *err)
{
    struct stat info;
    if (stat(path, &info) != 0) {
        return sr_file_fail(err, "the directory");
    }
    return S_ISDIR(info.st_mode) ? SR_OK : sr_err_set(err, SR_INVALID, "not a directory");
}

void sr_file_describe(const char *name, const struct stat *info, struct sr_target_object *ret)
{
    memset(ret, 0, sizeof(*ret));
    snprintf(ret->name, sizeof(ret->name), "%s", name);
    ret->size = (uint64_t)info->st_size;
    ret->modified_ms =
        (uint64_t)info->st_mtim.tv_sec * 1000 + (uint64_t)info->st_mtim.tv_nsec / 1000000;
}

/* ---- Get ---- */

static int check_range(const struct stat *info, uint64_t offset, uint64_t *size, struct sr_err *err)
{
    uint64_t file_size = (uint64_t)info->st_size;
    if (!S_ISREG(info->st_mode)) {
        return sr_err_set(err, SR_NOT_FOUND, "not a regular file");
    }
    if (offset > file_size || *size > file_size - offset) {
        return sr_err_set(err, SR_INVALID, "the object has only %llu bytes",
                          (unsigned long long)file_size);
    }
    *size = *size == 0 ? file_size - offset : *size;
    return SR_OK;
}

static int read_range(struct sr_target *target, int fd, uint64_t offset, uint64_t size,
                      sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    int status = SR_OK;
    uint8_t *data = sr_alloc(SR_FILE_TRANSFER_BYTES);
    while (size > 0 && status == SR_OK) {
        ssize_t got = pread(fd, data, size < SR_FILE_TRANSFER_BYTES ? size : SR_FILE_TRANSFER_BYTES,
                            (off_t)offset);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            status = sr_file_fail(err, "read");
        } else if (got == 0) {
            status = sr_err_set(err, SR_CORRUPT, "the file was truncated during the read");
        } else {
            status = sr_file_check_canceled(target, err);
        }
        if (status == SR_OK) {
            offset += (uint64_t)got;
            size -= (uint64_t)got;
            target->stats.received_bytes += (uint64_t)got;
            atomic_fetch_add_explicit(&target->moved_bytes, (unsigned long long)got,
                                      memory_order_relaxed);
            status = on_data(arg, data, (size_t)got, err);
            (void)sr_rate_wait(&sr_file_target_of(target)->rate, (size_t)got, &target->canceled);
        }
    }
    sr_free(data);
    return status;
}

static int file_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                    sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_file_location location;
    struct stat info;
    int status = sr_file_open_parent(target, name, false, &location, err);
    if (status != SR_OK) {
        return status;
    }
    int fd = openat(location.dir_fd, location.name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
    close(location.dir_fd);
    if (fd < 0 || fstat(fd, &info) != 0) {
        status = sr_file_fail(err, "open");
    }
    if (status == SR_OK) {
        status = check_range(&info, offset, &size, err);
    }
    if (status == SR_OK) {
        status = read_range(target, fd, offset, size, on_data, arg, err);
    }
    if (fd >= 0) {
        close(fd);
    }
    return status;
}

/* ---- Head, list, remove ---- */

static int file_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                     struct sr_err *err)
{
    struct sr_file_location location;
    struct stat info;
    int status = sr_file_open_parent(target, name, false, &location, err);
    if (status != SR_OK) {
        return status;
    }
    if (fstatat(location.dir_fd, location.name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        status = sr_file_fail(err, "stat the file");
    }
    close(location.dir_fd);
    if (status != SR_OK) {
        return status;
    }
    if (!S_ISREG(info.st_mode)) {
        return sr_err_set(err, SR_NOT_FOUND, "not a regular file");
    }
    sr_file_describe(name, &info, ret);
    return SR_OK;
}

static int file_list(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                     void *arg, struct sr_err *err)
{
    struct sr_file_names names = {0};
    int status = sr_file_is_directory(sr_file_target_of(target)->dir, err);
    if (status == SR_OK) {
        status = sr_file_walk(sr_file_target_of(target)->dir, prefix, &names, err);
    }
    for (size_t i = 0; i < names.count && status == SR_OK; i++) {
        struct sr_target_object object;
        status = sr_file_check_canceled(target, err);
        if (status == SR_OK) {
            status = file_head(target, names.names[i], &object, err);
            if (status == SR_NOT_FOUND) { /* removed meanwhile, or never a file */
                status = SR_OK;
                continue;
            }
        }
        if (status == SR_OK) {
            status = each(arg, &object, err);
        }
    }
    sr_file_names_close(&names);
    return status;
}

static int file_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_file_location location;
    int status = sr_file_open_parent(target, name, false, &location, err);
    if (status != SR_OK) {
        return status;
    }
    status = unlinkat(location.dir_fd, location.name, 0) == 0
                 ? sr_file_sync(location.dir_fd, err)
                 : sr_file_fail(err, "remove the file");
    close(location.dir_fd);
    return status;
}

/* Remove @name if it was last written before @before_ms. Returns 0, or -1 with errno. */
static int clean_file(int dir_fd, const char *name, uint64_t before_ms, uint64_t *count)
{
    struct stat info;
    struct sr_target_object object;
    if (fstatat(dir_fd, name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        return -1;
    }
    sr_file_describe("", &info, &object);
    if (object.modified_ms >= before_ms) {
        return 0;
    }
    int result = unlinkat(dir_fd, name, 0);
    *count += result == 0;
    return result;
}

static int file_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                      uint64_t *ret_count, struct sr_err *err)
{
    const char *incoming = sr_file_incoming_of(prefix);
    DIR *dir = opendir(sr_file_target_of(target)->dir);
    if (dir == NULL) {
        return sr_file_fail(err, "the directory");
    }
    int status = SR_OK;
    for (struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        if (strncmp(entry->d_name, incoming, strlen(incoming)) == 0 &&
            clean_file(dirfd(dir), entry->d_name, before_ms, ret_count) != 0 && errno != ENOENT) {
            status = sr_file_fail(err, "remove an unfinished file");
        }
    }
    closedir(dir);
    return status;
}

/* ---- Open ---- */

static int file_probe(struct sr_target *target, struct sr_err *err)
{
    return sr_file_is_directory(sr_file_target_of(target)->dir, err);
}

static void file_wake(struct sr_target *target)
{
    (void)target; /* running calls check the flag often enough */
}

static void file_close(struct sr_target *target)
{
    sr_rate_close(&sr_file_target_of(target)->rate);
    sr_free(target);
}

static const struct sr_target_kind file_kind = {
    .close = file_close,
    .wake = file_wake,
    .probe = file_probe,
    .put_begin = sr_file_put_begin,
    .put_write = sr_file_put_write,
    .put_finish = sr_file_put_finish,
    .put_abort = sr_file_put_abort,
    .get = file_get,
    .head = file_head,
    .list = file_list,
    .remove = file_remove,
    .clean = file_clean,
};

static bool has_s3_fields(const struct sr_target_config *config)
{
    return config->endpoint != NULL || config->virtual_host || config->credentials_file != NULL ||
           config->credentials_command != NULL || config->profile != NULL ||
           config->storage_class != NULL || config->acl != NULL ||
           config->sse != SR_TARGET_SSE_NONE || config->sse_kms_key != NULL ||
           config->object_lock_mode != SR_TARGET_LOCK_NONE || config->checksum_sha256 ||
           config->proxy != NULL || config->ca_file != NULL || config->upload_concurrency != 0 ||
           config->part_bytes != 0 || config->connect_timeout_ms != 0 ||
           config->stall_timeout_ms != 0 || config->max_attempts != 0;
}

/* The region goes into manifests, logs and metrics. */
static bool is_region(const char *text)
{
    size_t size = strlen(text);
    for (size_t i = 0; i < size; i++) {
        if (text[i] < ' ' || text[i] > '~' || text[i] == '"' || text[i] == '\\') {
            return false;
        }
    }
    return size > 0 && size < sizeof(((struct sr_target *)0)->region);
}

int sr_target_open_file(const struct sr_target_config *config, struct sr_target **ret,
                        struct sr_err *err)
{
    const char *path = config->url + strlen("file://");
    if (path[0] != '/') {
        return sr_err_set(err, SR_INVALID, "the directory must be absolute: file:///DIR");
    }
    if (has_s3_fields(config)) {
        return sr_err_set(err, SR_INVALID, "it has settings that only an s3:// target can have");
    }
    if (config->region != NULL && !is_region(config->region)) {
        return sr_err_set(err, SR_INVALID,
                          "region: must have 1 to 63 characters, without quotes or backslashes");
    }
    struct sr_file_target *target = sr_zalloc(sizeof(*target));
    target->base.kind = &file_kind;
    if (config->region != NULL) {
        snprintf(target->base.region, sizeof(target->base.region), "%s", config->region);
    }
    sr_rate_init(&target->rate, config->bytes_per_second, sr_clock_monotonic_ns());
    int size = snprintf(target->dir, sizeof(target->dir), "%s", path);
    while (size > 1 && size < PATH_MAX && target->dir[size - 1] == '/') {
        target->dir[--size] = 0;
    }
    if (size >= PATH_MAX) {
        sr_free(target);
        return sr_err_set(err, SR_INVALID, "the path is too long");
    }
    *ret = sr_target_detach(&target->base, STALL_TIMEOUT_MS);
    return SR_OK;
}
