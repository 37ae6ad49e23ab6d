/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives one process the work directory in which a restore, a recovery, or an import builds a data
 * directory. Its name depends only on data_dir and the operation, so a second run would otherwise
 * overwrite or remove the files of the first.
 */
#ifndef SR_CLI_OFFLINE_WORK_DIR_H
#define SR_CLI_OFFLINE_WORK_DIR_H

#include "base/err.h"

/* Creates the directory @path if it is missing, and locks it until @ret_fd is closed. Remove the
 * directory only before that. @operation is a noun for the error message. SR_REJECTED: another
 * process is using the directory. SR_IO. */
int work_dir_lock(const char *path, const char *operation, int *ret_fd, struct sr_err *err);
/* Removes the contents of the locked directory @path. The directory stays, because a new one would
 * not be locked. SR_IO. */
int work_dir_clear(const char *path, struct sr_err *err);

#endif
