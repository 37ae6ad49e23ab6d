/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the peer links and the core's desired members from the applied membership or, before
 * there is one, from the members that this node was started with. The *membership* is the
 * replicated list of members with their addresses, and its *epoch* counts its changes. libraft's
 * *configuration* determines whose votes count, but has no addresses.
 *
 * A node needs a leader to apply a newer membership, and may need a newer membership to reach the
 * leader. Besides the current members, it therefore links to *leaving* ones, which only the
 * configuration may need, and to *learned* ones, which a peer has reported. All of this runs on the
 * consensus loop, or before it starts.
 *
 * A removed member stays linked until it has left libraft's committed configuration, because its
 * vote may be needed to commit that change. The membership keeps its address for nodes that start
 * in the meantime. Only then is the member informed, by rejecting its hello. A removed node
 * likewise does not stop before then.
 *
 * A membership sent by a peer is only a hint (decision 0027). It can add unknown members and update
 * the sender's own address, but cannot change other members that already have a name. This node
 * accepts that it was removed only if a majority of the other members report it.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "node/consensus/loop.h"
#include "node/peer/frame.h"
#include "proto/batch.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"

/* ---- the list of links; adding one requires a free slot ---- */

static void close_link(struct sr_consensus_link *link)
{
    sr_free(link->name);
    sr_free(link->address);
}

static struct sr_consensus_link *add_link(struct sr_consensus_membership *to, uint64_t id,
                                          const char *name, const char *address)
{
    sr_check(to->link_count < SR_PEERS_MAX);
    to->links[to->link_count++] = (struct sr_consensus_link){
        .id = id, .name = sr_strdup(name), .address = sr_strdup(address)};
    return &to->links[to->link_count - 1];
}

static bool has_link(const struct sr_consensus_membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->link_count; i++) {
        if (membership->links[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Updates the address of @member as reported by member @from. This takes effect only if @from is
 * @member itself, because one faulty member could otherwise cut the links between the others. The
 * exception is a member slot that no node is known to have claimed, which has an empty name. */
static void move_link(struct sr_consensus_membership *membership,
                      const Strongroom__MemberInfo *member, uint64_t from)
{
    for (size_t i = 0; i < membership->link_count; i++) {
        struct sr_consensus_link *link = &membership->links[i];
        if (link->id == member->id && (link->id == from || link->name[0] == 0)) {
            const char *name = link->name[0] == 0 ? member->name : link->name;
            /* The old strings are freed last, because name may point to one. */
            struct sr_consensus_link old = *link;
            link->name = sr_strdup(name);
            link->address = sr_strdup(member->peer_address);
            close_link(&old);
        }
    }
}

static struct sr_consensus_link *add_member_link(struct sr_consensus_membership *to,
                                                 const Strongroom__MemberInfo *member)
{
    struct sr_consensus_link *link = add_link(to, member->id, member->name, member->peer_address);
    /* This identifies the member's data directory. A node with another one is rejected, because it
     * has lost the member's votes and entries. */
    link->incarnation = member->incarnation;
    /* A standby is a learner in another region. No commit waits for it, so its messages are
     * batched. */
    link->is_standby = member->standby;
    return link;
}

/* Whether a current member has the address of @member, which then cannot be reached there. Its
 * successor by a repair counts only once it is verified. Until then, the machine may return with
 * the old disk, whose report the rollback check then needs. */
static bool is_address_reused(const Strongroom__Membership *membership,
                              const Strongroom__MemberInfo *member)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *current = membership->members[i];
        if (strcmp(current->peer_address, member->peer_address) == 0) {
            return !sr_member_is_under_repair(current) ||
                   sr_member_find_repair(current, member->id) == NULL;
        }
    }
    return false;
}

/* Adds the leaving members of @from, while slots are free. @is_learned: @from is a peer's
 * membership, not the applied one. */
static void add_leaving_links(struct sr_consensus_membership *to,
                              const Strongroom__Membership *from, bool is_learned)
{
    /* Start with the latest removal, whose vote is the most likely to be needed. */
    for (size_t i = from->n_leaving; i > 0 && to->link_count < SR_PEERS_MAX; i--) {
        const Strongroom__MemberInfo *member = from->leaving[i - 1];
        /* Apply has validated the members of the applied membership, but a peer's may be
         * malformed. */
        if (!has_link(to, member->id) && !is_address_reused(from, member) &&
            (!is_learned || sr_is_member(member, false))) {
            struct sr_consensus_link *link = add_member_link(to, member);
            link->is_learned = is_learned;
            link->is_leaving = !is_learned;
            to->leaving_count += !is_learned;
        }
    }
}

/* ---- the applied membership ---- */

static bool is_removed(const struct sr_consensus_membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->removed_count; i++) {
        if (membership->removed[i] == id) {
            return true;
        }
    }
    return false;
}

