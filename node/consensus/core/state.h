/* SPDX-License-Identifier: Apache-2.0
 *
 * The parts of struct sr_core. Each part has one struct here, and its functions in a file of its
 * own. internal.h declares those functions.
 */
#ifndef SR_NODE_CONSENSUS_CORE_STATE_H
#define SR_NODE_CONSENSUS_CORE_STATE_H

#include "base/check.h"
#include "node/consensus/core/core.h"
#include "node/consensus/core/group_commit.h"
#include "node/consensus/core/list.h"
#include "node/consensus/core/log_samples.h"
#include "proto/limits.h"

/* Own entries that are not yet committed. With two, one is written while the next one waits behind
 * it. Further commands gather and share an entry. Without load, no command waits for another. */
#define SR_CORE_ENTRIES_IN_FLIGHT 2
/* Batches that a follower has forwarded to the leader, and that have no answer yet. */
#define SR_CORE_FORWARDS_MAX 4
/* Forwarded batches that may wait on the leader. More are refused. */
#define SR_CORE_FORWARDED_MAX 256
/* The payload of one AppendEntries frame. A single entry may be larger. */
#define SR_CORE_FRAME_PAYLOAD_MAX ((size_t)4 * 1024 * 1024)
/* How much a lagging follower gets at a time, read from the log on disk. */
#define SR_CORE_CATCH_UP_BYTES ((size_t)2 * 1024 * 1024)

/* ---- batches ---- */

/* Commands on their way: forwarded to the leader, or in its log as the entry (index, term). */
struct sr_core_batch {
    struct sr_core_batch *next;
    struct raft_apply request; /* on the leader; libraft links it into its own queue */
    bool queued;               /* it is in libraft's queue, and its memory must stay */
    bool appended;             /* index and term are known */
    bool lost;                 /* the leader did not answer: see unknown_outcome.c */
    uint64_t id;               /* by which the leader's answer names a forwarded batch */
    uint64_t member;           /* to whom it was forwarded; 0: proposed here */
    uint64_t index;
    uint64_t term;
    uint64_t started_ns;
    uint64_t deadline_ms;
    uint32_t forwarded; /* commands of others in its entry */
    uint32_t commands;
    struct sr_core_list proposals; /* those of this node's clients */
};

/* A follower's batch that waits on the leader. */
struct sr_core_forwarded {
    struct sr_msg msg;
    uint64_t member;
    uint64_t id;
    uint64_t deadline_ms;
    size_t count;
    uint32_t *lengths;
    struct sr_buf payload;
};

struct sr_core_batches {
    struct sr_core_list own;       /* struct sr_proposal, waiting */
    struct sr_core_list forwarded; /* struct sr_core_forwarded, waiting */
    size_t forwarded_count;
    size_t forwarded_bytes;
    bool own_first;                 /* the next entry takes own commands first */
    struct sr_core_batch *list;     /* on their way */
    struct sr_core_batch *finished; /* to be freed at the end of the turn */
    struct sr_group_commit group_commit;
    unsigned in_flight; /* entries in libraft's queue */
    bool noop_due;      /* a new leader owes the log an entry of its own */
    unsigned forwards;  /* without an answer yet */
    uint64_t next_id;
    uint64_t forward_not_before_ms;
};

/* ---- reads ---- */

/* Leases that a member asks about: to look at them, and to renew them. Their ids, or the answers.
 */
struct sr_core_lease_queries {
    struct sr_buf ids[2];
};

struct sr_core_reads {
    struct sr_core_list waiting; /* struct sr_read */
    /* The round under way. The leader sends term probes, a follower one ReadIndex. */
    struct sr_core_list in_flight;
    bool is_in_flight;
    uint64_t round_leader; /* on a follower: whom it asked; 0: this node leads */
    uint64_t round;
    uint64_t term;
    uint64_t index;
    uint64_t sent_ms;
    uint64_t started_ms;
    struct sr_core_list ready; /* wait until their index is applied; by index */
    uint64_t ready_index;      /* of the last of them */
    uint64_t retry_after_ms;
    struct sr_core_lease_queries lease_queries; /* on a follower: of the round under way */
};

/* ---- entries on their way to the state ---- */

struct sr_core_held {
    struct sr_core_held *next;
    uint64_t index;
    uint64_t term;
    uint32_t type;
    size_t size;
    uint8_t data[];
};

struct sr_core_applies {
    struct sr_core_held *head;
    struct sr_core_held *tail;
    size_t entries;
    size_t bytes;
    uint64_t seen;    /* the last index taken from libraft */
    uint64_t applied; /* the last index that the state has applied */
};

/* ---- configuration entries ---- */

struct sr_core_change {
    struct sr_core_change *next;
    uint64_t index;
    struct sr_buf data; /* libraft's encoding */
};

struct sr_core_changes {
    struct sr_core_change *head; /* not yet handed to the state; by index */
    uint64_t taken;              /* the last one that was, or that of the snapshot metadata */
};

