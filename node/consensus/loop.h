/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines struct sr_consensus for the files in this folder. consensus.c has the functions that any
 * thread may call, and loop.c has the consensus loop.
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
    char *name;
    char *address;
    uint64_t incarnation; /* of its data directory; 0: unknown */
    bool is_standby;
    bool is_leaving;      /* not in the membership, but possibly in libraft's configuration */
    bool is_learned;      /* known only from a peer's newer membership */
    bool reports_removed; /* it last reported that this node was removed */
};
struct sr_consensus_membership {
    uint64_t epoch; /* of the applied membership; 0: the members are from the options */
    struct sr_consensus_link links[SR_PEERS_MAX];
    size_t link_count;
    size_t leaving_count;
    uint64_t *removed;
    size_t removed_count;
    size_t rejected_count; /* how many of them, from the start, are permanently rejected */
    bool is_self_removed;
    uint64_t learned_epoch; /* of the newest peer membership that had an unknown member */
};

/* Progress of a snapshot that this node is sending, queued for the loop. */
struct sr_consensus_snapshot {
    uint64_t member;
    uint64_t bytes;
    uint64_t total;
};

/* Consistency check reports; see hash_reports.c. Protected by info_mutex. */
struct sr_consensus_hashes {
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    size_t count;
    struct sr_hash_report own; /* to be sent */
    bool own_pending;
};

/* See truncate.c. The non-atomic fields belong to the loop. */
struct sr_consensus_truncation {
    _Atomic uint64_t wanted;
    _Atomic uint64_t done;
    _Atomic uint64_t hold;
    uint64_t index; /* target of the current truncation; idle if at most done */
    uint64_t since_ms;
    uint64_t entry_after_ms; /* earliest time to propose the next filler entry */
};

struct sr_consensus {
    struct sr_consensus_options options; /* without members */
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
    uv_timer_t group_commit; /* only triggers an iteration */
    uv_timer_t batch;        /* likewise */
    uv_prepare_t prepare;

    /* Input to the loop. */
    struct sr_mailbox proposals;
    struct sr_mailbox reads;
    struct sr_mailbox ops_done;
    struct sr_mailbox tasks_done;
    atomic_size_t proposals_waiting;
    atomic_size_t proposal_bytes_waiting;
    atomic_size_t reads_waiting;
    atomic_bool log_full;
    atomic_bool stepping_down;
    atomic_bool yielding;
    atomic_bool is_detached;
    _Atomic(Strongroom__Lineage *) successor; /* from sr_consensus_supersede; owned */
    _Atomic uint64_t move_leader_to;          /* 0: no request */
    atomic_bool stopping;                     /* new calls are rejected */
    atomic_bool failed;

    _Atomic uint64_t applied; /* by the storage thread; the loop may not know yet */
    uint64_t applied_epoch;   /* of the membership; storage thread only */
    atomic_bool is_backed_up; /* the loop may be waiting for the apply backlog to shrink */

    /* Output of the loop. */
    pthread_mutex_t *info_mutex; /* a pointer, so that it can be locked through a const struct */
    pthread_cond_t info_changed; /* signaled when the leader changes */
    struct sr_consensus_info info;
    _Atomic uint64_t info_at_ms; /* when the loop last published info */
    /* Also protected by info_mutex. */
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_at_ms;
    struct sr_consensus_snapshot snapshots[SR_MEMBERS_MAX];
    size_t snapshot_count;
    struct sr_consensus_hashes hashes;
};

/* membership.c, on the loop or before it runs: tracks the applied membership. */
void sr_consensus_membership_init(struct sr_consensus *consensus,
                                  const struct sr_consensus_member *members, size_t count);
void sr_consensus_membership_sync(struct sr_consensus *consensus);
/* Sends the applied membership to @member. */
void sr_consensus_membership_send(struct sr_consensus *consensus, uint64_t member);
/* Handles the membership @from, sent by @member. */
void sr_consensus_membership_received(struct sr_consensus *consensus, uint64_t member,
                                      const Strongroom__Membership *from);
/* Records whether @member reports this node as removed (@reports_removed), or accepts its links. */
void sr_consensus_membership_denied(struct sr_consensus *consensus, uint64_t member,
                                    bool reports_removed);
void sr_consensus_membership_close(struct sr_consensus *consensus);
/* At startup, finds members that are not in the applied membership yet. */
void sr_consensus_membership_complete(struct sr_consensus *consensus);

/* successor.c, on the loop */
/* Handles @lineage, which a member has reported. @arg: the consensus. */
void sr_consensus_successor_received(void *arg, uint64_t member,
                                     const Strongroom__Lineage *lineage);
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

/* loop.c: opens the loop and its handles on the calling thread, then runs it on its own thread. */
int sr_consensus_loop_open(struct sr_consensus *consensus);
void sr_consensus_loop_run(struct sr_consensus *consensus);
/* Closes the links and the tick timer, and joins the thread. sr_consensus_wake remains valid. */
void sr_consensus_loop_stop(struct sr_consensus *consensus);
void sr_consensus_loop_close(struct sr_consensus *consensus);
/* Wakes the loop. Called by the mailboxes. */
void sr_consensus_wake(void *arg);
/* Called on the storage thread after entries were applied. Wakes the loop only if something is
 * waiting for that; otherwise the loop notices in its next iteration. */
void sr_consensus_applied(void *arg);

#endif
