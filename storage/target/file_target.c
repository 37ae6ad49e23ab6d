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
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/dir.h"
#include "base/err.h"
#include "base/file.h"
#include "base/rate_limit.h"
#include "storage/target/detached.h"
#include "storage/target/target_impl.h"

/* A file has this prefix until it is complete. */
#define SR_FILE_INCOMING       ".incoming-"
#define SR_FILE_TRANSFER_BYTES ((size_t)256 * 1024)

struct sr_file_target {
    struct sr_target base;
    char dir[PATH_MAX];
    struct sr_rate rate;
    uid_t owner; /* of what it creates; 0: the process */
};

static inline struct sr_file_target *sr_file_target_of(struct sr_target *target)
{
    return (struct sr_file_target *)target;
}

/* Where an object is: an open directory, and the object's name in it. */
struct sr_file_location {
    int dir_fd; /* the caller's to close */
    const char *name;
};

/* Returns the prefix of the temporary file for the object @name. */
static inline const char *sr_file_incoming_of(const char *name)
{
    return strncmp(name, SR_TARGET_KEYS_PREFIX, strlen(SR_TARGET_KEYS_PREFIX)) == 0
               ? SR_FILE_INCOMING "keys-"
               : SR_FILE_INCOMING;
}

struct sr_file_names {
    char **names;
    size_t count;
    size_t capacity;
};

/* How long a call may take without progress. It is long, because a network file system has timeouts
 * of its own, and continues when its server is back. */
#define STALL_TIMEOUT_MS 600000

/* ---- Errors ---- */

/* Maps an errno of the target's file system to a status. sr_err_errno derives SR_NO_SPACE from
 * SR_IO. */
static int errno_status(int number)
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

/* Reports errno after the attempt at @action. The unit's sandbox makes a directory read-only unless
 * it is listed, and the policy can add a target at any time. That text must fit in
 * SR_BACKUP_REASON_BYTES_MAX after the URL, which names the directory. */
static int sr_file_fail(struct sr_err *err, const char *action)
{
    return errno != EROFS
               ? sr_err_errno(err, errno_status(errno), errno, "%s", action)
               : sr_err_set(
                     err, errno_status(EROFS),
                     "read-only file system; on each node, add this directory to ReadWritePaths= "
                     "with `systemctl edit strongroom`, and restart");
}

/* Returns SR_CLOSED if the target was canceled. */
static int check_canceled(const struct sr_target *target, struct sr_err *err)
{
    return atomic_load(&target->canceled) ? sr_err_set(err, SR_CLOSED, "the node is shutting down")
                                          : SR_OK;
}

/* ---- Paths ----
 *
 * Symbolic links below DIR are never followed. An attacker with access to the backup storage could
 * otherwise plant a link that makes the node overwrite or remove its own files. */

static int is_directory(const char *path, struct sr_err *err)
{
    struct stat info;
    if (stat(path, &info) != 0) {
        return sr_file_fail(err, "the directory");
    }
    return S_ISDIR(info.st_mode) ? SR_OK : sr_err_set(err, SR_INVALID, "not a directory");
}

static void describe(const char *name, const struct stat *info, struct sr_target_object *ret)
{
    memset(ret, 0, sizeof(*ret));
    snprintf(ret->name, sizeof(ret->name), "%s", name);
    ret->size = (uint64_t)info->st_size;
    ret->modified_ms =
        (uint64_t)info->st_mtim.tv_sec * 1000 + (uint64_t)info->st_mtim.tv_nsec / 1000000;
}

/* Sync the directory @fd. */
static int sync_dir(int fd, struct sr_err *err)
{
    /* Some network file systems cannot sync a directory, and do not need to. */
    bool is_synced = fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP;
    return is_synced ? SR_OK : sr_file_fail(err, "sync the directory");
}