/* Whether the vote of @id may still be needed. */
static bool is_configured(struct sr_consensus *consensus, uint64_t id)
{
    const struct raft *raft = sr_core_raft(consensus->core);
    /* An uncommitted configuration can be reverted, and the previous one may include @id. */
    if (raft->configuration_uncommitted_index != 0) {
        return true;
    }
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        if (raft->configuration.servers[i].id == id) {
            return true;
        }
    }
    return false;
}

/* Whether @member may be a voter. A node that has claimed its member slot but not yet published
 * itself may lose its data and request its identity again, and would then have lost any vote that
 * it cast. It has the hash of its join token until it has published itself. */
static bool can_vote(const Strongroom__MemberInfo *member)
{
    return member->voter && member->token_hash.len == 0;
}

/* The core keeps its own list of peers, which must include a learned member for this node to follow
 * it as the leader. That gives the member no vote: only the configuration does. */
static void update_core_learned(struct sr_consensus *consensus)
{
    uint64_t learned[SR_PEERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < consensus->membership.link_count; i++) {
        if (consensus->membership.links[i].is_learned) {
            learned[count++] = consensus->membership.links[i].id;
        }
    }
    sr_core_set_learned(consensus->core, learned, count);
}

static void update_core(struct sr_consensus *consensus, const Strongroom__Membership *from)
{
    struct sr_core_member members[SR_MEMBERS_MAX];
    size_t count = 0;
    for (; count < from->n_members && count < SR_MEMBERS_MAX; count++) {
        members[count] = (struct sr_core_member){.id = from->members[count]->id,
                                                 .voter = can_vote(from->members[count]),
                                                 .standby = from->members[count]->standby};
    }
    sr_core_set_members(consensus->core, members, count);
    /* sr_core_set_members has cleared the learned members, some of which may still be needed. */
    update_core_learned(consensus);
}

/* Moves the removed members that are no longer needed to the front, and returns their number. Only
 * those are permanently rejected. A rejected member stops for good, which would cost the quorum if
 * its vote were still needed. */
static size_t sort_removed(struct sr_consensus *consensus)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    size_t rejected = 0;
    for (size_t i = 0; i < membership->removed_count; i++) {
        uint64_t id = membership->removed[i];
        if (!is_configured(consensus, id)) {
            membership->removed[i] = membership->removed[rejected];
            membership->removed[rejected++] = id;
        }
    }
    return rejected;
}

/* The operator's override wins. A stored address can be corrected only with a quorum, which wrong
 * addresses may prevent. */
static const char *address_of(const struct sr_consensus *consensus,
                              const struct sr_consensus_link *link)
{
    for (size_t i = 0; i < consensus->options.override_count; i++) {
        if (strcmp(consensus->options.overrides[i].name, link->name) == 0) {
            return consensus->options.overrides[i].address;
        }
    }
    return link->address;
}

static void update_peers(struct sr_consensus *consensus)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    struct sr_peer_member members[SR_PEERS_MAX];
    membership->rejected_count = sort_removed(consensus);
    for (size_t i = 0; i < membership->link_count; i++) {
        members[i] =
            (struct sr_peer_member){.id = membership->links[i].id,
                                    .name = membership->links[i].name,
                                    .address = address_of(consensus, &membership->links[i]),
                                    .incarnation = membership->links[i].incarnation,
                                    .is_batched = membership->links[i].is_standby};
    }
    sr_peers_set_members(consensus->peers, members, membership->link_count,
                         (struct sr_peer_removed){membership->removed, membership->rejected_count});
}

