/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes random membership changes, and tracks each member's view of the membership.
 */
#include "tests/simulation/membership.h"

#include <stdio.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/command.pb-c.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/world.h"

static uint64_t bit(size_t at)
{
    return (uint64_t)1 << at;
}

/* Lists the IDs of @set in ascending order, and returns their number. */
static size_t list_ids(uint64_t set, uint64_t ret[WORLD_MEMBERS_MAX])
{
    size_t count = 0;
    for (; set != 0; set &= set - 1) {
        sr_check(count < WORLD_MEMBERS_MAX);
        ret[count++] = (uint64_t)__builtin_ctzll(set) + 1;
    }
    return count;
}

void membership_init(struct world *world)
{
    struct membership *membership = &world->membership;
    *membership = (struct membership){.initial_members = world->count};
    if (world->options.repairs) {
        membership->changes = true;
        for (size_t id = 1; id <= world->count; id++) {
            membership->joined[id] = bit(world->count) - 1;
        }
    } else if (world->options.regions != WORLD_ONE_REGION ||
               (world->count == 5 && !world_chance(world, 4))) {
        membership->changes = true;
        membership->initial_members = 3;
        membership->every_ns = world_skewed(world, 1000 * WORLD_MS, 10000 * WORLD_MS);
    }
    membership->at_ns = world->now_ns + 1000 * WORLD_MS;
}

bool membership_has(const struct world *world, size_t at)
{
    const struct membership *membership = &world->membership;
    return membership->latest.epoch == 0 || world->options.repairs
               ? at < membership->initial_members
               : (membership->latest.members & bit(at)) != 0;
}

const char *membership_region(size_t at)
{
    return at < MEMBERSHIP_FIRST_REGION ? "first" : "second";
}

bool membership_is_published(const struct world *world)
{
    return world->membership.latest.published == bit(world->count) - 1;
}

size_t membership_known(const struct world *world, size_t at, uint64_t *ids)
{
    if (world->options.repairs) {
        return list_ids(world->membership.joined[world->members[at].id], ids);
    }
    size_t count = 0;
    bool initial_member = at < world->membership.initial_members;
    for (size_t i = 0; i < world->count; i++) {
        if (initial_member ? i < world->membership.initial_members
                           : i == at || membership_has(world, i)) {
            ids[count++] = i + 1;
        }
    }
    return count;
}

/* ---- Operator commands ---- */

struct place {
    char name[8];
    char address[24];
    char url[32];
    char *urls[1];
    Strongroom__MemberInfo record;
};

static void place_init(const struct world *world, struct place *place, size_t at, bool taken,
                       bool voter)
{
    static char zone[] = "z";
    snprintf(place->name, sizeof(place->name), "n%u", (unsigned)at + 1);
    snprintf(place->address, sizeof(place->address), "10.0.0.%u:7000", (unsigned)at + 1);
    snprintf(place->url, sizeof(place->url), "https://10.0.0.%u:2379", (unsigned)at + 1);
    place->urls[0] = place->url;
    strongroom__member_info__init(&place->record);
    place->record.id = world->members[at].id;
    place->record.name = place->name;
    place->record.zone = zone;
    place->record.peer_address = place->address;
    place->record.voter = voter;
    if (world->options.regions != WORLD_ONE_REGION) {
        place->record.region = (char *)(uintptr_t)membership_region(at);
        place->record.voter = at < MEMBERSHIP_FIRST_REGION;
        place->record.standby = !place->record.voter;
    }
    if (taken) {
        place->record.n_client_urls = 1;
        place->record.client_urls = place->urls;
        place->record.feature_level = SR_FEATURE_LEVEL;
    }
}

uint64_t membership_propose(struct member *member, Strongroom__ClusterChange *change)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_CLUSTER;
    command.cluster = change;
    member->world->membership.requested++;
    member_propose_own(member, &command);
    return command.sequence;
}

static void propose_init(struct world *world, struct member *member)
{
    struct place places[WORLD_MEMBERS_MAX];
    Strongroom__MemberInfo *members[WORLD_MEMBERS_MAX];
    Strongroom__Membership init = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    for (size_t i = 0; i < world->membership.initial_members; i++) {
        place_init(world, &places[i], i, true, true);
        members[i] = &places[i].record;
    }
    init.members = members;
    init.n_members = world->membership.initial_members;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT;
    change.init = &init;
    membership_propose(member, &change);
}

