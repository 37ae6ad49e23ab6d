/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines struct sr_core. Each component has a struct here and a source file of its own, whose
 * functions internal.h declares.
 */
#ifndef SR_NODE_CONSENSUS_CORE_STATE_H
#define SR_NODE_CONSENSUS_CORE_STATE_H

#include "base/check.h"
#include "node/consensus/core/commit_times.h"
#include "node/consensus/core/core.h"
#include "node/consensus/core/group_commit.h"
#include "node/consensus/core/list.h"
#include "node/consensus/core/log_samples.h"
#include "node/consensus/core/term_runs.h"
#include "proto/limits.h"

/* Limit on the leader's uncommitted entries. With two, one is written while the next is queued, and
 * further commands accumulate in one entry. Without load, no command waits for another. */
#define SR_CORE_ENTRIES_IN_FLIGHT 2
/* Limit on the batches that a follower has forwarded without receiving a reply. */
#define SR_CORE_FORWARDS_MAX 4
/* Limit on forwarded batches queued on the leader. More are rejected. */
#define SR_CORE_FORWARDED_MAX 256
/* Payload limit of an AppendEntries frame. A single entry may exceed it. */
#define SR_CORE_FRAME_PAYLOAD_MAX ((size_t)4 * 1024 * 1024)
/* Size of each batch that is read from the on-disk log for a lagging follower. */
#define SR_CORE_CATCH_UP_BYTES ((size_t)2 * 1024 * 1024)
/* Limit on such batches in flight to one follower. */
#define SR_CORE_CATCH_UP_WINDOW 8

/* ---- batches ---- */

/* In-flight commands: forwarded to the leader, or in its log as the entry (index, term). */
struct sr_core_batch {
    struct sr_core_batch *next;
    struct raft_apply request; /* on the leader; libraft links it into its own queue */
    bool queued;               /* in libraft's queue, so it must not be freed */
    bool appended;             /* index and term are known */
    bool lost;                 /* the leader did not reply: see unknown_outcome.c */
    uint64_t id;               /* identifies a forwarded batch in the leader's reply */
    uint64_t member;           /* the leader it was forwarded to; 0: proposed here */
    uint64_t index;
    uint64_t term;
    uint64_t started_ns;
    uint64_t deadline_ms;
    uint32_t forwarded; /* commands of other members in its entry */
    uint32_t commands;
    struct sr_core_list proposals; /* from this node's clients */
};

/* A follower's batch that is queued on the leader. */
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
    struct sr_core_batch *list;     /* in flight */
    struct sr_core_batch *finished; /* freed at the end of the iteration */
    struct sr_group_commit group_commit;
    unsigned in_flight; /* entries in libraft's queue */
    bool noop_due;      /* a new leader must append an entry of its own */
    unsigned forwards;  /* without a reply yet */
    uint64_t next_id;
    uint64_t forward_not_before_ms;
};

/* ---- reads ---- */

/* A member's leases to query [0] and to renew [1]. Holds their IDs, and later the results. */
struct sr_core_lease_queries {
    struct sr_buf ids[2];
};

struct sr_core_reads {
    struct sr_core_list waiting; /* struct sr_read */
    /* The current round. The leader sends term probes; a follower sends one ReadIndex. */
    struct sr_core_list in_flight;
    bool is_in_flight;
    uint64_t round_leader; /* on a follower: the leader queried; 0 on the leader */
    uint64_t round;
    uint64_t term;
    uint64_t index;
    uint64_t sent_ms;
    uint64_t started_ms;
    struct sr_core_list ready; /* waiting for their index to be applied; sorted by index */
    uint64_t ready_index;      /* of the last of them */
    uint64_t retry_after_ms;
    struct sr_core_lease_queries lease_queries; /* on a follower: of the current round */
};

/* ---- committed entries waiting to be applied ---- */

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
    struct sr_core_change *head; /* not yet passed to the state machine; sorted by index */
    uint64_t taken;              /* the last one that was, or that of the snapshot metadata */
};

/* ---- snapshot metadata ---- */

struct sr_core_snapshots {
    uint64_t index; /* of the last metadata on disk */
    uint64_t want_index;
    struct sr_core_task *task;            /* waits until the state is durable, then writes */
    struct raft_io_snapshot_put *request; /* libraft's, while one is in progress */
    raft_io_snapshot_put_cb cb;
    bool submitted;
    uint64_t not_before_ms; /* retry time after the disk was full */
    bool releasing;
    uint64_t unfinished;     /* target of a release that needs more steps; 0: none */
    uint64_t resume_ms;      /* when its next step is due */
    uint64_t released;       /* the log was released up to here */
    uint64_t truncate_index; /* entries up to here must be removed */
    uint64_t hold;           /* entries from here on must stay on disk; 0: no hold */
};

