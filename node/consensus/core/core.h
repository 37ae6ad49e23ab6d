/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements consensus without threads, an event loop, disk, or network: libraft, our raft_io and
 * raft_fsm, and the queues around them. The environment is a function table, so the node and the
 * simulator run the same code. Call from one thread. Only set_vote and set_finding block.
 *
 *   propose, read ─► waiting ─► one log entry, one read round ─► libraft ─► env: log, send, apply
 *   receive ───────► validated, split ─────────────────────────► libraft
 *
 * Inputs are only queued or passed to libraft; sr_core_step then processes them together.
 * Everything that arrives in one loop iteration therefore shares one log entry, one read round, and
 * one frame.
 *
 * libraft is compiled without assertions and has double frees on some error paths, so our callbacks
 * never return an error to it. A failure stops the node instead (env.fail), after which the core
 * neither responds nor sends.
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

/* A write to the log. Writes are performed in order. The environment returns each one with
 * sr_core_op_done when it is durable. */
enum sr_core_op_kind { SR_CORE_APPEND, SR_CORE_TRUNCATE };
struct sr_core_op {
    struct sr_msg msg; /* for use by the environment */
    enum sr_core_op_kind kind;
    uint64_t index;                   /* of the first entry appended or truncated */
    const struct raft_entry *entries; /* owned by libraft, valid until done */
    unsigned count;
    /* Private to the core. */
    struct sr_core_op *next;
    uint64_t last; /* the last durable index once it is done */
    uint64_t queued_ms;
    struct raft_io_append *request;
};

/* Blocking work that runs on another thread. The environment returns it with sr_core_task_done. */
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
    size_t bytes_max;   /* fetch: limit, exceeded by at most one entry; release: step size */
    struct sr_buf data; /* metadata: what to write; fetch: the concatenated payloads */
    uint64_t prev_term; /* fetch result: term of the entry before @index */
    uint64_t prev_run;  /* and its sr_batch_run */
    struct sr_core_fetched *entries;
    size_t count;
    uint64_t member; /* this field and the next are private to the core */
    uint64_t ticket;
    int status;
    struct sr_err err;
};
/* Runs @task on @log. Any thread that may block. */
void sr_core_task_run(struct sr_core_task *task, struct sr_raftlog *log);
void sr_core_task_free(struct sr_core_task *task); /* accepts NULL */

struct sr_core_env {
    uint64_t (*now_ns)(void *arg);
    uint64_t (*wall_ms)(void *arg); /* only with options.store */
    uint32_t (*random)(void *arg);
    /* ---- disk; only sr_core_start calls the first three ---- */
    int (*log_read)(void *arg, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);
    int (*log_append_now)(void *arg, const struct sr_raftlog_entry *entry, struct sr_err *err);
    int (*get_metadata)(void *arg, struct sr_buf *ret_data, struct sr_err *err);
    /* The vote must be durable on return: libraft then responds to the candidate immediately. */
    int (*set_vote)(void *arg, uint64_t term, uint64_t voted_for, struct sr_err *err);
    /* Also durable on return. The next start receives it in options.log_state. */
    int (*set_finding)(void *arg, const struct sr_rollback_finding *finding, struct sr_err *err);
    void (*log_submit)(void *arg, struct sr_core_op *op);
    void (*task_submit)(void *arg, struct sr_core_task *task);
    /* ---- network; send returns false if the frame was not queued ---- */
    bool (*send)(void *arg, uint64_t member, const Strongroom__Envelope *envelope,
                 const struct sr_bytes *payload, size_t payload_count);
    bool (*is_up)(void *arg, uint64_t member); /* consistent with sr_core_link */
    /* ---- state machine ---- */
    /* Whether a forwarded command is valid. @learner: the member that proposes it, or 0 if that is
     * a voter. NULL accepts all. */
    bool (*is_command)(void *arg, struct sr_bytes packed, uint64_t learner);
    /* Applies a committed entry. Called for every index, in order; @type is as in raft.h. @data is
     * NULL for a barrier, and libraft's encoding for a configuration. It is valid only during the
     * call. */
    void (*apply)(void *arg, uint64_t index, uint64_t term, uint32_t type, const uint8_t *data,
                  size_t size);
    void (*apply_backlog)(void *arg, size_t *ret_entries, size_t *ret_bytes);
    uint64_t (*durable_index)(void *arg);
    /* Reports that this node needs a snapshot from the leader, @member. Called every second until
     * the node has restarted from one. Must be cheap. */
    void (*snapshot_needed)(void *arg, uint64_t member);
    /* ---- completion of requests; reads get only read_done ---- */
    void (*post_result)(void *arg, uint64_t origin, uint64_t sequence, enum sr_api_error error,
                        uint64_t index);
    /* Frees a proposal that the core no longer needs. */
    void (*proposal_done)(void *arg, struct sr_proposal *proposal);
    /* Completes @read with @error or, on success, with its index and lease results. */
    void (*read_done)(void *arg, struct sr_read *read, enum sr_api_error error);
    /* Reports a fatal error: the node must stop. Called once. */
    void (*fail)(void *arg, const struct sr_err *err);
    void *arg;
};

