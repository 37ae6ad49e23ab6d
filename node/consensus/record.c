/* SPDX-License-Identifier: Apache-2.0
 *
 * The applied cluster record decides who is linked, and whom the core wants as members. Before
 * there is a record, those are the members that this node was started with.
 *
 * A removed member stays linked until libraft's committed configuration is without it: its vote may
 * be needed to commit that very change. The record keeps its address for nodes that start in
 * between. Only then is the member told, by refusing its hello. If this node is the removed one, it
 * does not stop earlier either.
 *
 * What another member says of the members is hearsay (decision 0040). It may bring us members that
 * we do not know, and its own address. What it says of members that we know does not count. We
 * believe that we were removed when most of the others say so.
 */
#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/loop.h"
#include "proto/member.h"
#include "storage/state/cluster.h"

static bool is_removed(const struct sr_consensus_record *record, uint64_t id)
{
    for (size_t i = 0; i < record->removed_count; i++) {
        if (record->removed[i] == id) {
            return true;
        }
    }
    return false;
}

/* Whether @id may still be asked for its vote. */
static bool is_configured(struct sr_consensus *consensus, uint64_t id)
{
    const struct raft *raft = sr_core_raft(consensus->core);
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

/* Whether a member may have a vote. A node that has taken its place, but has not published yet, may
 * still lose everything and ask for its identity again. It must not have a vote that it could
 * forget. */
static bool may_vote(const Strongroom__MemberInfo *member)
{
    return member->voter && member->token_hash.len == 0;
}

static void update_core_learned(struct sr_consensus *consensus)
{
    uint64_t learned[SR_PEERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < consensus->record.link_count; i++) {
        if (consensus->record.links[i].is_learned) {
            learned[count++] = consensus->record.links[i].id;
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
                                                 .voter = may_vote(from->members[count])};
    }
    sr_core_set_members(consensus->core, members, count);
    update_core_learned(consensus);
}

/* Put those who are needed no more first. Only they are refused for good. Returns how many. */
static size_t sort_removed(struct sr_consensus *consensus)
{
    struct sr_consensus_record *record = &consensus->record;
    size_t gone = 0;
    for (size_t i = 0; i < record->removed_count; i++) {
        uint64_t id = record->removed[i];
        if (!is_configured(consensus, id)) {
            record->removed[i] = record->removed[gone];
            record->removed[gone++] = id;
        }
    }
    return gone;
}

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
    struct sr_consensus_record *record = &consensus->record;
    struct sr_peer_member members[SR_PEERS_MAX];
    record->gone_count = sort_removed(consensus);
    for (size_t i = 0; i < record->link_count; i++) {
        members[i] = (struct sr_peer_member){.id = record->links[i].id,
                                             .name = record->links[i].name,
                                             .address = address_of(consensus, &record->links[i]),
                                             .incarnation = record->links[i].incarnation};
    }
    sr_peers_set_members(consensus->peers, members, record->link_count,
                         (struct sr_peer_removed){record->removed, record->gone_count});
}

/* Link to the members of the record, and keep older links that are still needed. */
static void relink(struct sr_consensus *consensus, const Strongroom__Membership *from)
{
    struct sr_consensus_record *record = &consensus->record;
    struct sr_consensus_record old = *record;
    *record =
        (struct sr_consensus_record){.epoch = from->epoch, .learned_epoch = old.learned_epoch};
    for (size_t i = 0; i < from->n_members && record->link_count < SR_PEERS_MAX; i++) {
        (void)sr_consensus_links_add_member(record, from->members[i]);
    }
    sr_consensus_links_add_leaving(record, from, false);
    for (size_t i = 0; i < old.link_count; i++) {
        const struct sr_consensus_link *link = &old.links[i];
        bool is_stale = link->is_learned && old.learned_epoch <= from->epoch;
        if (!is_stale && !sr_consensus_links_has(record, link->id) &&
            record->link_count < SR_PEERS_MAX) {
            sr_consensus_links_add(record, link->id, link->name, link->address);
            record->links[record->link_count - 1].incarnation = link->incarnation;
            record->links[record->link_count - 1].is_learned = link->is_learned;
            record->links[record->link_count - 1].is_leaving = !link->is_learned;
            record->leaving_count += !link->is_learned;
        }
        sr_consensus_link_forget(&old.links[i]);
    }
    sr_free(old.removed);
    record->removed_count = from->n_removed;
    record->removed = sr_calloc(from->n_removed, sizeof(uint64_t));
    if (from->n_removed > 0) {
        memcpy(record->removed, from->removed, from->n_removed * sizeof(uint64_t));
    }
    record->is_self_removed = is_removed(record, consensus->options.self);
    update_core(consensus, from);
    update_peers(consensus);
}