static int step_failed(int parent, const char *component, struct sr_err *err)
{
    int failed = errno;
    struct stat info;
    if (fstatat(parent, component, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(info.st_mode)) {
        return sr_err_set(err, SR_REJECTED, "%.64s is a symbolic link, and links are not followed",
                          component);
    }
    return sr_err_errno(err, errno_status(failed), failed, "its directory");
}

static int give_to_owner(struct sr_target *target, int fd, struct sr_err *err)
{
    uid_t owner = sr_file_target_of(target)->owner;
    return owner == 0 || fchown(fd, owner, (gid_t)-1) == 0 ? SR_OK
                                                           : sr_file_fail(err, "set its owner");
}

/* Open directory @component in @parent. */
static int step(struct sr_target *target, int parent, const char *component, bool make, int *ret_fd,
                struct sr_err *err)
{
    bool is_new = make && mkdirat(parent, component, 0700) == 0;
    if (make && !is_new && errno != EEXIST) {
        return sr_file_fail(err, "create its directory");
    }
    /* This also applies to a directory that exists. The writer that has created it may have failed
     * before its own sync, and a power cut could then lose the directory with the new object. */
    if (make) {
        SR_TRY(sync_dir(parent, err));
    }
    int fd = openat(parent, component, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return step_failed(parent, component, err);
    }
    if (is_new && give_to_owner(target, fd, err) != SR_OK) {
        close(fd);
        return err->status;
    }
    *ret_fd = fd;
    return SR_OK;
}

/* Open the directory of @name; @ret points into @name. With @make, missing directories are created.
 * SR_REJECTED: there is a symbolic link on the way, or DIR is missing. A missing mount must not
 * look like a deleted object. */
static int open_parent(struct sr_target *target, const char *name, bool make,
                       struct sr_file_location *ret, struct sr_err *err)
{
    char component[SR_TARGET_NAME_MAX + 1];
    int status = SR_OK;
    int fd = open(sr_file_target_of(target)->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno_status(errno) == SR_NOT_FOUND
                   ? sr_err_errno(err, SR_REJECTED, errno, "the directory")
                   : sr_file_fail(err, "the directory");
    }
    for (const char *slash = strchr(name, '/'); slash != NULL && status == SR_OK;
         slash = strchr(name, '/')) {
        int next = -1;
        (void)snprintf(component, sizeof(component), "%.*s", (int)(slash - name), name);
        status = step(target, fd, component, make, &next, err);
        close(fd);
        fd = next;
        name = slash + 1;
    }
    *ret = (struct sr_file_location){.dir_fd = fd, .name = name};
    return status;
}

/* ---- Put ----
 *
 * Data is flushed continuously (write-behind in base/file.h), because a single sync of gigabytes at
 * the end would block other syncs on the same disk, such as the Raft log's. */

struct file_put {
    struct sr_target_put base;
    int fd;
    struct sr_write_behind behind;
    uint64_t size;
    char incoming[PATH_MAX];
};

static int file_put_begin(struct sr_target *target, const char *name,
                          const struct sr_target_put_options *options, struct sr_target_put **ret,
                          struct sr_err *err)
{
    (void)options;
    uint64_t random = 0;
    SR_AUTO_PTR(sr_free) struct file_put *put = sr_zalloc(sizeof(*put));
    char incoming[64];
    SR_TRY(is_directory(sr_file_target_of(target)->dir, err));
    if (getrandom(&random, sizeof(random), 0) != sizeof(random)) {
        return sr_err_set(err, SR_CRYPTO, "failed to get random bytes");
    }
    snprintf(incoming, sizeof(incoming), "%s%016llx", sr_file_incoming_of(name),
             (unsigned long long)random);
    sr_path_join(put->incoming, sr_file_target_of(target)->dir, incoming);
    put->fd = open(put->incoming, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (put->fd < 0) {
        return sr_file_fail(err, "create a file");
    }
    if (give_to_owner(target, put->fd, err) != SR_OK) {
        close(put->fd);
        (void)unlink(put->incoming);
        return err->status;
    }
    sr_write_behind_begin(&put->behind, put->fd, 0, false);
    *ret = &SR_TAKE(put)->base;
    return SR_OK;
}

static int file_put_write(struct sr_target_put *base, const void *data, size_t size,
                          struct sr_err *err)
{
    struct file_put *put = (struct file_put *)base;
    struct sr_target *target = base->target;
    const uint8_t *at = data;
    while (size > 0) {
        SR_TRY(check_canceled(target, err));
        ssize_t done =
            write(put->fd, at, size < SR_FILE_TRANSFER_BYTES ? size : SR_FILE_TRANSFER_BYTES);
        if (done < 0 && errno == EINTR) {
            continue;
        }
        if (done <= 0) {
            return sr_file_fail(err, "write");
        }
        at += done;
        size -= (size_t)done;
        put->size += (uint64_t)done;
        target->stats.sent_bytes += (uint64_t)done;
        atomic_fetch_add_explicit(&target->moved_bytes, (unsigned long long)done,
                                  memory_order_relaxed);
        int failed = sr_write_behind_to(&put->behind, put->size);
        if (failed != 0) {
            errno = -failed;
            return sr_file_fail(err, "sync");
        }
        (void)sr_rate_wait(&sr_file_target_of(target)->rate, (size_t)done, &target->canceled);
    }
    return SR_OK;
}

/* Not every file system supports renameat2. Without it, a concurrently created file of the same
 * name is replaced. */
static int move_to(const struct file_put *put, const struct sr_file_location *location)
{
    if (!put->base.options.replace) {
        if (renameat2(AT_FDCWD, put->incoming, location->dir_fd, location->name,
                      RENAME_NOREPLACE) == 0) {
            return 0;
        }
        if (errno != EINVAL && errno != ENOSYS && errno != ENOTSUP) {
            return -1;
        }
    }
    return renameat(AT_FDCWD, put->incoming, location->dir_fd, location->name);
}

static int publish_file(struct file_put *put, struct sr_err *err)
{
    struct sr_file_location location;
    /* The content must be durable before the name is, or a power cut could leave a partial
     * object. */
    if (fsync(put->fd) != 0) {
        return sr_file_fail(err, "sync");
    }
    SR_TRY(open_parent(put->base.target, put->base.name, true, &location, err));
    int status = SR_OK;
    if (move_to(put, &location) != 0) {
        status = errno == EEXIST ? sr_err_set(err, SR_EXISTS, "the object already exists")
                                 : sr_file_fail(err, "rename the file");
    } else {
        put->incoming[0] = 0;
        status = sync_dir(location.dir_fd, err);
    }
    close(location.dir_fd);
    return status;
}

static void put_free(struct file_put *put)
{
    close(put->fd);
    if (put->incoming[0] != 0) {
        unlink(put->incoming);
    }
    sr_free(put);
}
SR_DEFINE_AUTO_PTR(put_free, struct file_put *);

static int file_put_finish(struct sr_target_put *base, struct sr_target_object *ret,
                           struct sr_err *err)
{
    SR_AUTO_PTR(put_free) struct file_put *put = (struct file_put *)base;
    struct stat info;
    SR_TRY(check_canceled(base->target, err));
    SR_TRY(publish_file(put, err));
    if (fstat(put->fd, &info) != 0) {
        return sr_file_fail(err, "stat the file");
    }
    /* A network file system can lose writes that it has accepted. */
    if ((uint64_t)info.st_size != base->size) {
        return sr_err_set(err, SR_CORRUPT, "size mismatch: %lld of %llu bytes stored",
                          (long long)info.st_size, (unsigned long long)base->size);
    }
    describe(base->name, &info, ret);
    return SR_OK;
}

static void file_put_abort(struct sr_target_put *base)
{
    put_free((struct file_put *)base);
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
    SR_AUTO_PTR(sr_free) uint8_t *data = sr_alloc(SR_FILE_TRANSFER_BYTES);
    while (size > 0) {
        ssize_t got = pread(fd, data, size < SR_FILE_TRANSFER_BYTES ? size : SR_FILE_TRANSFER_BYTES,
                            (off_t)offset);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            return sr_file_fail(err, "read");
        }
        if (got == 0) {
            return sr_err_set(err, SR_CORRUPT, "the file was truncated during the read");
        }
        SR_TRY(check_canceled(target, err));
        offset += (uint64_t)got;
        size -= (uint64_t)got;
        target->stats.received_bytes += (uint64_t)got;
        atomic_fetch_add_explicit(&target->moved_bytes, (unsigned long long)got,
                                  memory_order_relaxed);
        SR_TRY(on_data(arg, data, (size_t)got, err));
        (void)sr_rate_wait(&sr_file_target_of(target)->rate, (size_t)got, &target->canceled);
    }
    return SR_OK;
}

static int file_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                    sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_file_location location;
    struct stat info;
    SR_TRY(open_parent(target, name, false, &location, err));
    /* Without O_NONBLOCK, a FIFO under this name would block the call forever. */
    SR_AUTO(sr_fd_close)
    int fd = openat(location.dir_fd, location.name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NONBLOCK);
    close(location.dir_fd);
    if (fd < 0 || fstat(fd, &info) != 0) {
        return sr_file_fail(err, "open");
    }
    SR_TRY(check_range(&info, offset, &size, err));
    return read_range(target, fd, offset, size, on_data, arg, err);
}

