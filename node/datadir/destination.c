/* SPDX-License-Identifier: Apache-2.0
 *
 * Puts a data directory that a command has built, such as a restore, in the place where the node
 * expects it.
 *
 * The command builds it in a work directory next to the destination, and one rename installs it, so
 * a crash leaves no partial directory. A mount point cannot be renamed. Its work directory is
 * inside it, and the entries are moved one by one. Symlinks are resolved first, or the rename would
 * act on the link. That is done manually, since their target may not exist yet.
 *
 * The command usually runs as root, and the node does not, so the files must change their owner.
 * That follows no link, because another user may have planted one to gain a file of root.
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
#include "node/datadir/lock.h"
#include "proto/file_names.h"

/* On a mounted disk, directories with this prefix hold what was moved aside. */
#define ASIDE_PREFIX "before."
/* Ends a loop of symlinks. Linux has the same limit. */
#define LINKS_MAX 40
#define DEPTH_MAX 8 /* more than a data directory has */

/* ---- Resolving ---- */

static void strip_slashes(char *path)
{
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/') {
        path[--size] = 0;
    }
}

/* Replaces @path, which is a link, by its target @to. A relative one starts at the link's
 * directory. */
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

/* Follows the links of the last component, which is the one that a rename would replace. The last
 * target may be missing, and a directory is made there later. */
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
    /* Older kernels lack that attribute. Comparing the devices misses only a bind mount within one
     * file system. */
    return stat(path, &own) == 0 && stat(SR_PATH(path, ".."), &above) == 0 &&
           own.st_dev != above.st_dev;
}

/* A rename needs write access to the parent. The service's user owns /var/lib/strongroom, but not
 * /var/lib, so for that user the directory is like a mount point. */
static bool is_parent_read_only(const char *path)
{
    return access(path, W_OK) == 0 && access(SR_PATH(path, ".."), W_OK) != 0;
}

/* Chooses the owner of the existing directory. Without one, the owner of the master key file is the
 * node's user, since only that user may read the key. */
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

/* Whether @name is no part of a data directory. A mount point also has the file system's own entry,
 * earlier contents, and the work directory, and would otherwise never count as empty. */
static bool is_ignored(const struct sr_destination *dest, const char *name)
{
    return dest->is_mount && (strcmp(name, "lost+found") == 0 ||
                              strncmp(name, ASIDE_PREFIX, strlen(ASIDE_PREFIX)) == 0 ||
                              strcmp(name, strrchr(dest->work, '/') + 1) == 0);
}

/* Calls @call for each entry of @dir that is not ignored. A missing @dir has none. */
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

/* The files of a node that has started on an empty directory, and has only waited for a cluster. It
 * has no vote, no log, and no keys yet, so nothing is lost with them. A crash can leave the
 * temporary ones. The lock is last, because it is removed last. */
static const char *const empty_node_files[] = {SR_FILE_BOOTSTRAP, SR_FILE_BOOTSTRAP ".new",
                                               SR_FILE_BOOTSTRAP_PERMISSION,
                                               SR_FILE_BOOTSTRAP_PERMISSION ".new", SR_FILE_LOCK};
#define EMPTY_NODE_FILES (sizeof(empty_node_files) / sizeof(empty_node_files[0]))

