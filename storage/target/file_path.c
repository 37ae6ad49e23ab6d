/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens an object's directory one component at a time, without following symbolic links below DIR.
 * An attacker with access to the backup storage could otherwise plant a link that makes the node
 * overwrite or remove its own files.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "storage/target/file_target.h"

int sr_file_sync(int fd, struct sr_err *err)
{
    /* Some network file systems cannot sync a directory, and do not need to. */
    bool is_synced = fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP;
    return is_synced ? SR_OK : sr_file_fail(err, "sync the directory");
}

static int step_failed(int parent, const char *component, struct sr_err *err)
{
    int failed = errno;
    struct stat info;
    if (fstatat(parent, component, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(info.st_mode)) {
        return sr_err_set(err, SR_REJECTED, "%.64s is a symbolic link, and links are not followed",
                          component);
    }
    return sr_err_errno(err, sr_file_errno_status(failed), failed, "its directory");
}

/* Open directory @component in @parent. */
static int step(int parent, const char *component, bool make, int *ret_fd, struct sr_err *err)
{
    if (make && mkdirat(parent, component, 0700) != 0 && errno != EEXIST) {
        return sr_file_fail(err, "create its directory");
    }
    int status = make ? sr_file_sync(parent, err) : SR_OK;
    if (status != SR_OK) {
        return status;
    }
    *ret_fd = openat(parent, component, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return *ret_fd >= 0 ? SR_OK : step_failed(parent, component, err);
}

int sr_file_open_parent(struct sr_target *target, const char *name, bool make,
                        struct sr_file_location *ret, struct sr_err *err)
{
    char component[SR_TARGET_NAME_MAX + 1];
    int status = SR_OK;
    int fd = open(sr_file_target_of(target)->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return sr_file_fail(err, "the directory");
    }
    for (const char *slash = strchr(name, '/'); slash != NULL && status == SR_OK;
         slash = strchr(name, '/')) {
        int next = -1;
        (void)snprintf(component, sizeof(component), "%.*s", (int)(slash - name), name);
        status = step(fd, component, make, &next, err);
        close(fd);
        fd = next;
        name = slash + 1;
    }
    *ret = (struct sr_file_location){.dir_fd = fd, .name = name};
    return status;
}
