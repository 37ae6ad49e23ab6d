/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the marker file with mknod, which needs no disk block and no descriptor. Only the sync
 * needs one.
 */
#include "node/datadir/needs_check.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "proto/file_names.h"

#define MARKER SR_DIR_STATE "/" SR_FILE_NEEDS_CHECK

bool sr_needs_check_is_set(const char *data_dir)
{
    return sr_file_exists(data_dir, MARKER);
}

void sr_needs_check_set(const char *data_dir)
{
    char path[PATH_MAX];
    (void)mknod(sr_path_join(path, data_dir, MARKER), S_IFREG | 0600, 0);
    int fd = open(sr_path_join(path, data_dir, SR_DIR_STATE), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        (void)close(fd);
    }
}

void sr_needs_check_clear(const char *data_dir)
{
    (void)unlink(SR_PATH(data_dir, MARKER));
}
