/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the functions that the core's files share, grouped by file. state.h has the structs.
 *
 * Those that take a core or a peer run on the core's thread. A function named *_step runs within
 * sr_core_step, after the inputs and outside libraft, so it may call libraft. A function named
 * *_tick runs at the tick interval. Functions that libraft's callbacks reach must not start another
 * libraft step, which would discard the messages of the current one.
 *
 * A pointer to a peer is valid only until sr_core_members_update, which moves peers. Anything that
 * lives longer stores the member's ID.
 */
#ifndef SR_NODE_CONSENSUS_CORE_INTERNAL_H
#define SR_NODE_CONSENSUS_CORE_INTERNAL_H

#include "node/consensus/core/state.h"

/* Always true in a node. Tests replace it to show that each guard is needed. */
bool sr_core_guard_enabled(const struct sr_core *core, enum sr_core_guard guard);

/* Returns libraft's current view. core->state follows only at the next sr_core_leadership_update,
 * so code that needs the leader's own fields, such as floor, checks both. */
static inline bool sr_core_is_leader(const struct sr_core *core)
{
    return core->raft.state == RAFT_LEADER;
}

/* A member that acknowledges entries within this time keeps up with the leader. It covers a round
 * trip to another region. */
static inline uint64_t sr_core_lag_ms_max(const struct sr_core *core)
{
    return core->options.election_timeout_ms < 500 ? core->options.election_timeout_ms : 500;
}

/* core.c */
/* Runs the election tick, and then libraft's. It is separate from sr_core_tick, because an extra
 * tick is how the core makes libraft campaign at once. */
void sr_core_raft_tick(struct sr_core *core);
/* Queues a copy of a frame. False means that it was certainly not sent; true does not guarantee
 * delivery. */
bool sr_core_send(struct sr_core *core, struct sr_core_peer *peer,
                  const Strongroom__Envelope *envelope, const struct sr_bytes *payload,
                  size_t payload_count);
/* Returns the term of an entry in libraft's memory, or of the last entry of its snapshot. Returns 0
 * for any other index. */
uint64_t sr_core_term_of(const struct sr_core *core, uint64_t index);

/* heap.c */
/* Installs our allocator in libraft. Call it before libraft allocates anything. It may be
 * repeated. */
void sr_core_heap_init(void);

/* members.c */
struct sr_core_peer *sr_core_peer(struct sr_core *core, uint64_t member); /* NULL: unknown */
/* Formats the placeholder address of @member in libraft. It is never dialed. libraft requires a
 * distinct address for each member, but the core sends by ID. */
void sr_core_address(uint64_t member, char ret_address[24]);
/* Finds @member in libraft's configuration. NULL: not found. */
const struct raft_server *sr_core_server(const struct sr_core *core, uint64_t member);
/* These two use the newest configuration, even if it is not committed (Raft thesis, section
 * 4.1). */
enum sr_role sr_core_role(const struct sr_core *core, uint64_t member);
bool sr_core_is_voter(const struct sr_core *core, uint64_t member);
unsigned sr_core_voters(const struct raft_configuration *conf);
/* Finds @member among the desired members. NULL: not found. Those are the replicated membership,
 * which libraft's configuration follows one change at a time, so the two can differ. */
const struct sr_core_member *sr_core_desired(const struct sr_core *core, uint64_t member);
void sr_core_members_init(struct sr_core *core, const struct sr_core_options *options);
/* Creates and frees peers. Must not be called while libraft is running a step. A caller further up
 * the stack may hold a pointer to a peer. */
void sr_core_members_update(struct sr_core *core);
/* Follows changes of the configuration, and cleans up after links that went down. */
void sr_core_members_step(struct sr_core *core);

/* membership.c */
/* On the leader, makes at most one change that moves the configuration toward the membership. With
 * more than one, the old and new quorums might not intersect. */
void sr_core_membership_step(struct sr_core *core);
/* On the leader: whether @member has responded within an election timeout. */
bool sr_core_is_responsive(struct sr_core *core, uint64_t member);
/* Whether a quorum must not depend on @member although it responds: it is shutting down, its disk
 * is full or stalled, or it cannot campaign yet. Only the leader knows this of other members. */
