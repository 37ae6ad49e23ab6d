/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates membership changes, in runs that have them. An operator adds machines, promotes
 * learners, and removes members through the log. The links follow the membership, as in
 * node/consensus/membership.c. A removed machine does not return.
 */
#ifndef SR_TESTS_SIMULATION_ROSTER_H
#define SR_TESTS_SIMULATION_ROSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct member;

/* A simplified membership: bit sets of members. */
struct roster_record {
    uint64_t epoch;
    uint32_t members;
    uint32_t voters;
    uint32_t removed;
};

struct roster {
    bool changes;   /* enabled in this run */
    bool leaving;   /* no new changes are requested */
    bool has_raced; /* a removal was proposed without an expected epoch */
    size_t initial_members;
    uint64_t at_ns;
    uint64_t every_ns;
    uint64_t asked;              /* changes that the operator requested */
    struct roster_record latest; /* that any member has applied */
};

void roster_init(struct world *world);
uint64_t roster_next(const struct world *world);
void roster_step(struct world *world);

/* Whether the machine is a member, by the latest membership or initially. */
bool roster_has(const struct world *world, size_t at);
/* Returns the IDs of the peers that it contacts at startup, in ascending order. */
size_t roster_known(const struct world *world, size_t at, uint64_t *ids);
/* Called after apply. Notifies the core if the membership has changed. */
void roster_applied(struct member *member);
/* Whether both sides would accept the link. */
bool roster_may_link(const struct world *world, size_t from, size_t to);
/* Exchanges memberships when a link comes up. */
void roster_met(struct world *world, size_t from, size_t to);
/* Whether the leader's Raft configuration matches the membership. */
bool roster_is_done(struct world *world);

#endif
