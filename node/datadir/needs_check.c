/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the marker that makes the next start check the whole database (decision 0050). A normal
 * start checks only a part, so without it a node would serve a corrupt file again after a restart.
 *
 * The marker is set when the node is already failing, also in a signal handler, and perhaps without
 * free space or descriptors. So that code allocates nothing, and ignores errors. It creates the
 * file with mknod, which needs no disk block and no descriptor. Only the sync needs a descriptor.
 */
#include "node/datadir/needs_check.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "proto/file_names.h"

#define MARKER SR_DIR_STATE "/" SR_FILE_NEEDS_CHECK

bool sr_needs_check_is_set(const char *data_dir)
{
    return sr_dir_may_have(data_dir, MARKER);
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
    /* This needs no sync or check. If the marker stays, the next start only takes longer. */
    (void)unlink(SR_PATH(data_dir, MARKER));
}
