/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows in the data directory of a member whose cluster has been superseded by a
 * restore, a recovery, or a promotion (decision 0211). A control row is a fact about access, such
 * as a user, a legal hold, or an erasure.
 *
 * A change of access that never reached a backup target or a standby can be on the old disks alone,
 * for example a legal hold that was placed just before the region was lost. `strongroom takeover
 * merge` gets it here.
 *
 * The latest changes may be only in the Raft log, so that is applied, in place. Its last entries
 * may never have been committed, and a member that has applied those must not serve again. That is
 * why only the directory of a superseded cluster is accepted.
 */
#ifndef SR_CLI_OFFLINE_DISK_ROWS_H
#define SR_CLI_OFFLINE_DISK_ROWS_H

#include "base/buf.h"
#include "node/config/config.h"
#include "proto/generation.h"

/* Applies the rest of the log in @path, and then appends all rows to the empty list @out, sorted
 * and with one row for each ID. They have password hashes, so the caller wipes @out. @config has
 * the master key that decrypts the directory. @current is the generation of the running cluster, or
 * NULL if that is unknown. A generation orders the clusters that have replaced each other. Sets
 * @ret to that of the directory, whose cluster ID the caller needs to record the merge.
 * SR_REJECTED: a node runs on it, or @current is NULL or has not superseded it. The log is then not
 * applied. Other errors come from opening and reading the directory. After those, the log may have
 * been applied, and @out may have some rows. Blocks. */
int disk_rows_read(const struct sr_config *config, const char *path,
                   const Strongroom__Generation *current, Strongroom__Generation *ret,
                   struct sr_buf *out, struct sr_err *err);

#endif
