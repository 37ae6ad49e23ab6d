/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements consensus without threads, an event loop, disk, or network: libraft, our raft_io and
 * raft_fsm, and the queues around them. The environment is a function table, so the node and the
 * simulator run the same code. Call from one thread. After the start, only the environment's
 * set_vote and set_finding block.
 *
 *   propose, read ─► waiting ─► one log entry, one read round ─► libraft ─► env: log, send, apply
 *   receive ───────► validated, split ─────────────────────────► libraft
 *
 * Raft messages reach libraft at once, but proposals and reads are only queued, and sr_core_step
 * processes them together. Those that arrive in one loop iteration can therefore share a log entry
 * or a read round.
 *
 * libraft is compiled without assertions and has double frees on some error paths, so our callbacks
 * never report a failure to it. A failure stops the node instead (env.fail), after which the core
 * neither responds nor sends.
 *
 * The core uses these terms:
 *
 *   - The *state* is the database to which committed entries are applied. Its *durable index* is
 *     the last entry that it has flushed to disk.
 *   - The *membership* is the list of desired members in the state. The *configuration* is
 *     libraft's list, in the log, which determines whose votes count.
 *   - A *learner* receives the log, but does not count toward a quorum. A *standby* is a learner in
 *     another region. The *promotion* of a region makes its standbys a new cluster.
 *   - To *release* the log is to delete its oldest entries from disk.
 *
 * The "Raft thesis" is Diego Ongaro's "Consensus: Bridging Theory and Practice" (2014). Statements
 * about libraft refer to cowsql/raft 0.22.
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
    /* The last durable index once the op is done. A later truncation lowers it. */
    uint64_t last;
    /* When the op was submitted. Its age reveals a stalled disk. */
    uint64_t queued_ms;
    struct raft_io_append *request;
};

/* Blocking work that runs on another thread. The environment returns it with sr_core_task_done.
 * FETCH reads entries for a lagging follower, METADATA stores libraft's snapshot metadata, and
 * RELEASE deletes old segments of the log. Unlike an op, which is reported only when it has
 * succeeded, a task returns a status, and the core decides whether to retry. */
enum sr_core_task_kind { SR_CORE_FETCH, SR_CORE_METADATA, SR_CORE_RELEASE };
/* Describes one fetched entry. Its payload is the next @size bytes of the task's data. */
struct sr_core_fetched {
    uint64_t term;
    uint32_t type;
    uint32_t size;
};
struct sr_core_task {
    struct sr_msg msg;
    enum sr_core_task_kind kind;
    uint64_t index; /* fetch: the first entry; release: the last one */
    /* For a fetch, the limit, which is exceeded by at most one entry. For a release, about how much
     * to delete, because the log's syncs stall while the disk discards large files. */
    size_t bytes_max;
    struct sr_buf data; /* metadata: what to write; fetch: the concatenated payloads */
    /* Results of a fetch: the term of the entry before @index, and the ID of the process that
     * created it (sr_batch_run). The follower needs them to check that its log matches, and that
     * the term has had only one leader. */
    uint64_t prev_term;
    uint64_t prev_run;
    struct sr_core_fetched *entries;
    size_t count;
    /* Private to the core: the follower that a fetch is for, and a number by which the core
     * recognizes the result of a fetch that it has abandoned. */
    uint64_t member;
    uint64_t ticket;
    int status;
    struct sr_err err;
};
/* Runs @task on @log. Any thread that may block. */
void sr_core_task_run(struct sr_core_task *task, struct sr_raftlog *log);
void sr_core_task_free(struct sr_core_task *task); /* accepts NULL */

/* All that the core needs from outside. Each function runs on the core's thread, often while
 * libraft is in the middle of a step, so it must not complete an op or a task before it returns. */
