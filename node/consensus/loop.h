/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines struct sr_consensus for the files in this folder. consensus.c has the functions that any
 * thread may call, and loop.c has the consensus loop.
 *
 * The core (libraft and the code around it) has no locks, so only the loop's thread calls it. Other
 * threads post to a mailbox or set an atomic field, and wake the loop. They read atomic fields, and
 * what the loop has published under info_mutex, which is never held during I/O. So they do not wait
 * for a loop that is blocked on the disk. The *membership* is the replicated list of members, and
 * its *epoch* counts its changes.
 */
#ifndef SR_NODE_CONSENSUS_LOOP_H
#define SR_NODE_CONSENSUS_LOOP_H

#include <pthread.h>
#include <uv.h>

#include "node/consensus/consensus.h"
#include "node/consensus/core/core.h"
#include "node/consensus/writer.h"
#include "node/net/wake.h"

/* A member that this node is linked to; see membership.c. */
struct sr_consensus_link {
    uint64_t id;
    /* The name that its certificate must have. It is empty until a node has joined as this
     * member. */
    char *name;
    char *address;
    /* The random ID of its data directory; 0: unknown. A node with another directory is rejected,
     * because it has lost the member's votes and entries. */
    uint64_t incarnation;
    /* A learner in another region. Its messages are batched, and its commands are restricted. */
    bool is_standby;
    /* It is not in the applied membership, but may be in libraft's configuration, so its vote may
     * be needed. */
    bool is_leaving;
    /* It is known only from a peer's newer membership. It may be the leader, but may also be
     * invented. */
    bool is_learned;
    /* It last reported that this node was removed. A node that was down during its removal never
     * receives that entry, and needs these reports. One member may be faulty, so it takes a
     * majority. */
    bool reports_removed;
};
struct sr_consensus_membership {
    uint64_t epoch; /* of the applied membership; 0: the members are from the options */
    struct sr_consensus_link links[SR_PEERS_MAX];
    size_t link_count;
    /* While there are leaving links, each iteration checks whether they are still needed. */
    size_t leaving_count;
    /* The IDs of removed members. One is rejected only when its vote is no longer needed. */
    uint64_t *removed;
    size_t removed_count;
    size_t rejected_count; /* how many of them, from the start, are permanently rejected */
    /* This node then stops, but likewise only when its vote is no longer needed. */
    bool is_self_removed;
    /* The epoch of the newest peer membership that had an unknown member. Learned links stay until
     * this node has applied that epoch. The older memberships that it applies first may lack the
     * leader from which it is catching up. */
    uint64_t learned_epoch;
};

/* Progress of a snapshot that this node is sending, queued for the loop because the sending thread
 * must not call the core. It is only displayed. */
struct sr_consensus_snapshot {
    uint64_t member;
    uint64_t bytes;
    uint64_t total;
};

/* The latest hash of each member's state. Different hashes at one index show that a replica has
 * diverged. This node's report waits in own, because only the loop may send it. Protected by
 * info_mutex. */
struct sr_consensus_hashes {
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    size_t count;
    struct sr_hash_report own;
    bool own_pending;
};

/* The early removal of old log entries, to destroy a key or to free space (truncate.c). Other
 * threads raise wanted, poll done, and set hold, the first entry that must stay. The non-atomic
 * fields belong to the loop. */
struct sr_consensus_truncation {
    _Atomic uint64_t wanted;
    _Atomic uint64_t done;
    _Atomic uint64_t hold;
    /* The target of the current truncation; idle if at most done. It is a copy, so that a rising
     * wanted cannot keep it from finishing. */
    uint64_t index;
    /* When it began. Lagging members can delay it only for a limited time. */
    uint64_t since_ms;
    /* The earliest time to propose the next filler entry. An idle cluster needs those, because the
     * newest log file cannot be deleted. */
    uint64_t entry_after_ms;
};

struct sr_consensus {
    /* Its members and peer_tls are NULL, because those are valid only during the start. */
    struct sr_consensus_options options;
    struct sr_consensus_metrics metrics;
    struct sr_core *core;
    struct sr_peers *peers;
    struct sr_applier *applier;
    struct sr_writer *writer;
    struct sr_consensus_membership membership;
    struct sr_consensus_truncation truncation;

    uv_loop_t loop;
    pthread_t thread;
    struct sr_wake wake;
    uv_timer_t tick;
    /* Triggers an iteration when commands have waited long enough to share an entry. */
    uv_timer_t group_commit;
    /* Triggers an iteration when the batched messages for standbys are due. */
    uv_timer_t batch;
    /* Runs the core's step just before the loop sleeps, so that all inputs of an iteration share
     * it. */
    uv_prepare_t prepare;

    /* Input to the loop. */
    struct sr_mailbox proposals;
    struct sr_mailbox reads;
    struct sr_mailbox ops_done;
    struct sr_mailbox tasks_done;
    /* Mailboxes are unbounded, so these enforce the limits. A request counts until the core is done
     * with it, not only while it is in the mailbox. */
    atomic_size_t proposals_waiting;
    atomic_size_t proposal_bytes_waiting;
    atomic_size_t reads_waiting;
    /* The log writer is waiting for disk space, so a leader should transfer its leadership. */
    atomic_bool log_full;
    /* Both make the node transfer leadership. A shutdown yields first, and keeps serving meanwhile.
     * Stepping down also rejects requests. */
    atomic_bool stepping_down;
    atomic_bool yielding;
    /* The node ignores its peers, because a promotion of standbys needs logs that no longer
     * change. */
    atomic_bool is_detached;
    /* Evidence from sr_consensus_supersede that another cluster has taken over. The thread that
     * swaps it out owns it. */
    _Atomic(Strongroom__Lineage *) successor;
    _Atomic uint64_t move_leader_to; /* 0: no request */
    atomic_bool stopping;            /* new calls are rejected */
    /* A fatal error was reported. Several threads can fail, but only the first reports. */
    atomic_bool failed;

