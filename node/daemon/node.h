/* SPDX-License-Identifier: Apache-2.0
 *
 * Assembles a node from its components: data directory, keys, log, store, consensus, services, and
 * admin port.
 */
#ifndef SR_NODE_DAEMON_NODE_H
#define SR_NODE_DAEMON_NODE_H

#include <stdbool.h>

#include "node/cluster/repair/task.h"
#include "node/config/config.h"

struct sr_node;

/* Starts all components in order. On failure, those already started are stopped again.
 * @repair_memory is borrowed until the node is stopped. */
int sr_node_start(const struct sr_config *config, struct sr_repair_memory *repair_memory,
                  struct sr_node **ret, struct sr_err *err);
/* Blocks until a stop is requested (sr_node_request_stop), the node fails, or it must restart, for
 * example to install a received snapshot. Returns the failure, or SR_OK with @ret_restart set if
 * the caller should stop the node and start it again. */
int sr_node_wait(struct sr_node *node, bool *ret_restart, struct sr_err *err);
/* After a wait that has resulted in a restart: why the node should first request a repair, or
 * UNKNOWN. */
Strongroom__Repair__Cause sr_node_repair_cause(const struct sr_node *node);
/* Async-signal-safe. */
void sr_node_request_stop(struct sr_node *node);
void sr_node_request_reload(struct sr_node *node);
/* Drain, transfer leadership, close everything, free. */
void sr_node_stop(struct sr_node *node);

#endif
