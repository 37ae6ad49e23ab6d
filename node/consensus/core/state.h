/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines struct sr_core. Each component has a struct here and a source file of its own, whose
 * functions internal.h declares.
 *
 * All of it belongs to the core's thread, so there are no locks. Points in time are on the
 * monotonic clock. The *membership* is the replicated list of desired members, and the
 * *configuration* is libraft's list, which follows it. To *release* entries is to delete them from
 * the start of the log.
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
/* Limit on the batches that a follower has forwarded without receiving a reply. Further commands
 * accumulate, and form a larger batch. */
#define SR_CORE_FORWARDS_MAX 4
/* Limit on forwarded batches queued on the leader. More are rejected, and their clients get
 * TOO_MANY_REQUESTS. This bounds the queue of a leader that cannot append. */
#define SR_CORE_FORWARDED_MAX 256
/* Payload limit of an AppendEntries frame. It is half of SR_PEER_FRAME_BYTES_MAX, and fits the
 * largest entry. A longer message is split. */
#define SR_CORE_FRAME_PAYLOAD_MAX ((size_t)4 * 1024 * 1024)
/* Size of each batch that is read from the on-disk log for a lagging follower. */
#define SR_CORE_CATCH_UP_BYTES ((size_t)2 * 1024 * 1024)
/* Limit on such batches in flight to one follower. One for each round trip would be too slow for
 * another region. */
#define SR_CORE_CATCH_UP_WINDOW 8

/* ---- batches ---- */

/* In-flight commands: forwarded to the leader, or in its log as the entry (index, term). The
 * proposals are kept until an entry at that index is committed, so that they can be proposed again
 * if another leader has replaced theirs. */
struct sr_core_batch {
    struct sr_core_batch *next;
    struct raft_apply request; /* on the leader; libraft links it into its own queue */
    bool queued;               /* in libraft's queue, so it must not be freed */
    bool appended;             /* index and term are known */
    /* The link failed before the leader replied, so only the log can show the outcome
     * (unknown_outcome.c). */
    bool lost;
    uint64_t id;     /* identifies a forwarded batch in the leader's reply */
    uint64_t member; /* the leader it was forwarded to; 0: proposed here */
    uint64_t index;
    uint64_t term;
    /* When the leader submitted it, for the metric of commit latency. */
    uint64_t started_ns;
    /* The earliest deadline of its proposals; 0 if it never had any. */
    uint64_t deadline_ms;
    /* Group commit, which delays commands so that they share an entry, uses the sum of these two to
     * predict how many clients will write again. */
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
    /* The sizes of the @count commands in @payload. Both are copies, because the batch outlives its
     * frame. */
    uint32_t *lengths;
    struct sr_buf payload;
};

struct sr_core_batches {
    struct sr_core_list own;       /* struct sr_proposal, waiting */
    struct sr_core_list forwarded; /* struct sr_core_forwarded, waiting */
    /* Forwarded commands bypass the limits on this node's own proposals, so they are counted and
     * limited here. */
    size_t forwarded_count;
    size_t forwarded_bytes;
    /* The next entry takes own commands first. This alternates, so that neither queue starves. */
    bool own_first;
    struct sr_core_batch *list; /* in flight */
    /* Dropped batches. They are freed at the end of the iteration, because libraft still uses a
     * batch's request after its apply callback. */
    struct sr_core_batch *finished;
    struct sr_group_commit group_commit;
    unsigned in_flight; /* entries in libraft's queue */
    /* A new leader must append an entry of its own, whose commit decides the outcome of all batches
     * of earlier terms. */
    bool noop_due;
    unsigned forwards; /* without a reply yet */
    /* Starts at a random value, so that a reply to an earlier process matches no batch. */
    uint64_t next_id;
    /* Delays the retry after a member has replied that it is not the leader. */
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
    /* The list can be empty during a round: its reads may have expired, or the leader may run the
     * round only for followers. */
    bool is_in_flight;
    uint64_t round_leader; /* on a follower: the leader queried; 0 on the leader */
    /* Identifies the round in replies. It starts at a random value, because a reply to an earlier
     * process would give a stale index. */
    uint64_t round;
    /* On the leader: the term that the voters must confirm, and the read index that then
     * results. */
    uint64_t term;
    uint64_t index;
    struct sr_core_list ready; /* waiting for their index to be applied; sorted by index */
    /* The index of the last of them. No later round gets a lower one, so the list stays sorted. */
    uint64_t ready_index;
    /* Delays the next round after a member has replied that it is not the leader. */
    uint64_t retry_after_ms;
    struct sr_core_lease_queries lease_queries; /* on a follower: of the current round */
};