/* Links to the members of @from, and keeps older links that may still be needed. The current
 * members come first, so that leaving and learned ones cannot take their slots. Their links are
 * rebuilt, which discards what peers have reported about them. */
static void relink(struct sr_consensus *consensus, const Strongroom__Membership *from)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    struct sr_consensus_membership old = *membership;
    *membership =
        (struct sr_consensus_membership){.epoch = from->epoch, .learned_epoch = old.learned_epoch};
    for (size_t i = 0; i < from->n_members && membership->link_count < SR_PEERS_MAX; i++) {
        (void)add_member_link(membership, from->members[i]);
    }
    add_leaving_links(membership, from, false);
    for (size_t i = 0; i < old.link_count; i++) {
        struct sr_consensus_link *link = &old.links[i];
        /* A node that is catching up applies old memberships first. It must keep a learned link,
         * which may lead to the leader, until it has reached the epoch of the hint. */
        bool is_stale = link->is_learned && old.learned_epoch <= from->epoch;
        if (!is_stale && !has_link(membership, link->id) && membership->link_count < SR_PEERS_MAX) {
            /* The entire link moves, so that a removed standby keeps its restrictions. */
            link->is_leaving = !link->is_learned;
            membership->leaving_count += link->is_leaving;
            membership->links[membership->link_count++] = *link;
        } else {
            close_link(link);
        }
    }
    sr_free(old.removed);
    membership->removed_count = from->n_removed;
    membership->removed = sr_calloc(from->n_removed, sizeof(uint64_t));
    if (from->n_removed > 0) {
        memcpy(membership->removed, from->removed, from->n_removed * sizeof(uint64_t));
    }
    membership->is_self_removed = is_removed(membership, consensus->options.self);
    update_core(consensus, from);
    update_peers(consensus);
    /* Each hello announces a restore, so that nodes of the superseded cluster learn of it. */
    sr_peers_set_restored(consensus->peers, from->restored);
}

/* Drops the leaving links whose votes are no longer needed. Learned ones stay, because the
 * configuration of a lagging node may not include them yet. */
static void release_links(struct sr_consensus *consensus)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    size_t kept = 0;
    for (size_t i = 0; i < membership->link_count; i++) {
        struct sr_consensus_link *link = &membership->links[i];
        if (link->is_leaving && !is_configured(consensus, link->id)) {
            close_link(link);
            membership->leaving_count--;
        } else {
            membership->links[kept++] = *link;
        }
    }
    /* A removed member may have no link, as when its address was reused. It must be rejected too
     * once it has left the configuration. */
    if (kept != membership->link_count || sort_removed(consensus) != membership->rejected_count) {
        membership->link_count = kept;
        update_peers(consensus);
    }
}

/* Links to @member, found in the local log, for as long as it is in libraft's configuration. */
static void learn_member(struct sr_consensus *consensus, const Strongroom__MemberInfo *member)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    if (!has_link(membership, member->id) && membership->link_count < SR_PEERS_MAX) {
        /* The entry may never be committed. As a leaving link, this one is dropped once the
         * configuration does not need it. */
        add_member_link(membership, member)->is_leaving = true;
        membership->leaving_count++;
    } else {
        move_link(membership, member, 0); /* its slot was created without a name */
    }
}

/* These changes introduce a member, or give it its name and address. The command may yet be
 * rejected, so removals are not anticipated. */
static void learn_from_change(struct sr_consensus *consensus,
                              const Strongroom__ClusterChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT:
        for (size_t i = 0; i < change->init->n_members; i++) {
            learn_member(consensus, change->init->members[i]);
        }
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_ADD:
        learn_member(consensus, change->add);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLAIM:
        learn_member(consensus, change->claim);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH: /* it precedes the first vote after a repair
                                                        too */
        learn_member(consensus, change->publish);
        break;
    default:
        break;
    }
}

/* An unreadable batch is ignored here, and reported when it is applied. */
static void read_batch(struct sr_consensus *consensus, struct sr_bytes data)
{
    struct sr_batch_reader batch;
    struct sr_bytes packed;
    if (sr_batch_open(&batch, data.data, data.size, NULL) != SR_OK) {
        return;
    }
    while (sr_batch_next(&batch, &packed)) {
        SR_AUTO(sr_arena_close) struct sr_arena arena;
        sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
        const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
        if (command != NULL && command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER) {
            learn_from_change(consensus, command->cluster);
        }
    }
}

