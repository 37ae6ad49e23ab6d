/* SPDX-License-Identifier: Apache-2.0
 *
 * Whole directories: copy a data directory, or remove any directory with all that is in it.
 */
#ifndef SR_BASE_TREE_H
#define SR_BASE_TREE_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/err.h"

/* Create @to and copy keyring, log and state of the data directory @from into it. @from is only
 * read. @ret_changed_ms is when log or state were last written to, in ms since 1970. */
int sr_copy_datadir(const char *from, const char *to, uint64_t *ret_changed_ms, struct sr_err *err);
/* Remove @path with all that is in it. It need not exist. */
int sr_tree_remove(const char *path, struct sr_err *err);
/* The same, but gentle to others who use the disk. A sync of theirs would wait while gigabytes are
 * freed at once, so large files are first made shorter, step by step. Once @stop (may be NULL) is
 * true, the rest is removed at once. */
int sr_tree_remove_slowly(const char *path, const atomic_bool *stop, struct sr_err *err);

#endif
