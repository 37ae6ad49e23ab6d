/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies a data directory.
 */
#ifndef SR_NODE_DATADIR_COPY_H
#define SR_NODE_DATADIR_COPY_H

#include <stdint.h>

#include "base/err.h"

/* Creates @to and copies the keyring, log, and state of the data directory @from into it. @from is
 * not modified. @ret_changed_ms is the newest mtime of log and state, in ms since 1970. */
int sr_copy_datadir(const char *from, const char *to, uint64_t *ret_changed_ms, struct sr_err *err);

#endif
