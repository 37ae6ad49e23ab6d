/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the functions that the core's files share, grouped by file. state.h has the structs.
 */
#ifndef SR_NODE_CONSENSUS_CORE_INTERNAL_H
#define SR_NODE_CONSENSUS_CORE_INTERNAL_H

#include "node/consensus/core/state.h"

bool sr_core_guard_enabled(const struct sr_core *core, enum sr_core_guard guard);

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
void sr_core_raft_tick(struct sr_core *core); /* runs the election tick, then libraft's */
bool sr_core_send(struct sr_core *core, struct sr_core_peer *peer,
                  const Strongroom__Envelope *envelope, const struct sr_bytes *payload,
                  size_t payload_count);
/* Returns the term of an entry in libraft's memory, or 0 if it is not there. */
uint64_t sr_core_term_of(const struct sr_core *core, uint64_t index);

/* heap.c */
void sr_core_heap_init(void);

/* members.c */
struct sr_core_peer *sr_core_peer(struct sr_core *core, uint64_t member); /* NULL: unknown */
/* Formats the placeholder address of @member in libraft. It is never dialed. */
void sr_core_address(uint64_t member, char ret_address[24]);
/* Finds @member in libraft's configuration. NULL: not found. */
const struct raft_server *sr_core_server(const struct sr_core *core, uint64_t member);
enum sr_role sr_core_role(const struct sr_core *core, uint64_t member);
bool sr_core_is_voter(const struct sr_core *core, uint64_t member);
unsigned sr_core_voters(const struct raft_configuration *conf);
/* Finds @member among the desired members. NULL: not found. */
const struct sr_core_member *sr_core_desired(const struct sr_core *core, uint64_t member);
void sr_core_members_init(struct sr_core *core, const struct sr_core_options *options);
/* Creates and frees peers. Must not be called while libraft is running a step. */
void sr_core_members_update(struct sr_core *core);
void sr_core_members_step(struct sr_core *core);

/* membership.c */
void sr_core_membership_step(struct sr_core *core);
/* On the leader: whether @member has responded within an election timeout. */
bool sr_core_is_responsive(struct sr_core *core, uint64_t member);
/* Whether a quorum must not depend on @member although it responds: it is shutting down, its disk
 * is full or stalled, or it cannot campaign yet. Only the leader knows this of other members. */
bool sr_core_is_impaired(struct sr_core *core, uint64_t member);
/* On the leader: whether @member responds, is not impaired, and lacks only a few entries or
 * recent ones, all of which are in memory. */
bool sr_core_caught_up(struct sr_core *core, uint64_t member);

/* progress.c */
void sr_core_progress_step(struct sr_core *core);
void sr_core_progress_received(struct sr_core *core, const struct sr_core_peer *peer,
                               const Strongroom__Progress *message);

/* rollback.c */
/* Starts the rollback check. @run must differ from that of every earlier start. */
void sr_core_rollback_start(struct sr_core *core, const struct sr_raftlog_state *found,
                            uint64_t run);
void sr_core_rollback_step(struct sr_core *core);
void sr_core_rollback_received(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__RollbackCheck *report);
/* Whether @peer may not know yet that this node has restarted. It would attribute an acknowledgment
 * to the previous run, and report a rollback. */
bool sr_core_rollback_report_pending(const struct sr_core *core, const struct sr_core_peer *peer);
/* Records that @peer has stored @term, and has synced its log up to @index in that term. */
void sr_core_rollback_record(struct sr_core_peer *peer, uint64_t term, uint64_t index);
/* Whether this node may vote for a candidate whose log ends at @last. */
bool sr_core_rollback_can_vote_for(const struct sr_core *core, struct sr_log_position last);
bool sr_core_rollback_can_campaign(const struct sr_core *core);
/* Whether the log has the entries that began this cluster, if it was promoted. */
bool sr_core_has_promotion(const struct sr_core *core);
/* Whether the uncommitted configuration is the promotion's. The one before it then belongs to
 * another cluster, and can never be in effect again. */