bool sr_core_is_impaired(struct sr_core *core, uint64_t member);
/* On the leader: whether @member responds, is not impaired, and lacks only a few entries or recent
 * ones, all of which are in memory. Making it a voter or the leader waits for this, or commits
 * could stall while it copies the log. */
bool sr_core_caught_up(struct sr_core *core, uint64_t member);

/* progress.c */
/* Records commit times and, on the leader, broadcasts the members' progress when that is due. Only
 * the leader knows it, but an operator can query any node. */
void sr_core_progress_step(struct sr_core *core);
void sr_core_progress_received(struct sr_core *core, const struct sr_core_peer *peer,
                               const Strongroom__Progress *message);

/* rollback.c */
/* Starts the check for a data directory that has lost votes or entries. @run identifies this start
 * to the peers, and must differ from that of every earlier one. */
void sr_core_rollback_start(struct sr_core *core, const struct sr_raftlog_state *found,
                            uint64_t run);
void sr_core_rollback_step(struct sr_core *core);
void sr_core_rollback_received(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__RollbackCheck *report);
/* Whether @peer may not know yet that this node has restarted. It would attribute an acknowledgment
 * to the previous run, and report a rollback. */
bool sr_core_rollback_report_pending(const struct sr_core *core, const struct sr_core_peer *peer);
/* Records that @peer has stored @term, and has synced its log up to @index in that term. If @peer
 * later restarts with less, this is the evidence that its disk was rolled back. */
void sr_core_rollback_record(struct sr_core_peer *peer, uint64_t term, uint64_t index);
/* Whether this node may vote for a candidate whose log ends at @last. libraft compares that only
 * with the local log, which may have lost entries. */
bool sr_core_rollback_can_vote_for(const struct sr_core *core, struct sr_log_position last);
/* Whether this node may vote for its own log, by the same rules. */
bool sr_core_rollback_can_campaign(const struct sr_core *core);
/* Whether the log has the entries that began this cluster, if it was promoted. Without them, its
 * configuration is the previous cluster's, and gives no right to lead. */
bool sr_core_has_promotion(const struct sr_core *core);
/* Whether the uncommitted configuration is the promotion's. The one before it then belongs to
 * another cluster, and can never be in effect again. */
bool sr_core_is_promoting(const struct sr_core *core);

/* retention.c */
/* Records that the current transfer of a snapshot to @peer has sent @bytes. */
void sr_core_retention_sent(struct sr_core *core, struct sr_core_peer *peer, uint64_t bytes,
                            bool is_complete);
/* Holds the log for @peer, which needs a snapshot because entry @needs was released. Otherwise the
 * entries after the snapshot could be released during its transfer, and @peer would need
 * another. */
void sr_core_retention_start(struct sr_core *core, struct sr_core_peer *peer, uint64_t needs);
void sr_core_retention_step(struct sr_core *core);
/* Returns the highest index, at most @index, up to which the log may be released. */
uint64_t sr_core_retention_limit(const struct sr_core *core, uint64_t index);
/* On a follower, handles the leader's notice that the entries it lacks have been released. */
void sr_core_snapshot_needed(struct sr_core *core, const struct sr_core_peer *peer,
                             const Strongroom__SnapshotNeeded *message);

/* failover.c */
/* Starts the failover if @member, whose port is closed, is this node's leader. */
void sr_core_failover_start(struct sr_core *core, uint64_t member);
void sr_core_failover_step(struct sr_core *core);
/* Whether to pass a vote request, or its result, to libraft. All followers notice a closed port
 * together, and would split the vote unless the worse candidates gave way. */
bool sr_core_failover_admits_request(struct sr_core *core, const struct raft_request_vote *request);
bool sr_core_failover_admits_result(const struct sr_core *core,
                                    const Strongroom__RequestVoteResult *result);

/* election.c */
/* Call before libraft's tick, because it prepares for the expiry of libraft's election timer. */
void sr_core_election_tick(struct sr_core *core);
/* Whether this node is the only voter. libraft then makes it the leader without an election. */
bool sr_core_sole_voter(const struct sr_core *core);
/* On the leader, schedules an immediate campaign because @member's higher @term is about to depose
 * it. Call before libraft sees that term. */
