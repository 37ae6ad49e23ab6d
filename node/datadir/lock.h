/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/lock, which a node holds while it runs on a data directory.
 */
#ifndef SR_NODE_DATADIR_LOCK_H
#define SR_NODE_DATADIR_LOCK_H

#include <stdbool.h>

#include "base/err.h"

/* Take the lock of @dir, until @ret_fd is closed. Blocks for up to 0.2 s. SR_REJECTED (it is in
 * use), SR_IO. */
int sr_datadir_lock(const char *dir, int *ret_fd, struct sr_err *err);
/* Whether a process is known to hold the lock. Creates no file. */
bool sr_datadir_is_locked(const char *dir);

#endif