/* ---- committed entries waiting to be applied ---- */

/* A copy of a committed entry that is not durable in the local log yet. If it were applied now, a
 * crash could leave the state ahead of the log. */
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
    /* The held entries count toward the limits on the apply backlog, because they accumulate in
     * memory while the local disk is slow. */
    size_t entries;
    size_t bytes;
    /* The last index taken from libraft. It reveals the entries that libraft omits, and unlike
     * libraft's commit index, it never decreases. */
    uint64_t seen;
    uint64_t applied; /* the last index that the state has applied */
};

/* ---- configuration entries ---- */

/* A copy of a configuration entry, which libraft itself does not pass to the state machine. The
 * state must record it, so that a node can start from a copy of that state. */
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
    /* The index of the snapshot in progress. */
    uint64_t want_index;
    struct sr_core_task *task;            /* waits until the state is durable, then writes */
    struct raft_io_snapshot_put *request; /* libraft's, while one is in progress */
    raft_io_snapshot_put_cb cb;
    /* The environment owns the task and is writing the metadata, so it must not be submitted
     * again. */
    bool submitted;
    uint64_t not_before_ms; /* retry time after the disk was full */
    /* A release task is running. There is at most one. */
    bool releasing;
    /* A release proceeds in steps with pauses, because the log's syncs stall while a disk discards
     * large files. */
    uint64_t unfinished; /* target of a release that needs more steps; 0: none */
    uint64_t resume_ms;  /* when its next step is due */
    uint64_t released;   /* the log was released up to here */
    /* Entries up to here must be removed regardless of the retention, because they contain or need
     * a key that is being destroyed, or because the disk is nearly full. */
    uint64_t truncate_index;
    /* Entries from here on must stay on disk, because re-encryption has yet to apply them to its
     * copy of the state; 0: no hold. */
    uint64_t hold;
};

/* ---- members ---- */

enum sr_core_catch_up_state {
    SR_CATCH_UP_IDLE,
    SR_CATCH_UP_WANTED,
    SR_CATCH_UP_FETCHING,
    SR_CATCH_UP_SENT,
    SR_CATCH_UP_SNAPSHOT /* the needed entries are no longer in the log */
};
/* The transfer of entries from the leader's disk to a follower that lags behind libraft's
 * memory. */
struct sr_core_catch_up {
    enum sr_core_catch_up_state state;
    /* Identifies the current fetch, so that the result of an abandoned one is ignored. */
    uint64_t ticket;
    uint64_t next; /* the index to fetch next */
    uint64_t prev; /* the last batch had the entries (prev, last] */
    uint64_t last;
    uint64_t sent_ms;
    /* The follower's last index when it needed a snapshot. A higher one shows that it has installed
     * the snapshot. */
    uint64_t snapshot_hint;
    /* The last index that the follower accepted in this catch-up. If a fetch up to here finds the
     * entries released, the follower needs no snapshot for them. */
    uint64_t taken;
    struct {
        uint64_t last;
        uint64_t sent_ms;
    } in_flight[SR_CORE_CATCH_UP_WINDOW]; /* oldest first */
    unsigned in_flight_count;
    /* The current limit on that count. It grows with prompt responses and shrinks with late ones,
     * so that batches do not pile up on a slow link. */
    unsigned window;
};

/* The log held while a follower receives and installs a snapshot: retention.c. Without it, the
 * follower could need another snapshot as soon as it had installed the first. */
struct sr_core_retention {
    uint64_t index;        /* the log is held from here on; 0: no hold */
    uint64_t needs;        /* the first entry that the follower lacked */
    uint64_t sent_bytes;   /* the most that any transfer has sent during this hold */
    bool is_sent;          /* the last transfer was complete, so the follower is installing it */
    uint64_t advanced_ms;  /* when that or the index last grew */
    uint64_t responded_ms; /* when the follower last responded, or else when the hold began */
    /* The request to fetch a snapshot is repeated, because it can be lost. */
    uint64_t notified_ms;
};

/* The desired members, both configurations and the learned members may all differ. */
#define SR_CORE_PEERS_MAX (3 * SR_MEMBERS_MAX + SR_PEERS_MAX)

