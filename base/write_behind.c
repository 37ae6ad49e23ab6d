/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts writeback of a growing file range by range. This limits dirty pages, but does not replace
 * the final sync.
 */
#include "base/write_behind.h"

#include <errno.h>
#include <fcntl.h>

#include "base/check.h"

/* Dirty bytes allowed before writeback starts. */
#define UNWRITTEN_BYTES ((off_t)1024 * 1024)

#define SYNC_AND_WAIT                                                                              \
    (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER)

void sr_write_behind_begin(struct sr_write_behind *behind, int fd, uint64_t offset, bool read_soon)
{
    *behind = (struct sr_write_behind){
        .fd = fd, .on_disk = (off_t)offset, .submitted = (off_t)offset, .read_soon = read_soon};
}

/* File systems that cannot do this write everything in the sync at the end. */
static int sync_range(int fd, off_t from, off_t to, unsigned flags)
{
    if (to == from || sync_file_range(fd, from, to - from, flags) == 0 || errno == ENOSYS ||
        errno == EINVAL || errno == ESPIPE || errno == ENOTSUP) {
        return 0;
    }
    return -errno;
}

/* Submits the newest range and waits for the previous one, so one range is always in flight while
 * the caller produces the next. */
int sr_write_behind_to(struct sr_write_behind *behind, uint64_t offset)
{
    sr_check(behind->on_disk <= behind->submitted);
    off_t written = (off_t)offset;
    if (written - behind->submitted < UNWRITTEN_BYTES) {
        return 0;
    }
    int failed = sync_range(behind->fd, behind->submitted, written, SYNC_FILE_RANGE_WRITE);
    if (failed == 0) {
        failed = sync_range(behind->fd, behind->on_disk, behind->submitted, SYNC_AND_WAIT);
    }
    if (failed == 0 && !behind->read_soon) {
        (void)posix_fadvise(behind->fd, behind->on_disk, behind->submitted - behind->on_disk,
                            POSIX_FADV_DONTNEED);
    }
    if (failed == 0) {
        behind->on_disk = behind->submitted;
        behind->submitted = written;
    }
    return failed;
}