static void propose_add(struct world *world, struct member *member, size_t at)
{
    struct place place;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    place_init(world, &place, at, false, !world_chance(world, 4));
    world_trace(world, "operator adds member %zu, voter %d", at + 1, place.record.voter);
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD;
    change.add = &place.record;
    membership_propose(member, &change);
}

static void propose_member_change(struct world *world, struct member *member, size_t at,
                                  bool promote)
{
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    world_trace(world, "operator %s member %zu", promote ? "promotes" : "removes", at + 1);
    change.change_case = promote ? STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE
                                 : STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE;
    if (promote) {
        change.promote = at + 1;
    } else {
        change.remove = at + 1;
    }
    /* These commands bypass the rules of node/api. Several unconditional removals that wait for a
     * leader together could remove every member that has data. */
    bool is_unconditional = (promote || !world->membership.has_raced) && world_chance(world, 2);
    world->membership.has_raced |= is_unconditional && !promote;
    change.expected_epoch = is_unconditional ? 0 : world->membership.latest.epoch;
    membership_propose(member, &change);
}

/* Proposes one change. It leaves at least three voters, as far as the operator can see. */
static void propose_change(struct world *world, struct member *member)
{
    const struct membership_view *record = &world->membership.latest;
    size_t at = world_random(world, world->count);
    if (record->epoch == 0) {
        propose_init(world, member);
    } else if ((record->removed & bit(at)) != 0) {
        return;
    } else if ((record->members & bit(at)) == 0) {
        propose_add(world, member, at);
    } else if ((record->voters & bit(at)) == 0) {
        propose_member_change(world, member, at, world_chance(world, 2));
    } else if (__builtin_popcountll(record->voters) > 3) {
        propose_member_change(world, member, at, false);
    }
}

void membership_publish(struct member *member, size_t at)
{
    struct place place;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    place_init(member->world, &place, at, true, false);
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH;
    change.publish = &place.record;
    membership_propose(member, &change);
}

/* Adds the standbys. Then requests a switchover to either region, which may repeat or reverse one
 * that is in progress. */
static void propose_region_change(struct world *world, struct member *member)
{
    struct membership *membership = &world->membership;
    if (membership->latest.epoch == 0) {
        propose_init(world, member);
    }
    for (size_t at = MEMBERSHIP_FIRST_REGION; at < world->count && membership->latest.epoch > 0;
         at++) {
        if ((membership->latest.members & bit(at)) == 0) {
            propose_add(world, member, at);
        }
        if ((membership->latest.published & bit(at)) == 0) {
            membership_publish(member, at);
        }
    }
    if (!membership_is_published(world)) {
        membership->at_ns = world->now_ns + 200 * WORLD_MS;
    } else if (!world_forks(world) || world->options.seed % 3 == 0) {
        Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
        change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER;
        change.switchover =
            (char *)(uintptr_t)membership_region(world_random(world, 2) * MEMBERSHIP_FIRST_REGION);
        world_trace(world, "operator switches over to region %s", change.switchover);
        membership->switchovers++;
        membership_propose(member, &change);
    }
}

static void propose_random_changes(struct world *world, struct member *member)
{
    if (world->options.regions != WORLD_ONE_REGION) {
        if (!world->failover.operators[0].is_running) {
            propose_region_change(world, member);
        }
        return;
    }
    uint64_t before = world->membership.requested;
    for (int i = 0; i < 4 && world->membership.requested == before; i++) {
        propose_change(world, member);
    }
}

/* ---- Membership and its propagation ---- */

static void add_to_view(struct membership_view *view, const Strongroom__Membership *from,
                        const Strongroom__MemberInfo *member)
{
    uint64_t own = membership_bit(member->id);
    view->members |= own;
    view->published |= member->feature_level > 0 ? own : 0;
    view->voters |= member->voter && member->token_hash.len == 0 ? own : 0;
    view->quarantined |=
        sr_cluster_has_alarm(from, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT) ? own : 0;
    view->repairable |= member->repair_key.len > 0 ? own : 0;
    view->under_repair |= sr_member_is_under_repair(member) ? own : 0;
    size_t failed = 0;
    for (size_t i = 0; i < member->n_repairs; i++) {
        failed = member->repairs[i]->is_verified ? 0 : failed + 1;
    }
    view->failed_repairs = failed > view->failed_repairs ? failed : view->failed_repairs;
}

