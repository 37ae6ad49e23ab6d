/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks, while a node runs, the small files of its data directory that the next start needs
 * (decision 0070).
 *
 * Open files keep working after they are deleted, or after another disk is mounted over them. The
 * node would keep acknowledging writes that its next start could not read. So each file is opened
 * by its path again, and compared with what the node has loaded. Other I/O errors are passed on
 * unchanged, because they do not show that a file is gone.
 */
#include <string.h>

#include "base/file.h"
#include "node/datadir/format.h"
#include "node/datadir/joined.h"
#include "proto/file_names.h"
#include "proto/message.h"

static int verify_format(const struct sr_datadir *dir, struct sr_err *err)
{
    struct sr_datadir stored = {.lock_fd = -1};
    memcpy(stored.path, dir->path, sizeof(stored.path));
    int status = sr_format_read(&stored, err);
    /* The incarnation is random for each directory, so it also exposes another directory of the
     * same member. A file without the started flag is an old copy from before the first start. */
    if (status == SR_NOT_FOUND || status == SR_FORMAT ||
        (status == SR_OK && (stored.incarnation != dir->incarnation || !stored.started))) {
        return sr_err_set(err, SR_CORRUPT, "%s/format was removed or modified", dir->path);
    }
    return status;
}

static int verify_joined(const struct sr_datadir *dir, struct sr_err *err)
{
    Strongroom__JoinReply *joined = NULL;
    int status = sr_joined_read(dir->path, &joined, err);
    if (status == SR_NOT_FOUND || (status == SR_OK && joined->member_id != dir->member_id)) {
        status = sr_err_set(err, SR_CORRUPT, "%s/joined was removed or replaced", dir->path);
    }
    sr_message_free(joined);
    return status;
}

int sr_datadir_verify(const struct sr_datadir *dir, const struct sr_config *config,
                      struct sr_err *err)
{
    SR_TRY(verify_format(dir, err));
    /* Only a node that has joined has this file, from which a start takes its IDs. */
    if (config->cluster.joined) {
        SR_TRY(verify_joined(dir, err));
    }
    SR_TRY(sr_keyring_verify_file(dir->keyring, SR_PATH(dir->path, SR_FILE_KEYRING), err));
    int status = sr_file_verify_open(SR_PATH(dir->path, SR_FILE_LOCK), dir->lock_fd, err);
    /* Without the lock file, a second process could open the directory. But no data is lost, so
     * that is not reported as corruption. */
    if (status == SR_CORRUPT) {
        status = err->status = SR_REJECTED;
    }
    return status;
}
