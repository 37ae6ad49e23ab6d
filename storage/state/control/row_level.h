/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the feature level (proto/level.h) that control rows need. A takeover can start from a state
 * before an upgrade, and find rows from after it. A cluster below their level must not install
 * them, because it admits members of an earlier version, which would not enforce them.
 */
#ifndef SR_STORAGE_STATE_CONTROL_ROW_LEVEL_H
#define SR_STORAGE_STATE_CONTROL_ROW_LEVEL_H

#include "base/buf.h"

/* Returns the lowest level at which a cluster can have the packed list @rows; at least 1. Invalid
 * rows are ignored, because installing them reports that. Pure. */
unsigned sr_control_rows_feature_level(struct sr_bytes rows);

#endif