bool sr_core_is_promoting(const struct sr_core *core);

/* retention.c */
/* Holds the log for @peer, which needs a snapshot because entry @needs was released. */
void sr_core_retention_start(struct sr_core *core, struct sr_core_peer *peer, uint64_t needs);
void sr_core_retention_step(struct sr_core *core);
/* Returns the highest index, at most @index, up to which the log may be released. */
uint64_t sr_core_retention_limit(const struct sr_core *core, uint64_t index);
void sr_core_snapshot_needed(struct sr_core *core, const struct sr_core_peer *peer,
                             const Strongroom__SnapshotNeeded *message);

/* failover.c */
/* Starts the failover if @member, whose port is closed, is this node's leader. */
void sr_core_failover_start(struct sr_core *core, uint64_t member);
void sr_core_failover_step(struct sr_core *core);
/* Whether to pass a vote request, or its result, to libraft. */
bool sr_core_failover_admits_request(struct sr_core *core, const struct raft_request_vote *request);
bool sr_core_failover_admits_result(const struct sr_core *core,
                                    const Strongroom__RequestVoteResult *result);

/* election.c */
void sr_core_election_tick(struct sr_core *core); /* call before libraft's tick */
bool sr_core_sole_voter(const struct sr_core *core);
void sr_core_election_higher_term(struct sr_core *core, uint64_t member, uint64_t term);
void sr_core_election_step(struct sr_core *core);
/* Starts a pre-vote now. Only on a follower or candidate that has persisted all its entries. */
void sr_core_election_campaign(struct sr_core *core);
/* Whether vote requests should also disrupt members that have a leader. */
bool sr_core_election_is_forced(const struct sr_core *core);
void sr_core_election_clear_leader(struct sr_core *core);
/* On a follower: advances to @term if it is newer, and casts no further vote in the current
 * term. */
void sr_core_election_abstain(struct sr_core *core, uint64_t term);
/* Passes a vote request to libraft, regardless of this node's role in its own log. */
void sr_core_election_vote(struct sr_core *core, struct sr_core_peer *peer,
                           struct raft_message *request);

/* boot.c */
int sr_core_boot_load(struct sr_core *core, const struct sr_core_options *options,
                      struct sr_err *err);
void sr_core_boot_close(struct sr_core *core);

/* raft_io.c */
void sr_core_io_init(struct sr_core *core);
/* Whether the oldest log write has been pending for SR_DISK_STALL_TIMEOUT_MS. */
bool sr_core_log_is_stalled(const struct sr_core *core);
/* Persists libraft's term and vote. */
int sr_core_write_vote(struct sr_core *core);

/* fsm.c */
void sr_core_fsm_init(struct sr_core *core);
void sr_core_applies_drain(struct sr_core *core);
void sr_core_applies_close(struct sr_core *core);
/* Returns the number of entries and bytes that libraft has released for apply but that are not
 * applied yet. */
void sr_core_backlog(const struct sr_core *core, size_t *ret_entries, size_t *ret_bytes);

/* config_entries.c */
void sr_core_changes_add(struct sr_core *core, uint64_t index, const void *data, size_t size);
/* Removes the entries from @index onward, after the log was truncated there. */
void sr_core_changes_truncate(struct sr_core *core, uint64_t index);
/* Whether entry @index, the next to be applied, is a configuration. If so, the caller owns
 * @ret_data. */
bool sr_core_changes_take(struct sr_core *core, uint64_t index, struct sr_buf *ret_data);
/* Returns the index of the last configuration at or before @index, which must not precede the last
 * entry passed to the state machine. */
uint64_t sr_core_changes_last(const struct sr_core *core, uint64_t index);
void sr_core_changes_close(struct sr_core *core);

/* raft_encode.c */
void sr_core_encode(struct sr_core *core, const struct raft_message *message);
/* How many entries of @append may be sent to @peer now. */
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
void sr_core_decode(struct sr_core *core, struct sr_core_peer *peer, const struct sr_frame *frame);

