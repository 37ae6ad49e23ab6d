/* SPDX-License-Identifier: Apache-2.0
 *
 * A cluster in one thread and in virtual time. Real are libraft and node/consensus's core, with
 * its read rounds; the log on disk (storage/raftlog); the state (storage/mvcc/store.h on LMDB); the
 * services of node/api.
 * Simulated are the clock, the network, the log's disk, the threads around all that, the clients,
 * and what befalls them. docs/simulation.md says what is simulated how, and what is not.
 *
 * All decisions follow from one seed. Nothing else may decide: no wall clock, no address, no
 * ciphertext (keys and salts are drawn anew each time, but sizes and order do not depend on them).
 * The trace has a line for each event; its hash is the same for the same seed and options.
 *
 *   world     time, random numbers, trace, verdict
 *   member    a node: core, log, store, and what its threads would do     member*.c
 *   disk      what survives, under each member's log                      disk.c
 *   network   links between members                                       network.c
 *   rpc       calls between clients and members                           rpc.c
 *   clients   operations and their history                                clients.c, history.c
 *   leases    who holds one, and that none ends too early                leases.c
 *   locks     clients of locks and elections, and mutual exclusion        locks.c
 *   audit     that each acknowledged write has one entry                  audit.c
 *   model     the events that the log must have made                      model.c
 *   watchers  who reads events, and that they are those                   watchers.c
 *   users     who may do what, and that nobody does more                  users*.c, rights.c
 *   faults    what goes wrong, and when                                   faults.c
 *   roster    members that come and go                              roster.c
 *   checks    the rules                                                   check_*.c
 */
#ifndef SR_TESTS_SIMULATION_WORLD_H
#define SR_TESTS_SIMULATION_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/config/config.h"
#include "tests/simulation/audit.h"
#include "tests/simulation/check.h"
#include "tests/simulation/clients.h"
#include "tests/simulation/faults.h"
#include "tests/simulation/history.h"
#include "tests/simulation/leases.h"
#include "tests/simulation/locks.h"
#include "tests/simulation/member.h"
#include "tests/simulation/model.h"
#include "tests/simulation/network.h"
#include "tests/simulation/roster.h"
#include "tests/simulation/rpc.h"
#include "tests/simulation/users.h"
#include "tests/simulation/watchers.h"

#define WORLD_MEMBERS_MAX 5
#define WORLD_MS          UINT64_C(1000000) /* in nanoseconds */
#define WORLD_NEVER       UINT64_MAX
#define WORLD_LIFE_MS     30000              /* of faults, by default */
#define WORLD_OUTAGE_NS   (12000 * WORLD_MS) /* longer than every default timeout */
#define WORLD_CLUSTER     UINT64_C(0xc1)

/* Bugs that can be planted in what the simulation itself supplies, to see that they are found.
 * Those of the core are in enum sr_core_guard. */
enum world_bug {
    WORLD_BUG_EARLY_ANSWER = 1 << 0,   /* answered when the taking node's own log has it */
    WORLD_BUG_NO_REQUEST_IDS = 1 << 1, /* a retried command takes effect again */
    WORLD_BUG_LYING_DISK = 1 << 2,     /* a sync of a file does nothing */
    WORLD_BUG_LOCAL_RENEWAL = 1 << 3,  /* a member answers a keepalive without the leader */
    WORLD_BUG_WATCH_SKIPS = 1 << 4,    /* a watch is resumed one revision too late */
    WORLD_BUG_WATCH_REPEATS = 1 << 5,  /* or one too early */
    WORLD_BUG_WATCH_GAPS = 1 << 6,     /* a watcher reads on through what is compacted */
    WORLD_BUG_GATE_ONLY = 1 << 7,      /* what is permitted when it is sent is not checked again */
    WORLD_BUG_OLD_PASSWORD = 1 << 8,   /* a command does not say which password it rests on */
    WORLD_BUG_HASTY_READ = 1 << 9,     /* a read is permitted before its read index */
    WORLD_BUG_HASTY_REFUSAL = 1 << 10, /* a member refuses before it has caught up */
    WORLD_BUG_EARLY_UNLOCK = 1 << 11,  /* a client uses a lock that it has released */
    WORLD_BUG_AUDIT_GAP = 1 << 12,     /* some audit entries do not name their client */
};