/* Drop links that are not needed any more. */
static void release_links(struct sr_consensus *consensus)
{
    struct sr_consensus_record *record = &consensus->record;
    size_t kept = 0;
    for (size_t i = 0; i < record->link_count; i++) {
        struct sr_consensus_link *link = &record->links[i];
        if (link->is_leaving && !is_configured(consensus, link->id)) {
            sr_consensus_link_forget(link);
            record->leaving_count--;
        } else {
            record->links[kept++] = *link;
        }
    }
    if (kept != record->link_count || sort_removed(consensus) != record->gone_count) {
        record->link_count = kept;
        update_peers(consensus);
    }
}

void sr_consensus_record_learn(struct sr_consensus *consensus,
                               const Strongroom__MemberInfo *member)
{
    struct sr_consensus_record *record = &consensus->record;
    if (!sr_consensus_links_has(record, member->id) && record->link_count < SR_PEERS_MAX) {
        sr_consensus_links_add_member(record, member)->is_leaving = true;
        record->leaving_count++;
    } else {
        sr_consensus_links_move(record, member, 0); /* it had no name when its place was made */
    }
}

void sr_consensus_record_complete(struct sr_consensus *consensus)
{
    const struct raft_configuration *conf = &sr_core_raft(consensus->core)->configuration;
    bool lacks = false;
    for (unsigned i = 0; i < conf->n; i++) {
        lacks = lacks || !sr_consensus_links_has(&consensus->record, conf->servers[i].id);
    }
    if (lacks) {
        sr_consensus_unapplied_read(consensus);
        update_peers(consensus);
    }
}

static void end_if_removed(struct sr_consensus *consensus)
{
    struct sr_err err;
    if (consensus->record.is_self_removed && !is_configured(consensus, consensus->options.self)) {
        sr_err_set(&err, SR_REMOVED, "this member was removed from the cluster");
        sr_consensus_fail(consensus, &err);
    }
}

void sr_consensus_record_init(struct sr_consensus *consensus,
                              const struct sr_consensus_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        sr_consensus_links_add(&consensus->record, members[i].id, members[i].name,
                               members[i].peer_address);
    }
}

void sr_consensus_record_close(struct sr_consensus *consensus)
{
    for (size_t i = 0; i < consensus->record.link_count; i++) {
        sr_consensus_link_forget(&consensus->record.links[i]);
    }
    sr_free(consensus->record.removed);
}

void sr_consensus_membership_send(struct sr_consensus *consensus, uint64_t member)
{
    Strongroom__Membership *record = NULL;
    struct sr_err err;
    if (consensus->record.epoch == 0 || consensus->peers == NULL ||
        sr_store_membership(consensus->options.store, &record, &err) != SR_OK) {
        return;
    }
    Strongroom__Members message = STRONGROOM__MEMBERS__INIT;
    message.membership = record;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_MEMBERS;
    envelope.members = &message;
    sr_peers_send(consensus->peers, member, &envelope, NULL, 0);
    strongroom__membership__free_unpacked(record, NULL);
}

static void broadcast(struct sr_consensus *consensus)
{
    for (size_t i = 0; i < consensus->record.link_count; i++) {
        uint64_t id = consensus->record.links[i].id;
        if (id != consensus->options.self && sr_peers_is_up(consensus->peers, id)) {
            sr_consensus_membership_send(consensus, id);
        }
    }
}