void sr_core_election_higher_term(struct sr_core *core, uint64_t member, uint64_t term);
void sr_core_election_step(struct sr_core *core);
/* Starts a pre-vote now. Only on a follower or candidate that has persisted all its entries. */
void sr_core_election_campaign(struct sr_core *core);
/* Whether vote requests should also disrupt members that have a leader. That holds briefly for a
 * leader that a higher term has deposed, because the others still follow it. */
bool sr_core_election_is_forced(const struct sr_core *core);
/* Makes a follower forget its leader. libraft rejects vote requests for as long as it has one. */
void sr_core_election_clear_leader(struct sr_core *core);
/* On a follower: advances to @term if it is newer, and casts no further vote in the current term.
 * After a rollback, the node may have forgotten a vote, and a second one could elect a second
 * leader. */
void sr_core_election_abstain(struct sr_core *core, uint64_t term);
/* Passes a vote request to libraft, regardless of this node's role in its own log. A learner may
 * not know yet that it has become a voter, and the quorum may depend on it. */
void sr_core_election_vote(struct sr_core *core, struct sr_core_peer *peer,
                           struct raft_message *request);

/* boot.c */
/* Reads and validates the log, and fills core->boot for raft_start. sr_core_boot_close frees what
 * libraft has not taken from there, also after an error. */
int sr_core_boot_load(struct sr_core *core, const struct sr_core_options *options,
                      struct sr_err *err);
void sr_core_boot_close(struct sr_core *core);

/* raft_io.c */
void sr_core_io_init(struct sr_core *core);
/* Whether the oldest log write has been pending for SR_DISK_STALL_TIMEOUT_MS. Such a leader still
 * sends heartbeats, so it must give up leadership itself. */
bool sr_core_log_is_stalled(const struct sr_core *core);
/* Persists libraft's term and vote. It blocks, and always returns 0: a failure stops the node,
 * because libraft must not get an error. */
int sr_core_write_vote(struct sr_core *core);

/* fsm.c */
void sr_core_fsm_init(struct sr_core *core);
/* Passes the committed entries that have become durable locally to the state machine. If they were
 * applied earlier, a crash could leave the state ahead of the log. */
void sr_core_applies_drain(struct sr_core *core);
void sr_core_applies_close(struct sr_core *core);
/* Returns the number of entries and bytes that libraft has released for apply but that are not
 * applied yet. A committed entry cannot be rejected, so the core bounds this memory by proposing
 * and accepting fewer entries. */
void sr_core_backlog(const struct sr_core *core, size_t *ret_entries, size_t *ret_bytes);

/* config_entries.c */
/* Keeps a copy of configuration entry @index, because libraft does not pass such entries to the
 * state machine. Call in index order. */
void sr_core_changes_add(struct sr_core *core, uint64_t index, const void *data, size_t size);
/* Removes the entries from @index onward, after the log was truncated there. */
void sr_core_changes_truncate(struct sr_core *core, uint64_t index);
/* Whether entry @index, the next to be applied, is a configuration. If so, the caller owns
 * @ret_data. */
bool sr_core_changes_take(struct sr_core *core, uint64_t index, struct sr_buf *ret_data);
/* Returns the index of the last configuration at or before @index, which must not precede the last
 * entry passed to the state machine. libraft's own record can lag, and a snapshot must not get the
 * wrong members. */
uint64_t sr_core_changes_last(const struct sr_core *core, uint64_t index);
void sr_core_changes_close(struct sr_core *core);

/* raft_encode.c */
/* Sends a message of libraft, whose recipient must be a peer. */
void sr_core_encode(struct sr_core *core, const struct raft_message *message);
/* How many entries of @append may be sent to @peer now. An uncommitted entry that changes the vote
 * of @peer itself may be withheld, with all after it. If only a demoted voter had it after a crash,
 * that member would neither campaign nor vote for a shorter log. A new voter must first be known to
 * two others, for the rollback check. */
unsigned sr_core_sendable(const struct sr_core *core, const struct sr_core_peer *peer,
                          const struct raft_append_entries *append);
/* Sends @append, split into as many frames as needed. */
void sr_core_encode_append(struct sr_core *core, struct sr_core_peer *peer,
                           const struct raft_append_entries *append);
