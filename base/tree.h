/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes directory trees.
 */
#ifndef SR_BASE_TREE_H
#define SR_BASE_TREE_H

#include <stdatomic.h>

#include "base/err.h"

/* Removes @path recursively. It need not exist. */
int sr_tree_remove(const char *path, struct sr_err *err);
/* Like sr_tree_remove, but truncates large files in steps first, because freeing gigabytes at once
 * would stall other syncs on the disk. Stops throttling once @stop (may be NULL) is true. */
int sr_tree_remove_slowly(const char *path, const atomic_bool *stop, struct sr_err *err);

#endif
