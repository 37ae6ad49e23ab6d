/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the list of members that this node is linked to: their identity, their address, and the
 * source of that information.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/consensus/loop.h"
#include "proto/member.h"

void sr_consensus_link_close(struct sr_consensus_link *link)
{
    sr_free(link->name);
    sr_free(link->address);
}

void sr_consensus_links_add(struct sr_consensus_membership *to, uint64_t id, const char *name,
                            const char *address)
{
    sr_check(to->link_count < SR_PEERS_MAX);
    to->links[to->link_count++] = (struct sr_consensus_link){
        .id = id, .name = sr_strdup(name), .address = sr_strdup(address)};
}

bool sr_consensus_links_has(const struct sr_consensus_membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->link_count; i++) {
        if (membership->links[i].id == id) {
            return true;
        }
    }
    return false;
}

void sr_consensus_links_move(struct sr_consensus_membership *membership,
                             const Strongroom__MemberInfo *member, uint64_t from)
{
    for (size_t i = 0; i < membership->link_count; i++) {
        struct sr_consensus_link *link = &membership->links[i];
        if (link->id == member->id && (link->id == from || link->name[0] == 0)) {
            const char *name = link->name[0] == 0 ? member->name : link->name;
            struct sr_consensus_link old = *link;
            link->name = sr_strdup(name);
            link->address = sr_strdup(member->peer_address);
            sr_consensus_link_close(&old);
        }
    }
}

struct sr_consensus_link *sr_consensus_links_add_member(struct sr_consensus_membership *to,
                                                        const Strongroom__MemberInfo *member)
{
    sr_consensus_links_add(to, member->id, member->name, member->peer_address);
    struct sr_consensus_link *link = &to->links[to->link_count - 1];
    link->incarnation = member->incarnation;
    return link;
}

/* Whether a current member has the address of @member, which then cannot be reached there. */
static bool is_address_reused(const Strongroom__Membership *membership,
                              const Strongroom__MemberInfo *member)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (strcmp(membership->members[i]->peer_address, member->peer_address) == 0) {
            return true;
        }
    }
    return false;
}

void sr_consensus_links_add_leaving(struct sr_consensus_membership *to,
                                    const Strongroom__Membership *from, bool is_learned)
{
    for (size_t i = from->n_leaving; i > 0 && to->link_count < SR_PEERS_MAX; i--) {
        const Strongroom__MemberInfo *member = from->leaving[i - 1];
        if (!sr_consensus_links_has(to, member->id) && !is_address_reused(from, member) &&
            (!is_learned || sr_is_member(member, false))) {
            struct sr_consensus_link *link = sr_consensus_links_add_member(to, member);
            link->is_learned = is_learned;
            link->is_leaving = !is_learned;
            to->leaving_count += !is_learned;
        }
    }
}