static struct membership_view record_of(struct member *member)
{
    struct membership_view record = {0};
    SR_SHARED const Strongroom__Membership *from = sr_store_membership(member->store);
    record.lineage_term = sr_lineage_term(from->lineage);
    record.index = sr_store_applied_index(member->store);
    record.epoch = from->epoch;
    for (size_t i = 0; i < from->n_members; i++) {
        add_to_view(&record, from, from->members[i]);
    }
    for (size_t i = 0; i < from->n_removed; i++) {
        record.removed |= bit((size_t)from->removed[i] - 1);
    }
    return record;
}

static void receive_hint(const struct member *from, struct member *to)
{
    uint64_t ids[WORLD_MEMBERS_MAX];
    if (from->record.epoch <= to->record.epoch || from->record.epoch <= to->hint.epoch) {
        return;
    }
    to->hint = from->record;
    size_t count = list_ids(to->hint.members, ids);
    sr_core_set_learned(to->core, ids, count);
}

/* Sends the membership to all connected peers. A peer with a newer one replies with it. */
static void broadcast(struct member *member)
{
    struct world *world = member->world;
    for (size_t i = 0; i < world->count; i++) {
        if (i != member->at && world->members[i].alive && world->network.links[member->at][i].up) {
            receive_hint(member, &world->members[i]);
            receive_hint(&world->members[i], member);
        }
    }
}

void membership_applied(struct member *member)
{
    struct sr_core_member members[WORLD_MEMBERS_MAX];
    struct membership *membership = &member->world->membership;
    size_t count = 0;
    if (sr_store_membership_epoch(member->store) == member->record.epoch) {
        return;
    }
    /* A repaired member keeps the members of its reply while it replays older memberships. */
    if (member->id > WORLD_MEMBERS_MAX && !sr_store_has_applied_join(member->store)) {
        return;
    }
    member->record = record_of(member);
    member->hint = (struct membership_view){0};
    for (size_t i = 0; i < MEMBERSHIP_ID_MAX; i++) {
        if ((member->record.members & bit(i)) != 0) {
            members[count++] = (struct sr_core_member){
                .id = i + 1,
                .voter = (member->record.voters & bit(i)) != 0,
                .standby = member->world->options.regions && (member->record.voters & bit(i)) == 0};
        }
    }
    world_trace(member->world, "member %zu has membership %llu: %llx, voters %llx", member->at + 1,
                (unsigned long long)member->record.epoch,
                (unsigned long long)member->record.members,
                (unsigned long long)member->record.voters);
    if (member->record.lineage_term > membership->latest.lineage_term ||
        (member->record.lineage_term == membership->latest.lineage_term &&
         member->record.epoch > membership->latest.epoch)) {
        membership->latest = member->record;
    }
    sr_core_set_members(member->core, members, count);
    broadcast(member);
}

static bool is_configured(const struct member *member, size_t at)
{
    const struct raft *raft = sr_core_raft(member->core);
    bool found = raft->configuration_uncommitted_index != 0;
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        found = found || raft->configuration.servers[i].id == member->world->members[at].id;
    }
    return found;
}

bool membership_accepts(const struct member *member, size_t other)
{
    uint64_t members = member->record.members | member->hint.members;
    const struct world *world = member->world;
    uint64_t peer = membership_bit(world->members[other].id);
    if (!world->options.repairs) {
        return member->record.epoch == 0 || (members & peer) != 0 || is_configured(member, other);
    }
    if (member->record.epoch == 0) {
        return ((members | world->membership.joined[member->id]) & peer) != 0 ||
               is_configured(member, other);
    }
    return (members & peer) != 0 || is_configured(member, other);
}

bool membership_may_link(const struct world *world, size_t from, size_t to)
{
    const struct member *a = &world->members[from];
    const struct member *b = &world->members[to];
    if (disaster_separates(a, b)) {
        return false;
    }
    return !world->membership.changes || !a->alive || !b->alive ||
           (a->place.current_cluster_id == b->place.current_cluster_id &&
            membership_accepts(a, to) && membership_accepts(b, from));
}

void membership_met(struct world *world, size_t from, size_t to)
{
    if (world->membership.changes) {
        receive_hint(&world->members[from], &world->members[to]);
        receive_hint(&world->members[to], &world->members[from]);
    }
}

/* ---- Stopping and starting members ---- */

