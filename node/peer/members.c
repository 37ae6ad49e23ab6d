/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the list of other members. A removed member disappears from lookups immediately, and is
 * freed when its last handle has closed.
 *
 *   (new) ──► member ──► leaving: no events, no metrics ──► freed
 *                        its links send what is queued, and close
 *
 * Only the loop modifies the list and its addresses. It holds the mutex to do so, because other
 * threads read them.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "node/net/address.h"
#include "node/peer/peers_internal.h"

struct member *members_find(const struct sr_peers *peers, uint64_t id)
{
    for (struct member *at = peers->members; at != NULL; at = at->next) {
        if (at->id == id && !at->is_leaving) {
            return at;
        }
    }
    return NULL;
}

bool members_has_host(const struct sr_peers *peers, uint16_t host)
{
    for (const struct member *at = peers->members; at != NULL; at = at->next) {
        if (!at->is_leaving && (at->host_reached == host || at->host_seen == host)) {
            return true;
        }
    }
    return false;
}

bool members_is_removed(const struct sr_peers *peers, uint64_t id)
{
    for (size_t i = 0; i < peers->removed_count; i++) {
        if (peers->removed[i] == id) {
            return true;
        }
    }
    return false;
}

bool sr_peers_locate(const struct sr_peers *peers, uint64_t member, char ret_name[SR_PEER_NAME_MAX],
                     char ret_address[SR_PEER_ADDRESS_MAX])
{
    pthread_mutex_lock(peers->metrics_mutex);
    const struct member *found = members_find(peers, member);
    if (found != NULL) {
        (void)snprintf(ret_name, SR_PEER_NAME_MAX, "%s", found->name);
        (void)snprintf(ret_address, SR_PEER_ADDRESS_MAX, "%s", found->address);
    }
    pthread_mutex_unlock(peers->metrics_mutex);
    return found != NULL;
}

void members_unreference(struct member *member)
{
    struct sr_peers *peers = member->outgoing.peers;
    sr_check(member->references > 0);
    if (--member->references > 0) {
        return;
    }
    sr_check(member->is_leaving || peers->is_closing);
    /* Incoming links that are still closing may outlive the member. */
    for (struct incoming *link = peers->incoming; link != NULL; link = link->next) {
        if (link->member == member) {
            link->member = NULL;
        }
    }
    pthread_mutex_lock(peers->metrics_mutex);
    struct member **at = &peers->members;
    while (*at != member) {
        at = &(*at)->next;
    }
    *at = member->next;
    pthread_mutex_unlock(peers->metrics_mutex);
    sr_free(member->name);
    sr_free(member->address);
    sr_free(member);
    peers_unreference(peers);
}

/* Whether @member has a valid name, for checking its certificate, and a valid address. */
static bool can_be_linked(const struct sr_peer_member *member)
{
    char host[SR_HOST_TEXT_MAX];
    char port[6];
    return member->name[0] != '\0' && member->name[0] != '.' &&
           strlen(member->name) < SR_HOST_TEXT_MAX &&
           sr_address_split(member->address, host, port, NULL) == SR_OK;
}

static void add_member(struct sr_peers *peers, const struct sr_peer_member *wanted)
{
    struct member *member = sr_zalloc(sizeof(*member));
    member->id = wanted->id;
    member->is_batched = wanted->is_batched;
    member->host_reached = member->host_seen = SR_HOST_SLOTS;
    member->name = sr_strdup(wanted->name);
    member->address = sr_strdup(wanted->address);
    atomic_init(&member->incarnation, wanted->incarnation);
    member->metrics.member = member->id;
    member->metrics.name = member->name;
    outgoing_init(&member->outgoing, peers, member);
    peers->references++;
    pthread_mutex_lock(peers->metrics_mutex);
    member->next = peers->members;
    peers->members = member;
    pthread_mutex_unlock(peers->metrics_mutex);
    outgoing_start(&member->outgoing);
}

static void remove_member(struct sr_peers *peers, struct member *member)
{
    sr_check(!member->is_leaving);
    bool was_up = member->outgoing.state == OUTGOING_UP;
    uint64_t id = member->id;
    pthread_mutex_lock(peers->metrics_mutex);
    member->is_leaving = true;
    pthread_mutex_unlock(peers->metrics_mutex);
    for (struct incoming *at = peers->incoming; at != NULL; at = at->next) {
        if (at->member == member) {
            incoming_close(at, false);
            at->member = NULL;
        }
    }
    outgoing_close(&member->outgoing, false);
    if (was_up) {
        peers->events.on_link(peers->arg, id, false);
    }
}

static void set_address(struct member *member, const char *address)
{
    if (strcmp(member->address, address) == 0) {
        return;
    }
    pthread_mutex_lock(member->outgoing.peers->metrics_mutex);
    sr_free(member->address);
    member->address = sr_strdup(address);
    pthread_mutex_unlock(member->outgoing.peers->metrics_mutex);
    outgoing_move(&member->outgoing);
}

/* Whether the linked node's data directory differs from the one that is now in the membership. */
static bool has_other_incarnation(const struct member *member, const struct sr_peer_member *wanted)
{
    return wanted->incarnation != 0 && member->incarnation != 0 &&
           wanted->incarnation != member->incarnation;
}

/* Whether to keep @member. A renamed member needs a different certificate, so it is removed and
 * added again. */
static bool is_wanted(const struct member *member, const struct sr_peer_member *members,
                      size_t member_count)
{
    for (size_t i = 0; i < member_count; i++) {
        if (members[i].id == member->id) {
            return strcmp(members[i].name, member->name) == 0 && can_be_linked(&members[i]) &&
                   !has_other_incarnation(member, &members[i]);
        }
    }
    return false;
}

static void keep_or_add(struct sr_peers *peers, const struct sr_peer_member *wanted)
{
    if (wanted->id == peers->self) {
        (void)snprintf(peers->own_name, sizeof(peers->own_name), "%s", wanted->name);
        (void)snprintf(peers->own_address, sizeof(peers->own_address), "%s", wanted->address);
        return;
    }
    if (!can_be_linked(wanted)) {
        return;
    }
    struct member *member = members_find(peers, wanted->id);
    if (member == NULL) {
        add_member(peers, wanted);
        return;
    }
    set_address(member, wanted->address);
    member->is_batched = wanted->is_batched;
    if (wanted->incarnation != 0) {
        member->incarnation = wanted->incarnation;
    }
}

void sr_peers_set_members(struct sr_peers *peers, const struct sr_peer_member *members,
                          size_t member_count, struct sr_peer_removed removed)
{
    sr_check(member_count <= SR_PEERS_MAX && (removed.count == 0 || removed.ids != NULL));
    if (peers->is_closing) {
        return;
    }
    sr_free(peers->removed);
    peers->removed = sr_calloc(removed.count, sizeof(uint64_t));
    peers->removed_count = removed.count;
    if (removed.count > 0) {
        memcpy(peers->removed, removed.ids, removed.count * sizeof(uint64_t));
    }
    /* Remove before adding, so that other threads never see more than SR_PEERS_MAX. Nothing is
     * freed before the next loop iteration, so the traversal is safe. */
    for (struct member *at = peers->members; at != NULL; at = at->next) {
        if (!at->is_leaving && !is_wanted(at, members, member_count)) {
            sr_log(SR_LOG_INFO, "peer", "peer removed", "member=%s", at->name);
            remove_member(peers, at);
        }
    }
    for (size_t i = 0; i < member_count; i++) {
        keep_or_add(peers, &members[i]);
    }
}
