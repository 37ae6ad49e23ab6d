/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes zeros, piece by piece.
 */
#include "base/shred.h"

#include <unistd.h>

#include "base/file.h"

void sr_shred(int fd)
{
    static const uint8_t zeros[65536];
    off_t size = lseek(fd, 0, SEEK_END);
    for (off_t at = 0; at < size; at += (off_t)sizeof(zeros)) {
        (void)sr_file_pwrite(fd, zeros, sizeof(zeros), (uint64_t)at);
    }
    (void)fdatasync(fd);
}
