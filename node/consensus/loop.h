/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of struct sr_consensus, for the files of this folder. Functions that any thread may
 * call are in consensus.c. The consensus loop is in loop.c.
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
    uint64_t incarnation; /* of its data directory; 0: not known */
    bool is_leaving;      /* not in the record, perhaps in libraft's configuration */
    bool is_learned;      /* only in a newer record, which another member has */
    bool reports_removed; /* by its last word, we were removed */
};
struct sr_consensus_membership {
    uint64_t epoch; /* of the cluster record that it follows; 0: it follows the options */
    struct sr_consensus_link links[SR_PEERS_MAX];
    size_t link_count;
    size_t leaving_count;
    uint64_t *removed;
    size_t removed_count;
    size_t rejected_count; /* how many of them, from the first, are refused for good */
    bool is_self_removed;
    uint64_t learned_epoch; /* the newest record of others that had a member unknown to us */
};

/* How much of a snapshot of this node a member has fetched. On its way to the loop. */
struct sr_consensus_snapshot {
    uint64_t member;
    uint64_t bytes;
    uint64_t total;
};

/* Reports of replica checks; see hash_reports.c. The info mutex guards them. */
struct sr_consensus_hashes {
    struct sr_hash_report reports[SR_MEMBERS_MAX];
    size_t count;
    struct sr_hash_report own; /* to be sent */
    bool own_pending;
};

/* See truncate.c. What is not atomic belongs to the loop. */
struct sr_consensus_truncation {
    _Atomic uint64_t wanted;
    _Atomic uint64_t done;
    _Atomic uint64_t hold;
    uint64_t index; /* of the round that runs; none does if that is done */
    uint64_t since_ms;
    uint64_t entry_after_ms; /* no entry is proposed before */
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
    uv_thread_t thread;
    struct sr_wake wake;
    uv_timer_t tick;
    uv_timer_t group_commit; /* only there to cause a turn */
    uv_prepare_t prepare;

    /* Into the loop. */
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
    _Atomic uint64_t move_leader_to; /* 0: nobody */
    atomic_bool stopping;            /* new calls are refused */
    atomic_bool failed;

    _Atomic uint64_t applied; /* by the storage thread; the loop may not know yet */
    uint64_t applied_epoch;   /* of the cluster record; storage thread only */
    atomic_bool is_backed_up; /* the loop may wait for the backlog of entries to shrink */

    /* Out of it. */
    pthread_mutex_t *info_mutex; /* a pointer: readers of a const struct lock it, too */
    pthread_cond_t info_changed; /* who leads */
    struct sr_consensus_info info;
    _Atomic uint64_t info_at_ms; /* when the loop said so */
    /* Under info_mutex too. */
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_at_ms;
    struct sr_consensus_snapshot snapshots[SR_MEMBERS_MAX];
    size_t snapshot_count;
    struct sr_consensus_hashes hashes;
};

/* links.c, on the loop or before it runs. Functions that add a link need room for one more. */
void sr_consensus_link_close(struct sr_consensus_link *link);
bool sr_consensus_links_has(const struct sr_consensus_membership *membership, uint64_t id);
void sr_consensus_links_add(struct sr_consensus_membership *to, uint64_t id, const char *name,
                            const char *address);
struct sr_consensus_link *sr_consensus_links_add_member(struct sr_consensus_membership *to,
                                                        const Strongroom__MemberInfo *member);
/* Add the members that leave by @from, as far as there is room. @is_learned: @from is not our own
 * record, but another member's. */
void sr_consensus_links_add_leaving(struct sr_consensus_membership *to,
                                    const Strongroom__Membership *from, bool is_learned);
/* The member @from says where @member is. This counts only if @from is @member itself, or if, as
 * far as we know, nobody has taken that place yet. */
void sr_consensus_links_move(struct sr_consensus_membership *membership,
                             const Strongroom__MemberInfo *member, uint64_t from);

/* membership.c, on the loop or before it runs: follow the record that the state has applied. */
void sr_consensus_membership_init(struct sr_consensus *consensus,
                                  const struct sr_consensus_member *members, size_t count);
void sr_consensus_membership_sync(struct sr_consensus *consensus);
/* Tell @member the record as applied. */
void sr_consensus_membership_send(struct sr_consensus *consensus, uint64_t member);
/* @member has told us its cluster record, @from. */
void sr_consensus_membership_received(struct sr_consensus *consensus, uint64_t member,
                                      const Strongroom__Membership *from);
/* @member says that we were removed (@reports_removed), or accepts our links. */
void sr_consensus_membership_denied(struct sr_consensus *consensus, uint64_t member,
                                    bool reports_removed);
void sr_consensus_membership_close(struct sr_consensus *consensus);
/* At the start: find members that the record does not know yet. */
void sr_consensus_membership_complete(struct sr_consensus *consensus);
/* Our own log names @member. Link to it while it is in libraft's configuration. */
void sr_consensus_membership_learn(struct sr_consensus *consensus,
                                   const Strongroom__MemberInfo *member);

/* unapplied.c: call sr_consensus_membership_learn for each member in the log beyond the state. */
void sr_consensus_unapplied_read(struct sr_consensus *consensus);

/* truncate.c, on the loop */
void sr_consensus_truncate_tick(struct sr_consensus *consensus);

/* hash_reports.c, on the loop */
void sr_consensus_hashes_received(struct sr_consensus *consensus, uint64_t member,
                                  const Strongroom__HashReport *message);
void sr_consensus_hashes_send(struct sr_consensus *consensus);

/* env.c */
struct sr_core_env sr_consensus_env(struct sr_consensus *consensus);
/* The node must stop. Only the first call counts. Any thread. @arg: the consensus. */
void sr_consensus_fail(void *arg, const struct sr_err *err);

/* loop.c: open the loop and its handles on the calling thread; then run it on its own. */
int sr_consensus_loop_open(struct sr_consensus *consensus);
void sr_consensus_loop_run(struct sr_consensus *consensus);
/* Close links and tick, end the thread. sr_consensus_wake is still allowed after this. */
void sr_consensus_loop_stop(struct sr_consensus *consensus);
void sr_consensus_loop_close(struct sr_consensus *consensus);
/* Wake the loop: mailboxes call this. */
void sr_consensus_wake(void *arg);
/* Storage thread: entries were applied. This wakes the loop only if something waits for that.
 * Otherwise it learns of them in its next turn. */
void sr_consensus_applied(void *arg);

#endif
