/* SPDX-License-Identifier: Apache-2.0
 *
 * With a token, the place is the one that the token opens. Without one, it is the place with the
 * node's address. Then name, zone and address must agree with what the operator has set.
 */
#include "node/cluster/join_match.h"

#include <string.h>

#include "node/cluster/join_token.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"

static bool has_hash(const Strongroom__MemberInfo *slot, const uint8_t hash[SR_TOKEN_HASH_BYTES])
{
    return slot->token_hash.len == SR_TOKEN_HASH_BYTES &&
           memcmp(slot->token_hash.data, hash, SR_TOKEN_HASH_BYTES) == 0;
}

/* Whether the asker has taken this place before. The answer to that was lost. */
static bool is_claimed_by(const Strongroom__MemberInfo *slot, const struct sr_join_client *client)
{
    return slot->feature_level > 0 && has_hash(slot, client->claim);
}

static bool matches_token(const Strongroom__MemberInfo *slot,
                          const Strongroom__JoinRequest *request)
{
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    sr_token_hash((const char *)request->token.data, request->token.len, hash);
    return slot->feature_level == 0 && has_hash(slot, hash);
}

/* With a token: the place that it opens, or has opened before. Without: the place with that
 * address. */
static size_t find_slot(const Strongroom__Membership *membership,
                        const Strongroom__JoinRequest *request, const struct sr_join_client *client)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *slot = membership->members[i];
        bool matches = request->token.len > 0
                           ? matches_token(slot, request) || is_claimed_by(slot, client)
                           : strcmp(slot->peer_address, request->peer_address) == 0;
        if (matches) {
            return i;
        }
    }
    return membership->n_members;
}

static int check_slot(const Strongroom__MemberInfo *slot, const Strongroom__JoinRequest *request,
                      const struct sr_join_client *client, struct sr_err *err)
{
    if (slot->feature_level > 0 && !is_claimed_by(slot, client)) {
        return sr_err_set(err, SR_REJECTED,
                          "the place is taken already: if its node has lost its data, remove the "
                          "member and add it anew");
    }
    if (slot->feature_level == 0 && slot->token_hash.len > 0 && request->token.len == 0) {
        return sr_err_set(err, SR_REJECTED,
                          "the place needs the token that \"member add\" has told");
    }
    if (slot->name[0] != '\0' && strcmp(slot->name, request->name) != 0) {
        return sr_err_set(err, SR_REJECTED, "the place is that of \"%.63s\"", slot->name);
    }
    if (slot->zone[0] != '\0' && strcmp(slot->zone, request->zone) != 0) {
        return sr_err_set(err, SR_REJECTED, "the place is in zone \"%.63s\"", slot->zone);
    }
    if (strcmp(slot->peer_address, request->peer_address) != 0) {
        return sr_err_set(err, SR_REJECTED, "the place is that of the address %.200s",
                          slot->peer_address);
    }
    return SR_OK;
}

size_t sr_join_match(const Strongroom__Membership *membership,
                     const Strongroom__JoinRequest *request, const struct sr_join_client *client,
                     struct sr_err *err)
{
    uint32_t feature_level =
        sr_cluster_feature_level(membership); /* a node with a lower level may not join */
    if (!sr_is_name(request->name) || !sr_is_name(request->zone) ||
        !sr_is_address(request->peer_address)) {
        sr_err_set(err, SR_REJECTED, "name, zone or address is malformed");
        return membership->n_members;
    }
    if (!client->has_name) {
        sr_err_set(err, SR_REJECTED, "the certificate does not carry the name %.63s",
                   request->name);
        return membership->n_members;
    }
    if (request->feature_level < feature_level) {
        sr_err_set(err, SR_REJECTED,
                   "feature level %u is too low, the cluster acts at %u: use a newer version",
                   request->feature_level, feature_level);
        return membership->n_members;
    }
    size_t at = find_slot(membership, request, client);
    if (at == membership->n_members) {
        sr_err_set(err, SR_REJECTED,
                   request->token.len > 0 ? "no place waits for this token"
                                          : "no place was made for the address %.200s",
                   request->peer_address);
        return membership->n_members;
    }
    return check_slot(membership->members[at], request, client, err) == SR_OK
               ? at
               : membership->n_members;
}