/* ---- Listing ---- */

/* Files and directories have lists of their own. The name of a directory ends with "/". */
static void add_name(struct sr_file_names *names, const char *name)
{
    if (names->count == names->capacity) {
        names->capacity = names->capacity == 0 ? 64 : names->capacity * 2;
        names->names = sr_realloc(names->names, names->capacity * sizeof(*names->names));
    }
    names->names[names->count++] = sr_strdup(name);
}

static void names_close(struct sr_file_names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        sr_free(names->names[i]);
    }
    sr_free(names->names);
    memset(names, 0, sizeof(*names));
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Whether @name, or a name below it, can begin with @prefix. */
static bool may_match(const char *name, const char *prefix)
{
    size_t name_size = strlen(name);
    size_t prefix_size = strlen(prefix);
    return strncmp(name, prefix, name_size < prefix_size ? name_size : prefix_size) == 0;
}

static int classify_entry(const struct sr_dir *dir, const char *entry, const char *parent,
                          const char *prefix, struct sr_file_names *files,
                          struct sr_file_names *dirs, struct sr_err *err)
{
    char name[SR_TARGET_NAME_MAX + 1];
    /* Most file systems report the type, which saves a call for each of many files. */
    struct stat info = {.st_mode = DTTOIF(dir->type)};
    int size = snprintf(name, sizeof(name), "%s%s", parent, entry);
    if (size >= SR_TARGET_NAME_MAX || !may_match(name, prefix) || !sr_target_name_is_valid(name)) {
        return SR_OK;
    }
    if (dir->type == DT_UNKNOWN && fstatat(dir->fd, entry, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        /* NFS reports a file that another client has removed as stale. */
        return errno == ENOENT || errno == ESTALE ? SR_OK : sr_file_fail(err, "read the directory");
    }
    if (S_ISREG(info.st_mode) && strncmp(name, prefix, strlen(prefix)) == 0) {
        add_name(files, name);
    } else if (S_ISDIR(info.st_mode)) {
        memcpy(name + size, "/", 2);
        if (may_match(name, prefix)) {
            add_name(dirs, name);
        }
    }
    return SR_OK;
}

static int walk_one(const char *root, const char *parent, const char *prefix,
                    struct sr_file_names *files, struct sr_file_names *dirs, struct sr_err *err)
{
    const char *path = SR_PATH(root, parent);
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        /* A subdirectory may have been removed since it was listed. But if the mount is gone, an
         * incomplete listing must not pass for a complete one. */
        return errno == ENOENT && parent[0] != 0 ? is_directory(root, err)
                                                 : sr_file_fail(err, "read the directory");
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        SR_TRY(classify_entry(&dir, name, parent, prefix, files, dirs, err));
    }
    return SR_OK;
}

