/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the core's set of peers. There are four lists of members:
 *
 *   desired        the applied membership or, before there is one, the members in the options
 *   configuration  libraft's, from the log; it alone determines whose votes count. There may be
 *                  two: the latest, and the committed one, to which the log can still revert
 *   learned        members of a newer membership that a peer sent
 *   peers          the union of these lists, without this node; messages are exchanged with them
 *
 * Peers are added and removed only between iterations, never while libraft runs. Tasks and batches
 * refer to a peer by ID, so the lookup fails if the peer has been removed.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/consensus/core/internal.h"

struct sr_core_peer *sr_core_peer(struct sr_core *core, uint64_t member)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].id == member) {
            return &core->peers[i];
        }
    }
    return NULL;
}

/* The network address is unsuitable: it can change, and members may spell it differently. */
void sr_core_address(uint64_t member, char ret_address[24])
{
    snprintf(ret_address, 24, "m%" PRIu64, member);
}

/* ---- the configuration ---- */

const struct raft_server *sr_core_server(const struct sr_core *core, uint64_t member)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == member) {
            return &conf->servers[i];
        }
    }
    return NULL;
}

enum sr_role sr_core_role(const struct sr_core *core, uint64_t member)
{
    const struct raft_server *server = sr_core_server(core, member);
    return server == NULL               ? SR_ROLE_NONE
           : server->role == RAFT_VOTER ? SR_ROLE_VOTER
                                        : SR_ROLE_LEARNER;
}

bool sr_core_is_voter(const struct sr_core *core, uint64_t member)
{
    const struct raft_server *server = sr_core_server(core, member);
    return server != NULL && server->role == RAFT_VOTER;
}

unsigned sr_core_voters(const struct raft_configuration *conf)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        voters += conf->servers[i].role == RAFT_VOTER;
    }
    return voters;
}

/* ---- desired members ---- */

const struct sr_core_member *sr_core_desired(const struct sr_core *core, uint64_t member)
{
    const struct sr_core_members *members = &core->members;
    for (size_t i = 0; i < members->desired_count; i++) {
        if (members->desired[i].id == member) {
            return &members->desired[i];
        }
    }
    return NULL;
}

/* ---- peers ---- */

static void make_peer(struct sr_core *core, uint64_t member)
{
    if (member == core->options.self || sr_core_peer(core, member) != NULL) {
        return;
    }
    sr_check(core->peer_count < SR_CORE_PEERS_MAX);
    struct sr_core_peer *peer = &core->peers[core->peer_count++];
    *peer = (struct sr_core_peer){.id = member};
    peer->up = core->env.is_up(core->env.arg, member);
    sr_core_address(member, peer->address);
}

static void remove_peer(struct sr_core *core, struct sr_core_peer *peer)
{
    uint64_t member = peer->id;
    sr_core_catch_up_stop(peer);
    sr_core_lease_queries_close(&peer->leases_in_flight);
    sr_core_lease_queries_close(&peer->leases_waiting);
    *peer = core->peers[--core->peer_count];
    sr_core_unknown_outcome_link_lost(core, member);
    sr_core_reads_link_lost(core, member);
}

static bool is_in(const struct raft_configuration *conf, uint64_t member)
{
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == member) {
            return true;
        }
    }
    return false;
}

/* Includes the committed configuration: a newer one can be reverted, so its members may still
 * lead. */
static bool is_needed(const struct sr_core *core, uint64_t member)
{
    bool learned = false;
    for (size_t i = 0; i < core->members.learned_count; i++) {
        learned = learned || core->members.learned[i] == member;
    }
    return learned || sr_core_desired(core, member) != NULL ||
           is_in(&core->raft.configuration, member) ||
           is_in(&core->raft.configuration_committed, member);
}

static void make_peers(struct sr_core *core, const struct raft_configuration *conf)
{
    for (unsigned i = 0; i < conf->n; i++) {
        make_peer(core, conf->servers[i].id);
    }
}

void sr_core_members_update(struct sr_core *core)
{
    size_t i = 0;
    while (i < core->peer_count) {
        if (is_needed(core, core->peers[i].id)) {
            i++;
        } else {
            remove_peer(core, &core->peers[i]);
        }
    }
    for (i = 0; i < core->members.desired_count; i++) {
        make_peer(core, core->members.desired[i].id);
    }
    for (i = 0; i < core->members.learned_count; i++) {
        make_peer(core, core->members.learned[i]);
    }
    make_peers(core, &core->raft.configuration);
    make_peers(core, &core->raft.configuration_committed);
}

void sr_core_members_init(struct sr_core *core, const struct sr_core_options *options)
{
    sr_check(options->member_count <= SR_MEMBERS_MAX);
    core->members.desired_count = options->member_count;
    for (size_t i = 0; i < options->member_count; i++) {
        core->members.desired[i] = (struct sr_core_member){
            .id = options->members[i], .voter = options->standbys == NULL || !options->standbys[i]};
    }
}

void sr_core_set_members(struct sr_core *core, const struct sr_core_member *members, size_t count)
{
    sr_check(count <= SR_MEMBERS_MAX);
    memcpy(core->members.desired, members, count * sizeof(*members));
    core->members.desired_count = count;
    core->members.learned_count = 0;
    core->members.has_membership = true;
    core->members.membership_pending = true;
    core->retiring = false;
    core->members.retry_ms = 0;
    sr_core_members_update(core);
}

void sr_core_set_learned(struct sr_core *core, const uint64_t *members, size_t count)
{
    sr_check(count <= SR_PEERS_MAX);
    memcpy(core->members.learned, members, count * sizeof(*members));
    core->members.learned_count = count;
    sr_core_members_update(core);
}

/* Every change of libraft's configuration changes one of its two indexes. */
void sr_core_members_step(struct sr_core *core)
{
    struct sr_core_members *members = &core->members;
    const struct raft *raft = &core->raft;
    if (members->seen_committed != raft->configuration_committed_index ||
        members->seen_uncommitted != raft->configuration_uncommitted_index ||
        members->seen_count != raft->configuration.n) {
        members->seen_committed = raft->configuration_committed_index;
        members->seen_uncommitted = raft->configuration_uncommitted_index;
        members->seen_count = raft->configuration.n;
        sr_core_members_update(core);
    }
    for (size_t i = 0; i < core->peer_count; i++) {
        struct sr_core_peer *peer = &core->peers[i];
        if (peer->went_down) {
            peer->went_down = false;
            peer->sent_last = 0;
            peer->hinted = false; /* it may reconnect with a different log */
            peer->has_conflict = false;
            peer->reported_term = 0;
            peer->rollback.voter_count = 0;
            sr_core_catch_up_stop(peer);
            sr_core_unknown_outcome_link_lost(core, peer->id);
            sr_core_reads_link_lost(core, peer->id);
        }
    }
}

/* Only records the event, because a link can fail while libraft is sending. */
void sr_core_link(struct sr_core *core, uint64_t member, bool up)
{
    struct sr_core_peer *peer = sr_core_peer(core, member);
    if (peer != NULL) {
        peer->went_down = peer->went_down || (peer->up && !up);
        peer->up = up;
        peer->rollback.report_ms = 0;
    }
}
