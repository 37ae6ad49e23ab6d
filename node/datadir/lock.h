/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes and tests DIR/lock, which a node holds while it runs on a data directory. Two processes on
 * one directory would corrupt its log, and could vote twice as one member. The lock is an flock(2),
 * which the kernel releases when its holder exits, so a crash leaves no stale lock.
 */
#ifndef SR_NODE_DATADIR_LOCK_H
#define SR_NODE_DATADIR_LOCK_H

#include <stdbool.h>

#include "base/err.h"

/* Takes the lock of @dir, until @ret_fd is closed. Retries for up to 0.2 s, because
 * sr_datadir_is_locked holds it briefly. Errors: SR_REJECTED (it is in use), SR_IO, SR_NO_SPACE. */
int sr_datadir_lock(const char *dir, int *ret_fd, struct sr_err *err);
/* Whether a process is known to hold the lock. That is false if the file cannot be opened. It
 * creates no file, so a check leaves the directory unchanged. */
bool sr_datadir_is_locked(const char *dir);

#endif