/* configuration.c */
int sr_core_configuration_check(struct sr_bytes data, struct sr_err *err);

/* batch.c */
void sr_core_batches_propose(struct sr_core *core);
void sr_core_batches_applied(struct sr_core *core, uint64_t index, uint64_t term);
void sr_core_batches_lost_leadership(struct sr_core *core);
void sr_core_batches_expire(struct sr_core *core);
void sr_core_batches_reap(struct sr_core *core);
void sr_core_batches_close(struct sr_core *core);
void sr_core_batch_reject(struct sr_core *core, struct sr_core_batch *batch,
                          enum sr_api_error error);
void sr_core_batch_drop(struct sr_core *core, struct sr_core_batch *batch);
void sr_core_proposal_reject(struct sr_core *core, struct sr_proposal *proposal,
                             enum sr_api_error error);

void sr_core_batch_committed(struct sr_core *core, struct sr_core_batch *batch);

/* unknown_outcome.c */
void sr_core_unknown_outcome_link_lost(struct sr_core *core, uint64_t member);
void sr_core_unknown_outcome_applied(struct sr_core *core, uint64_t term, const uint8_t *data,
                                     size_t size);

/* forward.c */
void sr_core_forward(struct sr_core *core);
void sr_core_forward_received(struct sr_core *core, struct sr_core_peer *peer,
                              const struct sr_frame *frame);
void sr_core_forward_replied(struct sr_core *core, struct sr_core_peer *peer,
                             const Strongroom__ForwardReply *reply);
void sr_core_forward_reply(struct sr_core *core, const struct sr_core_forwarded *forwarded,
                           const struct sr_core_batch *batch, bool busy);
void sr_core_forwarded_free(struct sr_core_forwarded *forwarded);

/* reads.c */
void sr_core_reads_step(struct sr_core *core);
void sr_core_reads_tick(struct sr_core *core);
void sr_core_reads_term_changed(struct sr_core *core); /* the leader or the term has changed */
void sr_core_reads_link_lost(struct sr_core *core, uint64_t member);
void sr_core_reads_applied(struct sr_core *core);
void sr_core_reads_close(struct sr_core *core);
void sr_core_reads_handle_request(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__ReadIndex *message);
void sr_core_reads_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__ReadIndexReply *reply);
void sr_core_reads_handle_probe(struct sr_core *core, struct sr_core_peer *peer,
                                const Strongroom__TermProbe *probe);
void sr_core_reads_handle_probe_reply(struct sr_core *core, struct sr_core_peer *peer,
                                      const Strongroom__TermProbeReply *reply);

/* leases.c */
void sr_core_proposal_done(struct sr_core *core, struct sr_proposal *proposal);
void sr_core_leases_tick(struct sr_core *core);
void sr_core_leases_promote(struct sr_core *core); /* this node became the leader */
/* Whether a new leader should not serve the waiting reads yet, because some query leases. */
bool sr_core_leases_delay_reads(struct sr_core *core);
/* On the leader: resolves the lease queries of @read. */
void sr_core_leases_resolve(struct sr_core *core, struct sr_read *read);
/* On a follower: adds the lease queries of @read to the next round. False: the round is full. */
bool sr_core_leases_add_query(struct sr_core *core, struct sr_read *read);
/* Whether @reply has a result for every lease query of the round. */
bool sr_core_leases_reply_is_complete(const struct sr_core *core,
                                      const Strongroom__ReadIndexReply *reply);
void sr_core_leases_copy_reply(struct sr_read *read, const Strongroom__ReadIndexReply *reply);
void sr_core_lease_queries_set(struct sr_core_lease_queries *lease_queries,
                               const Strongroom__ReadIndex *message);
void sr_core_lease_queries_resolve(struct sr_core *core,
                                   struct sr_core_lease_queries *lease_queries);
void sr_core_lease_queries_close(struct sr_core_lease_queries *lease_queries);

