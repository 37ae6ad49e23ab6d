/* SPDX-License-Identifier: Apache-2.0
 *
 * The client loops of a member. Each runs the real service of node/api.
 *
 *   member_api.c    iterations of a loop, and node/consensus/consensus.h as the services use it
 *   member_hooks.c  clock, randomness, and preemption, which the linker puts under the services
 */
#ifndef SR_TESTS_SIMULATION_MEMBER_API_H
#define SR_TESTS_SIMULATION_MEMBER_API_H

#include "node/api/api.h"

#define MEMBER_LOOPS_MAX 2

struct member;
struct world;

/* Where the storage threads may run in an iteration. It has only one kind of point: otherwise the
 * first points would leave nothing to apply at the later ones. */
enum preemption {
    PREEMPT_AT_READS, /* of the revision, a lease, or the consensus state */
    PREEMPT_BEFORE_VIEW,
    PREEMPT_AFTER_VIEW
};

struct member_loop {
    struct member *member;
    struct sr_api *api;
    struct sr_rpc_handler handler;
    struct sr_mailbox mailbox;
    uint64_t run_at_ns; /* of the next iteration; WORLD_NEVER: it sleeps */
    uint64_t tick_at_ns;
    uint64_t busy_until_ns; /* the earliest end of its stall; 0: it is not stalled */
    int64_t stalled_at;     /* the revision of the store when the stall began */
    uint64_t clock_ns;      /* the last reading, by the member's clock */
    uint64_t work_ns;       /* passes between two readings in this iteration */
    enum preemption preemption;
};

struct member_api {
    struct sr_api_env context;
    struct sr_policy policy; /* of the context; it borrows from the world's */
    struct sr_watch_metrics watch_metrics;
    struct sr_origins origins;
    struct member_loop loops[MEMBER_LOOPS_MAX];
    size_t loop_count;
    /* For the consensus loop, which takes them when the iteration ends. */
    struct sr_mailbox proposals;
    struct sr_mailbox reads;
};

/* ---- member_api.c ---- */

/* The store must be open. */
void member_api_start(struct member *member);
/* A graceful shutdown starts: streams end. */
void member_api_drain(struct member *member);
/* The process ends. The core and the store must still be there. */
void member_api_stop(struct member *member);
uint64_t member_api_next(const struct member *member);
void member_api_step(struct member *member);
/* The process continues after a pause, and its client loops run before its other threads. */
void member_api_resume(struct member *member);
/* The storage thread has received an entry. Loops that are about to run may race with it. */
void member_api_race(struct member *member);
/* Schedule an iteration. */
void member_loop_wake(struct member_loop *loop);
/* The store has flushed. That ends the stall of a loop that a compaction has overtaken. */
void member_api_flushed(struct member *member);
/* Keep the loop from running for about @ns, while the other threads continue. */
void member_loop_stall(struct member_loop *loop, uint64_t ns);

/* ---- member_hooks.c ---- */

/* Attribute clock readings to @world from now on. NULL: to the machine. */
void member_hooks_set_world(struct world *world);
/* The code that follows runs on @loop. NULL: on no client loop. */
void member_hooks_enter(struct member_loop *loop);
/* If a client loop is running, and its iteration has @point, perhaps run the storage threads. */
void member_hooks_preempt(enum preemption point);

#endif