/* raft_decode.c */
/* Counts an invalid message from @peer, and logs @reason. */
void sr_core_reject_message(struct sr_core *core, const struct sr_core_peer *peer,
                            const char *reason);
/* Passes @message from @peer to libraft. */
void sr_core_deliver(struct sr_core *core, struct sr_core_peer *peer, struct raft_message *message);
/* Validates a Raft message, and delivers it unless a guard drops it. */
void sr_core_decode(struct sr_core *core, struct sr_core_peer *peer, const struct sr_frame *frame);

/* configuration.c */
/* Returns SR_CORRUPT unless @data is safe to pass to libraft's decoder, which trusts its input. */
int sr_core_configuration_check(struct sr_bytes data, struct sr_err *err);

/* batch.c */
/* On the leader, appends the waiting commands to the log, as far as the limits allow. */
void sr_core_batches_propose(struct sr_core *core);
/* Completes the batches at the committed @index, or requeues them if its @term is not theirs. @term
 * is 0 for a barrier or a configuration, and then matches no batch. */
void sr_core_batches_applied(struct sr_core *core, uint64_t index, uint64_t term);
/* Rejects the queued batches of followers, which retry them. Appended batches stay, because the
 * next leader may commit them. */
void sr_core_batches_lost_leadership(struct sr_core *core);
/* Fails the commands whose deadline has passed. Call it on each tick. */
void sr_core_batches_expire(struct sr_core *core);
/* Frees dropped batches. Call outside libraft, which uses a batch after its apply callback. */
void sr_core_batches_reap(struct sr_core *core);
/* Fails all commands. Reap the batches only after raft_close, because libraft's queue links
 * them. */
void sr_core_batches_close(struct sr_core *core);
/* Posts @error for each proposal of @batch, and frees the proposals. */
void sr_core_batch_reject(struct sr_core *core, struct sr_core_batch *batch,
                          enum sr_api_error error);
/* Retires @batch, which must have no proposals left. */
void sr_core_batch_drop(struct sr_core *core, struct sr_core_batch *batch);
void sr_core_proposal_reject(struct sr_core *core, struct sr_proposal *proposal,
                             enum sr_api_error error);

/* Frees the proposals of @batch without a result, because the state machine posts that. */
void sr_core_batch_committed(struct sr_core *core, struct sr_core_batch *batch);

/* unknown_outcome.c */
/* Stops expecting replies from @member to forwarded batches. The log shows their outcome
 * instead. */
void sr_core_unknown_outcome_link_lost(struct sr_core *core, uint64_t member);
/* Resolves batches by a committed command entry. It must see every such entry, or a committed batch
 * could be proposed again. */
void sr_core_unknown_outcome_applied(struct sr_core *core, uint64_t term, const uint8_t *data,
                                     size_t size);

/* forward.c */
/* On a follower, sends the waiting commands to the leader. */
void sr_core_forward(struct sr_core *core);
void sr_core_forward_received(struct sr_core *core, struct sr_core_peer *peer,
                              const struct sr_frame *frame);
void sr_core_forward_replied(struct sr_core *core, struct sr_core_peer *peer,
                             const Strongroom__ForwardReply *reply);
/* Reports that @forwarded is in the entry of @batch or, if that is NULL, that it was rejected.
 * After a rejection, the follower fails the commands if @busy, and otherwise retries them. */
void sr_core_forward_reply(struct sr_core *core, const struct sr_core_forwarded *forwarded,
                           const struct sr_core_batch *batch, bool busy);
void sr_core_forwarded_free(struct sr_core_forwarded *forwarded);

/* reads.c */
/* Starts and finishes *rounds*, each of which obtains one read index for all waiting reads. */
void sr_core_reads_step(struct sr_core *core);
/* Repeats the current round's messages, which may have been lost, and fails reads that timed
 * out. */
void sr_core_reads_tick(struct sr_core *core);
/* Restarts all reads after a change of leader or term. The previous leader's read index may name an
 * entry that is never committed. */