struct sr_core_env {
    /* A monotonic clock, for all timeouts. */
    uint64_t (*now_ns)(void *arg);
    /* The time that the leader writes into entries, so that all members apply them with the same
     * one. It is needed only with options.store. */
    uint64_t (*wall_ms)(void *arg);
    /* Supplies election timeouts and initial IDs. The simulator seeds it, so that it can repeat a
     * run. */
    uint32_t (*random)(void *arg);
    /* ---- disk; only sr_core_start calls the first three ---- */
    int (*log_read)(void *arg, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);
    /* Unlike log_submit, this blocks. It writes entry 1 of a new log, which must exist before
     * libraft starts. */
    int (*log_append_now)(void *arg, const struct sr_raftlog_entry *entry, struct sr_err *err);
    int (*get_metadata)(void *arg, struct sr_buf *ret_data, struct sr_err *err);
    /* The vote must be durable on return: libraft then responds to the candidate immediately. */
    int (*set_vote)(void *arg, uint64_t term, uint64_t voted_for, struct sr_err *err);
    /* Stores the evidence that this node's disk was rolled back (rollback.c), so that a restart
     * does not lift the restrictions on its vote. It must be durable on return. The next start
     * receives it in options.log_state. */
    int (*set_finding)(void *arg, const struct sr_rollback_finding *finding, struct sr_err *err);
    void (*log_submit)(void *arg, struct sr_core_op *op);
    void (*task_submit)(void *arg, struct sr_core_task *task);
    /* ---- network; send returns false if the frame was not queued ---- */
    bool (*send)(void *arg, uint64_t member, const Strongroom__Envelope *envelope,
                 const struct sr_bytes *payload, size_t payload_count);
    /* Must be consistent with sr_core_link. A link can come up before the core knows the member,
     * and that event is not repeated. */
    bool (*is_up)(void *arg, uint64_t member);
    /* ---- state machine ---- */
    /* Whether a forwarded command is valid. @learner: the member that proposes it, or 0 if that is
     * a voter. NULL accepts all. An invalid command must stay out of the log, and a standby may not
     * propose administrative ones. */
    bool (*is_command)(void *arg, struct sr_bytes packed, uint64_t learner);
    /* Applies a committed entry. Called for every index, in order; @type is as in raft.h. @data is
     * NULL for a barrier, and libraft's encoding for a configuration. It is valid only during the
     * call. */
    void (*apply)(void *arg, uint64_t index, uint64_t term, uint32_t type, const uint8_t *data,
                  size_t size);
    /* Returns how much was passed to apply but is not applied yet. apply cannot reject an entry, so
     * the core bounds that queue by proposing and accepting fewer entries. */
    void (*apply_backlog)(void *arg, size_t *ret_entries, size_t *ret_bytes);
    /* Returns the last entry whose effects survive a crash without the log. The log must not be
     * released beyond it. */
    uint64_t (*durable_index)(void *arg);
    /* Reports that this node needs a snapshot from the leader, @member. Called every second until
     * the node has restarted from one. Must be cheap. */
    void (*snapshot_needed)(void *arg, uint64_t member);
    /* ---- completion of requests; reads get only read_done ---- */
    /* Reports that a proposal has failed or timed out. The state machine posts the result of a
     * committed one, so freeing a proposal is a separate call. */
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

/* A member, with the role that the membership assigns to it. */
struct sr_core_member {
    uint64_t id;
    bool voter;
    bool standby;
};

struct sr_core_options {
    uint64_t self;
    /* IDs in ascending order, so that all members write an identical entry 1; copied. They form the
     * first configuration of an empty log, and are this node's peers until sr_core_set_members is
     * called. */
    const uint64_t *members;
    const bool *standbys; /* which of them do not vote in that configuration; NULL: none */
    size_t member_count;
    /* This node joins an existing cluster. An empty log then stays empty until the leader sends
     * entries, because an entry 1 of its own could differ from the cluster's. */
    bool joins;
    /* A new cluster elects its first leader before the election timeout (failover.c). A node always
     * sets this. Tests that script their elections do not. */
    bool has_early_first_election;
    /* How long a starting node waits for all voters to report that its disk has lost nothing
     * (rollback.c). With 0, it waits indefinitely. */
    unsigned rollback_timeout_ms;
    unsigned election_timeout_ms;
    /* How long a command may wait, under load, to share an entry with others (group_commit.h). */
    unsigned commit_delay_ms;
    struct sr_raftlog_state log_state;
    /* The last of the entries that began a promoted cluster. No log without it can win an election
     * (decision 0119). Zeros: the cluster was never promoted. */
    struct sr_log_position promotion;
    bool is_detached;   /* see sr_core_detach */
    uint64_t log_bytes; /* on disk at open */
    /* How much flushed log stays on disk, so that a lagging follower needs no copy of the entire
     * state. With 0 entries, only the bytes are limited. */
    uint64_t log_retention_bytes;
    uint64_t log_retention_entries;
    /* A node uses the defaults of the next four. Tests lower the sizes to reach these limits with
     * few entries. */
    size_t snapshot_bytes;        /* of log between two snapshots; 0: 16 MiB */
    size_t trailing_bytes;        /* of log kept in memory behind a snapshot; 0: 4 MiB */
    uint64_t snapshot_hold_bytes; /* of log held for a snapshot recipient; 0: see limits.h */
    unsigned entries_in_flight;   /* own entries not yet committed; 0: 2 */
    struct sr_consensus_metrics *metrics;
    struct sr_wait_clocks *wait_clocks; /* may be NULL */
    struct sr_store *store; /* holds the leases that the leader renews and expires; may be NULL */
    struct sr_core_env env;
};

/* Guards against libraft defects and subtle protocol errors. They are always enabled in a node.
 * They have names so that a test can disable one, and show that the failure then occurs (guards.c).
 * The order of the bits has no meaning. The code that checks a guard describes that failure. The
 * less obvious ones are these. libraft records a configuration at the index of a message's first
 * entry (SPLIT_CHANGE), and as committed only if no newer one has arrived (COMMIT_FIRST). On a
 * non-candidate, it reads the wrong member of a union (VOTE_RESULT). It takes compacted entries for
 * missing ones (COMPACTED). A voter that alone has its demotion neither campaigns nor votes for a
 * shorter log (LOST_VOTE). A new voter must remain known if one disk is rolled back (PROMOTION). */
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

/* Starts from the log. An empty log gets its first entry, unless this node is joining. Returns
 * SR_CORRUPT or SR_FORMAT if the log is unusable, SR_SUPERSEDED if this node was the only voter of
 * a superseded cluster, or an error of the environment's disk functions. */
int sr_core_start(const struct sr_core_options *options, struct sr_core **ret, struct sr_err *err);
/* Fails all pending requests, and frees the core. Commands that were appended or forwarded get
 * TIMED_OUT_LEADER, because the other members may still commit them. The rest get STOPPED. The log
 * writer must already have stopped: no op or task may be in progress, because ops point to
 * libraft's entries. */
void sr_core_stop(struct sr_core *core);

/* Stops all input and output, and reports @err to the environment. Only the first call counts. */
void sr_core_fail(struct sr_core *core, const struct sr_err *err);
/* Sets whether all messages from peers are dropped, so that the log no longer changes. A promotion
 * needs that to choose the standby with the most advanced log. */
void sr_core_detach(struct sr_core *core, bool is_detached);

/* Sends @envelope to all connected members. */
void sr_core_broadcast(struct sr_core *core, const Strongroom__Envelope *envelope);

/* Drives heartbeats, elections, retransmissions, and the expiry of requests and leases. Call it at
 * a fixed interval that is well below the election timeout. */
void sr_core_tick(struct sr_core *core);
/* Handles @frame, which is borrowed for the call. @member must be the authenticated sender, and
 * each member's frames must arrive in order, at most once. A duplicate of a forwarded batch would
 * be applied twice. */
void sr_core_receive(struct sr_core *core, uint64_t member, const struct sr_frame *frame);
/* Reports that the link to @member is up or down. It may be called from within env.send. */
void sr_core_link(struct sr_core *core, uint64_t member, bool up);
/* Reports that @member's process has probably exited: both links are closed, and so is its port. If
 * it is the leader, an election then starts without waiting for the timeout. A false report costs a
 * pre-vote (failover.c). */
void sr_core_port_closed(struct sr_core *core, uint64_t member);
/* Report that a log write or a task has completed. Ops must be reported in submission order,
 * because each stands for the entire log up to it. The core takes back the op or task. */
void sr_core_op_done(struct sr_core *core, struct sr_core_op *op);
void sr_core_task_done(struct sr_core *core, struct sr_core_task *task);
/* Sets whether the log is waiting for disk space. A leader then leaves commands queued, because
 * their entries would pile up in memory. */
void sr_core_log_full(struct sr_core *core, bool full);
/* Sets whether a leader leaves proposals and reads waiting. It still commits the empty entry of its
 * term, so that the members apply what their logs have. The node suspends the core until it has
 * checked that no restore, recovery, or promotion has superseded this cluster. */
void sr_core_suspend(struct sr_core *core, bool is_suspended);
/* Whether another member has reported, since @core was opened, that it leads and is not suspended.
 * That leader has then already checked for a cluster that supersedes this one.
 */
bool sr_core_has_seen_service(const struct sr_core *core);
/* Sets whether the store is out of disk space. Entries then cannot be applied, so a leader
 * eventually transfers leadership (space.c). */
void sr_core_state_full(struct sr_core *core, bool full);
/* Sets whether the store rejects puts for lack of space. A leader then holds less of its log for a
 * follower that receives a snapshot (retention.c). */
void sr_core_space_low(struct sr_core *core, bool is_low);
/* Submit a proposal or a read to the core, which takes ownership of it. */
void sr_core_propose(struct sr_core *core, struct sr_proposal *proposal);
void sr_core_read(struct sr_core *core, struct sr_read *read);
/* Reports that the state machine has applied everything up to @index. Reads wait for that, because
 * env.apply may only queue an entry. */
void sr_core_applied(struct sr_core *core, uint64_t index);
/* Rejects proposals and reads from now on, and transfers leadership to the best voter. This is the
 * last step before a stop, and cannot be undone. */
void sr_core_step_down(struct sr_core *core);
/* Transfers leadership to the best voter, now and whenever this node becomes the leader again.
 * Everything else continues normally. A shutdown calls this first, so that its remaining clients
 * are served through the next leader. */
void sr_core_yield(struct sr_core *core);
/* Drops all entries up to @index from libraft's memory and releases them on disk, regardless of
 * log_retention_bytes. Erasure and key rotation need that, because old entries contain or need the
 * key to be destroyed. It also frees space on a full disk. Call on every tick until it is done.
 * NEEDS_ENTRY means that the caller must propose a further entry, because the core keeps the last
 * entry of each snapshot in memory. */
enum sr_truncate_status { SR_TRUNCATE_DONE, SR_TRUNCATE_PENDING, SR_TRUNCATE_NEEDS_ENTRY };
enum sr_truncate_status sr_core_truncate_log(struct sr_core *core, uint64_t index);
/* Keeps the entries from @index onward on disk, because a re-encrypted copy of the state catches up
 * from them. Each call replaces the previous hold, and 0 ends it. */
void sr_core_hold(struct sr_core *core, uint64_t index);
/* On the leader, tries for SR_REQUEST_TIMEOUT_MS to transfer leadership to voter @member. */
void sr_core_move_leader(struct sr_core *core, uint64_t member);
/* Sets the desired members; the leader changes libraft's configuration until it matches. Call
 * whenever the membership changes, before sr_core_applied for the entry that changed it. Otherwise
 * the leader could act on an outdated list, and add a removed member again. */
void sr_core_set_members(struct sr_core *core, const struct sr_core_member *members, size_t count);
/* Sets the members known only from a newer membership that a peer sent. This node accepts their
 * messages too, since one of them may now be the leader. The next sr_core_set_members clears the
 * list. */
void sr_core_set_learned(struct sr_core *core, const uint64_t *members, size_t count);
/* Acts on all inputs since the last step. Call it before the loop sleeps, or queued proposals and
 * reads wait for an unrelated event. */
void sr_core_step(struct sr_core *core);
/* After sr_core_step, returns how many more commands the group commit is waiting for
 * (group_commit.h). If nonzero, the next step is due within sr_core_group_wait_ms, which must not
 * be called otherwise. The count lets the loop sleep until all have arrived, instead of waking for
 * each. */
size_t sr_core_group_missing(const struct sr_core *core);
unsigned sr_core_group_wait_ms(const struct sr_core *core);

/* Copies the leader's last report on the members to @out, and returns their number. @ret_at_ms
 * receives the time of that report, or 0 if there is none yet. */
size_t sr_core_progress(const struct sr_core *core, struct sr_member_progress out[SR_MEMBERS_MAX],
                        uint64_t *ret_at_ms);
/* Records that @member has received @bytes of @total of a snapshot, for the report and for the hold
 * of the log. They are equal once the transfer is complete, and both 0 if it has failed. */
void sr_core_snapshot_progress(struct sr_core *core, uint64_t member, uint64_t bytes,
                               uint64_t total);
void sr_core_info(const struct sr_core *core, struct sr_consensus_info *ret_info);
/* Returns libraft's state for inspection. It is valid until sr_core_stop. */
struct raft *sr_core_raft(struct sr_core *core);

#endif
