/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the keys of the policy's issuers while this node is the leader, and proposes what has
 * changed (decision 0345). Each issuer has a thread, so a provider that hangs delays nothing else.
 */
#ifndef SR_NODE_CLUSTER_POLICY_KEY_FETCHER_H
#define SR_NODE_CLUSTER_POLICY_KEY_FETCHER_H

#include "node/cluster/controller_loop.h"

struct sr_key_fetcher;

/* Initialize to zero. Only the controller's thread uses it. */
struct sr_key_fetchers {
    struct sr_key_fetcher *list[SR_ISSUERS_MAX]; /* by position in auth.issuers; may be NULL */
};

/* Starts the threads that node->config needs, and passes that to them. Does not block. */
void sr_key_fetchers_tick(struct sr_key_fetchers *fetchers,
                          const struct sr_controller_loop_options *node);
/* Stops the threads, which takes up to a second during a fetch. Call it after sr_proposer_stop. */
void sr_key_fetchers_close(struct sr_key_fetchers *fetchers);

#endif
