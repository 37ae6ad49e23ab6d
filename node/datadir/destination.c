/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves, fills, and moves the destination of a data directory. Symlinks are resolved manually,
 * since their target may not exist yet. Ownership is changed without following symlinks, because
 * another user may have planted one.
 */
#include "node/datadir/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "proto/file_names.h"

/* On a mounted disk, directories with this prefix hold what was moved aside. */
#define ASIDE_PREFIX "before."
#define LINKS_MAX    40
#define DEPTH_MAX    8 /* more than a data directory has */

/* ---- Resolving ---- */

static void strip_slashes(char *path)
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        path[--size] = 0;
    }
}

/* Replace @path, which is a link, by its target, @to. */
static void follow_one(char path[PATH_MAX], const char *to)
{
    char next[PATH_MAX];
    char *slash = strrchr(path, '/');
    if (to[0] == '/' || slash == NULL) {
        snprintf(next, sizeof(next), "%s", to);
    } else {
        *slash = 0;
        sr_path_join(next, path, to);
    }
    memcpy(path, next, sizeof(next));
    strip_slashes(path);
}

/* Follow all links. The last target may be missing: a directory is made there later. */
static int follow(char path[PATH_MAX], struct sr_err *err)
{
    char to[PATH_MAX];
    ssize_t size = 0;
    for (int i = 0; (size = readlink(path, to, sizeof(to) - 1)) >= 0; i++) {
        to[size] = 0;
        if (i == LINKS_MAX) {
            return sr_err_set(err, SR_INVALID, "%s: too many levels of symbolic links", path);
        }
        follow_one(path, to);
    }
    return SR_OK;
}

/* Whether @path is another disk, or a bind mount, as in containers. Neither can be renamed. */
static bool is_mounted(const char *path)
{
    struct stat own;
    struct stat above;
    struct statx more;
    if (statx(AT_FDCWD, path, 0, STATX_BASIC_STATS, &more) == 0 &&
        (more.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) != 0) {
        return (more.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
    }
    return stat(path, &own) == 0 && stat(SR_PATH(path, ".."), &above) == 0 &&
           own.st_dev != above.st_dev;
}

/* The service's user owns /var/lib/strongroom, and cannot rename it either. */
static bool is_parent_read_only(const char *path)
{
    return access(path, W_OK) == 0 && access(SR_PATH(path, ".."), W_OK) != 0;
}

static void find_owner(struct sr_destination *dest, const char *master_key_file)
{
    struct stat info;
    bool exists = stat(dest->path, &info) == 0;
    dest->owner = geteuid();
    dest->group = getegid();
    dest->mode = exists ? info.st_mode & 07777 : 0700;
    if (exists || (master_key_file != NULL && stat(master_key_file, &info) == 0)) {
        dest->owner = info.st_uid;
        dest->group = info.st_gid;
    }
}

static bool name_work(const char *path, bool is_inside, const char *operation, char ret[PATH_MAX])
{
    return snprintf(ret, PATH_MAX, is_inside ? "%s/.%s" : "%s.%s", path, operation) < PATH_MAX;
}

int sr_destination_resolve(const char *data_dir, const char *master_key_file, const char *operation,
                           struct sr_destination *ret, struct sr_err *err)
{
    if (snprintf(ret->path, sizeof(ret->path), "%s", data_dir) >= (int)sizeof(ret->path)) {
        return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
    }
    strip_slashes(ret->path);
    SR_TRY_PREFIX(follow(ret->path, err), err, "data_dir");
    ret->is_mount = is_mounted(ret->path) || is_parent_read_only(ret->path);
    find_owner(ret, master_key_file);
    return name_work(ret->path, ret->is_mount, operation, ret->work)
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "data_dir: path is too long");
}

/* ---- Contents ---- */

static bool is_ignored(const struct sr_destination *dest, const char *name)
{
    return dest->is_mount && (strcmp(name, "lost+found") == 0 ||
                              strncmp(name, ASIDE_PREFIX, strlen(ASIDE_PREFIX)) == 0 ||
                              strcmp(name, strrchr(dest->work, '/') + 1) == 0);
}

