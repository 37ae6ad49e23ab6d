/* SPDX-License-Identifier: Apache-2.0
 *
 * Consensus without threads, loop, disk or network. It is libraft with our raft_io and raft_fsm,
 * and the queues around them. The environment is a table of functions, so that the node and a
 * simulator run the same code. Call it from one thread. Only set_vote and set_finding block.
 *
 *   propose, read ─► waiting ─► one log entry, one read round ─► libraft ─► env: log, send, apply
 *   receive ───────► validated, split ─────────────────────────► libraft
 *
 * Inputs are only queued, or go to libraft. sr_core_step then acts on all of them at once. So
 * everything that arrives in one turn of the loop shares one log entry, one read round and one
 * frame.
 *
 * libraft is compiled without assertions, and frees memory twice on some error paths. So our
 * callbacks never return an error to it. A failure ends the node instead (env.fail). From then on
 * the core neither answers nor sends anything.
 */
#ifndef SR_NODE_CONSENSUS_CORE_CORE_H
#define SR_NODE_CONSENSUS_CORE_CORE_H

#include <raft.h>

#include "node/consensus/core/info.h"
#include "node/consensus/core/proposal.h"
#include "node/peer/frame.h"
#include "proto/api_error.h"
#include "proto/limits.h"
#include "storage/mvcc/lease/leases.h"
#include "storage/raftlog/raftlog.h"

struct sr_core;

/* One write to the log. Writes go in order. When one is durable, the environment returns it with
 * sr_core_op_done. */
enum sr_core_op_kind { SR_CORE_APPEND, SR_CORE_TRUNCATE };
struct sr_core_op {
    struct sr_msg msg; /* the env's */
    enum sr_core_op_kind kind;
    uint64_t index;                   /* of the first entry that is appended or cut off */
    const struct raft_entry *entries; /* libraft's, valid until done */
    unsigned count;
    /* The core's. */
    struct sr_core_op *next;
    uint64_t last; /* the last durable index once it is done */
    uint64_t queued_ms;
    struct raft_io_append *request;
};

/* Work that may block, so another thread does it. That thread's owner returns it with
 * sr_core_task_done. */
enum sr_core_task_kind { SR_CORE_FETCH, SR_CORE_METADATA, SR_CORE_RELEASE };
struct sr_core_fetched {
    uint64_t term;
    uint32_t type;
    uint32_t size;
};
struct sr_core_task {
    struct sr_msg msg;
    enum sr_core_task_kind kind;
    uint64_t index;     /* fetch: the first entry; release: the last one */
    size_t bytes_max;   /* fetch: at least one entry, then up to this much; release: a step */
    struct sr_buf data; /* metadata: what to write; fetch: the payloads found, back to back */
    uint64_t prev_term; /* fetch, found: of the entry before @index */
    struct sr_core_fetched *entries;
    size_t count;
    uint64_t member; /* this and the next belong to the core */
    uint64_t ticket;
    int status;
    struct sr_err err;
};
/* Do @task on @log. Any thread that may block. */
void sr_core_task_run(struct sr_core_task *task, struct sr_raftlog *log);
void sr_core_task_free(struct sr_core_task *task); /* NULL is fine */