static int reject_data(const struct sr_destination *dest, const char *dir, const char *name,
                       void *arg, struct sr_err *err)
{
    struct stat info;
    (void)arg;
    for (size_t i = 0; i < EMPTY_NODE_FILES; i++) {
        /* A node creates only regular files, and root must not open a planted link as the lock. */
        if (strcmp(name, empty_node_files[i]) == 0 && lstat(SR_PATH(dir, name), &info) == 0 &&
            S_ISREG(info.st_mode)) {
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_EXISTS,
                      "data_dir %s is not empty: it contains %s; use an empty directory",
                      dest->path, name);
}

static int check_no_data(const struct sr_destination *dest, struct sr_err *err)
{
    return for_each_entry(dest, dest->path, reject_data, NULL, err);
}

int sr_destination_check(const struct sr_destination *dest, struct sr_err *err)
{
    /* This comes first, so that the error never advises stopping a node that has data. */
    SR_TRY(check_no_data(dest, err));
    if (sr_datadir_is_locked(dest->path)) {
        return sr_err_set(err, SR_REJECTED,
                          "data_dir %s is in use by a running node, which has no data yet: stop "
                          "that node",
                          dest->path);
    }
    return SR_OK;
}

/* Only an empty directory with an unfinished @operation is rejected, because a node would bootstrap
 * an empty cluster there, or keep the command from installing its result. Other problems are left
 * to the opening of the directory. */
static int check_not_unfinished(const char *data_dir, const char *operation, const char *noun,
                                const char *command, struct sr_err *err)
{
    struct sr_destination dest;
    char work[PATH_MAX];
    if (sr_destination_resolve(data_dir, NULL, operation, &dest, NULL) != SR_OK ||
        check_no_data(&dest, NULL) != SR_OK) {
        return SR_OK;
    }
    /* Root may have run the command, and can write to a parent that the node's user cannot. */
    if (access(dest.work, F_OK) == 0) {
        memcpy(work, dest.work, sizeof(work));
    } else if (!name_work(dest.path, false, operation, work) || access(work, F_OK) != 0) {
        return SR_OK;
    }
    return sr_err_set(err, SR_REJECTED,
                      "data_dir is empty, because its %s is not complete: finish strongroom %s, or "
                      "delete %s to abandon it",
                      noun, command, work);
}

int sr_destination_check_not_restoring(const char *data_dir, struct sr_err *err)
{
    SR_TRY(check_not_unfinished(data_dir, SR_DESTINATION_RESTORING, "restore", "takeover restore",
                                err));
    return check_not_unfinished(data_dir, SR_DESTINATION_RECOVERING, "recovery", "takeover recover",
                                err);
}

/* A work directory can have subject keys, so a failed lookup does not count as its absence. */
static bool may_exist(const char *path)
{
    return sr_dir_may_have(path, "");
}

/* Checks both inside and next to the directory, because the command may have run as another user,
 * with other rights to the parent. */
bool sr_destination_find_work(const char *data_dir, char ret[PATH_MAX])
{
    static const char *const operations[] = {SR_DESTINATION_RESTORING, SR_DESTINATION_RECOVERING,
                                             SR_DESTINATION_IMPORTING};
    struct sr_destination dest;
    if (sr_destination_resolve(data_dir, NULL, "", &dest, NULL) != SR_OK) {
        return false;
    }
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if ((name_work(dest.path, true, operations[i], ret) && may_exist(ret)) ||
            (name_work(dest.path, false, operations[i], ret) && may_exist(ret))) {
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
    /* The check and the change use one descriptor, so the name cannot be replaced in between.
     * O_NONBLOCK keeps a planted FIFO from blocking the open. */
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

/* The entries of a mount point are moved in three groups. A node rejects a directory that has a log
 * or a state, but no format file (datadir.c). So the data arrives first and leaves last, and the
 * format file does the opposite. In another order, a crash could leave only files such as `joined`,
 * and a node would start there as a new, empty member.
 *
 * A fourth group belongs to the machine, and never leaves (decision 0341): the seal, and the events
 * that are not yet in the audit log. */
enum entry_group { GROUP_DATA, GROUP_OTHER, GROUP_FORMAT, GROUP_MACHINE };

static enum entry_group group_of(const char *name)
{
    if (strcmp(name, SR_DIR_LOG) == 0 || strcmp(name, SR_DIR_STATE) == 0) {
        return GROUP_DATA;
    }
    if (strcmp(name, SR_FILE_SEALED) == 0 || strcmp(name, SR_FILE_AUDIT_SPOOL) == 0) {
        return GROUP_MACHINE;
    }
    return strcmp(name, SR_FILE_FORMAT) == 0 ? GROUP_FORMAT : GROUP_OTHER;
}

struct move {
    enum entry_group group;
    const char *to; /* a directory */
};

static int move_if_in_group(const struct sr_destination *dest, const char *dir, const char *name,
                            void *arg, struct sr_err *err)
{
    const struct move *move = arg;
    const char *from = SR_PATH(dir, name);
    const char *to = SR_PATH(move->to, name);
    (void)dest;
    if (group_of(name) == move->group && rename(from, to) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, to);
    }
    return SR_OK;
}

/* Without the syncs, a power failure could keep the renames of a later group and lose these. */
static int move_group(const struct sr_destination *dest, enum entry_group group, const char *from,
                      const char *to, struct sr_err *err)
{
    struct move move = {.group = group, .to = to};
    SR_TRY(for_each_entry(dest, from, move_if_in_group, &move, err));
    SR_TRY(sr_file_sync_dir(to, err));
    return sr_file_sync_dir(from, err);
}

static int fill_mount(const struct sr_destination *dest, const char *from, struct sr_err *err)
{
    SR_TRY(move_group(dest, GROUP_DATA, from, dest->path, err));
    SR_TRY(move_group(dest, GROUP_OTHER, from, dest->path, err));
    SR_TRY(move_group(dest, GROUP_MACHINE, from, dest->path, err));
    return move_group(dest, GROUP_FORMAT, from, dest->path, err);
}

static int move_entries_out(const struct sr_destination *dest, const char *to, struct sr_err *err)
{
    SR_TRY(move_group(dest, GROUP_FORMAT, dest->path, to, err));
    SR_TRY(move_group(dest, GROUP_OTHER, dest->path, to, err));
    return move_group(dest, GROUP_DATA, dest->path, to, err);
}

/* Removes the files of an empty node. Its lock is held meanwhile, so that they are never taken from
 * a node that has just started. */
static int remove_empty_node(const struct sr_destination *dest, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    if (sr_file_exists(dest->path, SR_FILE_LOCK)) {
        SR_TRY(sr_datadir_lock(dest->path, &lock_fd, err));
        SR_TRY(check_no_data(dest, err));
    }
    for (size_t i = 0; i < EMPTY_NODE_FILES; i++) {
        const char *path = SR_PATH(dest->path, empty_node_files[i]);
        if (unlink(path) != 0 && errno != ENOENT) {
            return sr_err_errno(err, SR_IO, errno, "remove %s", path);
        }
    }
    return SR_OK;
}

int sr_destination_install(const struct sr_destination *dest, const char *from, struct sr_err *err)
{
    /* Building the directory can take hours, so the destination is checked again. */
    SR_TRY(sr_destination_check(dest, err));
    SR_TRY(sr_destination_chown(dest, from, err));
    SR_TRY(remove_empty_node(dest, err));
    if (dest->is_mount) {
        return fill_mount(dest, from, err);
    }
    if (chmod(from, dest->mode) != 0 || rename(from, dest->path) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s to %s", from, dest->path);
    }
    return sr_file_sync_parent(dest->path, err);
}

struct contents {
    bool has_leaving; /* entries that are to be moved aside */
    bool has_staying; /* entries of GROUP_MACHINE */
};

static int note_entry(const struct sr_destination *dest, const char *dir, const char *name,
                      void *arg, struct sr_err *err)
{
    (void)dest;
    (void)dir;
    (void)err;
    struct contents *contents = arg;
    contents->has_leaving |= group_of(name) != GROUP_MACHINE;
    contents->has_staying |= group_of(name) == GROUP_MACHINE;
    return SR_OK;
}

/* Names the old data by the time, or by the next unused second. A command that is repeated at once
 * has already replaced its member, and must not fail for a name. */
static int choose_aside(const struct sr_destination *dest, char ret[PATH_MAX], struct sr_err *err)
{
    char stamp[32];
    struct tm utc;
    struct stat info;
    time_t now = time(NULL);
    do {
        gmtime_r(&now, &utc);
        strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", &utc);
        if (snprintf(ret, PATH_MAX, dest->is_mount ? "%s/" ASIDE_PREFIX "%s" : "%s.%s", dest->path,
                     stamp) >= PATH_MAX) {
            return sr_err_set(err, SR_INVALID, "data_dir: path is too long");
        }
        now++;
    } while (lstat(ret, &info) == 0);
    return SR_OK;
}

int sr_destination_move_aside(const struct sr_destination *dest, char ret[PATH_MAX],
                              struct sr_err *err)
{
    struct contents contents = {0};
    ret[0] = 0;
    SR_TRY(for_each_entry(dest, dest->path, note_entry, &contents, err));
    if (!contents.has_leaving) {
        return SR_OK;
    }
    SR_TRY(choose_aside(dest, ret, err));
    if (!dest->is_mount && !contents.has_staying) {
        return rename(dest->path, ret) == 0
                   ? SR_OK
                   : sr_err_errno(err, SR_IO, errno, "%s: failed to move it aside", dest->path);
    }
    if (mkdir(ret, 0700) != 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", ret);
    }
    SR_TRY(sr_destination_chown(dest, ret, err));
    SR_TRY(sr_file_sync_parent(ret, err));
    return move_entries_out(dest, ret, err);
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
    /* The command must still be able to read the master key, so both need the same owner. The
     * groups are changed first, because only root may change them. */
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
