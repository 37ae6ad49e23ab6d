/* SPDX-License-Identifier: Apache-2.0
 *
 * Selects the expected members of a membership. A takeover lets each of them join with only its
 * certificate, so the list has no machine that could not do that, or had not joined, before.
 */
#include "storage/state/cluster/expected_members.h"

#include <stdbool.h>

static void add(struct sr_expected_members *expected, const Strongroom__MemberInfo *member)
{
    /* Reserved slots can exceed the limit, but those could not have been claimed either. */
    if (expected->count == SR_MEMBERS_MAX) {
        return;
    }
    Strongroom__MemberInfo *entry = &expected->entries[expected->count];
    strongroom__member_info__init(entry);
    entry->id = member->id;
    entry->name = member->name;
    entry->zone = member->zone;
    entry->region = member->region;
    entry->peer_address = member->peer_address;
    entry->voter = member->voter;
    entry->standby = member->standby;
    expected->list[expected->count++] = entry;
}

void sr_expected_members(const Strongroom__Membership *membership, uint64_t now_ms,
                         struct sr_expected_members *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        bool awaits_token = member->feature_level == 0 && member->token_hash.len > 0;
        if (member->name[0] != '\0' && member->zone[0] != '\0' && !awaits_token) {
            add(ret, member);
        }
    }
    /* A second disaster can strike before the nodes have joined after the first. */
    for (size_t i = 0; now_ms < membership->reserved_until_ms && i < membership->n_reserved; i++) {
        add(ret, membership->reserved[i]);
    }
}
