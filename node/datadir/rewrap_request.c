/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/rewrap, through which a local command makes the running node encrypt its
 * keyring with a new master key (decision 0157). A file needs no administrator's certificate on the
 * node. It is empty while the request is pending, is missing after a success, and otherwise has the
 * reason for the failure.
 *
 * The command may run as root in a directory of the service's user. So it follows no symbolic link,
 * with which that user could make it overwrite or print any file.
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
    /* An earlier failure must not pass for this request's. O_EXCL also rejects a symbolic link. */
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
    /* O_NONBLOCK keeps a planted FIFO from blocking the open. */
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
    /* The file is replaced and not written in place. It may belong to root, and the command must
     * not read half of a reason. */
    return failure == NULL ? remove_file(path, err)
                           : sr_file_replace(path, failure, strlen(failure), err);
}
