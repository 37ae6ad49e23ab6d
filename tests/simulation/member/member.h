/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates one cluster member. The work of the consensus, log writer, and applier threads runs as
 * events on a single thread.
 *
 *   member.c           lifecycle (start, stop, crash) and timers
 *   member_backups.c   backups, announcements, and erasure, on the threads of threads.h
 *   member_core.c      the consensus core, its environment, and its inputs
 *   member_api.h       the client loops, with the real services
 *   member_log.c       the log writer and its worker: group commit, full disks, and tasks
 *   member_rollback.c  rollback of the data directory to an older copy
 *   member_snapshot.c  snapshots for members that the log cannot catch up
 *   member_state.c     the applier: ordered apply, results, freezing, and flushing
 */
#ifndef SR_TESTS_SIMULATION_MEMBER_H
#define SR_TESTS_SIMULATION_MEMBER_H

#include "node/consensus/core/core.h"
#include "node/datadir/install.h"
#include "node/failover/source.h"
#include "proto/command.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"
#include "tests/simulation/member/disk.h"
#include "tests/simulation/member/member_api.h"
#include "tests/simulation/member/threads.h"
#include "tests/simulation/membership.h"

#define MEMBER_MAP_BYTES  ((size_t)256 * 1024 * 1024) /* of LMDB */
#define MEMBER_OWN_ORIGIN UINT64_C(0x0a11)            /* of commands that no client loop proposes */

struct world;
struct member_entry; /* committed, waiting to be applied */

/* The maximum delays of this member's threads. */
struct member_pace {
    uint64_t write_min_ns;
    uint64_t write_max_ns;
    uint64_t apply_max_ns;
    uint64_t flush_max_ns;
    uint64_t wake_max_ns; /* of a client loop */
};

struct member {
    struct world *world;
    size_t at;
    uint64_t id; /* at + 1; each repair adds WORLD_MEMBERS_MAX */
    char dir[64];
    struct sr_keyring *keyring; /* borrowed: created once per process */
    struct disk disk;
    /* Each member's clock has its own offset and drift. */
    uint64_t clock_offset_ns;
    int64_t clock_drift_ppm;

    bool alive;
    bool paused;   /* as by SIGSTOP */
    bool stopping; /* transfers leadership, then stops */
    uint64_t stop_at_ns;
    uint64_t start_at_ns; /* when it is started again */
    uint64_t runs;
    struct membership_view record; /* as last reported to the core */
    struct membership_view hint;   /* membership hint from a peer */
    bool failed;                   /* the core or the storage reported a fatal error */
    struct sr_err failure;

    struct sr_core *core;
    struct sr_consensus_metrics metrics;
    struct sr_raftlog *log;
    struct sr_store *store;
    struct sr_access *access; /* as in a client loop; valid only while the member is alive */
    struct member_api api;
    struct threads threads;
    struct member_backups *backups; /* NULL: it is down, or the run has no target */
    bool builds_all_responses;      /* builds every response, not only those for its own clients */
    uint64_t tick_at_ns;
    struct member_pace pace;
    struct {
        size_t segment_bytes;
        size_t snapshot_bytes;
        size_t trailing_bytes;
        size_t memtable_entries;
        size_t unindexed_entries;
        uint64_t keep_bytes; /* log bytes retained before the flushed state */
        uint64_t keep_entries;
    } sizes;

    /* The log writer: submitted operations, and the group being written. */
    struct sr_msg *ops;
    struct sr_msg **ops_end;
    struct sr_msg *group;
    bool group_queued; /* in the log's memory */
    uint64_t write_at_ns;
    bool full;
    /* Its worker. */
    struct sr_msg *tasks;
    struct sr_msg **tasks_end;
    bool prepare;
    uint64_t work_at_ns;

    /* The applier. */
    struct member_entry *entries;
    struct member_entry **entries_end;
    size_t entry_count;
    size_t entry_bytes;
    uint64_t posted; /* last index submitted for apply since startup */
    uint64_t apply_at_ns;
    uint64_t freeze_at_ns;
    uint64_t flush_at_ns;
    uint64_t entries_applied; /* across restarts */

    /* After a disaster, it reaches the other region, and the target, only from then on. */
    uint64_t region_at_ns;
    uint64_t target_at_ns;