/* A member, and whether the membership lists it as a voter. */
struct sr_core_member {
    uint64_t id;
    bool voter;
    bool standby;
};

struct sr_core_options {
    uint64_t self;
    /* IDs in ascending order; copied. They form the first configuration of an empty log, and are
     * this node's peers until sr_core_set_members is called. */
    const uint64_t *members;
    const bool *standbys; /* which of them are no voters in that configuration; NULL: none */
    size_t member_count;
    bool joins;                   /* an empty log stays empty until the leader sends entries */
    unsigned rollback_timeout_ms; /* see rollback.c; 0: never */
    unsigned election_timeout_ms;
    unsigned commit_delay_ms; /* see group_commit.h */
    struct sr_raftlog_state log_state;
    /* The last of the entries that began a promoted cluster. No log without it can win an election
     * (decision 0119). Zeros: the cluster was never promoted. */
    struct sr_log_position promotion;
    bool is_detached;               /* see sr_core_detach */
    uint64_t log_bytes;             /* on disk at open */
    uint64_t log_retention_bytes;   /* see struct sr_consensus_options */
    uint64_t log_retention_entries; /* likewise */
    size_t snapshot_bytes;          /* of log between two snapshots; 0: 16 MiB */
    size_t trailing_bytes;          /* of log kept in memory behind a snapshot; 0: 4 MiB */
    uint64_t snapshot_hold_bytes;   /* of log held for a snapshot recipient; 0: see limits.h */
    unsigned entries_in_flight;     /* own entries not yet committed; 0: 2 */
    struct sr_consensus_metrics *metrics;
    struct sr_store *store; /* holds the leases that the leader renews and expires; may be NULL */
    struct sr_core_env env;
};

/* Guards against libraft defects and subtle protocol errors. A node cannot disable them: see
 * guards.c. */
enum sr_core_guard {
    SR_GUARD_SPLIT_CHANGE = 1 << 0,        /* a configuration entry comes first in its message */
    SR_GUARD_VOTE_RESULT = 1 << 1,         /* vote results reach candidates only */
    SR_GUARD_READ_FLOOR = 1 << 2,          /* read index >= last index at election */
    SR_GUARD_READ_ROUND = 1 << 3,          /* a quorum confirms the term for each read round */
    SR_GUARD_APPLY_PERSISTED = 1 << 4,     /* only locally durable entries are applied */
    SR_GUARD_COMMITTED = 1 << 5,           /* conflicts with committed entries are rejected */
    SR_GUARD_COMPACTED = 1 << 6,           /* entries before the in-memory log are skipped */
    SR_GUARD_SNAPSHOT_REGRESSION = 1 << 7, /* no snapshot at a regressed commit index */
    SR_GUARD_TRAILING = 1 << 8,            /* some entries stay in memory behind a snapshot */
    SR_GUARD_METADATA_DURABLE = 1 << 9,    /* the state is durable before the metadata is */
    SR_GUARD_RESEND = 1 << 10,             /* in-flight entries are not resent */
    SR_GUARD_RANDOM_IDS = 1 << 11,         /* responses to a previous run are ignored */
    SR_GUARD_CHANGE_TERM = 1 << 12,        /* membership changes wait for a commit in this term */
    SR_GUARD_SOLE_TERM = 1 << 13,          /* a sole voter starts a new term before leading */
    SR_GUARD_LEARNER_VOTES = 1 << 14,      /* a learner may grant a requested vote */
    SR_GUARD_ROLLBACK = 1 << 20,           /* a member that starts runs the rollback check */
    SR_GUARD_CONFIGURATION = 1 << 15,      /* a snapshot has the configuration of its index */
    SR_GUARD_COMMIT_FIRST = 1 << 16,       /* commits are delivered before a new configuration */
    SR_GUARD_PRE_VOTE = 1 << 17,           /* a pre-vote before each election */
    SR_GUARD_CAMPAIGN_AGAIN = 1 << 18,     /* a leader deposed by a term alone campaigns at once */
    SR_GUARD_LEASES = 1 << 21,             /* a new leader restarts the TTL of all leases */
    SR_GUARD_LOST_VOTE = 1 << 19,          /* a voter receives its demotion only once committed */
    SR_GUARD_PROMOTION = 1 << 22,          /* two voters store a promotion before the learner */
    SR_GUARD_TERM_RUNS = 1 << 23,          /* a second leader in a term is a log conflict */
};

