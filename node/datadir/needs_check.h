/* SPDX-License-Identifier: Apache-2.0
 *
 * The empty marker file DIR/state/needs-check, which a node creates when it detects corruption or
 * crashes. If it exists at startup, the node checks all data before serving, however long that
 * takes (decision 0050).
 *
 * A normal start checks only a part of the database, because a full check takes seconds per
 * gigabyte. Without the marker, a node that is restarted automatically would serve the same corrupt
 * file again. The marker is next to the database, so it disappears when a snapshot replaces that.
 */
#ifndef SR_NODE_DATADIR_NEEDS_CHECK_H
#define SR_NODE_DATADIR_NEEDS_CHECK_H

#include <stdbool.h>

/* Whether @data_dir has the marker file. A failed lookup counts as a marker. */
bool sr_needs_check_is_set(const char *data_dir);
/* Creates and syncs the marker file. Errors are ignored, because the node is already failing. It is
 * async-signal-safe, so that the handler of a crash can call it. */
void sr_needs_check_set(const char *data_dir);
/* Deletes the marker file, which is allowed once the full check has passed. If that fails, the next
 * startup only takes longer. */
void sr_needs_check_clear(const char *data_dir);

#endif
