/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the snapshot of a running etcd. It is unencrypted, so it is kept in an in-memory file.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_LIVE_ETCD_H
#define SR_CLIENT_CLI_OFFLINE_LIVE_ETCD_H

#include "client/cli/rpc/remote.h"

/* Fetches from the first endpoint that returns a complete snapshot, and prints the errors of the
 * others. The snapshot has every write that was acknowledged before the call. Blocks. The caller
 * closes *ret_fd. *ret_revision is etcd's revision afterward. SR_NETWORK: all endpoints failed.
 * @etcd has only the settings from options, because the environment and profiles do not apply to
 * etcd. */
int sr_live_etcd_fetch(const struct sr_remote *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err);

#endif
