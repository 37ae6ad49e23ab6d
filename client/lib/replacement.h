/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the client's cluster was replaced or has a successor, and follows the new cluster
 * or fails the work that belongs to the old one.
 */
#ifndef SR_CLIENT_LIB_REPLACEMENT_H
#define SR_CLIENT_LIB_REPLACEMENT_H

#include "client/lib/endpoint.h"
#include "proto/strongroom.pb-c.h"

/* Takes the @status that @endpoint has reported for another cluster. Returns whether that has taken
 * over from the client's cluster. If so, the next tick leaves the client's cluster. */
bool replacement_check_successor(const struct endpoint *endpoint,
                                 const Strongroom__V1__MemberStatusResponse *status);
/* Takes the @status of a node of the client's own cluster, and records its generation and the
 * clusters that the client must never follow. */
void replacement_record_own(struct strongroom *client,
                            const Strongroom__V1__MemberStatusResponse *status);
/* Checks whether the cluster was replaced. Call it on every tick. It may fail calls and close
 * connections. */
void replacement_tick(struct strongroom *client);

#endif
