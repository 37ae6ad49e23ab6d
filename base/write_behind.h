/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a large file without getting in the way of others on the same disk. Its bytes go to the
 * disk as they come. Otherwise they would gather in the page cache, and the next sync of any file,
 * such as the log, could wait for gigabytes of them.
 *
 * For a file that is written from its beginning to its end. One thread at a time.
 */
#ifndef SR_BASE_WRITE_BEHIND_H
#define SR_BASE_WRITE_BEHIND_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct sr_write_behind {
    int fd;
    off_t on_disk;   /* up to here it is on the disk */
    off_t submitted; /* up to here it is on its way to the disk */
    bool read_soon;
};

/* Begin at @offset of @fd, which is borrowed. Call it again to go back to an earlier offset.
 * @read_soon leaves the bytes in the page cache, for a file that is read again right after. */
void sr_write_behind_begin(struct sr_write_behind *behind, int fd, uint64_t offset, bool read_soon);
/* Tell that the file has been written up to @offset. May wait for the disk. This does not make the
 * file durable: it writes neither the file's size nor where its blocks are, and does not flush the
 * disk's own cache. For that, sync the file at the end. Returns 0, or -errno if the disk failed. */
int sr_write_behind_to(struct sr_write_behind *behind, uint64_t offset);

#endif