/* The voters of two configurations: the newest, and the committed one to which it can revert. */
#define SR_CORE_VOTERS_MAX (2 * SR_MEMBERS_MAX)

/* A peer's state in the rollback check: rollback.c. With that check, a starting member finds out
 * whether its disk has lost votes or entries. */
struct sr_core_peer_rollback {
    /* Its *run*, a random number that changes with each start, and the round of its own check,
     * which this node's reports echo to show that they are recent. */
    uint64_t run;
    uint64_t round;
    uint64_t report_ms;          /* when its next report is due */
    bool has_reported;           /* in this node's round */
    struct sr_log_position last; /* of its log in its latest report; zeros unless it is a voter */
    /* A peer's restart calls for a new round, because it may have committed entries that are
     * neither on its disk nor in the reports so far. */
    bool has_restarted; /* and no round has started for that yet */
    /* It reports that it still lacks lost entries, so it does not count as caught up. */
    bool is_rolled_back;
    /* The highest term that it is known to have stored, and its synced log in that term. */
    struct sr_log_position stored;
    /* The same, before its current run. Only this can be compared with what it found on disk at
     * startup. */
    struct sr_log_position stored_before;
    /* The voters as it last reported them. They confirm that a former standby may lead, if this
     * node has missed that change. */
    uint64_t voters[SR_CORE_VOTERS_MAX];
    size_t voter_count;
};

/* This node's rollback check: rollback.c. */
struct sr_core_rollback {
    uint64_t run;
    uint64_t round;
    uint64_t start_term;          /* on disk at startup */
    struct sr_log_position start; /* of the last entry at startup */
    /* True until the wait for reports is over, and the durable log has reached the floor. */
    bool is_checking;
    bool is_waiting; /* for reports: the node neither follows nor votes */
    /* A peer has proved the rollback. The flag keeps that from being logged and counted again. */
    bool is_detected;
    /* After a timeout, a peer's restart no longer starts a new round of waiting. */
    bool has_timed_out;
    /* The term at the last timeout. If a skipped voter returns with entries up to this term that
     * the cluster has replaced, the operator is alerted. */
    uint64_t timeout_term;
    /* The voters without whose reports or entries a timeout has continued. An entry becomes 0 when
     * that voter reports a log that this node has too. */
    uint64_t skipped[SR_CORE_VOTERS_MAX];
    uint64_t since_ms; /* the timeout counts from here */
    uint64_t warned_ms;
    /* The best log of a voter in this round. It may hold entries that this node has acknowledged
     * and lost, so a candidate with a worse log gets no vote. */
    struct sr_log_position floor;
    /* The best log of any member. It determines which voters must report, because this node's own
     * configuration may have been rolled back. */
    struct sr_log_position newest;
    uint64_t voters[SR_CORE_VOTERS_MAX]; /* according to that log */
    size_t voter_count;
    /* The floor of a certain rollback, as on disk. Unlike the one above, it survives timeouts and
     * restarts. */
    struct sr_rollback_finding finding;
};

/* A peer's lag in the last progress report of any leader: progress.c. It lets a new leader continue
 * the lag of a member that is down. */
struct sr_core_lag {
    uint64_t index; /* its last entry */
    uint64_t lag_ms;
    uint64_t at_ms;
};

