/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports a node's seal to its cluster (decision 0370). The marker of a seal is lost with the disk,
 * so the members must withdraw the node's repair key, or it would return with a new disk.
 */
#ifndef SR_NODE_CLUSTER_REPAIR_SEAL_NOTICE_H
#define SR_NODE_CLUSTER_REPAIR_SEAL_NOTICE_H

#include "node/config/config.h"
#include "node/net/tls.h"

/* Sends the notice to each known member in turn, until one has committed the withdrawal. Succeeds
 * too if there is no repair key to withdraw, because the node has no peers, or they do not support
 * repairs. SR_AGAIN: no member has. SR_NOT_FOUND: the node knows of none. Blocks; any thread.
 *
 * It loads the key of @tls, the files of the peer port, so a sealed process must not call it
 * itself. */
int sr_seal_notice_send(const struct sr_config *config, const struct sr_tls_files *tls,
                        struct sr_err *err);

#endif