/* ---- snapshot metadata ---- */

struct sr_core_snapshots {
    uint64_t index; /* of the last metadata on disk */
    uint64_t want_index;
    struct sr_core_task *task;            /* waits until the state is durable, then writes */
    struct raft_io_snapshot_put *request; /* libraft's, while one is under way */
    raft_io_snapshot_put_cb cb;
    bool submitted;
    uint64_t not_before_ms; /* the disk had no space for it */
    bool releasing;
    uint64_t unfinished;     /* a release up to here has further steps; 0: none has */
    uint64_t resume_ms;      /* when the next is due */
    uint64_t released;       /* the log was told to release up to here */
    uint64_t truncate_index; /* no entry up to here is to be kept */
    uint64_t hold;           /* but all from here on stay on disk; 0: none need to */
};

/* ---- members ---- */

enum sr_core_catch_up_state {
    SR_CATCH_UP_IDLE,
    SR_CATCH_UP_WANTED,
    SR_CATCH_UP_FETCHING,
    SR_CATCH_UP_SENT,
    SR_CATCH_UP_SNAPSHOT /* what it needs is not in the log */
};
struct sr_core_catch_up {
    enum sr_core_catch_up_state state;
    uint64_t ticket; /* of the fetch under way */
    uint64_t next;   /* the index to fetch next */
    uint64_t prev;   /* the entries (prev, last] were sent */
    uint64_t last;
    uint64_t sent_ms;
    uint64_t snapshot_hint; /* its last index when it turned out to need a snapshot */
    uint64_t taken;         /* it has accepted entries up to here in this catch-up */
};

/* What of our log is kept while a follower fetches and installs a snapshot: retention.c. */
struct sr_core_retention {
    uint64_t index; /* the log is kept from here on; 0: nothing is kept */
    uint64_t needs; /* the first entry that the follower lacked */
    uint64_t since_ms;
    uint64_t notified_ms;
};

/* The desired members, both configurations and the learned members may all differ. */
#define SR_CORE_PEERS_MAX (3 * SR_MEMBERS_MAX + SR_PEERS_MAX)

/* The voters of two configurations. */
#define SR_CORE_VOTERS_MAX (2 * SR_MEMBERS_MAX)

/* Another member's part in the rollback check: rollback.c. */
struct sr_core_peer_rollback {
    uint64_t run; /* this and the next: see RollbackCheck in peer.proto */
    uint64_t round;
    uint64_t report_ms; /* when its next report is due */
    bool has_reported;  /* in this node's round */
    bool is_rolled_back;
    /* The highest term that it is known to have stored, and its synced log in that term. */
    struct sr_log_position stored;
    struct sr_log_position stored_before; /* the same, before its current run */
};

/* This node's rollback check: rollback.c. */
struct sr_core_rollback {
    uint64_t run;
    uint64_t round;
    uint64_t start_term;          /* on disk at startup */
    struct sr_log_position start; /* of the last entry at startup */
    bool is_checking;
    bool is_waiting; /* for reports: the node neither follows nor votes */
    bool is_detected;
    bool has_timed_out;
    uint64_t timeout_term; /* the term at the last timeout */
    uint64_t since_ms;     /* the timeout counts from here */
    uint64_t warned_ms;
    struct sr_log_position floor;        /* the best log of a voter in this round */
    struct sr_log_position newest;       /* the best log of any member */
    uint64_t voters[SR_CORE_VOTERS_MAX]; /* according to that log */
    size_t voter_count;
    struct sr_rollback_finding finding; /* as on disk */
};

struct sr_core_peer {
    uint64_t id;
    char address[24];
    bool up;
    bool went_down;
    bool hinted;           /* it has told us @hint */
    uint64_t hint;         /* its last index */
    uint64_t append_term;  /* of the last AppendEntries it sent us */
    uint64_t responded_ms; /* when it last answered one of ours, in this term; 0: not yet */
    bool impaired;         /* as reported in that response: see sr_core_is_impaired */
    /* The last success that we have answered to it (commits.c). */
    uint64_t accepted_term;
    uint64_t accepted_index;
    uint64_t accepted_ms;
    bool was_commit_only; /* its last AppendEntries brought a commit, and nothing else */
    /* On the leader. */
    uint64_t notified_commit; /* the commit index that it was last told */
    uint64_t awaited;         /* the last entry that its clients wait for */
    uint64_t notified_term;   /* of the last AppendEntries that it was sent */
    bool has_conflict; /* it contradicts an entry that is committed here: not heard as a leader */
    uint64_t reported_term; /* the term that it has for the entry in doubt; 0: no answer yet */
    uint64_t lost; /* it acknowledged entries up to here and has lost some; 0: it has all */
    /* Entries under way: sent, and neither accepted nor refused yet. */
    uint64_t sent_term;
    uint64_t sent_prev;
    uint64_t sent_last;
    uint64_t sent_ms;
    /* Reads. */
    bool read_waiting;
    bool read_in_flight; /* in the round under way */
    bool term_confirmed;
    bool skip_probe; /* the last round did not need its answer: the next does not ask it */
    uint64_t read_term_waiting; /* its term, as its question says */
    uint64_t read_round;
    uint64_t read_round_waiting;
    struct sr_core_lease_queries leases_in_flight;
    struct sr_core_lease_queries leases_waiting;
    struct sr_core_catch_up catch_up;
    struct sr_core_retention retention;
    struct sr_core_peer_rollback rollback;
    uint64_t snapshot_bytes; /* of a snapshot of this node that it is fetching */
    uint64_t snapshot_total;
};