/* Call @call for each entry of @dir, except those of the file system and our own. */
static int for_each_entry(const struct sr_destination *dest, const char *dir,
                          int (*call)(const struct sr_destination *dest, const char *dir,
                                      const char *name, void *arg, struct sr_err *err),
                          void *arg, struct sr_err *err)
{
    SR_AUTO(sr_dir_close) struct sr_dir listing = {0};
    if (!sr_dir_read(&listing, AT_FDCWD, dir)) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "read %s", dir);
    }
    for (const char *name; (name = sr_dir_next(&listing)) != NULL;) {
        if (!is_ignored(dest, name)) {
            SR_TRY(call(dest, dir, name, arg, err));
        }
    }
    return SR_OK;
}

static int reject_entry(const struct sr_destination *dest, const char *dir, const char *name,
                        void *arg, struct sr_err *err)
{
    (void)arg;
    (void)dir;
    return sr_err_set(err, SR_EXISTS,
                      "data_dir %s is not empty: it contains %s; use an empty directory",
                      dest->path, name);
}

int sr_destination_check(const struct sr_destination *dest, struct sr_err *err)
{
    return for_each_entry(dest, dest->path, reject_entry, NULL, err);
}

int sr_destination_check_not_restoring(const char *data_dir, struct sr_err *err)
{
    struct sr_destination dest;
    if (sr_destination_resolve(data_dir, NULL, SR_DESTINATION_RESTORING, &dest, NULL) != SR_OK ||
        access(dest.work, F_OK) != 0 || sr_destination_check(&dest, NULL) != SR_OK) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "data_dir is empty, because its restore is not complete: finish strongroom "
                      "backup restore, or delete %s to abandon it",
                      dest.work);
}

/* Checks both places, because the command may have run as another user. */
bool sr_destination_find_work(const char *data_dir, char ret[PATH_MAX])
{
    static const char *const operations[] = {SR_DESTINATION_RESTORING, SR_DESTINATION_RECOVERING,
                                             SR_DESTINATION_IMPORTING};
    struct sr_destination dest;
    if (sr_destination_resolve(data_dir, NULL, "", &dest, NULL) != SR_OK) {
        return false;
    }
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if ((name_work(dest.path, true, operations[i], ret) && access(ret, F_OK) == 0) ||
            (name_work(dest.path, false, operations[i], ret) && access(ret, F_OK) == 0)) {
            return true;
        }
    }
    return false;
}

/* ---- Ownership ---- */

/* Whether a file's owner may be changed. Another user may have planted a hard link to a foreign
 * file. */
static bool is_safe_to_chown(const struct stat *info)
{
    return S_ISDIR(info->st_mode) || (S_ISREG(info->st_mode) && info->st_nlink == 1);
}

static int chown_children(int dir_fd, const struct sr_destination *dest, unsigned depth);

static int chown_entry(int dir_fd, const char *name, const struct sr_destination *dest,
                       unsigned depth)
{
    struct stat info;
    int failed = 0;
    int fd = openat(dir_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    if (fstat(fd, &info) != 0 || !is_safe_to_chown(&info)) {
        failed = EPERM;
    } else if (S_ISDIR(info.st_mode)) {
        failed = depth < DEPTH_MAX ? chown_children(fd, dest, depth + 1) : ELOOP;
    }
    if (failed == 0 && fchown(fd, dest->owner, dest->group) != 0) {
        failed = errno;
    }
    close(fd);
    return failed;
}

static int chown_children(int dir_fd, const struct sr_destination *dest, unsigned depth)
{
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    int failed = sr_dir_read(&dir, dir_fd, ".") ? 0 : errno;
    for (const char *name; failed == 0 && (name = sr_dir_next(&dir)) != NULL;) {
        failed = chown_entry(dir_fd, name, dest, depth);
    }
    return failed;
}

int sr_destination_chown(const struct sr_destination *dest, const char *path, struct sr_err *err)
{
    int failed = geteuid() == 0 ? chown_entry(AT_FDCWD, path, dest, 0) : 0;
    return failed == 0 ? SR_OK
                       : sr_err_errno(err, SR_IO, failed, "change the owner of %s to user %ld",
                                      path, (long)dest->owner);
}

/* ---- Moving ---- */

/* @arg: the directory to move it to. */
static int move_one(const struct sr_destination *dest, const char *dir, const char *name, void *arg,
                    struct sr_err *err)
{
    const char *from = SR_PATH(dir, name);
    const char *to = SR_PATH(arg, name);
    (void)dest;
    return rename(from, to) == 0 ? SR_OK
                                 : sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, to);
}