/* Reads member addresses from unapplied log entries at startup. The log has libraft's
 * configuration, but the applied state may lack the addresses of its members. Those entries are
 * applied only once there is a leader, and electing one may require those members' votes. */
static void learn_from_log(struct sr_consensus *consensus)
{
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    struct sr_err err = {0};
    uint64_t index = sr_store_applied_index(consensus->options.store) + 1;
    for (; index <= consensus->options.log_state.last_index; index++) {
        struct sr_raftlog_entry entry;
        if (sr_raftlog_read(consensus->options.log, index, &scratch, &entry, &err) != SR_OK) {
            /* This is not fatal, because a peer's hint can still provide the addresses. */
            sr_log(SR_LOG_WARN, "consensus", "failed to read member addresses from the Raft log",
                   "reason=\"%s\"", err.text);
            break;
        }
        if (entry.type == SR_ENTRY_COMMAND) {
            read_batch(consensus, entry.data);
        }
    }
}

void sr_consensus_membership_complete(struct sr_consensus *consensus)
{
    const struct raft_configuration *conf = &sr_core_raft(consensus->core)->configuration;
    bool is_missing = false;
    for (unsigned i = 0; i < conf->n; i++) {
        is_missing = is_missing || !has_link(&consensus->membership, conf->servers[i].id);
    }
    /* The scan unpacks every unapplied command, so it runs only if it is needed. */
    if (is_missing) {
        learn_from_log(consensus);
        update_peers(consensus);
    }
}

static void stop_if_removed(struct sr_consensus *consensus)
{
    struct sr_err err;
    if (consensus->membership.is_self_removed &&
        !is_configured(consensus, consensus->options.self)) {
        sr_err_set(&err, SR_REMOVED, "this member was removed from the cluster");
        sr_consensus_fail(consensus, &err);
    }
}

void sr_consensus_membership_init(struct sr_consensus *consensus,
                                  const struct sr_consensus_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct sr_consensus_link *link = add_link(&consensus->membership, members[i].id,
                                                  members[i].name, members[i].peer_address);
        link->is_standby = members[i].standby;
    }
}

void sr_consensus_membership_close(struct sr_consensus *consensus)
{
    for (size_t i = 0; i < consensus->membership.link_count; i++) {
        close_link(&consensus->membership.links[i]);
    }
    sr_free(consensus->membership.removed);
}

void sr_consensus_membership_send(struct sr_consensus *consensus, uint64_t member)
{
    /* At epoch 0, no membership has been applied. The links are gone during a shutdown. */
    if (consensus->membership.epoch == 0 || consensus->peers == NULL) {
        return;
    }
    SR_SHARED const Strongroom__Membership *membership =
        sr_store_membership(consensus->options.store);
    Strongroom__Members message = STRONGROOM__MEMBERS__INIT;
    message.membership = sr_unconst(membership);
    Strongroom__Envelope envelope = SR_ENVELOPE(MEMBERS, members, &message);
    sr_peers_send(consensus->peers, member, &envelope, NULL, 0);
}

/* Sends the membership to all linked peers. A lagging one cannot get it from the log if it does not
 * know the leader. */
static void broadcast(struct sr_consensus *consensus)
{
    for (size_t i = 0; i < consensus->membership.link_count; i++) {
        uint64_t id = consensus->membership.links[i].id;
        if (id != consensus->options.self && sr_peers_is_up(consensus->peers, id)) {
            sr_consensus_membership_send(consensus, id);
        }
    }
}

/* Links to a member that appears only in a peer's newer membership. This node may lack the latest
 * entries, and the leader may be a member that it does not know yet. Returns whether a link was
 * added. */
static bool apply_hint(struct sr_consensus_membership *membership, uint64_t from,
                       const Strongroom__MemberInfo *member)
{
    /* IDs are never reused, so no hint can bring a removed member back. */
    if (!sr_is_member(member, false) || is_removed(membership, member->id)) {
        return false;
    }
    if (has_link(membership, member->id)) {
        move_link(membership, member, from);
        return false;
    }
    if (membership->link_count == SR_PEERS_MAX) {
        return false;
    }
    add_link(membership, member->id, member->name, member->peer_address)->is_learned = true;
    return true;
}

