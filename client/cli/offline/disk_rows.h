/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows in the data directory of a superseded cluster's member (decision 0211).
 *
 * A change of access that was never witnessed can be on the old disks alone, for example a legal
 * hold that was placed just before the region was lost. `strongroom access merge` gets it here.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_DISK_ROWS_H
#define SR_CLIENT_CLI_OFFLINE_DISK_ROWS_H

#include "base/buf.h"
#include "node/config/config.h"
#include "proto/generation.h"

/* Applies the rest of the log in @path, and then appends all rows to the empty list @out, which
 * becomes a merged list. @config has the directory's master key. @current is the generation of the
 * running cluster, and may be NULL. Sets @ret to that of the directory. SR_REJECTED: a node runs on
 * it, or @current has not superseded it. Other errors are those of recovery_source.h. Blocks. */
int disk_rows_read(const struct sr_config *config, const char *path,
                   const Strongroom__Generation *current, Strongroom__Generation *ret,
                   struct sr_buf *out, struct sr_err *err);

#endif
