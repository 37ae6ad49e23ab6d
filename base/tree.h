/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies data directories and removes directory trees.
 */
#ifndef SR_BASE_TREE_H
#define SR_BASE_TREE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/err.h"

/* Creates @to and copies the keyring, log, and state of the data directory @from into it. @from is
 * not modified. @ret_changed_ms is the newest mtime of log and state, in ms since 1970. */
int sr_copy_datadir(const char *from, const char *to, uint64_t *ret_changed_ms, struct sr_err *err);
/* Removes @path recursively. It need not exist. */
int sr_tree_remove(const char *path, struct sr_err *err);
/* Like sr_tree_remove, but truncates large files in steps first, because freeing gigabytes at once
 * would stall other syncs on the disk. Stops throttling once @stop (may be NULL) is true. */
int sr_tree_remove_slowly(const char *path, const atomic_bool *stop, struct sr_err *err);

#endif
