/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/rewrap. The command may run as root in a directory of the service's user, so
 * it follows no symbolic link.
 */
#include "node/datadir/rewrap_request.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "proto/file_names.h"

static int remove_file(const char *path, struct sr_err *err)
{
    return unlink(path) == 0 || errno == ENOENT ? SR_OK
                                                : sr_err_errno(err, SR_IO, errno, "%s", path);
}

int sr_rewrap_request_create(const char *dir, struct sr_err *err)
{
    const char *path = SR_PATH(dir, SR_FILE_REWRAP);
    SR_TRY(remove_file(path, err));
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    close(fd);
    return SR_OK;
}

int sr_rewrap_request_poll(const char *dir, struct sr_err *err)
{
    const char *path = SR_PATH(dir, SR_FILE_REWRAP);
    char reason[SR_ERR_TEXT_MAX] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) {
        return errno == ENOENT ? SR_OK : sr_err_errno(err, SR_IO, errno, "%s", path);
    }
    int64_t size = sr_file_pread(fd, reason, sizeof(reason) - 1, 0);
    close(fd);
    if (size <= 0) {
        return size == 0 ? SR_AGAIN : sr_err_errno(err, SR_IO, (int)-size, "%s", path);
    }
    (void)unlink(path);
    return sr_err_set(err, SR_REJECTED, "%s", reason);
}

bool sr_rewrap_request_is_pending(const char *dir)
{
    struct stat file;
    return lstat(SR_PATH(dir, SR_FILE_REWRAP), &file) == 0 && file.st_size == 0;
}

int sr_rewrap_request_finish(const char *dir, const char *failure, struct sr_err *err)
{
    const char *path = SR_PATH(dir, SR_FILE_REWRAP);
    return failure == NULL ? remove_file(path, err)
                           : sr_file_replace(path, failure, strlen(failure), err);
}