    bool has_copy;       /* of its directory, taken earlier in this run */
    bool was_sole_voter; /* since that copy was taken */

    /* Promotions. */
    Strongroom__V1__LineageFile *next_lineage; /* of a step that waits for a final log; owned */
    bool is_fenced;
    bool has_stored_all_members; /* has flushed a membership in which all have published */

    /* Snapshots. */
    struct sr_datadir place;
    size_t snapshot_from;
    uint64_t snapshot_at_ns;
    uint64_t interrupted_ns; /* when the last transfer was interrupted; 0: it was not */
    bool snapshot_due;       /* a snapshot is staged: the node restarts to install it */
};

void member_init(struct member *member, struct world *world, size_t at);
void member_close(struct member *member); /* crashes it; removes its files */

/* Opens the log and the store, and starts the core. Returns false if the member cannot start now,
 * or violated an invariant. */
bool member_start(struct member *member);
/* Kills the process, which restarts later. With @power, unsynced data may be lost. */
void member_crash(struct member *member, bool power);
/* Transfers leadership, then shuts down gracefully. */
void member_stop(struct member *member);

/* Whether the member can serve requests now. */
static inline bool member_serves(const struct member *member)
{
    return member->alive && !member->paused && !member->failed;
}

/* Its monotonic clock, and its wall clock. */
uint64_t member_clock_ns(const struct member *member);
uint64_t member_wall_ms(const struct member *member);

/* member_backups.c */
void member_backups_start(struct member *member);
/* The member must be dead, and still have its core and its store. */
void member_backups_stop(struct member *member);

/* member_core.c */
/* Start the core on the open log and store. */
bool member_core_start(struct member *member, const struct sr_raftlog_state *state,
                       struct sr_err *err);
/* Inputs of the core. */
void member_receive(struct member *member, uint64_t from, const struct sr_frame *frame);
void member_link(struct member *member, uint64_t to, bool up);
void member_port_closed(struct member *member, uint64_t to);
void member_propose(struct member *member, struct sr_proposal *proposal);
/* Propose @command as the controller does. No client waits for its result. */
void member_propose_own(struct member *member, Strongroom__Command *command);
void member_move_leader(struct member *member, uint64_t to);
bool member_info(const struct member *member, struct sr_consensus_info *ret); /* false: not alive */

uint64_t member_next(const struct member *member);
void member_step(struct member *member);
/* A failure of storage: the node must stop. */
void member_fail(void *arg, const struct sr_err *err);

/* member_log.c */
void member_log_env(struct sr_core_env *env);
void member_log_reset(struct member *member);
/* Writes and syncs the group. If @done, reports its completion to the core. */
void member_log_write(struct member *member, bool done);
void member_log_work(struct member *member);
void member_log_crash(struct member *member);

/* member_rollback.c */
/* Called after a crash. May copy the data directory, or roll it back to the copy. */
void member_rollback_crashed(struct member *member);
/* Copies the data directory, like a volume snapshot, unless a copy exists. */
void member_rollback_take(struct member *member);
/* Whether the rollback timeout of the rolled-back member has expired since a rollback. Only then
 * may acknowledged writes be lost (decision 0025). */
bool member_rollback_may_lose_writes(const struct world *world);
void member_rollback_close(struct member *member);

/* member_snapshot.c */
void member_snapshot_env(struct sr_core_env *env);
void member_snapshot_init(struct member *member);
void member_snapshot_close(struct member *member);
void member_snapshot_fetch(struct member *member);
/* Discards an interrupted transfer after a minute, as a node does. It would block erasures. */
void member_snapshot_tick(struct member *member);
/* Installs the staged snapshot at startup, if it is complete. */
int member_snapshot_install(struct member *member, const struct sr_store_options *store,
                            const struct sr_raftlog_options *log, struct sr_err *err);

/* member_state.c */
void member_state_env(struct sr_core_env *env);
void member_state_reset(struct member *member);
void member_state_apply(struct member *member);
/* A client loop is running: perhaps apply entries or flush now, as the other threads may. */
void member_state_preempt(struct member *member);
void member_state_freeze(struct member *member);
void member_state_flush(struct member *member);
void member_state_flush_all(struct member *member);
void member_state_crash(struct member *member);

#endif
