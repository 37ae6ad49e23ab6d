/* SPDX-License-Identifier: Apache-2.0
 *
 * Bootstraps a new cluster: the step before an initial member initializes its data directory and
 * starts consensus (decision 0069). Main thread only.
 */
#ifndef SR_NODE_DAEMON_BOOTSTRAP_H
#define SR_NODE_DAEMON_BOOTSTRAP_H

#include <stdatomic.h>

#include "node/config/config.h"

#define SR_BOOTSTRAP_HINT                                                                          \
    "if this node's volume is not mounted, stop the node and mount it; if the members reject it, " \
    "see docs/operations/rebuild.md for strongroom node rebuild; if the cluster has no quorum, "   \
    "see docs/operations/bootstrap.md, and delete no data on other members"

/* Blocks until sr_datadir_open can open or initialize the data directory. Returns at once unless
 * this is an initial member with an empty one. Meanwhile the admin port reports why the node waits.
 * If a cluster repairs this node, or has reserved a slot for it, it joins, which changes @config as
 * sr_join does. Next to any other existing cluster, or while it has no permission, it waits until
 * *@stop becomes true (SR_CLOSED, without @err). Also SR_REJECTED (the directory is in use, is
 * being restored, or has gained data), SR_CORRUPT, SR_IO, SR_NO_SPACE, and errors of the ports.
 */
int sr_bootstrap(struct sr_config *config, const atomic_bool *stop, struct sr_err *err);

#endif