/* Starts from the log. An empty log gets its first entry, unless this node is joining. SR_CORRUPT:
 * the log is unusable. */
int sr_core_start(const struct sr_core_options *options, struct sr_core **ret, struct sr_err *err);
/* Fails all pending requests with STOPPED and frees the core. The log writer must already have
 * stopped: no op or task may be in progress. */
void sr_core_stop(struct sr_core *core);

/* Stops all input and output, and reports @err to the environment. Only the first call counts. */
void sr_core_fail(struct sr_core *core, const struct sr_err *err);
/* Sets whether all messages from peers are dropped, so that the log no longer changes. */
void sr_core_detach(struct sr_core *core, bool is_detached);

/* Sends @envelope to all connected members. */
void sr_core_broadcast(struct sr_core *core, const Strongroom__Envelope *envelope);

void sr_core_tick(struct sr_core *core);
void sr_core_receive(struct sr_core *core, uint64_t member, const struct sr_frame *frame);
void sr_core_link(struct sr_core *core, uint64_t member, bool up);
/* Reports that @member's process has probably exited: both links are closed, and so is its
 * port. A false report costs a pre-vote (failover.c). */
void sr_core_port_closed(struct sr_core *core, uint64_t member);
/* Report that a log write or a task has completed. Ops must be reported in submission order. */
void sr_core_op_done(struct sr_core *core, struct sr_core_op *op);
void sr_core_task_done(struct sr_core *core, struct sr_core_task *task);
/* Sets whether the log is waiting for disk space. Nothing is proposed while it is. */
void sr_core_log_full(struct sr_core *core, bool full);
/* Sets whether a leader leaves proposals and reads waiting. It still commits the empty entry of its
 * term, so that the members apply what their logs have. */
void sr_core_suspend(struct sr_core *core, bool is_suspended);
/* Whether another member has reported, since @core was opened, that it leads and is not suspended.
 */
bool sr_core_has_seen_service(const struct sr_core *core);
/* Sets whether the store is out of disk space. */
void sr_core_state_full(struct sr_core *core, bool full);
/* Submit a proposal or a read to the core, which takes ownership of it. */
void sr_core_propose(struct sr_core *core, struct sr_proposal *proposal);
void sr_core_read(struct sr_core *core, struct sr_read *read);
/* Reports that the state machine has applied everything up to @index. */
void sr_core_applied(struct sr_core *core, uint64_t index);
/* Rejects proposals and reads from now on, and transfers leadership to the best voter. */
void sr_core_step_down(struct sr_core *core);
/* Transfers leadership to the best voter, now and whenever this node becomes the leader again.
 * Everything else continues normally. */
void sr_core_yield(struct sr_core *core);
/* Drops all entries up to @index from libraft's memory and releases them on disk, regardless of
 * log_retention_bytes. Call on every tick until it is done. */
enum sr_truncate_status { SR_TRUNCATE_DONE, SR_TRUNCATE_PENDING, SR_TRUNCATE_NEEDS_ENTRY };
enum sr_truncate_status sr_core_truncate_log(struct sr_core *core, uint64_t index);
/* See sr_consensus_hold. */
void sr_core_hold(struct sr_core *core, uint64_t index);
/* See sr_consensus_move_leader. */
void sr_core_move_leader(struct sr_core *core, uint64_t member);
/* Sets the desired members; the leader changes libraft's configuration until it matches. Call
 * whenever the membership changes, before sr_core_applied for the entry that changed it. */
void sr_core_set_members(struct sr_core *core, const struct sr_core_member *members, size_t count);
/* Sets the members known only from a newer membership that a peer sent. This node accepts their
 * messages too, since one of them may now be the leader. The next sr_core_set_members clears the
 * list. */
void sr_core_set_learned(struct sr_core *core, const uint64_t *members, size_t count);
void sr_core_step(struct sr_core *core);
/* After sr_core_step, returns how many more commands the group commit is waiting for
 * (group_commit.h). If nonzero, the next step is due within sr_core_group_wait_ms. */
size_t sr_core_group_missing(const struct sr_core *core);
unsigned sr_core_group_wait_ms(const struct sr_core *core);

/* See sr_consensus_progress. @ret_at_ms: the time of the leader's report; 0: none yet. */
size_t sr_core_progress(const struct sr_core *core, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_at_ms);
/* See sr_consensus_snapshot_progress. */
void sr_core_snapshot_progress(struct sr_core *core, uint64_t member, uint64_t bytes,
                               uint64_t total);
void sr_core_info(const struct sr_core *core, struct sr_consensus_info *ret_info);
struct raft *sr_core_raft(struct sr_core *core);

#endif
