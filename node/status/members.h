/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the member status, for both the MemberStatus call and the admin port. It needs no leader,
 * and does not block. Any thread.
 */
#ifndef SR_NODE_STATUS_MEMBERS_H
#define SR_NODE_STATUS_MEMBERS_H

#include "node/consensus/core/progress.h"
#include "node/peer/peers.h"
#include "proto/cluster.pb-c.h"
#include "proto/strongroom.pb-c.h"
#include "storage/mvcc/store.h"

struct sr_member_status_input {
    const struct sr_store *store;
    const Strongroom__Membership *membership; /* must outlive the status */
    uint64_t leader;
    unsigned feature_level;                    /* of the cluster */
    const struct sr_member_progress *progress; /* the leader's last report; ignored if too old */
    size_t progress_count;
    uint64_t progress_age_ms;
};

/* A response, and the storage that it points to. */
struct sr_member_status {
    Strongroom__V1__MemberStatusResponse response;
    Strongroom__V1__Member members[SR_MEMBERS_MAX];
    Strongroom__V1__Member *member_pointers[SR_MEMBERS_MAX];
    char versions[SR_MEMBERS_MAX][SR_VERSION_BYTES]; /* of members[i]; the caller fills them in */
    Strongroom__V1__Alarm alarms[SR_ALARMS_MAX];
    Strongroom__V1__Alarm *alarm_pointers[SR_ALARMS_MAX];
    Strongroom__V1__Scrub scrub;
};

/* Fills @ret, except for the header, findings, predecessors, and rehearsal of the response. */
void sr_member_status_build(const struct sr_member_status_input *input,
                            struct sr_member_status *ret);
/* Sets the fields of @to that the membership determines. The strings belong to @from. */
void sr_member_describe(const Strongroom__MemberInfo *from, Strongroom__V1__Member *to);
/* Converts a role in the Raft configuration, where a standby is a learner. */
Strongroom__V1__Role sr_member_role(enum sr_role role, bool is_standby);

#endif