void sr_core_reads_term_changed(struct sr_core *core);
/* Restarts a round that is waiting for @member, because its request or reply may be lost. */
void sr_core_reads_link_lost(struct sr_core *core, uint64_t member);
/* Completes the reads whose index has been applied. */
void sr_core_reads_applied(struct sr_core *core);
void sr_core_reads_close(struct sr_core *core);
void sr_core_reads_handle_request(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__ReadIndex *message);
void sr_core_reads_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__ReadIndexReply *reply);
/* A probe queries a member's term. By a quorum of replies, the leader confirms that it has not
 * been deposed, and so will not serve a stale read. */
void sr_core_reads_handle_probe(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__TermProbe *probe);
void sr_core_reads_handle_probe_reply(struct sr_core *core, struct sr_core_peer *peer,
                                      const Strongroom__TermProbeReply *reply);

/* leases.c */
/* Frees any proposal. The environment must not get those of lease expiries, which it never
 * counted. */
void sr_core_proposal_done(struct sr_core *core, struct sr_proposal *proposal);
/* Records that the commands of @batch have their place in the log (wait_clocks.h). */
void sr_core_batch_mark(const struct sr_core *core, const struct sr_core_batch *batch);
/* On the leader, proposes the expiry of overdue leases. An expiry goes through the log, so that all
 * members delete the keys at the same point. */
void sr_core_leases_tick(struct sr_core *core);
/* On a new leader, restarts the TTL of all leases, because renewals are not in the log. */
void sr_core_leases_promote(struct sr_core *core);
/* Whether a new leader should not serve the waiting reads yet, because some query leases. Until its
 * first commit, an expiry in a deposed leader's log could still take effect. */
bool sr_core_leases_delay_reads(struct sr_core *core);
/* On the leader: resolves the lease queries of @read. */
void sr_core_leases_resolve(struct sr_core *core, struct sr_read *read);
/* On a follower: adds the lease queries of @read to the next round. False: the round is full. */
bool sr_core_leases_add_query(struct sr_core *core, struct sr_read *read);
/* Whether @reply has a result for every lease query of the round. Check this before
 * sr_core_leases_copy_reply, which would read beyond a short reply. */
bool sr_core_leases_reply_is_complete(const struct sr_core *core,
                                      const Strongroom__ReadIndexReply *reply);
void sr_core_leases_copy_reply(struct sr_read *read, const Strongroom__ReadIndexReply *reply);
/* On the leader: copies the lease IDs of a follower's request. sr_core_lease_queries_resolve later
 * replaces each ID with its remaining milliseconds. */
void sr_core_lease_queries_set(struct sr_core_lease_queries *lease_queries,
                               const Strongroom__ReadIndex *message);
void sr_core_lease_queries_resolve(struct sr_core *core,
                                   struct sr_core_lease_queries *lease_queries);
void sr_core_lease_queries_close(struct sr_core_lease_queries *lease_queries);

/* leadership.c */
/* Notices a new role, term, or leader. It must precede proposals and reads in each step, or a new
 * leader could serve a read that misses its predecessor's last writes. */
void sr_core_leadership_update(struct sr_core *core);
/* Transfers leadership as soon as possible, if a transfer is needed. */
void sr_core_leadership_step(struct sr_core *core);

/* space.c */
/* Transfers leadership if this node's disk is full. It still sends heartbeats, so no follower would
 * start an election. */
void sr_core_space_step(struct sr_core *core);

/* snapshots.c */
/* Advances snapshots and the release of old entries, without which the log would grow without bound
 * in memory and on disk. */
void sr_core_snapshots_step(struct sr_core *core);
/* Takes libraft's request to store @snapshot. @cb runs in a later iteration, once the state and
 * then the metadata are durable. In the other order, a restart could skip entries that the state
 * has lost. */
int sr_core_snapshots_put(struct sr_core *core, const struct raft_snapshot *snapshot,
                          struct raft_io_snapshot_put *request, raft_io_snapshot_put_cb cb);
void sr_core_snapshots_task_done(struct sr_core *core, struct sr_core_task *task);
void sr_core_snapshots_close(struct sr_core *core);
/* Whether to take the snapshot that libraft proposes now. libraft also proposes one at a commit
 * index that has decreased, or with an outdated configuration. */
bool sr_core_snapshots_wanted(const struct sr_core *core);

/* snapshot_metadata.c */
/* All that is stored of a libraft snapshot, since the database is already on
 * disk. A restart replays the log after @index. The configuration is included because its entry may
 * be released. */
