/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when a node that is not running requests an identity from its cluster, and how long it
 * waits for one (node/cluster/join.h). The functions block, on the main thread, at most until
 * *@stop is true.
 */
#ifndef SR_NODE_DAEMON_JOINING_H
#define SR_NODE_DAEMON_JOINING_H

#include "node/cluster/repair/task.h"
#include "node/config/config.h"

/* Like sr_join_load, but first joins if the node must, or has a repair that `strongroom node
 * rebuild` has requested. SR_CLOSED: it was stopped. SR_REJECTED: by every member that it has
 * reached. Also the errors of the disk, the keys, and the ports. */
int sr_join(struct sr_config *config, struct sr_repair_memory *memory, const atomic_bool *stop,
            struct sr_err *err);

/* Whether a repair could remedy the @failure with which the node has stopped, or has not started.
 */
bool sr_repair_may_help(const struct sr_config *config, const struct sr_repair_memory *memory,
                        const struct sr_err *failure);
/* Requests that repair. SR_OK: the node was admitted, and must start again with a newly loaded
 * configuration. SR_REJECTED: it was not, its data is unchanged, and the reason is logged.
 * SR_CLOSED: it was stopped. Otherwise @err has a local error, with which the process must exit. */
int sr_repair_after_failure(const struct sr_config *config, const struct sr_repair_memory *memory,
                            const struct sr_err *failure, const atomic_bool *stop,
                            struct sr_err *err);
/* The same for a node that has stopped because of @cause, and could run on. It gives up after a few
 * seconds, because the others may need its vote, and then delays the next attempt in @memory. */
int sr_repair_after_stop(const struct sr_config *config, struct sr_repair_memory *memory,
                         Strongroom__Repair__Cause cause, const atomic_bool *stop,
                         struct sr_err *err);
/* Call it before the process exits with @failure. If that ends its membership, `strongroom node
 * rebuild` must no longer take the node for one that can repair itself. */
void sr_repair_note_exit(const struct sr_config *config, const struct sr_err *failure);

#endif
