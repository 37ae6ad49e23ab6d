/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the loss of a region and its promotion (decision 0119), with the real rules of
 * node/failover. A promotion forks the history, so these runs have their own writer and invariants
 * instead of the workloads.
 *
 *   failover.c  the disaster, the writer, the members' part, and the end of a run
 *   operator.c  `strongroom cluster promote`, which is interrupted and run again
 *   forks.c     the invariants
 */
#ifndef SR_TESTS_SIMULATION_FAILOVER_H
#define SR_TESTS_SIMULATION_FAILOVER_H

#include "node/failover/plan.h"
#include "node/failover/source.h"
#include "proto/rpc.pb-c.h"

#define FAILOVER_MEMBERS_MAX  6
#define FAILOVER_CLUSTERS_MAX 64

struct world;
struct member;

/* What the members of one cluster have applied. */
struct fork {
    uint64_t id;
    uint64_t from_id; /* 0: the original cluster */
    struct fork_entry {
        uint64_t term; /* 0: none has applied this index */
        uint64_t state;
    } * entries;
    size_t entry_count;
    int64_t revision; /* the highest */
    bool has_committed;
    uint64_t leader_term; /* the highest with a leader, and that leader */
    uint64_t leader;
};

struct operator_state {
    bool is_running;
    bool is_finished;
    uint64_t at_ns;
    uint64_t started_ns; /* this run of the command */
    struct sr_failover_survey survey;
    sr_failover_status statuses[FAILOVER_MEMBERS_MAX]; /* they own their membership and lineage */
    Etcdserverpb__ResponseHeader headers[FAILOVER_MEMBERS_MAX];
    struct sr_failover_step step;
    size_t calls; /* of the step that have been made */
    bool has_allowed_minority;
};

struct failover_counts {
    uint64_t promotions;  /* sources that started a cluster */
    uint64_t interrupted; /* runs of the command */
    uint64_t followed;
    uint64_t fenced;
};

struct failover {
    uint64_t at_ns;
    uint64_t disaster_at_ns;
    struct operator_state command;
    struct fork forks[FAILOVER_CLUSTERS_MAX];
    size_t fork_count;
    struct failover_counts counts;
};

/* failover.c */
void failover_init(struct world *world);
uint64_t failover_next(const struct world *world);
void failover_step(struct world *world);
/* Runs sr_failover_start on the open storage of @member. Fails as that does. */
int failover_member_starts(struct member *member, struct sr_raftlog_state *state,
                           struct sr_err *err);
/* Attaches all running members, as `cluster promote --cancel` does. */
void failover_cancel(struct world *world);
/* Heals all faults, finishes the promotion, and checks the result. */
void failover_settle(struct world *world);
void failover_close(struct world *world);

/* operator.c */
void operator_start(struct world *world, const char *region);
void operator_step(struct world *world);
void operator_close(struct world *world);

/* forks.c */
/* Checks that the state of @member is that of the other members of its cluster at its index. */
void forks_check_state(struct member *member);
void forks_check_leader(struct member *member, uint64_t term);
/* Checks that the source of @step has every committed entry that one of its voters has. */
void forks_check_source(struct world *world, const struct sr_failover_step *step);
/* Checks that the revision of @leader is above all that other clusters have issued. */
void forks_check_revision(struct member *leader);

#endif