/* leadership.c */
void sr_core_leadership_update(struct sr_core *core);
/* Transfers leadership as soon as possible, if a transfer is needed. */
void sr_core_leadership_step(struct sr_core *core);

/* space.c */
void sr_core_space_step(struct sr_core *core);

/* snapshots.c */
void sr_core_snapshots_step(struct sr_core *core);
int sr_core_snapshots_put(struct sr_core *core, const struct raft_snapshot *snapshot,
                          struct raft_io_snapshot_put *request, raft_io_snapshot_put_cb cb);
void sr_core_snapshots_task_done(struct sr_core *core, struct sr_core_task *task);
void sr_core_snapshots_close(struct sr_core *core);
/* Whether to take the snapshot that libraft proposes now. */
bool sr_core_snapshots_wanted(const struct sr_core *core);

/* snapshot_metadata.c */
struct sr_core_metadata {
    uint64_t index;
    uint64_t term;
    uint64_t configuration_index;
    struct sr_bytes configuration; /* as libraft encodes it */
    struct sr_bytes data;          /* of the state machine */
};
void sr_core_metadata_pack(const struct sr_core_metadata *metadata, struct sr_buf *out);
int sr_core_metadata_unpack(struct sr_bytes data, struct sr_core_metadata *ret_metadata,
                            struct sr_err *err);

/* commits.c */
/* Records that clients of @peer are waiting for it to apply @index. */
void sr_core_commits_await(struct sr_core_peer *peer, uint64_t index);
/* Whether to send libraft's @append. If so, records the commit index that it carries to @peer. */
bool sr_core_commits_should_send(const struct sr_core *core, struct sr_core_peer *peer,
                                 const struct raft_append_entries *append);
/* Whether to send libraft's @result to @peer. False: it is redundant. */
bool sr_core_commits_should_respond(const struct sr_core *core, struct sr_core_peer *peer,
                                    const struct raft_append_entries_result *result);
void sr_core_commits_step(struct sr_core *core);

/* log_conflict.c */
/* Returns whether @entry of the leader @peer conflicts with this log, and handles that. */
bool sr_core_conflict_detect(struct sr_core *core, struct sr_core_peer *peer,
                             struct sr_term_run entry);
void sr_core_conflict_tick(struct sr_core *core);
bool sr_core_is_committed(const struct sr_core *core, uint64_t index);
/* Returns the term of entry @index if it is committed here, or 0 if unknown. */
uint64_t sr_core_committed_term(const struct sr_core *core, uint64_t index);
void sr_core_conflict_handle_reply(struct sr_core *core, struct sr_core_peer *peer,
                                   const Strongroom__TermProbeReply *reply);

/* catch_up.c */
/* Whether @peer is a learner that gets the entries after @index from the disk, although they may be
 * in memory. */
bool sr_core_catch_up_is_far(const struct sr_core *core, const struct sr_core_peer *peer,
                             uint64_t index);
void sr_core_catch_up_wanted(struct sr_core *core, struct sr_core_peer *peer);
void sr_core_catch_up_result(struct sr_core *core, struct sr_core_peer *peer, uint64_t rejected,
                             uint64_t last_index);
void sr_core_catch_up_task_done(struct sr_core *core, struct sr_core_task *task);
void sr_core_catch_up_step(struct sr_core *core);
void sr_core_catch_up_stop(struct sr_core_peer *peer);

/* ---- standby_limits.c ---- */

/* Whether @member may be a standby: neither this node nor enough others know it as a voter. */
bool sr_core_is_standby(const struct sr_core *core, uint64_t member);
/* Whether to handle a message, or adopt a term, from such a @peer. Higher terms are rate-limited.
 */
bool sr_core_standby_admits(struct sr_core *core, struct sr_core_peer *peer,
                            const Strongroom__Envelope *envelope);
bool sr_core_standby_admits_term(struct sr_core *core, struct sr_core_peer *peer, uint64_t term);

#endif
