/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches a joining node to a member slot in the membership. A pure function.
 */
#ifndef SR_NODE_CLUSTER_JOIN_MATCH_H
#define SR_NODE_CLUSTER_JOIN_MATCH_H

#include <stdbool.h>

#include "base/err.h"
#include "node/cluster/join_token.h"
#include "proto/limits.h"
#include "proto/peer.pb-c.h"

/* The joining node, as authenticated by TLS. */
struct sr_join_client {
    bool has_name;                      /* its certificate is valid for the name in its request */
    uint8_t claim[SR_TOKEN_HASH_BYTES]; /* sr_token_claim of its key and the token */
};

/* Returns a shallow copy of @membership whose members, in @slots, include those that are still
 * reserved at @now_ms. */
Strongroom__Membership sr_join_slots(const Strongroom__Membership *membership, uint64_t now_ms,
                                     Strongroom__MemberInfo *slots[2 * SR_MEMBERS_MAX]);
/* Returns the index in @membership of the slot for @request, or n_members with the reason in @err.
 * A slot that @client has already claimed still matches until its node has published itself. */
size_t sr_join_match(const Strongroom__Membership *membership,
                     const Strongroom__JoinRequest *request, const struct sr_join_client *client,
                     struct sr_err *err);

#endif
