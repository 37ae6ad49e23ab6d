/* SPDX-License-Identifier: Apache-2.0
 *
 * The empty marker file DIR/state/needs-check, which a node creates when it detects corruption or
 * crashes. If it exists at startup, the node checks all data before serving, however long that
 * takes (decision 0050).
 */
#ifndef SR_NODE_DATADIR_NEEDS_CHECK_H
#define SR_NODE_DATADIR_NEEDS_CHECK_H

#include <stdbool.h>

/* Whether @data_dir has the marker file. */
bool sr_needs_check_is_set(const char *data_dir);
/* Creates and syncs the marker file, best effort. Async-signal-safe. */
void sr_needs_check_set(const char *data_dir);
/* Deletes the marker file. If that fails, the next startup only takes longer. */
void sr_needs_check_clear(const char *data_dir);

#endif
