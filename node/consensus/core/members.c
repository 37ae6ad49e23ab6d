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
 * Peers are added and removed only outside libraft, because a removal moves peers to which its
 * callers hold pointers. Tasks and batches refer to a peer by ID, so the lookup fails if the peer
 * has been removed.
 *
 * The *membership* is the replicated list of members, which the leader makes the configuration
 * follow. The core drops messages from any member that is not a peer. Each list can be the only one
 * to name the current leader, so with less than their union, a lagging node could ignore its leader
 * and never catch up.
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

/* libraft needs a unique address for each server, and stores it in the log, where it must be the
 * same on all members. The network address is unsuitable: it can change, and members may spell it
 * differently. The 24 bytes fit the prefix, 20 digits, and the terminator. */
void sr_core_address(uint64_t member, char ret_address[24])
{
    snprintf(ret_address, 24, "m%" PRIu64, member);
}

/* ---- the configuration ---- */

/* Searches the latest configuration, because a configuration takes effect when it is appended, not
 * when it is committed (Raft thesis, section 4.1). */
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

/* libraft has two roles without a vote. A "spare" is only the first step of adding a member, so
 * both are reported as learners. */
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
    /* The array has space for the desired members, both configurations, and the learned members,
     * even if they have no member in common. */
    sr_check(core->peer_count < SR_CORE_PEERS_MAX);
    struct sr_core_peer *peer = &core->peers[core->peer_count++];
    *peer = (struct sr_core_peer){.id = member};
    /* The link may have come up before the peer existed, and that event is not repeated. */
    peer->up = core->env.is_up(core->env.arg, member);
    sr_core_address(member, peer->address);
}

static void remove_peer(struct sr_core *core, struct sr_core_peer *peer)
{
    uint64_t member = peer->id;
    sr_core_catch_up_stop(peer);
    sr_core_lease_queries_close(&peer->leases_in_flight);
    sr_core_lease_queries_close(&peer->leases_waiting);
    /* The last peer fills the gap, which invalidates pointers to both. */
    *peer = core->peers[--core->peer_count];
    /* Replies from this member are dropped from now on, so nothing may keep waiting for one. */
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
    /* Remove first, because the array has space only for the current lists. A removal moves another
     * peer to position i, which must be examined too. */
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

/* Provides desired members until a membership is applied. A node with an empty log would otherwise
 * have no peers. A standby is a learner in another region, and gets no vote, so that commits do not
 * wait for that region. */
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
    /* Learned members only bridge the time until a newer membership is applied. The caller sets
     * those again that are still needed. */
    core->members.learned_count = 0;
    /* The leader changes the configuration only from now on. The members in the options may be
     * outdated. */
    core->members.has_membership = true;
    /* sr_core_applied supplies the index at which this membership becomes durable. The leader waits
     * for that before a change that leaves one or two voters, because it could not identify the
     * other voter after a crash. */
    core->members.membership_pending = true;
    /* The decisions to give up leadership, or to wait, were based on the previous membership. */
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

/* libraft has no callback for a new configuration, so each iteration of the loop looks for a change
 * of its two indexes or its size. The lists are compared only then. */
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
            /* Entries in flight may be lost, so they must not be suppressed as duplicates. */
            peer->sent_last = 0;
            peer->hinted = false; /* it may reconnect with a different log */
            /* A member that contradicted this log may return rebuilt, so it is no longer ignored.
             * Its earlier reports no longer count either. */
            peer->has_conflict = false;
            peer->reported_term = 0;
            peer->rollback.voter_count = 0;
            /* Replies may be lost too. A catch-up from the disk restarts at the position that the
             * peer reports next, the outcome of forwarded writes is looked up in the log, and reads
             * are sent again. */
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
        /* The flag stays set if the link returns before the next step, because frames may still be
         * lost. */
        peer->went_down = peer->went_down || (peer->up && !up);
        peer->up = up;
        /* Send the report of the rollback check at once. A peer that has restarted cannot vote
         * without it. */
        peer->rollback.report_ms = 0;
    }
}
