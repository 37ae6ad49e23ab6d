/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets the reads of a client loop search the moved entries of the audit log. A target can take
 * seconds to respond, so a thread takes each step, and the read repeats its request until the
 * result is there. The functions here run on the loop, but its read
 * threads may use the source too.
 */
#ifndef SR_NODE_API_AUDIT_MOVED_H
#define SR_NODE_API_AUDIT_MOVED_H

#include "node/api/core/core.h"
#include "storage/audit/step.h"

/* A call waits this long for a step. It then responds without progress, so that its client can
 * distinguish a slow target from a failed node. */
#define API_MOVED_WAIT_MS 2000

/* Returns the source of this loop, or NULL if the node has no backup targets. A read whose step is
 * IN_PROGRESS sets api_batch.is_waiting. */
struct sr_moved_source *api_moved_source(struct sr_api *api);

/* The callbacks of the audit service. */
void api_moved_wake(struct sr_api *api);
void api_moved_join(struct sr_api *api);

#endif
