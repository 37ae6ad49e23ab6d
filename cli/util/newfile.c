/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates files with O_EXCL, so that no other process can create one between a check and the write.
 */
#include "cli/util/newfile.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

static int write_and_sync(int fd, const char *path, const void *data, size_t size,
                          struct sr_err *err)
{
    int failed = -sr_file_pwrite(fd, data, size, 0);
    if (failed == 0 && fsync(fd) != 0) {
        failed = errno;
    }
    return failed == 0 ? SR_OK : sr_err_errno(err, SR_IO, failed, "%s", path);
}

static int write_and_close(const char *path, mode_t mode, const void *data, size_t size, int fd,
                           struct sr_err *err)
{
    /* fchmod sets exactly this mode, regardless of the umask. */
    int status = fchmod(fd, mode) == 0 ? write_and_sync(fd, path, data, size, err)
                                       : sr_err_errno(err, SR_IO, errno, "%s", path);
    if (close(fd) != 0 && status == SR_OK) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    SR_TRY(status);
    return sr_file_sync_parent(path, err);
}

int sr_newfile_write(const char *path, mode_t mode, const void *data, size_t size,
                     struct sr_err *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, mode);
    if (fd < 0 && errno == EEXIST) {
        return sr_err_set(err, SR_EXISTS, "%s: already exists, and is not overwritten", path);
    }
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    int status = write_and_close(path, mode, data, size, fd, err);
    if (status != SR_OK) {
        unlink(path);
    }
    return status;
}