static bool is_rejected(const struct world *world, const struct member *member)
{
    for (size_t i = 0; i < world->count; i++) {
        const struct member *other = &world->members[i];
        const struct network_link *out = &world->network.links[member->at][i];
        const struct network_link *back = &world->network.links[i][member->at];
        if (i != member->at && other->alive && !other->paused &&
            other->place.current_cluster_id == member->place.current_cluster_id &&
            (other->record.removed & membership_bit(member->id)) != 0 &&
            !membership_accepts(other, member->at) && !is_configured(other, member->at) &&
            !out->cut && !back->cut) {
            return true;
        }
    }
    return false;
}

bool membership_must_end(const struct member *member)
{
    bool knows = (member->record.removed & membership_bit(member->id)) != 0;
    return (knows && !is_configured(member, member->at)) || is_rejected(member->world, member);
}

static void walk_members(struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        struct member *member = &world->members[i];
        if (member->alive && !member->paused && membership_must_end(member)) {
            world_trace(world, "member %zu was removed", i + 1);
            member_crash(member, false);
            member->start_at_ns = WORLD_NEVER;
        } else if (!member->alive && member->runs == 0 && member->start_at_ns == WORLD_NEVER &&
                   (world->membership.latest.members & bit(i)) != 0) {
            member->start_at_ns = world->now_ns + world_random(world, 1000 * WORLD_MS);
        }
    }
}

bool membership_is_stranded(const struct member *member)
{
    const struct world *world = member->world;
    size_t at = member->at;
    bool stranded =
        member->alive && world->membership.latest.epoch > 0 && membership_has(world, at);
    for (size_t i = 0; i < world->count; i++) {
        stranded =
            stranded && (i == at || !membership_has(world, i) || !membership_accepts(member, i));
    }
    return stranded;
}

/* The operator has to remove a node that is stranded or cannot follow a promotion (and would add it
 * again as a new member, with `strongroom node rebuild`). */
static void remove_stranded(struct world *world)
{
    struct membership *membership = &world->membership;
    size_t leader = world_leader(world);
    if (membership->at_ns > world->now_ns || leader == WORLD_MEMBERS_MAX) {
        return;
    }
    membership->at_ns = world->now_ns + 2000 * WORLD_MS;
    for (size_t i = 0; i < world->count; i++) {
        if (membership_is_stranded(&world->members[i]) ||
            (membership_has(world, i) && !world_has_member(world, i))) {
            propose_member_change(world, &world->members[leader], i, false);
            return;
        }
    }
}

/* Proposes the first membership until it exists. */
static void initialize(struct world *world)
{
    struct membership *membership = &world->membership;
    if (membership->latest.epoch > 0) {
        membership->at_ns = WORLD_NEVER;
    } else if (membership->at_ns <= world->now_ns) {
        size_t leader = world_leader(world);
        membership->at_ns = world->now_ns + 200 * WORLD_MS;
        if (leader != WORLD_MEMBERS_MAX && member_serves(&world->members[leader])) {
            propose_init(world, &world->members[leader]);
        }
    }
}

uint64_t membership_next(const struct world *world)
{
    const struct membership *membership = &world->membership;
    return membership->changes && !membership->leaving ? membership->at_ns : WORLD_NEVER;
}

void membership_step(struct world *world)
{
    struct membership *membership = &world->membership;
    if (!membership->changes) {
        return;
    }
    if (world->options.repairs) {
        initialize(world);
        return;
    }
    walk_members(world);
    if (membership->leaving) {
        remove_stranded(world);
    } else if (membership->at_ns <= world->now_ns) {
        struct member *member = &world->members[world_random(world, world->count)];
        membership->at_ns = world->now_ns + world_random(world, 2 * membership->every_ns);
        if (member->alive && !member->paused && !member->failed) {
            propose_random_changes(world, member);
        } else if (world_forks(world)) {
            membership->at_ns = world->now_ns + 50 * WORLD_MS;
        }
    }
}

bool membership_is_done(struct world *world)
{
    size_t leader = world_leader(world);
    const struct membership_view *record = &world->membership.latest;
    uint64_t members = 0;
    uint64_t voters = 0;
    if (record->epoch == 0 || leader == WORLD_MEMBERS_MAX) {
        return record->epoch == 0;
    }
    const struct raft *raft = sr_core_raft(world->members[leader].core);
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        const struct raft_server *server = &raft->configuration.servers[i];
        members |= bit((size_t)server->id - 1);
        voters |= server->role == RAFT_VOTER ? bit((size_t)server->id - 1) : 0;
    }
    return members == record->members && voters == record->voters;
}
