/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the snapshot of a running etcd, for `strongroom cluster import-etcd`.
 *
 * The snapshot has all records unencrypted, so it is kept in an in-memory file, and needs that much
 * memory. The importer reads it through a descriptor, just like a saved snapshot, and checks its
 * hash, so the fetch does not. A member that lags would save an old state, so the fetch first makes
 * it catch up with a linearizable read.
 */
#ifndef SR_CLI_OFFLINE_LIVE_ETCD_H
#define SR_CLI_OFFLINE_LIVE_ETCD_H

#include "cli/rpc/remote.h"

/* Fetches from the first endpoint that returns a complete snapshot, and prints the errors of the
 * others. The snapshot has every write that was acknowledged before the call. Blocks. The caller
 * closes *ret_fd, which frees the memory. *ret_revision is etcd's revision afterward: if it is
 * above the snapshot's, clients are still writing, and the import lacks their writes. After an
 * error, *ret_fd is -1, and *ret_revision is meaningless. SR_NETWORK: the fetch has failed at every
 * endpoint, which includes local causes such as a lack of memory. Any other error is from reading
 * the password file. @etcd has only the settings from options, because the environment and profiles
 * describe a Strongroom cluster. */
int sr_live_etcd_fetch(const struct sr_remote *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err);

#endif
