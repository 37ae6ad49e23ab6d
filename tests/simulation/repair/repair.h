/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates automatic repairs, in runs that have them (docs/simulation.md). The commands and the
 * leader's rules are the product's. The machines stay the same, but their member IDs change.
 *
 *   repair.c     the failures of disks, and the operator who helps if a majority has failed
 *   requester.c  the node that stops, requests a repair, and resumes or starts under its new ID
 *   leader.c     the leader that admits and verifies it
 *   volumes.c    the data directory of each ID, which is kept so that it can return
 */
#ifndef SR_TESTS_SIMULATION_REPAIR_H
#define SR_TESTS_SIMULATION_REPAIR_H

#include "proto/peer.pb-c.h"
#include "tests/simulation/checks/check.h"
#include "tests/simulation/membership.h"

#define REPAIR_CAUSE(name) STRONGROOM__REPAIR__CAUSE__##name

/* One request and its reply. A new attempt replaces the previous one. */
struct repair_attempt {
    Strongroom__RepairRequest request;
    uint64_t arrives_ns; /* at the leader; 0: the request is not in transit */
    uint64_t expires_ns; /* when the node stops waiting for the reply */
    size_t leader;       /* the machine that has proposed the command */
    uint64_t sequence;   /* of that command; 0: none */
    uint64_t new_id;
    uint64_t members; /* the set of IDs in the reply; 0: there is no reply yet */
};

struct repair_node {
    Strongroom__Repair__Cause cause; /* why it has stopped consensus; UNKNOWN: it has not */
    uint64_t nonce;                  /* differs for each stop */
    uint64_t resumes_ns;             /* when it gives up, if it has usable data */
    uint64_t retries_ns;             /* before then, an alarm does not stop it again */
    uint64_t newest_id;              /* that it was admitted with; 0: none */
    struct repair_attempt attempt;
};

/* What the simulator knows about a data directory that is not mounted. */
struct repair_volume {
    bool exists;
    bool has_copy;
    struct check_member check;
};

struct repair_counts {
    uint64_t failures;
    uint64_t admitted;
    uint64_t repeated;   /* requests for a repair that was already committed */
    uint64_t resumed;    /* under the old ID, without a reply */
    uint64_t returned;   /* disks of a replaced ID */
    uint64_t helped;     /* 1: the run needed an operator */
    uint64_t recoveries; /* 1: a majority of the disks is unusable for good, which ends the run */
};

struct repairs {
    uint64_t poll_at_ns;
    uint64_t failure_at_ns;
    uint64_t help_at_ns;
    bool may_overlap; /* a majority may be unhealthy at once */
    struct repair_node nodes[CHECK_MEMBERS_MAX];
    struct repair_volume volumes[MEMBERSHIP_ID_MAX + 1]; /* by ID */
    struct repair_counts counts;
};

/* repair.c. In a run without repairs, these do nothing, and consume no random numbers. */
void repairs_init(struct world *world);
uint64_t repairs_next(const struct world *world);
void repairs_step(struct world *world);
/* Whether every machine runs as a current, verified member without an alarm. */
bool repairs_are_done(struct world *world);
/* Whether they are done, or only a recovery can help. The latter sets counts.recoveries, and checks
 * that the recovery would lose nothing. */
bool repairs_have_ended(struct world *world);

/* requester.c */
/* Stops @member, if it runs, and makes it request a repair. */
void requester_begin(struct member *member, Strongroom__Repair__Cause cause);
/* Stops @member, if it runs, and restarts it on the data directory of @id. */
void requester_start_as(struct member *member, uint64_t id);
void requester_poll(struct member *member);

/* leader.c */
/* Handles the current request of @requester, if that reaches a leader. */
void repair_leader_receive(struct member *requester);
/* Replies to a request if @outcome is that of the command that @member has proposed for it. */
void repair_leader_outcome(struct member *member, const struct sr_outcome *outcome);
/* Proposes the verification of each repair that is ready for it, if @member leads. */
void repair_leader_verify(struct member *member);

/* volumes.c. The member must be down. */
/* Sets the member's directory aside, and gives it the ID @id with that directory, or a new one. */
void volumes_mount(struct member *member, uint64_t id);
/* Empties the member's directory. */
void volumes_wipe(struct member *member);
/* Removes the directories that were set aside. */
void volumes_close(struct world *world);

#endif