/* Link to a member that is only in a newer record than ours. We may lack the latest entries, and
 * the leader may be a member that we do not know yet. */
static bool apply_hint(struct sr_consensus_record *record, uint64_t from,
                    const Strongroom__MemberInfo *member)
{
    if (!sr_is_member(member, false) || is_removed(record, member->id)) {
        return false;
    }
    if (sr_consensus_links_has(record, member->id)) {
        sr_consensus_links_move(record, member, from);
        return false;
    }
    if (record->link_count == SR_PEERS_MAX) {
        return false;
    }
    sr_consensus_links_add(record, member->id, member->name, member->peer_address);
    record->links[record->link_count - 1].is_learned = true;
    return true;
}

void sr_consensus_membership_received(struct sr_consensus *consensus, uint64_t member,
                               const Strongroom__Membership *from)
{
    struct sr_consensus_record *record = &consensus->record;
    bool has_new_members = false;
    if (from != NULL && from->epoch < record->epoch) {
        sr_consensus_membership_send(consensus, member); /* its old record may lack the leader */
    }
    if (from == NULL || from->n_members > SR_MEMBERS_MAX || consensus->peers == NULL ||
        from->epoch <= record->epoch) {
        return;
    }
    for (size_t i = 0; i < from->n_members; i++) {
        has_new_members = apply_hint(record, member, from->members[i]) || has_new_members;
    }
    sr_consensus_links_add_leaving(record, from, true);
    if (has_new_members) {
        record->learned_epoch =
            from->epoch > record->learned_epoch ? from->epoch : record->learned_epoch;
        sr_log(SR_LOG_INFO, "consensus", "hears of newer members",
               "from=%016" PRIx64 " epoch=%" PRIu64 " own_epoch=%" PRIu64, member, from->epoch,
               record->epoch);
    }
    update_core_learned(consensus);
    update_peers(consensus);
}

/* Believe a majority of the others only: a single member may lie. */
void sr_consensus_record_denied(struct sr_consensus *consensus, uint64_t member, bool denies_us)
{
    struct sr_consensus_record *record = &consensus->record;
    unsigned others = 0;
    unsigned deny = 0;
    bool is_new = false;
    for (size_t i = 0; i < record->link_count; i++) {
        struct sr_consensus_link *link = &record->links[i];
        if (link->id == member) {
            is_new = denies_us && !link->denies_us;
            link->denies_us = denies_us;
        }
        if (link->id != consensus->options.self && !link->is_learned && !link->is_leaving) {
            others++;
            deny += link->denies_us;
        }
    }
    if (deny > others / 2) {
        struct sr_err err;
        sr_err_set(&err, SR_REMOVED,
                   "this member was removed from the cluster, say %u of the %u others", deny,
                   others);
        sr_consensus_fail(consensus, &err);
    } else if (is_new) {
        sr_log(SR_LOG_WARN, "consensus", "a member says that this one was removed",
               "member=%016" PRIx64 " say_so=%u others=%u advice=\"if it is true, stop this node\"",
               member, deny, others);
    }
}

void sr_consensus_record_sync(struct sr_consensus *consensus)
{
    struct sr_err err = {0};
    if (sr_store_membership_epoch(consensus->options.store) != consensus->record.epoch) {
        Strongroom__Membership *record = NULL;
        if (sr_store_membership(consensus->options.store, &record, &err) != SR_OK) {
            sr_consensus_fail(consensus, &err);
            return;
        }
        relink(consensus, record);
        broadcast(consensus);
        strongroom__membership__free_unpacked(record, NULL);
    }
    if (consensus->record.leaving_count > 0 ||
        consensus->record.gone_count < consensus->record.removed_count) {
        size_t before = consensus->record.link_count;
        release_links(consensus);
        if (consensus->record.link_count < before) {
            broadcast(consensus); /* whoever has a newer record answers with it */
        }
    }
    end_if_removed(consensus);
}
