/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the permission to bootstrap. A node cannot distinguish its first start from a start
 * without its volume, so an operator marks the first start with a file in the data directory.
 *
 *   - The file is on the volume, so an empty mount point or a new volume does not have it.
 *   - It is removed before the node first serves, so it creates at most one cluster.
 *   - It expires, after a day or when the machine boots. Nothing can remove a file that a later
 *     mount has hidden, and it would reappear exactly when a boot lacks the volume.
 *
 * The file is empty or has one option, and its modification time determines the expiry. So a tool
 * that prepares a volume can create it without the node's configuration.
 */
#include "node/datadir/bootstrap_permission.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/file.h"
#include "node/datadir/destination.h"
#include "proto/file_names.h"

#define IGNORE_TARGETS "ignore-unreadable-targets\n"
#define FILE_BYTES_MAX 256
#define LIFETIME_S     ((int64_t)SR_BOOTSTRAP_PERMISSION_HOURS * 3600)

int sr_bootstrap_permission_write(const char *data_dir, const char *master_key_file,
                                  struct sr_bootstrap_permission permission, struct sr_err *err)
{
    struct sr_destination dest;
    const char *text = permission.ignores_unreadable_targets ? IGNORE_TARGETS : "";
    const char *temporary = SR_PATH(data_dir, SR_FILE_BOOTSTRAP_PERMISSION ".new");
    SR_TRY(sr_destination_resolve(data_dir, master_key_file, "", &dest, err));
    SR_TRY(sr_destination_create(&dest, err));
    /* A waiting node may consume the file at once, so it gets its owner before its name. */
    SR_TRY(sr_file_write(temporary, text, strlen(text), err));
    SR_TRY(sr_destination_chown(&dest, temporary, err));
    if (rename(temporary, SR_PATH(data_dir, SR_FILE_BOOTSTRAP_PERMISSION)) != 0) {
        return sr_err_errno(err, SR_IO, errno, "rename %s", temporary);
    }
    return sr_file_sync_dir(data_dir, err);
}

/* Returns for how many seconds a permission can have been valid now. */
static int64_t age_max_s(void)
{
    struct timespec uptime;
    sr_check(clock_gettime(CLOCK_BOOTTIME, &uptime) == 0);
    return uptime.tv_sec < LIFETIME_S ? uptime.tv_sec + 1 : LIFETIME_S;
}

int sr_bootstrap_permission_read(const char *data_dir, struct sr_bootstrap_permission *ret,
                                 struct sr_err *err)
{
    const char *path = SR_PATH(data_dir, SR_FILE_BOOTSTRAP_PERMISSION);
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    struct stat info;
    if (stat(path, &info) != 0) {
        return errno == ENOENT
                   ? sr_err_set(err, SR_NOT_FOUND, "this node has no permission to bootstrap")
                   : sr_err_errno(err, SR_IO, errno, "look up %s", path);
    }
    if (info.st_mtime < (int64_t)(sr_clock_wall_ms() / 1000) - age_max_s()) {
        return sr_err_set(err, SR_TIMEOUT, "this node's permission to bootstrap has expired");
    }
    SR_TRY(sr_file_read(path, FILE_BYTES_MAX, &text, err));
    ret->ignores_unreadable_targets = strcmp((const char *)text.data, IGNORE_TARGETS) == 0;
    return SR_OK;
}
