/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes and tests the lock that keeps two processes from writing to one data directory. The kernel
 * releases an flock(2) when its holder exits, so a crash leaves no stale lock, and the file is
 * never removed.
 *
 * flock(2) has no query, so a test briefly takes the lock. A node that starts at that moment must
 * not fail, so it retries. It does not wait indefinitely, because a running node never releases the
 * lock.
 */
#include "node/datadir/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "proto/file_names.h"

#define TRIES    10
#define PAUSE_MS 20

static int open_lock(const char *dir, int flags)
{
    return open(SR_PATH(dir, SR_FILE_LOCK), flags | O_CLOEXEC, 0600);
}

int sr_datadir_lock(const char *dir, int *ret_fd, struct sr_err *err)
{
    int fd = open_lock(dir, O_RDWR | O_CREAT);
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s/lock", dir);
    }
    int error = EWOULDBLOCK;
    for (int i = 0; i < TRIES && error == EWOULDBLOCK; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
            *ret_fd = fd;
            return SR_OK;
        }
        error = errno;
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    close(fd);
    return error == EWOULDBLOCK
               ? sr_err_set(err, SR_REJECTED, "data_dir %s is in use by another strongroomd", dir)
               : sr_err_errno(err, SR_IO, error, "lock %s/lock", dir);
}

bool sr_datadir_is_locked(const char *dir)
{
    int fd = open_lock(dir, O_RDONLY);
    if (fd < 0) {
        return false;
    }
    /* The test takes a shared lock, so that two tests do not mistake each other for a node. */
    bool is_locked = flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    close(fd);
    return is_locked;
}
