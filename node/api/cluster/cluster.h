/* SPDX-License-Identifier: Apache-2.0
 *
 * etcd's Cluster service (members.c), strongroom.v1.Cluster (admin.c), and what they share.
 */
#ifndef SR_NODE_API_CLUSTER_CLUSTER_H
#define SR_NODE_API_CLUSTER_CLUSTER_H

#include "node/api/core/core.h"
#include "node/cluster/safety_rules.h"
#include "proto/member.h"
#include "proto/shared.h"

extern const struct api_service api_cluster_service;
extern const struct api_service api_cluster_admin_service;

/* Lists of api_pending.link, which each tick checks. */
struct api_cluster {
    struct sr_list transfers;     /* MoveLeader calls; their tag is the transferee */
    struct sr_list awaiting_role; /* changes that are applied but have not taken effect */
    struct sr_list switchovers;   /* that wait for state hashes */
};

static inline struct api_cluster *api_cluster(const struct sr_api *api)
{
    return api_state(api, &api_cluster_service);
}

/* ---- members_view.c ---- */

/* Returns a reference to the membership (proto/shared.h). Until one is replicated, it is
 * built from the configuration, with epoch 0. */
const Strongroom__Membership *api_membership(const struct sr_api *api);
/* Gets the members' replication progress. False: the leader has not reported it recently. */
bool api_progress(const struct sr_api *api, struct sr_member_progress *out, size_t *ret_count);

/* ---- member_changes.c ---- */

/* Responds to @call. @result is from apply. */
typedef void api_change_finish(struct sr_api *api, struct sr_call *call, uint64_t member,
                               const struct sr_result *result);

struct api_change {
    api_change_finish *finish;
    uint64_t member;
    bool waits_for_role; /* respond once libraft gives the member this role, or at reply_by_ns */
    enum sr_role role;
    uint64_t reply_by_ns;
    struct sr_result *saved_result;
};

/* Returns api_membership if it can be changed now. Otherwise fails @call, and returns NULL. */
const Strongroom__Membership *api_change_open(struct sr_api *api, struct sr_call *call);
/* Checks @action on @target against the safety rules. @forced overrides them, which is logged.
 * False: @call has failed or will be retried. */
bool api_change_validate(struct sr_api *api, struct sr_call *call,
                         const Strongroom__Membership *membership, enum sr_rule_action action,
                         uint64_t target, const char *target_zone, bool forced);
/* Validate and propose one change of member @id. */
void api_remove_member(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t id, bool forced,
                       api_change_finish *finish);
void api_update_member(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t id, const char *address,
                       bool forced, api_change_finish *finish);
void api_promote_member(struct sr_api *api, struct sr_call *call,
                        const Strongroom__Membership *membership, uint64_t id, bool forced,
                        api_change_finish *finish);
/* Proposes @change at the epoch of @membership. If the epoch has changed, @call is retried. */
void api_change(struct sr_api *api, struct sr_call *call, const Strongroom__Membership *membership,
                Strongroom__ClusterChange *change, const struct api_change *params);
/* Responds to the changes that have taken effect or have waited long enough. */
void api_changes_check(struct sr_api *api, uint64_t now_ns);

/* ---- switchover.c ---- */

api_handler api_switchover;
/* Continues or rejects the switchovers for which enough state hashes have arrived. */
void api_switchovers_check(struct sr_api *api);

#endif
