/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates a cluster in one thread, in virtual time. It uses the real libraft, consensus core,
 * Raft log (storage/raftlog), store (on LMDB), and services of node/api. The clock, the network,
 * the log's disk, the threads, the clients, and the faults are simulated. See docs/simulation.md
 * for the details and limits.
 *
 * Every decision derives from one seed. Nothing may depend on the wall clock, on addresses, or on
 * ciphertext (keys and salts differ in each run, but sizes and order do not depend on them). The
 * trace has one line per event, and its hash is the same for the same seed and options.
 *
 *   world.c       time, random numbers, trace, and violations
 *   network.c     links between members
 *   rpc.c         calls between clients and members
 *   faults.c      fault injection
 *   membership.c  membership changes
 *   repair/       failed disks, and the automatic repairs of their members
 *   failover/     the loss of a region, and its promotion
 *   backup/       the backup target of such a run, erasures, and restores
 *   member/       one node: core, log, disk, store, and their threads
 *   workload/     clients of the KV, lease, lock, watch, and auth services, and their invariants
 *   checks/       the reference models, and the invariants of the log, state, and audit log
 */
#ifndef SR_TESTS_SIMULATION_WORLD_H
#define SR_TESTS_SIMULATION_WORLD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/config/config.h"
#include "tests/simulation/backup/backup.h"
#include "tests/simulation/checks/audit.h"
#include "tests/simulation/checks/check.h"
#include "tests/simulation/checks/history.h"
#include "tests/simulation/checks/model.h"
#include "tests/simulation/failover/failover.h"
#include "tests/simulation/faults.h"
#include "tests/simulation/member/member.h"
#include "tests/simulation/membership.h"
#include "tests/simulation/network.h"
#include "tests/simulation/repair/repair.h"
#include "tests/simulation/rpc.h"
#include "tests/simulation/workload/blobs.h"
#include "tests/simulation/workload/clients.h"
#include "tests/simulation/workload/indexes.h"
#include "tests/simulation/workload/leases.h"
#include "tests/simulation/workload/locks.h"
#include "tests/simulation/workload/users.h"
#include "tests/simulation/workload/watchers.h"

#define WORLD_MEMBERS_MAX 6
#define WORLD_MS          UINT64_C(1000000) /* in nanoseconds */
#define WORLD_NEVER       UINT64_MAX
#define WORLD_RUN_MS      30000              /* of faults, by default */
#define WORLD_OUTAGE_NS   (12000 * WORLD_MS) /* longer than every default timeout */
#define WORLD_CLUSTER     UINT64_C(0xc1)

/* Bugs that can be planted in the simulator's own code, to show that the checks find them. Those of
 * the core are in enum sr_core_guard. */
enum world_bug {
    WORLD_BUG_EARLY_RESPONSE = 1 << 0, /* acknowledged once it is in the proposer's local log */
    WORLD_BUG_NO_REQUEST_IDS = 1 << 1, /* a retried command takes effect again */
    WORLD_BUG_IGNORED_SYNC = 1 << 2,   /* a sync of a file does nothing */
    WORLD_BUG_LOCAL_RENEWAL = 1 << 3,  /* a member confirms a keepalive without the leader */
    WORLD_BUG_WATCH_SKIPS = 1 << 4,    /* a watch is resumed one revision too late */
    WORLD_BUG_WATCH_REPEATS = 1 << 5,  /* or one too early */
    WORLD_BUG_WATCH_GAPS = 1 << 6,     /* a watcher continues past a compaction */
    WORLD_BUG_NO_APPLY_CHECK = 1 << 7, /* permissions are not rechecked at apply */
    WORLD_BUG_OLD_PASSWORD = 1 << 8,   /* a command does not identify the password used to log in */
    WORLD_BUG_STALE_READ_PERMISSION = 1 << 9, /* a read is permitted before its read index */
    WORLD_BUG_STALE_DENIAL = 1 << 10,         /* a member denies a call before it has caught up */
    WORLD_BUG_EARLY_UNLOCK = 1 << 11,         /* a client uses a lock that it has released */
    WORLD_BUG_AUDIT_GAP = 1 << 12,            /* some audit entries do not name their client */
    WORLD_BUG_ANY_SOURCE = 1 << 13,       /* the source of a promotion is not the most advanced */
    WORLD_BUG_ANY_MINORITY = 1 << 14,     /* a promotion needs no majority of the region */
    WORLD_BUG_REAL_REHEARSAL = 1 << 15,   /* a rehearsal is an ordinary promotion */
    WORLD_BUG_UNGUARDED_TARGET = 1 << 16, /* writes to the target do not read its announcements */
    WORLD_BUG_EARLY_RESTORE = 1 << 17,    /* a restore to a time omits the writes just before it */
    WORLD_BUG_KEPT_KEYS =
        1 << 18, /* the target keeps deleted subject keys, but does not list them */
    WORLD_BUG_FEED_SKIPS = 1 << 19,       /* a page of a change feed starts one event too late */
    WORLD_BUG_FEED_NO_LISTING = 1 << 20,  /* a new feed omits the current records */
    WORLD_BUG_FEED_NO_ERASURES = 1 << 21, /* a feed does not report erasures */
    WORLD_BUG_REPAIR_KEEPS_ID = 1 << 22,  /* a node with an empty disk returns under its old ID */
    WORLD_BUG_REPAIR_ABANDONED = 1 << 23, /* a node whose ID was replaced requests no repair */
};

