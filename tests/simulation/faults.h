/* SPDX-License-Identifier: Apache-2.0
 *
 * What goes wrong, drawn as it goes. Each life has kinds of its own that are likely, rare or
 * absent, so that not everything always drowns in everything else.
 */
#ifndef SR_TESTS_SIMULATION_FAULTS_H
#define SR_TESTS_SIMULATION_FAULTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct member;

enum fault {
    FAULT_KILL,       /* the process dies */
    FAULT_POWER,      /* so does the machine */
    FAULT_POWER_MID,  /* in the middle of an operation on its disk */
    FAULT_BLACKOUT,   /* all of them at once */
    FAULT_STOP,       /* in order, as an operator does */
    FAULT_PAUSE,      /* SIGSTOP, and SIGCONT after a while */
    FAULT_ISOLATE,    /* all links of one member, both ways */
    FAULT_ONE_WAY,    /* one link */
    FAULT_SPLIT,      /* two sides that cannot talk */
    FAULT_STALL,      /* a link that is silent */
    FAULT_RESET,      /* a link that breaks for a moment */
    FAULT_HEAL,       /* all links */
    FAULT_SLOW_DISK,  /* or a fast one again */
    FAULT_FULL_DISK,  /* or space again */
    FAULT_DISK_ERROR, /* the next sync fails: the node stops */
    FAULT_MOVE_LEADER,
    FAULT_SET_BACK, /* one member's directory is copied; if it was, it dies and gets the copy */
    FAULT_COUNT
};

/* Steps of the protocol at which faults are aimed. */
enum step {
    STEP_STARTED, /* rollback detection runs */
    STEP_VOTED,
    STEP_ELECTED,
    STEP_TRANSFER, /* the leader has told its successor to start an election */
    STEP_LEASE_EXPIRY,
    STEP_CONFIGURED, /* a change of the voters is committed */
    STEP_SNAPSHOT_SENT,
    STEP_COUNT
};

struct faults {
    bool on;
    unsigned weights[FAULT_COUNT];
    uint64_t every_ns; /* on average */
    uint64_t at_ns;
    uint64_t resume_at_ns[8]; /* by member; UINT64_MAX: it is not paused */
    uint64_t count;
    /* Stalls of client loops. They leave the cluster available, so they have their own pace. */
    uint64_t stall_at_ns; /* UINT64_MAX: not in this life */
    uint64_t stalled_until_ns;
    /* Aimed faults. */
    unsigned aim_odds[STEP_COUNT]; /* one of so many steps gets a fault; 0: none does */
    uint64_t aim_at_ns;            /* UINT64_MAX: none is pending */
    size_t aim_member;
    uint64_t aimed_ns; /* when the last one struck */
    uint64_t aimed;
};

void faults_init(struct world *world);
uint64_t faults_next(const struct world *world);
void faults_step(struct world *world);
/* @member is at @step. Perhaps schedule a fault there, within the time of a round trip. */
void faults_aim(struct member *member, enum step step);
/* No more of it: everything is whole again, and who is down starts. */
void faults_end(struct world *world);
/* The power of all members goes. */
void faults_blackout(struct world *world);

#endif
