/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the machines that a cluster consists of, for a restore or a recovery that replaces it
 * (decision 0500). Backups record this list, and a recovery computes it from a disk.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_EXPECTED_MEMBERS_H
#define SR_STORAGE_STATE_CLUSTER_EXPECTED_MEMBERS_H

#include "proto/cluster.pb-c.h"
#include "proto/limits.h"

/* It points into itself, so it must not be copied. */
struct sr_expected_members {
    Strongroom__MemberInfo *list[SR_MEMBERS_MAX];
    size_t count;
    Strongroom__MemberInfo entries[SR_MEMBERS_MAX]; /* private */
};

/* Lists the members of @membership, and the slots that it still reserves at the wall time @now_ms.
 * Each entry has only an ID, a name, a zone, a region, a peer address, and a role, and borrows its
 * strings from @membership. Any thread. */
void sr_expected_members(const Strongroom__Membership *membership, uint64_t now_ms,
                         struct sr_expected_members *ret);

#endif
