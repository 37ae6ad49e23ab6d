/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the client's cluster was replaced, and fails the work that belongs to it.
 */
#ifndef SR_CLIENT_LIB_REPLACEMENT_H
#define SR_CLIENT_LIB_REPLACEMENT_H

#include "client/lib/client.h"

/* Checks whether the cluster was replaced. Call it on every tick. It may fail calls and close
 * connections. */
void replacement_tick(struct strongroom *client);

#endif
