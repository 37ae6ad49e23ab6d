/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures and removes directory trees.
 */
#ifndef SR_BASE_TREE_H
#define SR_BASE_TREE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/err.h"

/* Returns the disk space of the regular files below @path, which may itself be a symbolic link.
 * Files that are missing or cannot be examined count as 0, so the tree may change meanwhile. */
uint64_t sr_tree_bytes(const char *path);

/* Removes @path recursively. It need not exist. */
int sr_tree_remove(const char *path, struct sr_err *err);
/* Like sr_tree_remove, but truncates large files in steps first, because freeing gigabytes at once
 * would stall other syncs on the disk. Stops throttling once @stop (may be NULL) is true. */
int sr_tree_remove_slowly(const char *path, const atomic_bool *stop, struct sr_err *err);

#endif
