/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates a node's side of a repair:
 *
 *   1. It stops consensus, and repeats its request until it has a reply.
 *   2. If it has usable data, it gives up after a while, and resumes under its old ID. Its last
 *      request may still take effect. It then learns of its removal, and begins again.
 *   3. With a reply, it sets its data aside, starts empty under the new ID, and publishes itself.
 */
#include "node/cluster/repair/rules.h"
#include "proto/command.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

static struct repair_node *node_of(struct member *member)
{
    return &member->world->repairs.nodes[member->at];
}

/* While there are faults, a node is impatient, so that its steps race with those of the leader. */
static uint64_t deadline_ns(struct world *world, uint64_t ms)
{
    uint64_t ns = ms * WORLD_MS;
    return world->now_ns + (world->faults.on ? world_skewed(world, ns / 20, ns) : ns);
}

static void send_request(struct member *member)
{
    struct world *world = member->world;
    struct repair_node *node = node_of(member);
    struct repair_attempt *attempt = &node->attempt;
    *attempt = (struct repair_attempt){.request = STRONGROOM__REPAIR_REQUEST__INIT};
    attempt->arrives_ns = deadline_ns(world, 500);
    attempt->expires_ns = deadline_ns(world, 3000);
    attempt->request.cause = node->cause;
    attempt->request.nonce = node->nonce;
    if (node->cause != REPAIR_CAUSE(EMPTY)) {
        attempt->request.member_id = member->id;
        attempt->request.cluster_id = WORLD_CLUSTER;
    }
}

void requester_begin(struct member *member, Strongroom__Repair__Cause cause)
{
    struct world *world = member->world;
    struct repair_node *node = node_of(member);
    world_trace(world, "member %zu requests a repair: %s", member->at + 1,
                sr_repair_cause_name(cause));
    if (member->alive) {
        member_crash(member, false);
    }
    member->start_at_ns = WORLD_NEVER;
    node->cause = cause;
    node->nonce = 1 + world_random(world, UINT64_MAX);
    node->resumes_ns = deadline_ns(world, 10000);
    if (cause == REPAIR_CAUSE(EMPTY) || cause == REPAIR_CAUSE(CORRUPT)) {
        node->resumes_ns = WORLD_NEVER;
    }
    send_request(member);
}

void requester_start_as(struct member *member, uint64_t id)
{
    struct repair_node *node = node_of(member);
    world_trace(member->world, "member %zu continues with ID %u", member->at + 1, (unsigned)id);
    if (member->alive) {
        member_crash(member, false);
    }
    if (id != member->id) {
        volumes_mount(member, id);
    }
    node->cause = REPAIR_CAUSE(UNKNOWN);
    member->start_at_ns = deadline_ns(member->world, 500);
}

static void await_reply(struct member *member)
{
    struct world *world = member->world;
    struct repair_node *node = node_of(member);
    if (node->cause == REPAIR_CAUSE(EMPTY) && world_has_bug(world, WORLD_BUG_REPAIR_KEEPS_ID)) {
        volumes_wipe(member);
        requester_start_as(member, member->id);
        node->attempt.arrives_ns = 0;
    } else if (node->attempt.members != 0) {
        world->repairs.counts.admitted++;
        node->newest_id = node->attempt.new_id;
        world->membership.joined[node->newest_id] = node->attempt.members;
        requester_start_as(member, node->newest_id);
    } else if (node->resumes_ns <= world->now_ns) {
        world->repairs.counts.resumed++;
        /* The others may need its vote, which it may cast only after two rollback timeouts. */
        node->retries_ns = deadline_ns(world, 25000);
        requester_start_as(member, member->id);
    } else if (node->attempt.expires_ns <= world->now_ns) {
        send_request(member);
    }
}

/* Publishes the member and registers its repair key, as the controller does. */
static void register_member(struct member *member)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, member->id);
    if (self != NULL && self->token_hash.len > 0) {
        membership_publish(member, member->at);
    } else if (self != NULL && self->repair_key.len == 0) {
        uint8_t key[SR_REPAIR_KEY_BYTES];
        Strongroom__MemberRepairKey command = STRONGROOM__MEMBER_REPAIR_KEY__INIT;
        sr_keyring_repair_key(member->keyring, key);
        command.id = member->id;
        command.repair_key = (ProtobufCBinaryData){sizeof(key), key};
        Strongroom__ClusterChange change = SR_CLUSTER_CHANGE(REPAIR_KEY, repair_key, &command);
        membership_propose(member, &change);
    }
}

/* A diverged member's log is intact, so it keeps voting for as long as the others need it. */
static bool can_be_spared(struct member *member)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_consensus_info info;
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(member->core, progress, &at_ms);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
    return member_info(member, &info) && info.leader != 0 &&
           sr_repair_check_others(membership, sr_cluster_member(membership, member->id), progress,
                                  count, member_wall_ms(member), &(struct sr_err){0}) == SR_OK;
}

void requester_poll(struct member *member)
{
    struct world *world = member->world;
    struct repair_node *node = node_of(member);
    if (node->attempt.arrives_ns != 0 && node->attempt.arrives_ns <= world->now_ns) {
        node->attempt.arrives_ns = 0;
        repair_leader_receive(member);
    }
    if (node->cause != REPAIR_CAUSE(UNKNOWN)) {
        await_reply(member);
        return;
    }
    if (!member_serves(member) || !world_chance(world, 4)) {
        return;
    }
    bool may_retry = node->retries_ns <= world->now_ns;
    bool is_outdated = membership_must_end(member) || (may_retry && membership_is_stranded(member));
    if (is_outdated && !world_has_bug(world, WORLD_BUG_REPAIR_ABANDONED)) {
        requester_begin(member, REPAIR_CAUSE(OUTDATED));
    } else if (may_retry && sr_store_is_quarantined(member->store) && can_be_spared(member)) {
        requester_begin(member, REPAIR_CAUSE(DIVERGED));
    } else {
        register_member(member);
        repair_leader_verify(member);
    }
}
