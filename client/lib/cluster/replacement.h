/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the client's cluster was replaced or has a successor, and follows the new cluster
 * or fails the work that belongs to the old one.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_REPLACEMENT_H
#define SR_CLIENT_LIB_CLUSTER_REPLACEMENT_H

#include "client/lib/core/client.h"

/* Checks whether the cluster was replaced. Call it on every tick. It may fail calls and close
 * connections. */
void replacement_tick(struct strongroom *client);

#endif