struct sr_core_peer {
    uint64_t id;
    /* A placeholder, because libraft requires an address. Messages are routed by ID. */
    char address[24];
    bool up;
    bool has_lost_hold; /* a hold for it was aborted, and it has not caught up since */
    /* The link has failed since the last step, and may have lost frames, even if it is up again. */
    bool went_down;
    bool hinted; /* it has reported @hint */
    /* The last index in its latest response. After a rejection, its log may not match up to
     * there. */
    uint64_t hint;
    uint64_t unapplied; /* entries that it had stored, but not applied, in its latest response */
    /* The term of its last AppendEntries. If that is stale, libraft's response has an unset field,
     * which raft_encode.c clears. */
    uint64_t append_term;
    uint64_t responded_ms; /* its last AppendEntries response in this term; 0: none */
    /* It reported in that response that it is stopping, cannot write, or cannot campaign, so a
     * quorum must not depend on it. */
    bool impaired;
    /* The last successful response sent to it (commits.c). An identical response to a mere commit
     * notification is suppressed, because it would only add load. */
    uint64_t accepted_term;
    uint64_t accepted_index;
    uint64_t accepted_ms;
    bool was_commit_only; /* its last AppendEntries only advanced the commit index */
    /* Of a standby, a learner in a less trusted region (standby_limits.c). Each higher term deposes
     * the leader, so their rate is limited. */
    uint64_t next_term_ms; /* when it may raise this node's term again */
    uint64_t next_warning_ms;
    /* On the leader. libraft sends the commit index only with the next entry or heartbeat. These
     * determine when an extra message saves the peer's clients that wait. */
    uint64_t notified_commit; /* the commit index last sent to it */
    uint64_t awaited;         /* the last entry that its clients wait for */
    uint64_t notified_term;   /* of the last AppendEntries that it was sent */
    /* On a node that has found a log conflict (log_conflict.c). */
    bool has_conflict;      /* it contradicts a committed entry, and is ignored as a leader */
    uint64_t reported_term; /* its term for the conflicting entry; 0: no reply yet */
    /* It acknowledged entries up to here and has lost some; 0: none are lost. libraft never lowers
     * a match index, so the core must resend them itself. */
    uint64_t lost;
    /* In-flight entries: sent, and neither accepted nor rejected yet. They are (sent_prev,
     * sent_last], or none if sent_last is 0. Without this record, libraft would repeat them on
     * every tick. */
    uint64_t sent_term;
    uint64_t sent_prev;
    uint64_t sent_last;
    uint64_t sent_ms;
    /* Its read index requests. One that arrives during a round waits for the next, because the
     * current round's index may be older than its reads. So there are two sets of fields. */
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
    /* Members known only from a peer's newer membership. One of them may be the leader. */
    uint64_t learned[SR_PEERS_MAX];
    size_t learned_count;
    /* The desired members come from the applied membership. Until then, the leader makes no change,
     * because the members in the options may be outdated. */
    bool has_membership;
    bool membership_pending; /* just changed: the next applied entry sets membership_index */
    /* Once the state is durable up to here, the desired members survive a crash. A change that
     * leaves one or two voters waits for that, or the leader might be unable to identify the other
     * voter after a restart. */
    uint64_t membership_index;
    uint64_t retry_ms; /* earliest time of the next change */
    /* Nothing is proposed until the next change has been appended. Adding a third voter requires a
     * fully committed log, which might never occur under load. */
    bool is_paused;
    /* libraft keeps a pointer to this during a change, so it cannot be on the stack. */
    struct raft_change request;
    /* libraft's configuration as last seen by members.c. A difference shows that the peers must be
     * updated. */
    uint64_t seen_committed;
    uint64_t seen_uncommitted;
    unsigned seen_count;
};

/* Progress of all members: computed on the leader, and copied from its reports elsewhere. */
struct sr_core_progress {
    struct sr_member_progress members[SR_MEMBERS_MAX];
    size_t count;
    /* Whether there is a report, and when it was made or received. It outlasts its leader, so
     * readers need its age. */
    bool known;
    uint64_t at_ms;
    /* This node's last broadcast, which paces the next. */
    uint64_t reported_ms;
    /* When this node last became the leader. Its first report waits for responses, or it would list
     * healthy members as down. */
    uint64_t elected_ms;
    /* Converts a member's index to a lag in time. Followers keep it too, because they may lead
     * next. */
    struct sr_commit_times commit_times;
};

/* What libraft loads when it starts. It is read and validated beforehand, so that an error never
 * leaves libraft partly started. */
struct sr_core_boot {
    struct raft_snapshot *snapshot;
    uint64_t start_index;
    struct raft_entry *entries;
    size_t count;
};

/* A leadership transfer that waits until the target has the entire log. The target would ignore an
 * earlier TimeoutNow. */
struct sr_core_transfer_wait {
    bool is_waiting;   /* nothing is proposed meanwhile */
    uint64_t since_ms; /* 0: not waiting */
    /* After a wait has timed out, writes continue until this time. */
    uint64_t not_before_ms;
};

/* An entry that another member contradicts: log_conflict.c. Either log may be the corrupt one, so
 * the entry is remembered while the other members are polled. */
struct sr_core_conflict {
    uint64_t index;    /* 0: no conflict */
    uint64_t term;     /* in the local log */
    uint64_t run;      /* likewise, if the conflict is a second leader in that term; otherwise 0 */
    bool is_compacted; /* the entry is no longer in memory, and @term is an upper bound */
};

