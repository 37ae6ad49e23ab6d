/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates membership changes, in runs that have them. An operator adds machines, promotes
 * learners, and removes members through the log. The links follow the membership, as in
 * node/consensus/membership.c. A removed machine does not return. In runs with regions, the
 * operator adds standbys instead, and then requests switchovers. In runs with repairs, the
 * operator only creates the first membership.
 */
#ifndef SR_TESTS_SIMULATION_MEMBERSHIP_H
#define SR_TESTS_SIMULATION_MEMBERSHIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/cluster.pb-c.h"

#define MEMBERSHIP_FIRST_REGION 3 /* its number of members */
#define MEMBERSHIP_ID_MAX       64

struct world;
struct member;

/* Returns the set that contains only the member @id. */
static inline uint64_t membership_bit(uint64_t id)
{
    return UINT64_C(1) << (id - 1);
}

/* A simplified membership: bit sets of member IDs. */
struct membership_view {
    uint64_t lineage_term; /* orders the memberships of a cluster and its successors */
    uint64_t epoch;
    uint64_t index; /* an entry at or after the one that set it */
    uint64_t members;
    uint64_t voters;
    uint64_t removed;
    uint64_t published;
    uint64_t quarantined;
    uint64_t repairable; /* they have a repair key */
    uint64_t under_repair;
    size_t failed_repairs; /* the most unverified repairs in a row that any member has */
};

struct membership {
    bool changes;   /* enabled in this run */
    bool leaving;   /* no new changes are requested */
    bool has_raced; /* a removal was proposed without an expected epoch */
    size_t initial_members;
    uint64_t at_ns;
    uint64_t every_ns;
    uint64_t requested;                     /* changes that the operator requested */
    uint64_t switchovers;                   /* of these */
    struct membership_view latest;          /* that any member has applied */
    uint64_t joined[MEMBERSHIP_ID_MAX + 1]; /* by ID: the members in the reply to its repair */
};

void membership_init(struct world *world);
uint64_t membership_next(const struct world *world);
void membership_step(struct world *world);

/* Proposes @change through @member. Returns the sequence number of the command. */
uint64_t membership_propose(struct member *member, Strongroom__ClusterChange *change);
/* Proposes the publication of the machine @at through @member. */
void membership_publish(struct member *member, size_t at);
/* Whether the running @member has learned of its removal, from its log or from a peer. */
bool membership_must_end(const struct member *member);
/* Whether all peers that the node knows were replaced while it was down. It then cannot
 * authenticate any current member, or learn the membership. */
bool membership_is_stranded(const struct member *member);

/* Whether the machine is a member, by the latest membership or initially. */
bool membership_has(const struct world *world, size_t at);
/* Returns the region of a machine, in runs that have regions. */
const char *membership_region(size_t at);
/* Whether all machines are members, and have published themselves. */
bool membership_is_published(const struct world *world);
/* Whether @member accepts a link from the machine @other, if that is in its cluster. */
bool membership_accepts(const struct member *member, size_t other);
/* Returns the IDs of the peers that it contacts at startup, in ascending order. */
size_t membership_known(const struct world *world, size_t at, uint64_t *ids);
/* Called after apply. Notifies the core if the membership has changed. */
void membership_applied(struct member *member);
/* Whether both sides would accept the link. */
bool membership_may_link(const struct world *world, size_t from, size_t to);
/* Exchanges memberships when a link comes up. */
void membership_met(struct world *world, size_t from, size_t to);
/* Whether the leader's Raft configuration matches the membership. */
bool membership_is_done(struct world *world);

#endif