struct world_options {
    uint64_t seed;
    size_t members;      /* 3 or 5 */
    unsigned ms;         /* of virtual time with faults; then all is healed and checked */
    bool users;          /* authentication is turned on */
    bool trace;          /* print it */
    uint32_t guards_off; /* enum sr_core_guard */
    uint32_t bugs;       /* enum world_bug */
    const char *dir;     /* an empty directory in memory; what is made there is removed */
};

struct world {
    struct world_options options;
    struct sr_config config; /* the defaults of node/config */
    uint64_t random;
    uint64_t now_ns;
    size_t count;
    struct member members[WORLD_MEMBERS_MAX];
    struct network network;
    struct rpcs rpcs;
    struct clients clients;
    struct history history;
    struct leases leases;
    struct locks locks;
    struct audit audit;
    struct model model;
    struct watchers watchers;
    struct users users;
    struct faults faults;
    struct roster roster;
    struct check check;
    bool snapshots_wanted; /* in this life logs are short */
    uint64_t snapshots;    /* adopted */
    size_t forgetful; /* the member whose directory is set back now and then; or nobody's index */
    uint64_t set_backs;
    uint64_t timeouts_before; /* of its rollback check, before its first rollback */
    uint64_t preemptions;     /* of client loops, by the storage thread */
    /* The trace. */
    uint64_t trace_hash;
    uint64_t trace_lines;
    char violation[512]; /* the first rule that was broken; empty: none */
    bool is_excused;     /* P1 did not hold any more by then: member_copy_may_lose_writes */
};

/* Virtual seconds, operations and so on, for who wants to know that something happened. */
struct world_summary {
    uint64_t trace_hash;
    uint64_t trace_lines;
    uint64_t virtual_ms;
    uint64_t acknowledged;
    uint64_t reads;
    uint64_t unknown;
    uint64_t entries; /* of the log, applied */
    uint64_t starts;  /* of members */
    uint64_t leaders; /* terms that had one */
    uint64_t faults;
    uint64_t aimed; /* of these, at a step of the protocol */
    uint64_t preemptions;
    uint64_t snapshots; /* adopted */
    uint64_t set_backs;
    uint64_t rollback_timeouts;
    uint64_t excused; /* 1: a rule was broken after a rollback and its timeout */
    uint64_t changes; /* of members, asked for */
    uint64_t renewals;
    uint64_t late_renewals;
    uint64_t leases;  /* that ended */
    uint64_t audited; /* operations with an entry, on each member */
    struct lock_counts locks;
    struct watch_counts watched;
    struct user_counts calls;
    char violation[512];
};

/* One whole life. Returns whether no rule was broken. */
bool world_run(const struct world_options *options, struct world_summary *ret);

/* ---- for the parts ---- */

/* 0 .. below - 1; 0 for 0. */
uint64_t world_random(struct world *world, uint64_t below);
/* True once in @times. */
bool world_chance(struct world *world, uint64_t times);
/* From @least to @most, most of them near @least. */
uint64_t world_skewed(struct world *world, uint64_t least, uint64_t most);
/* A line of the trace: no addresses, paths or texts of errors. */
void world_trace(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A rule is broken: the first one counts, and ends the run. */
void world_violate(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static inline bool world_is_broken(const struct world *world)
{
    return world->violation[0] != 0;
}
static inline bool world_has_bug(const struct world *world, enum world_bug bug)
{
    return (world->options.bugs & (uint32_t)bug) != 0;
}
static inline void world_earlier(uint64_t *next, uint64_t at_ns)
{
    *next = at_ns < *next ? at_ns : *next;
}
/* Run until @done (may be NULL) says so, at most @ms; whether it did. */
bool world_run_until(struct world *world, unsigned ms, bool (*done)(struct world *world));
/* The position of a random member of the cluster, which may be down. */
size_t world_any_member(struct world *world);
/* The member that leads with the highest term, or WORLD_MEMBERS_MAX. */
size_t world_leader(struct world *world);

#endif