/* An election after the leader's process has exited: failover.c. It does not wait for the election
 * timeout. The followers then campaign at the same time, so the worse candidates yield to avoid a
 * split vote. */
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
    struct sr_core_options options; /* without the member arrays, which the caller owns */
    struct sr_consensus_metrics *metrics;
    /* A fatal error was reported. Nothing more is sent or written. */
    bool failed;
    /* With either of these, the node transfers leadership. With the first, it also rejects
     * requests. A shutdown yields first, so that it keeps serving during the transfer. */
    bool stepping_down;
    bool yielding;
    bool retiring; /* this leader is to be demoted or removed: see membership.c */
    /* The log, or the database, is waiting for disk space. A leader then tries to transfer its
     * leadership. */
    bool log_full;
    bool state_full;
    bool is_space_low; /* the store rejects puts for lack of space */
    /* A leader leaves proposals and reads waiting, because its cluster may have been superseded. */
    bool is_suspended;
    /* Another member has reported that it leads and is not suspended. As the next leader, this node
     * can usually rely on that member's check for a successor. */
    bool has_seen_service;
    bool ticking; /* libraft is in its tick, so its messages are heartbeats */
    /* The time of the last sr_core_step. Group commit computes its remaining wait from this, so
     * that the result agrees with what that step decided. */
    uint64_t step_ns;
    uint64_t now_ms; /* arrival time of the current input */

    struct sr_core_peer peers[SR_CORE_PEERS_MAX]; /* excluding this node */
    size_t peer_count;
    struct sr_core_members members;
    struct sr_core_rollback rollback;
    struct sr_core_progress progress;

    /* The log is written on another thread, so its durable end can be behind its submitted end. The
     * stored term and vote are kept to skip writes that would change nothing. */
    struct sr_core_boot boot;
    struct sr_core_op *ops; /* submitted, oldest first */
    struct sr_core_op *ops_tail;
    uint64_t log_last;  /* submitted */
    uint64_t persisted; /* durable */
    uint64_t term;      /* durable, like the vote */
    uint64_t voted_for;
    struct sr_log_samples samples;
    struct sr_term_runs term_runs;

    /* Leadership as of the last step. leadership.c detects changes by comparing it with
     * libraft's. */
    enum raft_state state;
    uint64_t observed_term;
    uint64_t leader;
    uint64_t leader_contact_ms; /* the last entries or heartbeat of this term */
    /* The last member that acted as a leader, in any term, and when. A standby records this even
     * while it ignores its leader for a promotion, to show whether the old cluster still runs. */
    uint64_t heard_leader;
    uint64_t heard_leader_ms;
    /* The start, or the end of this node's last leadership. It could not hear a leader before then,
     * so that time does not count as silence. */
    uint64_t silent_since_ms;
    /* On the leader: its last index when it was elected. Earlier leaders may have acknowledged
     * writes up to here, so no read index may be lower. */
    uint64_t floor;
    /* Until then, a leader that was deposed only by a higher term may campaign although the voters
     * still follow it. That saves an election timeout (election.c). */
    uint64_t campaign_until_ms;
    struct sr_core_failover failover;
    /* This start has created the log, and the first election has yet to begin (failover.c). */
    bool awaits_first_election;

    struct sr_core_batches batches;
    struct sr_core_reads reads;
    /* The total number of expiry proposals, which gives each a unique sequence number. */
    uint64_t leases_expired;
    /* Those that are still pending. They are limited, so that a mass expiry cannot fill the
     * queue. */
    size_t leases_expiring;
    struct sr_core_applies applies;
    struct sr_core_changes changes;
    struct sr_core_snapshots snapshots;
    /* Numbers the fetches of all catch-ups, so that a ticket is not reused even if a peer is
     * removed and added again. */
    uint64_t next_ticket;
    /* libraft keeps a pointer to this during a leadership transfer. */
    struct raft_transfer transfer;
    struct sr_core_transfer_wait transfer_wait;
    struct sr_core_space space;
    struct sr_core_conflict conflict;
    uint64_t move_to; /* target of a requested leadership transfer; 0: none */
    /* The request expires, or leadership could move long after its caller has given up. */
    uint64_t move_deadline_ms;

    /* Scratch memory of the codec, large enough for any message. */
    Strongroom__Entry *entries;
    Strongroom__Entry **entry_pointers;
    struct sr_bytes *chunks;
    uint32_t *lengths;
};

#endif