void sr_consensus_membership_received(struct sr_consensus *consensus, uint64_t member,
                                      const Strongroom__Membership *from)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    bool has_new_members = false;
    if (from != NULL && from->epoch < membership->epoch) {
        sr_consensus_membership_send(consensus,
                                     member); /* its stale membership may lack the leader */
    }
    /* A membership that is not newer could bring back outdated addresses. No valid one is too
     * large. */
    if (from == NULL || from->n_members > SR_MEMBERS_MAX || consensus->peers == NULL ||
        from->epoch <= membership->epoch) {
        return;
    }
    for (size_t i = 0; i < from->n_members; i++) {
        has_new_members = apply_hint(membership, member, from->members[i]) || has_new_members;
    }
    /* A member that the peer lists as leaving may still vote, or even lead. */
    add_leaving_links(membership, from, true);
    if (has_new_members) {
        membership->learned_epoch =
            from->epoch > membership->learned_epoch ? from->epoch : membership->learned_epoch;
        sr_log(SR_LOG_INFO, "consensus", "discovered new members from a peer's newer membership",
               "from=%016" PRIx64 " epoch=%" PRIu64 " own_epoch=%" PRIu64, member, from->epoch,
               membership->epoch);
    }
    update_core_learned(consensus);
    update_peers(consensus);
}

/* Stops this node once its peers report its removal. A member that was removed while it was down
 * never receives that entry, and can learn of it only in this way. It takes a majority of the other
 * members, because a single one may be faulty. One standby (a learner in a less trusted region) is
 * never enough. */
void sr_consensus_membership_denied(struct sr_consensus *consensus, uint64_t member,
                                    bool reports_removed)
{
    struct sr_consensus_membership *membership = &consensus->membership;
    unsigned others = 0;
    unsigned deny = 0;
    bool is_new = false;
    bool has_primary = false;
    for (size_t i = 0; i < membership->link_count; i++) {
        struct sr_consensus_link *link = &membership->links[i];
        if (link->id == member) {
            is_new = reports_removed && !link->reports_removed;
            link->reports_removed = reports_removed;
        }
        /* Only the current members count, because a faulty peer could invent a majority of learned
         * members. */
        if (link->id != consensus->options.self && !link->is_learned && !link->is_leaving) {
            others++;
            deny += link->reports_removed;
            has_primary = has_primary || (link->reports_removed && !link->is_standby);
        }
    }
    if (deny > others / 2 && (has_primary || deny > 1)) {
        struct sr_err err;
        sr_err_set(
            &err, SR_REMOVED,
            "this member was removed from the cluster, as reported by %u of the %u other members",
            deny, others);
        sr_consensus_fail(consensus, &err);
    } else if (is_new) {
        sr_log(SR_LOG_WARN, "consensus", "a peer reports that this member was removed",
               "member=%016" PRIx64
               " reports=%u others=%u hint=\"if the member was removed, stop this node\"",
               member, deny, others);
    }
}

void sr_consensus_membership_sync(struct sr_consensus *consensus)
{
    /* A node that has joined keeps the members of the cluster's reply while it replays earlier
     * memberships. All members of those may be gone, and none could then lead it to the leader. */
    if (consensus->options.joins && consensus->membership.epoch == 0 &&
        !sr_store_has_applied_join(consensus->options.store)) {
        return;
    }
    if (sr_store_membership_epoch(consensus->options.store) != consensus->membership.epoch) {
        SR_SHARED const Strongroom__Membership *membership =
            sr_store_membership(consensus->options.store);
        relink(consensus, membership);
        broadcast(consensus);
    }
    /* The configuration follows the membership later, without a new epoch, so poll for that. */
    if (consensus->membership.leaving_count > 0 ||
        consensus->membership.rejected_count < consensus->membership.removed_count) {
        size_t before = consensus->membership.link_count;
        release_links(consensus);
        if (consensus->membership.link_count < before) {
            /* This node may be lagging, and still need a link that it has just dropped. Peers with
             * a newer membership reply with it, which restores that link as a learned one. */
            broadcast(consensus);
        }
    }
    stop_if_removed(consensus);
}
