/* SPDX-License-Identifier: Apache-2.0
 *
 * Locks a work directory, so that two runs of a command cannot use it at once.
 *
 * The lock is an flock(2), which the kernel releases after a crash. It is on the directory itself.
 * A lock file would be removed with the other files, and a second run could then start while the
 * first is still removing the rest.
 */
#include "cli/offline/work_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/dir.h"
#include "base/file.h"
#include "base/tree.h"

int work_dir_lock(const char *path, const char *operation, int *ret_fd, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    /* The command often runs as root, and must not clear the target of a planted link. */
    SR_AUTO(sr_fd_close) int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    bool is_locked = flock(fd, LOCK_EX | LOCK_NB) == 0;
    if (!is_locked && errno != EWOULDBLOCK) {
        return sr_err_errno(err, SR_IO, errno, "lock %s", path);
    }
    /* The previous holder may have removed the directory since it was opened here. */
    if (!is_locked || sr_file_verify_open(path, fd, err) != SR_OK) {
        return sr_err_set(err, SR_REJECTED, "another %s is running in %s", operation, path);
    }
    *ret_fd = fd;
    fd = -1; /* NOLINT(clang-analyzer-deadcode.DeadStores): the automatic cleanup reads it */
    return SR_OK;
}

int work_dir_clear(const char *path, struct sr_err *err)
{
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, path)) {
        return sr_err_errno(err, SR_IO, errno, "read %s", path);
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        SR_TRY(sr_tree_remove(SR_PATH(path, name), err));
    }
    return SR_OK;
}
