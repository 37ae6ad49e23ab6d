/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the marker file with mknod, which needs no disk block and no descriptor. Only the sync
 * needs one.
 */
#include "node/datadir/needs_check.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER "/state"
#define MARKER FOLDER "/needs-check"

/* Avoids snprintf, which is not async-signal-safe. A path that is too long becomes empty. */
static const char *path_of(const char *data_dir, const char *name, char out[PATH_MAX])
{
    out[0] = '\0';
    if (strlen(data_dir) + strlen(name) < PATH_MAX) {
        (void)stpcpy(stpcpy(out, data_dir), name);
    }
    return out;
}

bool sr_needs_check_is_set(const char *data_dir)
{
    char path[PATH_MAX];
    return access(path_of(data_dir, MARKER, path), F_OK) == 0;
}

void sr_needs_check_set(const char *data_dir)
{
    char path[PATH_MAX];
    (void)mknod(path_of(data_dir, MARKER, path), S_IFREG | 0600, 0);
    int fd = open(path_of(data_dir, FOLDER, path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        (void)close(fd);
    }
}

void sr_needs_check_clear(const char *data_dir)
{
    char path[PATH_MAX];
    (void)unlink(path_of(data_dir, MARKER, path));
}
