/* SPDX-License-Identifier: Apache-2.0
 *
 * The mark DIR/state/needs-check, an empty file. A node sets it when it meets damage or crashes. A
 * start that finds it checks everything before it serves, however long that takes (decision 0050).
 */
#ifndef SR_NODE_DATADIR_NEEDS_CHECK_H
#define SR_NODE_DATADIR_NEEDS_CHECK_H

#include <stdbool.h>

/* Whether the data directory @data_dir has the mark. */
bool sr_needs_check_is_set(const char *data_dir);
/* Set the mark and sync it, as far as the disk allows. Safe in a signal handler. */
void sr_needs_check_set(const char *data_dir);
/* Remove the mark. If that fails, the next start only takes longer. */
void sr_needs_check_clear(const char *data_dir);

#endif
