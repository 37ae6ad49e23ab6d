/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the data directory of a stopped member for a recovery. Opening a directory and applying
 * its log both modify it, and it may have the last copy of the data. So a recovery works on a copy,
 * and can be repeated after a failure.
 */
#ifndef SR_NODE_DATADIR_COPY_H
#define SR_NODE_DATADIR_COPY_H

#include <stdint.h>

#include "base/err.h"

/* Creates @to, and copies the keyring, log, and state of the data directory @from into it. The
 * caller must keep a node from running on @from, which is not modified. The copy is temporary, and
 * is not synced.
 *
 * @ret_changed_ms is the newest mtime of the log and the state, in ms since 1970. A recent one
 * shows that the old cluster may still be running. Blocks. Errors: SR_IO, SR_NO_SPACE. */
int sr_copy_datadir(const char *from, const char *to, uint64_t *ret_changed_ms, struct sr_err *err);

#endif