/* ---- members ---- */

enum sr_core_catch_up_state {
    SR_CATCH_UP_IDLE,
    SR_CATCH_UP_WANTED,
    SR_CATCH_UP_FETCHING,
    SR_CATCH_UP_SENT,
    SR_CATCH_UP_SNAPSHOT /* the needed entries are no longer in the log */
};
struct sr_core_catch_up {
    enum sr_core_catch_up_state state;
    uint64_t ticket; /* of the current fetch */
    uint64_t next;   /* the index to fetch next */
    uint64_t prev;   /* the last batch had the entries (prev, last] */
    uint64_t last;
    uint64_t sent_ms;
    uint64_t snapshot_hint; /* the follower's last index when it needed a snapshot */
    uint64_t taken;         /* last index that the follower accepted in this catch-up */
    struct {
        uint64_t last;
        uint64_t sent_ms;
    } in_flight[SR_CORE_CATCH_UP_WINDOW]; /* oldest first */
    unsigned in_flight_count;
    unsigned window; /* the current limit on that count */
};

/* The log held while a follower receives and installs a snapshot: retention.c. */
struct sr_core_retention {
    uint64_t index; /* the log is held from here on; 0: no hold */
    uint64_t needs; /* the first entry that the follower lacked */
    uint64_t since_ms;
    uint64_t notified_ms;
};

/* The desired members, both configurations and the learned members may all differ. */
#define SR_CORE_PEERS_MAX (3 * SR_MEMBERS_MAX + SR_PEERS_MAX)

/* The voters of two configurations. */
#define SR_CORE_VOTERS_MAX (2 * SR_MEMBERS_MAX)

