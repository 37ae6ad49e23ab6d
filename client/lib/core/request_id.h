/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines request IDs: a timestamp in milliseconds (48 bits), a hash of the certificate's subject
 * (16), and a counter with a random start (64). The cluster treats an ID as new if it has expired
 * or came from another identity, so the client must be able to read both from any ID, including one
 * created by another process. For the same reason, the ID of a CALL_ONE_CLUSTER has its
 * cluster_mark in place of the counter's upper half.
 */
#ifndef SR_CLIENT_LIB_CORE_REQUEST_ID_H
#define SR_CLIENT_LIB_CORE_REQUEST_ID_H

#include "client/lib/core/call.h"

/* Give @call a new id. */
void request_id_make(struct call *call);
/* Makes the call's next write reuse @id, which was sent before. */
void request_id_reuse(struct call *call, const struct strongroom_request_id *id);
/* Clears an ID that can no longer be used for a repeat. */
void request_id_clear(struct call *call);
/* Returns whether the cluster would still deduplicate the call's ID. */
bool request_id_is_deduplicated(const struct call *call);
/* Returns whether the call may have taken effect at a cluster other than the client's, and must
 * stay with that. False while the client has no cluster. */
bool request_id_is_for_other_cluster(const struct call *call);

#endif
