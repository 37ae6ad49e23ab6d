/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the leader's side of a repair, with the real rules. Any node that believes that it
 * leads may get a request, so the rules also see outdated memberships and progress reports.
 *
 * A request with the nonce of an applied repair gets its reply again. That is safe only because the
 * node has been stopped ever since it chose the nonce (docs/models/repair.pml).
 */
#include <string.h>

#include "node/cluster/member_health.h"
#include "node/cluster/repair/rules.h"
#include "proto/command.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

static bool leads(const struct member *member)
{
    struct sr_consensus_info info;
    return member_serves(member) && member_info(member, &info) && info.is_leader;
}

static struct member *find_leader(const struct member *requester)
{
    struct world *world = requester->world;
    size_t first = world_random(world, world->count);
    for (size_t i = 0; i < world->count; i++) {
        struct member *member = &world->members[(first + i) % world->count];
        if (leads(member) && !world->network.links[requester->at][member->at].cut) {
            return member;
        }
    }
    return NULL;
}

static void send_reply(struct member *leader, struct repair_attempt *attempt)
{
    if (leader->world->faults.on && world_chance(leader->world, 3)) {
        return; /* it is lost */
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(leader->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        attempt->members |= membership_bit(membership->members[i]->id);
    }
}

/* Applies the rules, and sets the cause of @repair. */
static int check_rules(struct member *leader, const Strongroom__Membership *membership,
                       const Strongroom__RepairRequest *request, Strongroom__Repair *repair,
                       struct sr_err *err)
{
    const Strongroom__MemberInfo *old = sr_cluster_member(membership, repair->removed);
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(leader->core, progress, &at_ms);
    /* An operator would remove and add a member that has failed too often. */
    if (leader->world->repairs.counts.helped == 0) {
        SR_TRY(sr_repair_check_allowed(membership, old, SR_REPAIRS_MAX, repair->time_ms, err));
    }
    SR_TRY(sr_repair_check_request(membership, old, WORLD_CLUSTER, request, &repair->cause, err));
    SR_TRY(sr_repair_check_others(membership, old, progress, count, repair->time_ms, err));
    const struct sr_member_progress *own = sr_member_progress_find(progress, count, old->id);
    return own != NULL && own->up ? sr_err_set(err, SR_AGAIN, "the member is running") : SR_OK;
}

static void propose_repair(struct member *leader, const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *old, ProtobufCBinaryData claim,
                           struct repair_attempt *attempt)
{
    struct sr_err err = {0};
    Strongroom__Repair repair = STRONGROOM__REPAIR__INIT;
    repair.removed = old->id;
    repair.time_ms = member_wall_ms(leader);
    int status = check_rules(leader, membership, &attempt->request, &repair, &err);
    /* These error texts are the same in each run. */
    world_trace(leader->world, "member %zu checks the repair of ID %u: %.100s", leader->at + 1,
                (unsigned)old->id, status == SR_OK ? "allowed" : err.text);
    if (status != SR_OK) {
        return;
    }
    Strongroom__MemberRepair command = STRONGROOM__MEMBER_REPAIR__INIT;
    command.id = attempt->new_id = old->id + WORLD_MEMBERS_MAX;
    command.name = old->name;
    command.token_hash = claim;
    command.repair = &repair;
    Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(REPAIR, repair, &command);
    change.expected_epoch = membership->epoch;
    attempt->sequence = membership_propose(leader, &change);
    faults_aim(leader, STEP_CONFIGURED);
}

void repair_leader_receive(struct member *requester)
{
    struct repairs *repairs = &requester->world->repairs;
    struct repair_attempt *attempt = &repairs->nodes[requester->at].attempt;
    struct member *leader = find_leader(requester);
    if (leader == NULL) {
        return;
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(leader->store);
    Strongroom__MemberInfo *current = NULL;
    for (size_t i = 0; i < membership->n_members; i++) {
        if (world_machine_of(membership->members[i]->id) == requester->at) {
            current = membership->members[i];
        }
    }
    if (current == NULL) {
        return; /* the leader has not applied the first membership yet */
    }
    uint8_t hash[SR_TOKEN_HASH_BYTES] = {0};
    memcpy(hash, &attempt->request.nonce, sizeof(attempt->request.nonce));
    attempt->leader = leader->at;
    if (current->token_hash.len > 0 && memcmp(current->token_hash.data, hash, sizeof(hash)) == 0) {
        repairs->counts.repeated++;
        attempt->new_id = current->id;
        send_reply(leader, attempt);
    } else {
        propose_repair(leader, membership, current, (ProtobufCBinaryData){sizeof(hash), hash},
                       attempt);
    }
}

void repair_leader_outcome(struct member *member, const struct sr_outcome *outcome)
{
    struct world *world = member->world;
    for (size_t i = 0; i < world->count; i++) {
        struct repair_attempt *attempt = &world->repairs.nodes[i].attempt;
        if (attempt->sequence == 0 || attempt->sequence != outcome->sequence ||
            attempt->leader != member->at) {
            continue;
        }
        attempt->sequence = 0;
        if (outcome->error == SR_API_NONE) {
            send_reply(member, attempt);
        }
    }
}

/* No consistency check is needed, because the simulator compares the states after each entry. */
void repair_leader_verify(struct member *member)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(member->core, progress, &at_ms);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        if (sr_repair_awaits_check(membership->members[i], progress, count) && leads(member)) {
            Strongroom__ClusterChange change =
                SR_CLUSTER_CHANGE(REPAIR_VERIFIED, repair_verified, membership->members[i]->id);
            membership_propose(member, &change);
        }
    }
}