/* Adds the names of all files under @dir that start with @prefix, in strcmp order. Skips invalid
 * names and files that disappear. Zero-initialize @names, and close it even after an error. */
static int walk(const char *dir, const char *prefix, struct sr_file_names *names,
                struct sr_err *err)
{
    SR_AUTO(names_close) struct sr_file_names dirs = {0};
    SR_TRY(walk_one(dir, "", prefix, names, &dirs, err));
    /* The list grows while it is walked. */
    for (size_t i = 0; i < dirs.count; i++) {
        SR_TRY(walk_one(dir, dirs.names[i], prefix, names, &dirs, err));
    }
    if (names->count > 0) {
        qsort(names->names, names->count, sizeof(*names->names), compare_names);
    }
    return SR_OK;
}

/* ---- Head, list, remove ---- */

static int file_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                     struct sr_err *err)
{
    struct sr_file_location location;
    struct stat info;
    SR_TRY(open_parent(target, name, false, &location, err));
    int status = SR_OK;
    if (fstatat(location.dir_fd, location.name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        status = sr_file_fail(err, "stat the file");
    }
    close(location.dir_fd);
    SR_TRY(status);
    if (!S_ISREG(info.st_mode)) {
        return sr_err_set(err, SR_NOT_FOUND, "not a regular file");
    }
    describe(name, &info, ret);
    return SR_OK;
}

static int file_list(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                     void *arg, struct sr_err *err)
{
    SR_AUTO(names_close) struct sr_file_names names = {0};
    SR_TRY(is_directory(sr_file_target_of(target)->dir, err));
    SR_TRY(walk(sr_file_target_of(target)->dir, prefix, &names, err));
    for (size_t i = 0; i < names.count; i++) {
        struct sr_target_object object;
        SR_TRY(check_canceled(target, err));
        int found = file_head(target, names.names[i], &object, err);
        if (found == SR_NOT_FOUND) { /* removed meanwhile, or never a file */
            continue;
        }
        SR_TRY(found);
        SR_TRY(each(arg, &object, err));
    }
    return SR_OK;
}

static int file_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_file_location location;
    SR_TRY(open_parent(target, name, false, &location, err));
    int status = unlinkat(location.dir_fd, location.name, 0) == 0
                     ? sync_dir(location.dir_fd, err)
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
    describe("", &info, &object);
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
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, sr_file_target_of(target)->dir)) {
        return sr_file_fail(err, "the directory");
    }
    /* A file that cannot be removed does not keep the others, which may have subject keys. */
    int status = SR_OK;
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        if (strncmp(name, incoming, strlen(incoming)) == 0 &&
            clean_file(dir.fd, name, before_ms, ret_count) != 0 && errno != ENOENT) {
            status = sr_file_fail(err, "remove an unfinished file");
        }
    }
    return status;
}