/* With regions, three members are voters at first, and the others standbys. */
enum world_regions { WORLD_ONE_REGION, WORLD_SWITCHOVER, WORLD_FAILOVER };

struct world_options {
    uint64_t seed;
    size_t members; /* 3 or 5; with regions, 4 to 6 */
    enum world_regions regions;
    unsigned ms;         /* of virtual time with faults; then all is healed and checked */
    bool users;          /* authentication is turned on */
    bool repairs;        /* disks fail, and members are repaired; only with one region */
    bool trace;          /* print it */
    bool skips_trace;    /* do not even hash it */
    uint32_t guards_off; /* enum sr_core_guard */
    uint32_t bugs;       /* enum world_bug */
    const char *dir;     /* an empty directory in memory; what is made there is removed */
    /* See struct sr_core_options. Without it, the first election follows a timeout, as it does
     * after a restart of all members. */
    bool has_early_first_election;
};

struct world {
    struct world_options options;
    struct sr_config config; /* the default configuration */
    uint64_t random;
    uint64_t now_ns;
    size_t count;
    struct member members[WORLD_MEMBERS_MAX];
    struct network network;
    struct rpcs rpcs;
    struct clients clients;
    struct history history;
    struct leases leases;
    struct blobs blobs;
    struct locks locks;
    struct audit audit;
    uint64_t indexes_at_ns;
    uint64_t indexed;
    uint64_t compound_indexed;
    struct model model;
    struct watchers watchers;
    struct users users;
    struct faults faults;
    struct membership membership;
    struct repairs repairs;
    struct failover failover;
    struct backup backup;
    uint64_t cluster_id;      /* of the cluster that the clients use; 0: there are no clients */
    struct world *production; /* this world, unless it is the isolated network of a rehearsal */
    struct check check;
    bool snapshots_wanted;  /* this run keeps short logs, to force snapshots */
    uint64_t snapshots;     /* installed */
    size_t rollback_member; /* the member whose directory is rolled back; out of range: none */
    uint64_t rollbacks;
    uint64_t written_before_rollback; /* the longest log that a rollback has replaced */
    uint64_t timeouts_before;         /* of its rollback check, before its first rollback */
    uint64_t preemptions;             /* of client loops, by the storage thread */
    /* The trace. */
    uint64_t trace_hash;
    uint64_t trace_lines;
    char violation[512]; /* the first invariant violation; empty: none */
    bool is_excused;     /* P1 no longer applied by then; see member_rollback_may_lose_writes */
};

/* Statistics that show what a run has exercised. */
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
    uint64_t snapshots; /* installed */
    uint64_t rollbacks;
    uint64_t rollback_timeouts;
    uint64_t excused;     /* 1: an invariant was violated after a rollback and its timeout */
    uint64_t changes;     /* requested membership changes */
    uint64_t switchovers; /* requested */
    struct repair_counts repairs;
    struct failover_counts failover;
    struct backup_counts backup;
    uint64_t renewals;
    uint64_t late_renewals;
    uint64_t leases;           /* that ended */
    uint64_t audited;          /* operations with an entry, on each member */
    uint64_t indexed;          /* records that were compared with an index */
    uint64_t compound_indexed; /* likewise, with the compound one */
    uint64_t blobs_read;
    struct lock_counts locks;
    struct watch_counts watched;
    struct user_counts calls;
    char violation[512];
};

/* Runs one complete simulation. Returns true if no invariant was violated. */
bool world_run(const struct world_options *options, struct world_summary *ret);

/* ---- For the simulator's components ---- */

/* 0 .. below - 1; 0 for 0. */
uint64_t world_random(struct world *world, uint64_t below);
/* Returns true with probability 1 / @times. */
bool world_chance(struct world *world, uint64_t times);
/* From @least to @most, most of them near @least. */
uint64_t world_skewed(struct world *world, uint64_t least, uint64_t most);
/* Adds a line to the trace. It must not contain addresses, paths, or error texts. */
void world_trace(struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reports an invariant violation. The first one is kept, and ends the run. */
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
/* Returns the position of the machine that has, or had, the member ID @id. */
static inline size_t world_machine_of(uint64_t id)
{
    return (size_t)((id - 1) % WORLD_MEMBERS_MAX);
}
/* Whether the history can fork. */
static inline bool world_forks(const struct world *world)
{
    return world->options.regions == WORLD_FAILOVER;
}
/* Whether @member is in the cluster that the clients use, and that their checkers follow. */
static inline bool member_has_clients(const struct member *member)
{
    return member->place.current_cluster_id == member->world->cluster_id;
}
/* Whether the machine @at is a current member of that cluster. */
static inline bool world_has_member(const struct world *world, size_t at)
{
    return membership_has(world, at) && member_has_clients(&world->members[at]);
}
static inline void world_earlier(uint64_t *next, uint64_t at_ns)
{
    *next = at_ns < *next ? at_ns : *next;
}
/* Runs until @done (may be NULL) returns true, for at most @ms. Returns whether it did. */
bool world_run_until(struct world *world, unsigned ms, bool (*done)(struct world *world));
/* The position of a random member of the cluster, which may be down. */
size_t world_any_member(struct world *world);
/* The member of the clients' cluster that leads with the highest term, or WORLD_MEMBERS_MAX. */
size_t world_leader(struct world *world);

#endif