struct sr_core_env {
    uint64_t (*now_ns)(void *arg);
    uint64_t (*wall_ms)(void *arg); /* only with options.store */
    uint32_t (*random)(void *arg);
    /* ---- disk; only sr_core_start calls the first three ---- */
    int (*log_read)(void *arg, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);
    int (*log_append_now)(void *arg, const struct sr_raftlog_entry *entry, struct sr_err *err);
    int (*get_metadata)(void *arg, struct sr_buf *ret_data, struct sr_err *err);
    /* The vote must be durable when this returns: libraft answers the candidate right after. */
    int (*set_vote)(void *arg, uint64_t term, uint64_t voted_for, struct sr_err *err);
    /* Likewise durable on return. The next start gets it in options.log_state. */
    int (*set_finding)(void *arg, const struct sr_rollback_finding *finding, struct sr_err *err);
    void (*log_submit)(void *arg, struct sr_core_op *op);
    void (*task_submit)(void *arg, struct sr_core_task *task);
    /* ---- network; false when it could not be queued ---- */
    bool (*send)(void *arg, uint64_t member, const Strongroom__Envelope *envelope,
                 const struct sr_bytes *payload, size_t payload_count);
    bool (*is_up)(void *arg, uint64_t member); /* the same that sr_core_link says */
    /* ---- state ---- */
    /* Whether the state can apply what another member forwards as a command. NULL: any. */
    bool (*is_command)(void *arg, struct sr_bytes packed);
    /* Apply a committed entry. Called for every index, in order; @type is as in raft.h. A barrier
     * has no bytes (@data is NULL). A configuration comes as libraft encodes it. @data is valid
     * during the call. */
    void (*apply)(void *arg, uint64_t index, uint64_t term, uint32_t type, const uint8_t *data,
                  size_t size);
    void (*apply_backlog)(void *arg, size_t *ret_entries, size_t *ret_bytes);
    uint64_t (*durable_index)(void *arg);
    /* The leader, @member, says that this node needs a snapshot of the leader's state. It says so
     * each second until this node has started from one. Must be cheap. */
    void (*snapshot_needed)(void *arg, uint64_t member);
    /* ---- who asked; those of reads get read_done only ---- */
    void (*post_result)(void *arg, uint64_t origin, uint64_t sequence, enum sr_api_error error,
                        uint64_t index);
    /* The core needs these no more: free them. */
    void (*proposal_done)(void *arg, struct sr_proposal *proposal);
    /* The read has its answer: @error, and otherwise its index and what it asked about leases. */
    void (*read_done)(void *arg, struct sr_read *read, enum sr_api_error error);
    /* The node must stop. Called once. */
    void (*fail)(void *arg, const struct sr_err *err);
    void *arg;
};

/* A member, and whether the cluster record wants it to vote. */
struct sr_core_member {
    uint64_t id;
    bool voter;
};

struct sr_core_options {
    uint64_t self;
    /* Ids, ascending; copied. They are the first configuration of an empty log. Until
     * sr_core_set_members, they also say whom this node speaks to. */
    const uint64_t *members;
    size_t member_count;
    bool joins; /* an empty log stays empty until the cluster's leader sends its entries */
    unsigned rollback_timeout_ms; /* see rollback.c; 0: never */
    unsigned election_timeout_ms;
    unsigned commit_delay_ms; /* see group_commit.h */
    struct sr_raftlog_state log_state;
    uint64_t log_bytes;             /* on disk at open */
    uint64_t log_retention_bytes;   /* see struct sr_consensus_options */
    uint64_t log_retention_entries; /* likewise */
    size_t snapshot_bytes;          /* of log between two snapshots; 0: 16 MiB */
    size_t trailing_bytes;          /* of log kept in memory behind a snapshot; 0: 4 MiB */
    uint64_t snapshot_hold_bytes; /* of log kept for a follower with a snapshot; 0: see limits.h */
    unsigned entries_in_flight;   /* own entries not yet committed; 0: 2 */
    struct sr_consensus_metrics *metrics;
    struct sr_store *store; /* whose leases the leader renews and ends; NULL: there are none */
    struct sr_core_env env;
    uint32_t guards_off; /* tests only: enum sr_core_guard */
};

/* Guards against defects of libraft and against subtle errors of ours. A test turns one off to
 * prove that it would notice. Nothing else turns them off. */
enum sr_core_guard {
    SR_GUARD_SPLIT_CHANGE = 1 << 0,        /* a configuration entry comes first in its message */
    SR_GUARD_VOTE_RESULT = 1 << 1,         /* vote results reach candidates only */
    SR_GUARD_READ_FLOOR = 1 << 2,          /* a read index is at least the last one at election */
    SR_GUARD_READ_ROUND = 1 << 3,          /* a read asks a majority for its term */
    SR_GUARD_APPLY_PERSISTED = 1 << 4,     /* only what our own log has durably is applied */
    SR_GUARD_COMMITTED = 1 << 5,           /* entries that contradict committed ones are refused */
    SR_GUARD_COMPACTED = 1 << 6,           /* no entries from before those in memory */
    SR_GUARD_SNAPSHOT_REGRESSION = 1 << 7, /* no snapshot at a commit index that stepped back */
    SR_GUARD_TRAILING = 1 << 8,            /* some entries stay in memory behind a snapshot */
    SR_GUARD_METADATA_DURABLE = 1 << 9,    /* the state is durable before the metadata is */
    SR_GUARD_RESEND = 1 << 10,             /* entries under way are not sent again */
    SR_GUARD_RANDOM_IDS = 1 << 11,         /* answers to an earlier run do not count for this one */
    SR_GUARD_CHANGE_TERM = 1 << 12,        /* members change after an entry of this term */
    SR_GUARD_SOLE_TERM = 1 << 13,          /* a sole voter leads in a term of its own */
    SR_GUARD_LEARNER_VOTES = 1 << 14,      /* a learner that is asked for its vote may give it */
    SR_GUARD_ROLLBACK = 1 << 20,           /* a member that starts runs the rollback check */
    SR_GUARD_CONFIGURATION = 1 << 15,      /* a snapshot has the configuration of its index */
    SR_GUARD_COMMIT_FIRST = 1 << 16,       /* commits are told before the next configuration */
    SR_GUARD_PRE_VOTE = 1 << 17,           /* a pre-vote before each election */
    SR_GUARD_CAMPAIGN_AGAIN = 1 << 18, /* a leader that a mere term has deposed stands at once */
    SR_GUARD_LEASES = 1 << 21,         /* a new leader lets all leases begin anew */
    SR_GUARD_LOST_VOTE = 1 << 19,      /* a member hears of its lost vote once that is committed */
    SR_GUARD_PROMOTION = 1 << 22,      /* a learner gets its promotion after two voters */
};