static int move_except_format(const struct sr_destination *dest, const char *dir, const char *name,
                              void *arg, struct sr_err *err)
{
    return strcmp(name, SR_FILE_FORMAT) == 0 ? SR_OK : move_one(dest, dir, name, arg, err);
}

/* Move the format file last: without it, this is no data directory. */
static int move_contents(const struct sr_destination *dest, const char *from, struct sr_err *err)
{
    char to[PATH_MAX];
    memcpy(to, dest->path, sizeof(to));
    SR_TRY(for_each_entry(dest, from, move_except_format, to, err));
    SR_TRY(sr_file_sync_dir(to, err));
    SR_TRY(move_one(dest, from, SR_FILE_FORMAT, to, err));
    return sr_file_sync_dir(to, err);
}

int sr_destination_install(const struct sr_destination *dest, const char *from, struct sr_err *err)
{
    SR_TRY(sr_destination_check(dest, err));
    SR_TRY(sr_destination_chown(dest, from, err));
    if (dest->is_mount) {
        return move_contents(dest, from, err);
    }
    if (chmod(from, dest->mode) != 0 || rename(from, dest->path) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, dest->path);
    }
    return sr_file_sync_parent(dest->path, err);
}

static int stop_at_first(const struct sr_destination *dest, const char *dir, const char *name,
                         void *arg, struct sr_err *err)
{
    (void)dest;
    (void)dir;
    (void)name;
    (void)err;
    *(bool *)arg = true;
    return SR_OK;
}

int sr_destination_move_aside(const struct sr_destination *dest, char ret[PATH_MAX],
                              struct sr_err *err)
{
    char stamp[32];
    struct tm utc;
    struct stat info;
    time_t now = time(NULL);
    bool has_entries = false;
    ret[0] = 0;
    SR_TRY(for_each_entry(dest, dest->path, stop_at_first, &has_entries, err));
    if (!has_entries) {
        return SR_OK;
    }
    gmtime_r(&now, &utc);
    strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", &utc);
    if (snprintf(ret, PATH_MAX, dest->is_mount ? "%s/" ASIDE_PREFIX "%s" : "%s.%s", dest->path,
                 stamp) >= PATH_MAX) {
        return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
    }
    if (lstat(ret, &info) == 0) {
        return sr_err_set(err, SR_EXISTS, "%s: already exists", ret);
    }
    if (!dest->is_mount) {
        return rename(dest->path, ret) == 0
                   ? SR_OK
                   : sr_err_errno(err, SR_IO, errno, "%s: failed to move it aside", dest->path);
    }
    return mkdir(ret, 0700) == 0 ? for_each_entry(dest, dest->path, move_one, ret, err)
                                 : sr_err_errno(err, SR_IO, errno, "create %s", ret);
}

int sr_destination_create(const struct sr_destination *dest, struct sr_err *err)
{
    if (mkdir(dest->path, 0700) != 0) {
        return errno == EEXIST ? SR_OK : sr_err_errno(err, SR_IO, errno, "create %s", dest->path);
    }
    if (chmod(dest->path, dest->mode) != 0) {
        return sr_err_errno(err, SR_IO, errno, "change the mode of %s", dest->path);
    }
    return sr_destination_chown(dest, dest->path, err);
}

void sr_destination_become_owner(const char *data_dir, const char *master_key_file)
{
    struct stat dir;
    struct stat key;
    if (geteuid() == 0 && stat(data_dir, &dir) == 0 && master_key_file != NULL &&
        stat(master_key_file, &key) == 0 && dir.st_uid == key.st_uid && dir.st_uid != 0 &&
        setgroups(0, NULL) == 0 && setegid(dir.st_gid) == 0) {
        (void)!seteuid(dir.st_uid); /* on failure, continue as root */
    }
}

int sr_destination_restore_owner(const char *data_dir, const char *master_key_file,
                                 struct sr_err *err)
{
    struct sr_destination dest;
    SR_TRY(sr_destination_resolve(data_dir, master_key_file, "checking", &dest, err));
    return dest.owner != 0 ? sr_destination_chown(&dest, dest.path, err) : SR_OK;
}