    /* Set by the storage thread, which does not always wake the loop. Without it, the reported
     * applied index could be below that of an acknowledged write. */
    _Atomic uint64_t applied;
    /* The membership's epoch as last seen by the storage thread, which alone uses this. A change
     * wakes the loop, so that it updates the links. */
    uint64_t applied_epoch;
    uint64_t observed_epoch;  /* likewise for all system records; a change wakes the observer */
    atomic_bool is_backed_up; /* the loop may be waiting for the apply backlog to shrink */

    /* Output of the loop. */
    pthread_mutex_t *info_mutex; /* a pointer, so that it can be locked through a const struct */
    /* Signaled when the leader changes. A shutdown waits on it for the transfer of leadership. */
    pthread_cond_t info_changed;
    struct sr_consensus_info info;
    /* When the loop last published info. Its age shows other threads that the loop is blocked. */
    _Atomic uint64_t info_at_ms;
    /* The rest is also protected by info_mutex. The last report of the progress remains after the
     * leader is lost, so readers need its time to recognize a stale one. */
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_at_ms;
    struct sr_consensus_snapshot snapshots[SR_MEMBERS_MAX];
    size_t snapshot_count;
    struct sr_consensus_hashes hashes;
    struct sr_worker *observer; /* see sr_consensus_set_observer; may be NULL */
    bool had_space;             /* sr_store_has_space in the loop's last iteration */
};

/* membership.c, on the loop or before it runs: records the members that this node was started with.
 * A new node needs links to them before it can apply any membership. */
void sr_consensus_membership_init(struct sr_consensus *consensus,
                                  const struct sr_consensus_member *members, size_t count);
/* Updates the links and the core if the applied membership has changed. Call it in every iteration,
 * because links to removed members also depend on libraft's configuration. */
void sr_consensus_membership_sync(struct sr_consensus *consensus);
/* Sends the applied membership to @member, which may have been away, and may not know the member
 * that now leads. */
void sr_consensus_membership_send(struct sr_consensus *consensus, uint64_t member);
/* Handles the membership @from, sent by @member. It is only a hint, because one member may be
 * faulty: it can add links, but cannot remove any. */
void sr_consensus_membership_received(struct sr_consensus *consensus, uint64_t member,
                                      const Strongroom__Membership *from);
/* Records whether @member reports this node as removed (@reports_removed), or accepts its links. */
void sr_consensus_membership_denied(struct sr_consensus *consensus, uint64_t member,
                                    bool reports_removed);
void sr_consensus_membership_close(struct sr_consensus *consensus);
/* At startup, finds members that are not in the applied membership yet. It reads their addresses
 * from the log, because an election may need their votes. */
void sr_consensus_membership_complete(struct sr_consensus *consensus);

/* successor.c, on the loop */
/* Stops consensus if @lineage proves that another cluster has taken over, because both would
 * otherwise accept writes. @member has reported it, or is 0 if no member has. @arg: the
 * consensus. */
void sr_consensus_successor_received(void *arg, uint64_t member,
                                     const Strongroom__Lineage *lineage);
/* Handles the lineage that another thread has left in consensus->successor, if any. */
void sr_consensus_successor_take(struct sr_consensus *consensus);

/* truncate.c, on the loop */
void sr_consensus_truncate_tick(struct sr_consensus *consensus);

/* hash_reports.c, on the loop */
void sr_consensus_hashes_received(struct sr_consensus *consensus, uint64_t member,
                                  const Strongroom__HashReport *message);
void sr_consensus_hashes_send(struct sr_consensus *consensus);

/* env.c */
struct sr_core_env sr_consensus_env(struct sr_consensus *consensus);
/* Reports a fatal error. Only the first call has an effect. Any thread. @arg: the consensus. */
void sr_consensus_fail(void *arg, const struct sr_err *err);

/* loop.c: opens the loop and its handles on the calling thread, then runs it on its own thread.
 * Opening returns SR_LIMIT without file descriptors. The steps are separate because the core and
 * the links are set up in between, while no other thread uses the loop's state. */
int sr_consensus_loop_open(struct sr_consensus *consensus);
void sr_consensus_loop_run(struct sr_consensus *consensus);
/* Closes the links and the timers, and joins the thread. sr_consensus_wake remains valid. The
 * writer and storage threads call it until they are stopped. */
void sr_consensus_loop_stop(struct sr_consensus *consensus);
/* Frees the loop, whether or not it has run. No thread may wake it any more. */
void sr_consensus_loop_close(struct sr_consensus *consensus);
/* Wakes the loop. Called by the mailboxes. */
void sr_consensus_wake(void *arg);
/* Called on the storage thread after entries were applied. Wakes the loop only if something is
 * waiting for that; otherwise the loop notices in its next iteration. */
void sr_consensus_applied(void *arg);

#endif