/* ---- Open ---- */

static int file_probe(struct sr_target *target, struct sr_err *err)
{
    return is_directory(sr_file_target_of(target)->dir, err);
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

static const struct sr_target_operations file_operations = {
    .close = file_close,
    .wake = file_wake,
    .probe = file_probe,
    .put_begin = file_put_begin,
    .put_write = file_put_write,
    .put_finish = file_put_finish,
    .put_abort = file_put_abort,
    .get = file_get,
    .head = file_head,
    .list = file_list,
    .remove = file_remove,
    .clean = file_clean,
};

static bool has_bucket_fields(const struct sr_target_config *config)
{
    return config->endpoint != NULL || config->virtual_host || config->credentials_file != NULL ||
           config->credentials_command != NULL || config->profile != NULL ||
           config->storage_class != NULL || config->acl != NULL ||
           config->sse != SR_TARGET_SSE_NONE || config->sse_kms_key != NULL ||
           config->object_lock_mode != SR_TARGET_LOCK_NONE || config->checksum_sha256 ||
           config->soft_delete_disabled || config->proxy != NULL || config->ca_file != NULL ||
           config->upload_concurrency != 0 || config->part_bytes != 0 ||
           config->connect_timeout_ms != 0 || config->stall_timeout_ms != 0 ||
           config->max_attempts != 0 || config->resource_group != NULL;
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
    const char *path = sr_target_directory(config->url);
    if (path[0] != '/') {
        return sr_err_set(err, SR_INVALID, "the directory must be absolute: file:///DIR");
    }
    if (has_bucket_fields(config)) {
        return sr_err_set(err, SR_INVALID, "it has settings that only a bucket can have");
    }
    if (config->region != NULL && !is_region(config->region)) {
        return sr_err_set(err, SR_INVALID,
                          "region: must have 1 to 63 characters, without quotes or backslashes");
    }
    struct sr_file_target *target = sr_zalloc(sizeof(*target));
    target->base.operations = &file_operations;
    target->owner = geteuid() == 0 ? config->file_owner : 0;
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
