/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the loss of a region and its promotion (decision 0119), with the real rules of
 * node/failover.
 *
 *   disaster.c  the course of a run: the disaster, two operators, and the machines' return
 *   failover.c  how members start in a new cluster, learn of it, or stop
 *   cutover.c   moves the clients and their checkers to the new cluster
 *   rehearsal.c promotes copies of the standbys in an isolated network
 *   acceptor.c  the calls that a member serves
 *   operator.c  `strongroom takeover promote`, which is interrupted and run again
 *   forks.c     the invariants
 */
#ifndef SR_TESTS_SIMULATION_FAILOVER_H
#define SR_TESTS_SIMULATION_FAILOVER_H

#include "node/backup/manager.h"
#include "node/failover/plan.h"
#include "node/failover/source.h"
#include "proto/rpc.pb-c.h"

#define FAILOVER_CLUSTERS_MAX 64
#define FAILOVER_OPERATORS    2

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
    struct sr_failover_run run;
    struct sr_arena arena; /* holds the survey and the step */
    struct sr_failover_step step;
    size_t calls;      /* of the step that have been made */
    bool is_giving_up; /* it finishes when it has canceled */
};

struct failover_counts {
    uint64_t promotions;  /* sources that started a cluster */
    uint64_t interrupted; /* runs of the command */
    uint64_t followed;
    uint64_t fenced;
    uint64_t lost;       /* acknowledged writes */
    uint64_t rehearsals; /* that finished their promotion */
};

struct failover {
    uint64_t at_ns;
    struct operator_state operators[FAILOVER_OPERATORS];
    struct world *rehearsal; /* NULL: none is running */
    char rehearsal_dir[64];
    bool has_allowed_minority;
    struct fork forks[FAILOVER_CLUSTERS_MAX];
    size_t fork_count;
    struct failover_counts counts;
};

/* failover.c */
uint64_t failover_next(const struct world *world);
void failover_step(struct world *world);
/* Runs sr_failover_start on the open storage of @member. Fails as that does. */
int failover_member_starts(struct member *member, struct sr_raftlog_state *state,
                           struct sr_err *err);
/* Stops @member if @lineage proves that its cluster has a successor. */
void failover_supersede(struct member *member, const Strongroom__Lineage *lineage);
/* Returns the callbacks with which the backup manager of @member verifies an announcement. */
struct sr_successor_checks failover_successor_checks(struct member *member);
/* Whether @member learns from @other that its cluster has a successor, if it connects. */
bool failover_would_learn_from(const struct member *member, const struct member *other);
void failover_close(struct world *world);

/* disaster.c */
/* Runs until the promotion has finished, all faults are healed, and all machines have returned. */
void disaster_run(struct world *world);
/* Whether the disaster still keeps two members from connecting. */
bool disaster_separates(const struct member *a, const struct member *b);

/* cutover.c */
/* If @member starts as the source of a successor of the clients' cluster, moves them there. */
void cutover_if_promoted(struct member *member, const struct sr_raftlog_state *state);

/* rehearsal.c */
void rehearsal_start(struct world *world, const char *region);
/* Discards the rehearsal, if there is one. */
void rehearsal_stop(struct world *world);

/* acceptor.c; results are in @arena */
extern const struct sr_verifier acceptor_verifier;
Strongroom__Signature *acceptor_sign(const char *name, const struct sr_statement *statement,
                                     struct sr_arena *arena);
const sr_failover_status *acceptor_status(struct member *member, struct sr_arena *arena);
/* These begin a call, continue it, and drop it in a crash. */
void acceptor_call(struct member *member, const struct sr_failover_call *call);
void acceptor_step(struct member *member);
void acceptor_abort(struct member *member);

/* operator.c */
void operator_start(struct world *world, struct operator_state *command, const char *actor,
                    const char *region);
void operator_step(struct world *world, struct operator_state *command);
void operator_close(struct operator_state *command);

/* forks.c */
/* Checks that the state of @member is that of the other members of its cluster at its index. */
void forks_check_state(struct member *member);
void forks_check_leader(struct member *member, uint64_t term);
/* Checks that the source of @step has every committed entry that one of its voters has. */
void forks_check_source(struct world *world, const struct sr_failover_step *step);
/* Checks that the revision of @leader is above all that other clusters have issued. */
void forks_check_revision(struct member *leader);

#endif