/* Start from what the log has. An empty log gets its first entry, unless this node joins.
 * SR_CORRUPT: the log cannot be continued. */
int sr_core_start(const struct sr_core_options *options, struct sr_core **ret, struct sr_err *err);
/* Answer STOPPED to everybody who waits, and free the core. The log's writer must have stopped
 * before: no op or task may be under way any more. */
void sr_core_stop(struct sr_core *core);

void sr_core_tick(struct sr_core *core);
void sr_core_receive(struct sr_core *core, uint64_t member, const struct sr_frame *frame);
void sr_core_link(struct sr_core *core, uint64_t member, bool up);
/* Call it in the order in which the ops were submitted. */
void sr_core_op_done(struct sr_core *core, struct sr_core_op *op);
void sr_core_task_done(struct sr_core *core, struct sr_core_task *task);
/* Whether the log waits for space on its disk. Meanwhile nothing is proposed. */
void sr_core_log_full(struct sr_core *core, bool full);
/* Whether the state finds no space on its disk. */
void sr_core_state_full(struct sr_core *core, bool full);
/* The core owns @proposal and @read from now on. */
void sr_core_propose(struct sr_core *core, struct sr_proposal *proposal);
void sr_core_read(struct sr_core *core, struct sr_read *read);
/* The state has applied everything up to @index. */
void sr_core_applied(struct sr_core *core, uint64_t index);
/* Refuse proposals and reads from now on, and transfer leadership to the best voter. */
void sr_core_step_down(struct sr_core *core);
/* Transfer leadership to the best voter, now and whenever this node leads again. Do all else as
 * before. */
void sr_core_yield(struct sr_core *core);
/* Drop all entries up to @index from libraft's memory, and release them, whatever
 * log_retention_bytes says. Call it with each tick until it is done. */
enum sr_truncate_status { SR_TRUNCATE_DONE, SR_TRUNCATE_PENDING, SR_TRUNCATE_NEEDS_ENTRY };
enum sr_truncate_status sr_core_truncate_log(struct sr_core *core, uint64_t index);
/* See sr_consensus_hold. */
void sr_core_hold(struct sr_core *core, uint64_t index);
/* See sr_consensus_move_leader. */
void sr_core_move_leader(struct sr_core *core, uint64_t member);
/* The members that the cluster record wants. The leader changes libraft's configuration until it
 * matches. Call this whenever the record has changed, before the sr_core_applied of the entry that
 * changed it. */
void sr_core_set_members(struct sr_core *core, const struct sr_core_member *members, size_t count);
/* Members that are only in a newer cluster record than ours, as another member told it. This node
 * listens to them, too: one of them may lead by now. They count until the next
 * sr_core_set_members. */
void sr_core_set_learned(struct sr_core *core, const uint64_t *members, size_t count);
void sr_core_step(struct sr_core *core);
/* After the end of a turn: for how many more commands others wait (group_commit.h). If that is not
 * 0, another turn is due after sr_core_group_wait_ms at the latest. */
size_t sr_core_group_missing(const struct sr_core *core);
unsigned sr_core_group_wait_ms(const struct sr_core *core);

/* See sr_consensus_progress. @ret_at_ms: when the leader said it; 0: never. */
size_t sr_core_progress(const struct sr_core *core, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_at_ms);
/* See sr_consensus_snapshot_progress. */
void sr_core_snapshot_progress(struct sr_core *core, uint64_t member, uint64_t bytes,
                               uint64_t total);
void sr_core_info(const struct sr_core *core, struct sr_consensus_info *ret_info);
struct raft *sr_core_raft(struct sr_core *core); /* tests only */

#endif