struct sr_core_members {
    struct sr_core_member desired[SR_MEMBERS_MAX];
    size_t desired_count;
    uint64_t learned[SR_PEERS_MAX];
    size_t learned_count;
    bool has_membership;     /* the desired members come from the cluster record */
    bool membership_pending; /* the record is new: the next applied entry gives membership_index */
    uint64_t membership_index;
    uint64_t retry_ms; /* no change of members before */
    bool is_paused;    /* nothing is proposed until the next change has been appended */
    struct raft_change request;
    /* libraft's configuration as members.c saw it last. */
    uint64_t seen_committed;
    uint64_t seen_uncommitted;
    unsigned seen_count;
};

/* How far all members are: found here on the leader, elsewhere as the leader said. */
struct sr_core_progress {
    struct sr_member_progress members[SR_MEMBERS_MAX];
    size_t count;
    bool known;
    uint64_t at_ms;
    uint64_t reported_ms;
    uint64_t elected_ms; /* when this node last began to lead */
};

/* What libraft loads when it starts. */
struct sr_core_boot {
    struct raft_snapshot *snapshot;
    uint64_t start_index;
    struct raft_entry *entries;
    size_t count;
};

/* A leadership transfer that waits until the other member has all of our log. */
struct sr_core_transfer_wait {
    bool is_waiting;   /* nothing is proposed meanwhile */
    uint64_t since_ms; /* 0: it does not wait */
    uint64_t not_before_ms;
};

/* A committed entry that another member has in another term: log_conflict.c. */
struct sr_core_conflict {
    uint64_t index; /* 0: there is no doubt */
    uint64_t term;  /* ours */
};

/* A leader with a full disk: space.c. */
struct sr_core_space {
    bool blocked;
    uint64_t not_before_ms; /* no leadership transfer before */
};

struct sr_core {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm fsm;
    raft_io_tick_cb tick_cb;
    raft_io_recv_cb recv_cb;
    struct sr_core_env env;
    struct sr_core_options options; /* without members */
    struct sr_consensus_metrics *metrics;
    bool failed;
    bool stepping_down;
    bool yielding;
    bool retiring; /* this node shall lose its vote: see membership.c */
    bool log_full;
    bool state_full;
    bool ticking;     /* libraft is in its tick: what it sends now are heartbeats */
    uint64_t step_ns; /* when the last turn ended */
    uint64_t now_ms;  /* when the present input came */

    struct sr_core_peer peers[SR_CORE_PEERS_MAX]; /* without ourselves */
    size_t peer_count;
    struct sr_core_members members;
    struct sr_core_rollback rollback;
    struct sr_core_progress progress;

    /* Log. */
    struct sr_core_boot boot;
    struct sr_core_op *ops; /* submitted, oldest first */
    struct sr_core_op *ops_tail;
    uint64_t log_last;  /* submitted */
    uint64_t persisted; /* durable */
    uint64_t term;      /* durable, as the vote */
    uint64_t voted_for;
    struct sr_log_samples samples;

    /* Leadership as last noticed. */
    enum raft_state state;
    uint64_t observed_term;
    uint64_t leader;
    uint64_t leader_contact_ms; /* the last entries or heartbeat of this term */
    uint64_t floor;
    uint64_t campaign_until_ms; /* only a higher term has deposed it: election.c */

    struct sr_core_batches batches;
    struct sr_core_reads reads;
    uint64_t leases_expired; /* proposals to end one, ever */
    size_t leases_expiring;  /* those that are not settled yet */
    struct sr_core_applies applies;
    struct sr_core_changes changes;
    struct sr_core_snapshots snapshots;
    uint64_t next_ticket;
    struct raft_transfer transfer;
    struct sr_core_transfer_wait transfer_wait;
    struct sr_core_space space;
    struct sr_core_conflict conflict;
    uint64_t move_to; /* the member that shall lead; 0: any */
    uint64_t move_deadline_ms;

    /* Scratch memory of the codec, large enough for any message. */
    Strongroom__Entry *entries;
    Strongroom__Entry **entry_pointers;
    struct sr_bytes *chunks;
    uint32_t *lengths;
};

#endif
