/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds a member slot by its token or, without a token, by the node's address. The node's name,
 * zone, region, and address must then match those that the operator set. A slot that a restore or a
 * recovery has reserved needs no token, and is also found with one that matches nothing.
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

/* Whether @client has already claimed this slot, and is retrying because the reply was lost. */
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

/* Finds the slot that the token matches or has already claimed or, without a token, the slot with
 * the request's address. */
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

/* Finds the unexpired reserved slot with @address; sr_join_slots has put those among the members.
 */
static size_t find_reserved(const Strongroom__Membership *membership, const char *address)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *slot = membership->members[i];
        for (size_t k = 0; k < membership->n_reserved; k++) {
            if (slot == membership->reserved[k] && strcmp(slot->peer_address, address) == 0) {
                return i;
            }
        }
    }
    return membership->n_members;
}

static int check_slot(const Strongroom__MemberInfo *slot, const Strongroom__JoinRequest *request,
                      const struct sr_join_client *client, struct sr_err *err)
{
    if (slot->feature_level > 0 && !is_claimed_by(slot, client)) {
        return sr_err_set(err, SR_REJECTED,
                          "another node has already joined as this member; if that node has lost "
                          "its data, remove the member and add it again");
    }
    if (slot->feature_level == 0 && slot->token_hash.len > 0 && request->token.len == 0) {
        return sr_err_set(err, SR_REJECTED,
                          "this member slot requires the token that \"member add\" printed");
    }
    if (slot->name[0] != '\0' && strcmp(slot->name, request->name) != 0) {
        return sr_err_set(err, SR_REJECTED, "name mismatch: the member slot is for \"%.63s\"",
                          slot->name);
    }
    if (slot->zone[0] != '\0' && strcmp(slot->zone, request->zone) != 0) {
        return sr_err_set(err, SR_REJECTED, "zone mismatch: the member slot is in zone \"%.63s\"",
                          slot->zone);
    }
    if (slot->region[0] != '\0' && request->region[0] != '\0' &&
        strcmp(slot->region, request->region) != 0) {
        return sr_err_set(err, SR_REJECTED,
                          "region mismatch: the member slot is in region \"%.63s\"", slot->region);
    }
    if (strcmp(slot->peer_address, request->peer_address) != 0) {
        return sr_err_set(err, SR_REJECTED, "address mismatch: the member slot is for %.200s",
                          slot->peer_address);
    }
    return SR_OK;
}

Strongroom__Membership sr_join_slots(const Strongroom__Membership *membership, uint64_t now_ms,
                                     Strongroom__MemberInfo *slots[2 * SR_MEMBERS_MAX])
{
    Strongroom__Membership all = *membership;
    all.members = slots;
    for (size_t i = 0; i < membership->n_members; i++) {
        slots[i] = membership->members[i];
    }
    for (size_t i = 0; now_ms < membership->reserved_until_ms && i < membership->n_reserved; i++) {
        slots[all.n_members++] = membership->reserved[i];
    }
    return all;
}

size_t sr_join_match(const Strongroom__Membership *membership,
                     const Strongroom__JoinRequest *request, const struct sr_join_client *client,
                     struct sr_err *err)
{
    uint32_t feature_level =
        sr_cluster_feature_level(membership); /* a node with a lower level may not join */
    if (!sr_is_name(request->name) || !sr_is_name(request->zone) ||
        !sr_is_address(request->peer_address)) {
        sr_err_set(err, SR_REJECTED, "invalid name, zone, or address");
        return membership->n_members;
    }
    if (!client->has_name) {
        sr_err_set(err, SR_REJECTED, "the certificate is not valid for the name %.63s",
                   request->name);
        return membership->n_members;
    }
    if (request->feature_level < feature_level) {
        sr_err_set(
            err, SR_REJECTED,
            "feature level %u is lower than the cluster's feature level %u; use a newer version",
            request->feature_level, feature_level);
        return membership->n_members;
    }
    size_t at = find_slot(membership, request, client);
    /* A node that has replaced another still has the token with which it joined the old cluster.
     * Ignoring it admits no further node, because a reserved slot requires no token. */
    if (at == membership->n_members) {
        at = find_reserved(membership, request->peer_address);
    }
    if (at == membership->n_members) {
        sr_err_set(err, SR_REJECTED,
                   request->token.len > 0 ? "no member slot matches this token"
                                          : "no member slot matches the address %.200s",
                   request->peer_address);
        return membership->n_members;
    }
    return check_slot(membership->members[at], request, client, err) == SR_OK
               ? at
               : membership->n_members;
}
