/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes the clusters that have taken over from the client's, and those that it has left
 * behind.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_SUCCESSOR_H
#define SR_CLIENT_LIB_CLUSTER_SUCCESSOR_H

#include "client/lib/rpc/endpoint_state.h"
#include "proto/strongroom.pb-c.h"

/* Takes the @status that @endpoint has reported for another cluster. Returns whether that has taken
 * over from the client's cluster. If so, the next tick leaves the client's cluster. */
bool successor_check(const struct endpoint *endpoint,
                     const Strongroom__V1__MemberStatusResponse *status);
/* Takes the @status of a node of the client's own cluster, and records its generation and the
 * clusters that the client must never follow. */
void successor_record_own(struct strongroom *client,
                          const Strongroom__V1__MemberStatusResponse *status);
/* Records @count predecessors, which the client must never follow. Only the last
 * CLIENT_PREDECESSORS_MAX are remembered. */
void successor_exclude(struct strongroom *client, const uint64_t *ids, size_t count);
bool successor_is_excluded(const struct strongroom *client, uint64_t id);

#endif
