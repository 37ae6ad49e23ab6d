/* SPDX-License-Identifier: Apache-2.0
 *
 * Injects random faults. Each run makes each kind of fault likely, rare, or absent, so that
 * frequent faults do not always mask the others.
 */
#ifndef SR_TESTS_SIMULATION_FAULTS_H
#define SR_TESTS_SIMULATION_FAULTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct member;

enum fault {
    FAULT_KILL,       /* the process is killed */
    FAULT_POWER,      /* the machine loses power */
    FAULT_POWER_MID,  /* power failure during a disk operation */
    FAULT_BLACKOUT,   /* all machines lose power */
    FAULT_STOP,       /* graceful shutdown */
    FAULT_PAUSE,      /* SIGSTOP, and SIGCONT after a while */
    FAULT_ISOLATE,    /* all links of one member, both ways */
    FAULT_ONE_WAY,    /* one link */
    FAULT_SPLIT,      /* a partition into two groups */
    FAULT_STALL,      /* a link stops delivering */
    FAULT_RESET,      /* a link breaks briefly */
    FAULT_REJECT,     /* two members find each other's port closed */
    FAULT_FLAP,       /* the same, briefly and repeatedly */
    FAULT_HEAL,       /* all links */
    FAULT_SLOW_DISK,  /* toggles */
    FAULT_FULL_DISK,  /* toggles */
    FAULT_DISK_ERROR, /* the next sync fails: the node stops */
    FAULT_MOVE_LEADER,
    FAULT_ROLLBACK, /* copies one member's directory; the next time, kills it and restores the copy
                     */
    FAULT_COUNT
};

/* Protocol steps that faults can target. */
enum step {
    STEP_STARTED, /* rollback detection runs */
    STEP_VOTED,
    STEP_ELECTED,
    STEP_TRANSFER, /* the leader has sent TimeoutNow to its successor */
    STEP_LEASE_EXPIRY,
    STEP_CONFIGURED, /* a change of the voters is committed, or a repair is proposed */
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
    /* Stalls of client loops. They leave the cluster available, so they are scheduled
     * separately. */
    uint64_t stall_at_ns; /* UINT64_MAX: not in this run */
    uint64_t stalled_until_ns;
    /* Targeted faults. */
    unsigned aim_odds[STEP_COUNT]; /* one in this many steps gets a fault; 0: none */
    uint64_t aim_at_ns;            /* UINT64_MAX: none is pending */
    size_t aim_member;
    uint64_t aimed_ns; /* when the last one was injected */
    uint64_t aimed;
};

void faults_init(struct world *world);
uint64_t faults_next(const struct world *world);
void faults_step(struct world *world);
/* @member is at @step. Perhaps schedule a fault there, within the time of a round trip. */
void faults_aim(struct member *member, enum step step);
/* Stops injecting faults, heals the current ones, and starts members that are down. */
void faults_end(struct world *world);
/* Cuts the power of all members. */
void faults_blackout(struct world *world);

#endif
