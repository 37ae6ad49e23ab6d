/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the client's identity token current.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_RENEWAL_H
#define SR_CLIENT_LIB_CLUSTER_RENEWAL_H

#include "client/lib/core/client.h"

/* Takes the result of a renewal that has finished, and starts one that is due. */
void renewal_tick(struct strongroom *client);

#endif
