/* SPDX-License-Identifier: Apache-2.0
 *
 * Which place in the cluster record is meant for a node that wants to join. A pure function.
 */
#ifndef SR_NODE_CLUSTER_JOIN_MATCH_H
#define SR_NODE_CLUSTER_JOIN_MATCH_H

#include <stdbool.h>

#include "base/err.h"
#include "node/cluster/join_token.h"
#include "proto/peer.pb-c.h"

/* Who asks, as far as TLS has proved it. */
struct sr_join_client {
    bool has_name;                      /* its certificate carries the name that it gives */
    uint8_t claim[SR_TOKEN_HASH_BYTES]; /* sr_token_claim of its key and the token */
};

/* The index in @membership of the place for @request. If there is none, it returns n_members, and
 * @err says why. A place that @client has taken before still counts as its own, until its node has
 * published. */
size_t sr_join_match(const Strongroom__Membership *membership,
                     const Strongroom__JoinRequest *request, const struct sr_join_client *client,
                     struct sr_err *err);

#endif
