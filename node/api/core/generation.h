/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the cluster's generation to clients, so that they can recognize a cluster that has taken
 * over from their own (decision 0420). Call these functions on the thread of the API's loop.
 */
#ifndef SR_NODE_API_CORE_GENERATION_H
#define SR_NODE_API_CORE_GENERATION_H

#include "node/api/core/core.h"
#include "proto/limits.h"

/* Writes the generation to @out, in the form of MemberStatusResponse.generation, and returns @out.
 * The text is empty while the node is still joining. */
char *api_generation(const struct sr_api *api, char out[SR_CLIENT_GENERATION_BYTES]);
/* Fails @call, which names another cluster, with OTHER_CLUSTER and this cluster's generation. */
void api_fail_other_cluster(const struct sr_api *api, struct sr_call *call);

#endif
