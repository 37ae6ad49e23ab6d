/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the snapshot of an etcd that runs, for `strongroom cluster import-etcd --endpoints`. The
 * snapshot is in the clear, so it goes into a file in memory.
 */
#ifndef SR_CLIENT_CLI_CLUSTER_LIVE_ETCD_H
#define SR_CLIENT_CLI_CLUSTER_LIVE_ETCD_H

#include "client/cli/rpc/remote.h"

/* Fetch from the first endpoint that gives a whole snapshot, and tell on standard error why the
 * others did not. The snapshot has every write that was acknowledged before. Blocks. The caller
 * closes *ret_fd. *ret_revision is what etcd had afterwards. SR_NETWORK: all endpoints failed.
 * @etcd is as sr_remote_option leaves it: the environment and profiles are not for etcd. */
int sr_live_etcd_fetch(const struct sr_remote *etcd, int *ret_fd, int64_t *ret_revision,
                       struct sr_err *err);

#endif