struct sr_core_metadata {
    uint64_t index;
    uint64_t term;
    uint64_t configuration_index;
    struct sr_bytes configuration; /* as libraft encodes it */
    struct sr_bytes data;          /* of the state machine */
};
void sr_core_metadata_pack(const struct sr_core_metadata *metadata, struct sr_buf *out);
/* The result points into @data. Returns SR_CORRUPT or SR_FORMAT for invalid metadata. */
int sr_core_metadata_unpack(struct sr_bytes data, struct sr_core_metadata *ret_metadata,
                            struct sr_err *err);

/* commits.c */
/* Records that clients of @peer are waiting for it to apply @index. @peer is then notified of the
 * commit at once. libraft would wait for the next entry or heartbeat. */
void sr_core_commits_await(struct sr_core_peer *peer, uint64_t index);
/* Whether to send libraft's @append. If so, records the commit index that it carries to @peer.
 * libraft responds to most results with an empty message, which is not needed. */
bool sr_core_commits_should_send(const struct sr_core *core, struct sr_core_peer *peer,
                                 const struct raft_append_entries *append);
/* Whether to send libraft's @result to @peer. False means that it responds to a mere commit
 * notification, and repeats a result that was just sent. */
bool sr_core_commits_should_respond(const struct sr_core *core, struct sr_core_peer *peer,
                                    const struct raft_append_entries_result *result);
/* Sends the commit notifications that are due. Call it after proposing, because a new entry carries
 * the commit index too. */
void sr_core_commits_step(struct sr_core *core);

/* log_conflict.c */
/* Returns whether @entry of the leader @peer contradicts a committed entry, or reveals a second
 * leader in a term. If so, @peer is ignored as a leader, and the other members are polled. The
 * caller must drop the message, which libraft cannot handle safely. */
bool sr_core_conflict_detect(struct sr_core *core, struct sr_core_peer *peer,
                             struct sr_term_run entry);
/* Queries the members that have not reported their version of the conflicting entry. The majority
 * decides whether this node or the leader is wrong. */
void sr_core_conflict_tick(struct sr_core *core);
/* Use this instead of libraft's commit index, which is too low after a restart, and can
 * decrease. */
bool sr_core_is_committed(const struct sr_core *core, uint64_t index);
/* Returns the term of entry @index if it is committed here, or 0 if unknown. */
uint64_t sr_core_committed_term(const struct sr_core *core, uint64_t index);
void sr_core_conflict_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                   const Strongroom__TermProbeReply *reply);

/* catch_up.c */
/* Whether @peer is a learner that gets the entries after @index from the disk, although they may be
 * in memory. libraft would send so many at once that they overflow the link. */
bool sr_core_catch_up_is_far(const struct sr_core *core, const struct sr_core_peer *peer,
                             uint64_t index);
/* Starts sending entries to @peer from the disk, unless that is in progress. libraft knows only the
 * entries in memory, and would require a copy of the entire state. */
void sr_core_catch_up_wanted(struct sr_core *core, struct sr_core_peer *peer);
/* Records each AppendEntries response of @peer in this term. @rejected is 0 for a success. */
void sr_core_catch_up_result(struct sr_core *core, struct sr_core_peer *peer, uint64_t rejected,
                             uint64_t last_index);
void sr_core_catch_up_task_done(struct sr_core *core, struct sr_core_task *task);
void sr_core_catch_up_step(struct sr_core *core);
/* Ends the catch-up of @peer, if any. A running read cannot be canceled, so its result is
 * discarded. */
void sr_core_catch_up_stop(struct sr_core_peer *peer);

/* ---- standby_limits.c ---- */

/* Whether @member may be a standby: neither this node nor enough others know it as a voter. */
bool sr_core_is_standby(const struct sr_core *core, uint64_t member);
/* Whether to handle a message, or adopt a term, from such a @peer. A standby (a learner in another
 * region) is trusted less, and each higher term deposes the leader, so higher terms are
 * rate-limited.
 */
bool sr_core_standby_admits(struct sr_core *core, struct sr_core_peer *peer,
                            const Strongroom__Envelope *envelope);
bool sr_core_standby_admits_term(struct sr_core *core, struct sr_core_peer *peer, uint64_t term);

#endif
