/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists directories with readdir, and looks up single entries.
 */
#include "base/dir.h"

#include <errno.h>
#include <string.h>

#include "base/file.h"

bool sr_dir_read(struct sr_dir *dir, int at_fd, const char *path)
{
    dir->fd = openat(at_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    dir->stream = dir->fd >= 0 ? fdopendir(dir->fd) : NULL;
    if (dir->stream == NULL) {
        sr_fd_close(&dir->fd);
        return false;
    }
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir->stream);
        if (entry == NULL) {
            return errno == 0;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            sr_buf_append_u8(&dir->names, entry->d_type);
            sr_buf_append(&dir->names, entry->d_name, strlen(entry->d_name) + 1);
        }
    }
}

const char *sr_dir_next(struct sr_dir *dir)
{
    if (dir->offset == dir->names.size) {
        return NULL;
    }
    dir->type = dir->names.data[dir->offset++];
    const char *name = (const char *)dir->names.data + dir->offset;
    dir->offset += strlen(name) + 1;
    return name;
}

void sr_dir_close(struct sr_dir *dir)
{
    if (dir->stream != NULL) {
        closedir(dir->stream);
    }
    sr_buf_close(&dir->names);
    *dir = (struct sr_dir){0};
}

int sr_dir_has(const char *dir, const char *name, bool *ret, struct sr_err *err)
{
    bool exists = sr_file_exists(dir, name);
    if (!exists && errno != ENOENT && errno != ENOTDIR) {
        return sr_err_errno(err, SR_IO, errno, "look up %s/%s", dir, name);
    }
    *ret = exists;
    return SR_OK;
}

bool sr_dir_may_have(const char *dir, const char *name)
{
    bool exists = false;
    return sr_dir_has(dir, name, &exists, &(struct sr_err){0}) != SR_OK || exists;
}
