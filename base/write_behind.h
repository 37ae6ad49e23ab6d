/* SPDX-License-Identifier: Apache-2.0
 *
 * Flushes a large, sequentially written file incrementally. Otherwise dirty pages accumulate, and
 * the next sync of any file on the disk, such as the Raft log, could wait for gigabytes of them.
 * Not thread-safe.
 */
#ifndef SR_BASE_WRITE_BEHIND_H
#define SR_BASE_WRITE_BEHIND_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct sr_write_behind {
    int fd;
    off_t on_disk;   /* written back up to this offset */
    off_t submitted; /* writeback started up to this offset */
    bool read_soon;
};

/* Starts at @offset of the borrowed @fd. Call it again to rewind. @read_soon keeps the data in the
 * page cache, for a file that is read back immediately. */
void sr_write_behind_begin(struct sr_write_behind *behind, int fd, uint64_t offset, bool read_soon);
/* Reports that the file has been written up to @offset. May block. This does not make the file
 * durable: it writes no metadata and does not flush the disk's cache, so sync the file at the end.
 * Returns 0 or -errno. */
int sr_write_behind_to(struct sr_write_behind *behind, uint64_t offset);

#endif