/* A peer's state in the rollback check: rollback.c. */
struct sr_core_peer_rollback {
    uint64_t run; /* this and the next: see RollbackCheck in peer.proto */
    uint64_t round;
    uint64_t report_ms; /* when its next report is due */
    bool has_reported;  /* in this node's round */
    bool has_restarted; /* and no round has started for that yet */
    bool is_rolled_back;
    /* The highest term that it is known to have stored, and its synced log in that term. */
    struct sr_log_position stored;
    struct sr_log_position stored_before; /* the same, before its current run */
    uint64_t voters[SR_CORE_VOTERS_MAX];  /* as it last reported */
    size_t voter_count;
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

/* A peer's lag in the last progress report of any leader: progress.c. */
struct sr_core_lag {
    uint64_t index; /* its last entry */
    uint64_t lag_ms;
    uint64_t at_ms;
};

struct sr_core_peer {
    uint64_t id;
    char address[24];
    bool up;
    bool went_down;
    bool hinted;           /* it has reported @hint */
    uint64_t hint;         /* its last index */
    uint64_t append_term;  /* of the last AppendEntries received from it */
    uint64_t responded_ms; /* its last AppendEntries response in this term; 0: none */
    bool impaired;         /* as reported in that response: see sr_core_is_impaired */
    /* The last successful response sent to it (commits.c). */
    uint64_t accepted_term;
    uint64_t accepted_index;
    uint64_t accepted_ms;
    bool was_commit_only; /* its last AppendEntries only advanced the commit index */
    /* Of a standby (standby_limits.c). */
    uint64_t next_term_ms; /* when it may raise this node's term again */
    uint64_t next_warning_ms;
    /* On the leader. */
    uint64_t notified_commit; /* the commit index last sent to it */
    uint64_t awaited;         /* the last entry that its clients wait for */
    uint64_t notified_term;   /* of the last AppendEntries that it was sent */
    bool has_conflict;        /* it contradicts a committed entry, and is ignored as a leader */
    uint64_t reported_term;   /* its term for the conflicting entry; 0: no reply yet */
    uint64_t lost; /* it acknowledged entries up to here and has lost some; 0: none lost */
    /* In-flight entries: sent, and neither accepted nor rejected yet. */
    uint64_t sent_term;
    uint64_t sent_prev;
    uint64_t sent_last;
    uint64_t sent_ms;
    /* Reads. */
    bool read_waiting;
    bool read_in_flight; /* in the current round */
    bool term_confirmed;
    bool skip_probe;            /* the last round did not need its reply, so the next skips it */
    uint64_t read_term_waiting; /* the term in its waiting request */
    uint64_t read_round;
    uint64_t read_round_waiting;
    struct sr_core_lease_queries leases_in_flight;
    struct sr_core_lease_queries leases_waiting;
    struct sr_core_catch_up catch_up;
    struct sr_core_retention retention;
    struct sr_core_peer_rollback rollback;
    struct sr_core_lag lag;
    uint64_t snapshot_bytes; /* received so far of a snapshot from this node */
    uint64_t snapshot_total;
};

struct sr_core_members {
    struct sr_core_member desired[SR_MEMBERS_MAX];
    size_t desired_count;
    uint64_t learned[SR_PEERS_MAX];
    size_t learned_count;
    bool has_membership;     /* the desired members come from the applied membership */
    bool membership_pending; /* just changed: the next applied entry sets membership_index */
    uint64_t membership_index;
    uint64_t retry_ms; /* earliest time of the next change */
    bool is_paused;    /* nothing is proposed until the next change has been appended */
    struct raft_change request;
    /* libraft's configuration as last seen by members.c. */
    uint64_t seen_committed;
    uint64_t seen_uncommitted;
    unsigned seen_count;
};

/* Progress of all members: computed on the leader, and copied from its reports elsewhere. */
struct sr_core_progress {
    struct sr_member_progress members[SR_MEMBERS_MAX];
    size_t count;
    bool known;
    uint64_t at_ms;
    uint64_t reported_ms;
    uint64_t elected_ms; /* when this node last became the leader */
    struct sr_commit_times commit_times;
};

/* What libraft loads when it starts. */
struct sr_core_boot {
    struct raft_snapshot *snapshot;
    uint64_t start_index;
    struct raft_entry *entries;
    size_t count;
};

/* A leadership transfer that waits until the target has the entire log. */
struct sr_core_transfer_wait {
    bool is_waiting;   /* nothing is proposed meanwhile */
    uint64_t since_ms; /* 0: not waiting */
    uint64_t not_before_ms;
};

/* An entry that another member contradicts: log_conflict.c. */
struct sr_core_conflict {
    uint64_t index;    /* 0: no conflict */
    uint64_t term;     /* in the local log */
    uint64_t run;      /* likewise, if the conflict is a second leader in that term; otherwise 0 */
    bool is_compacted; /* the entry is no longer in memory, and @term is an upper bound */
};

/* An election after the leader's process has exited: failover.c. */
struct sr_core_failover {
    uint64_t until_ms; /* 0: none is in progress */
    unsigned retry_ms; /* replaces the election timeout until then */
    bool is_due;       /* a pre-vote starts as soon as the log is persisted */
    bool has_yielded;  /* to a better candidate, since this node's last pre-vote */
};

/* A leader with a full disk: space.c. */
struct sr_core_space {
    bool blocked;
    uint64_t not_before_ms; /* earliest time of the next leadership transfer */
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
    bool retiring; /* this leader is to be demoted or removed: see membership.c */
    bool log_full;
    bool state_full;
    bool is_suspended;     /* see sr_core_suspend */
    bool has_seen_service; /* see sr_core_has_seen_service */
    bool ticking;          /* libraft is in its tick, so its messages are heartbeats */
    uint64_t step_ns;      /* time of the last sr_core_step */
    uint64_t now_ms;       /* arrival time of the current input */

    struct sr_core_peer peers[SR_CORE_PEERS_MAX]; /* excluding this node */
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
    uint64_t term;      /* durable, like the vote */
    uint64_t voted_for;
    struct sr_log_samples samples;
    struct sr_term_runs term_runs;

    /* Leadership as last observed. */
    enum raft_state state;
    uint64_t observed_term;
    uint64_t leader;
    uint64_t leader_contact_ms; /* the last entries or heartbeat of this term */
    uint64_t heard_leader;      /* the last member that acted as a leader, in any term, and when */
    uint64_t heard_leader_ms;
    uint64_t silent_since_ms; /* the start, or the end of this node's last leadership */
    uint64_t floor;
    uint64_t campaign_until_ms; /* after being deposed only by a higher term: election.c */
    struct sr_core_failover failover;

    struct sr_core_batches batches;
    struct sr_core_reads reads;
    uint64_t leases_expired; /* total expiry proposals */
    size_t leases_expiring;  /* those still pending */
    struct sr_core_applies applies;
    struct sr_core_changes changes;
    struct sr_core_snapshots snapshots;
    uint64_t next_ticket;
    struct raft_transfer transfer;
    struct sr_core_transfer_wait transfer_wait;
    struct sr_core_space space;
    struct sr_core_conflict conflict;
    uint64_t move_to; /* target of a requested leadership transfer; 0: none */
    uint64_t move_deadline_ms;

    /* Scratch memory of the codec, large enough for any message. */
    Strongroom__Entry *entries;
    Strongroom__Entry **entry_pointers;
    struct sr_bytes *chunks;
    uint32_t *lengths;
};

#endif
