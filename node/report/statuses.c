/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives names and times from the responses of Cluster/MemberStatus and Erasure/Status.
 */
#include "node/report/statuses.h"

const Member *members_best_standby(const Members *members)
{
    const Member *best = NULL;
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        if (member->desired_role == STRONGROOM__V1__ROLE__STANDBY &&
            (best == NULL || member->lag_ms < best->lag_ms)) {
            best = member;
        }
    }
    return best;
}

const char *member_name(const Member *member)
{
    return *member->name != 0 ? member->name : "(not joined)";
}

const char *erase_copy_kind(const Strongroom__KeyCopy *copy)
{
    static const char *const kinds[] = {"location", "member", "cluster"};
    return (size_t)copy->kind < sizeof(kinds) / sizeof(kinds[0]) ? kinds[copy->kind] : "others";
}

uint64_t erase_last_expiry_ms(const Strongroom__V1__ErasureStatusResponse *status)
{
    uint64_t last_ms = 0;
    for (size_t i = 0; i < status->n_readable_backups; i++) {
        uint64_t expires_ms = status->readable_backups[i]->expires_ms;
        if (expires_ms == 0) {
            return 0;
        }
        last_ms = expires_ms > last_ms ? expires_ms : last_ms;
    }
    return last_ms;
}
