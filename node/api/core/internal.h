/* SPDX-License-Identifier: Apache-2.0
 *
 * Functions that the files of the API core share, and that services must not call.
 *
 * Most are steps that loop.c runs, in a fixed order, when the client event loop has a message, a
 * wakeup, or one of its ten ticks per second. All run on that loop. A pending call is one that is
 * suspended until a result with its sequence number arrives (core.h).
 */
#ifndef SR_NODE_API_CORE_INTERNAL_H
#define SR_NODE_API_CORE_INTERNAL_H

#include "node/api/core/core.h"

/* Marks the sequence number of api_confirm_state, which checks that this node is up to date. Its
 * other bits are the time of the request, so it needs neither a call nor a slot. The sequence
 * numbers of calls count up from the low bits, and would need 2^47 uses of one slot to reach this
 * one. The check limits the age of the permissions, or a node that is cut off would serve a deleted
 * user forever. */
#define API_CONFIRMATION (UINT64_C(1) << 63)

/* Returns why this node cannot serve a method with @flags now, or SR_API_NONE. */
enum sr_api_error api_admit(struct sr_api *api, const struct sr_call *call, unsigned flags);
/* Passes a further message to a stream. @arg is the struct sr_api, and is untyped because this is a
 * callback of the RPC server. After false, the stream has deferred the message, and gets it again
 * after sr_call_resume. */
bool api_dispatch_message(void *arg, struct sr_call *call);
/* Releases everything that belongs to @call, without responding. It is for a call whose client has
 * gone. A proposed command can still take effect. */
void api_call_cancel(struct sr_api *api, struct sr_call *call);
/* Packs the cluster ID and the member ID once, because every response has them. */
void api_header_init(struct sr_api *api);

/* Drops all pending calls without responding, and frees their slots. */
void api_pending_close(struct sr_api *api);
/* Discards the progress of a read, if any, which frees its memory and its place among the long
 * reads. If reads kept their memory while they wait, they could fill the budget, and none would
 * finish. */
void api_pending_restart(struct api_pending *pending);
/* Takes @pending back from its read thread. False: its call was closed meanwhile, and it is freed.
 */
bool api_pending_reclaim(struct sr_api *api, struct api_pending *pending);
/* Frees the slot of a canceled call, if @sequence has one. Call it when the result arrives. The
 * slot is kept until then, so that canceling a write does not evade the limit on writes in
 * progress. */
void api_pending_settle(struct sr_api *api, uint64_t sequence);
/* Fails the calls that have waited for the request timeout at the monotonic time @now_ns. Without a
 * quorum, their results may never arrive. Scheduled reads are exempt, because a large one can take
 * longer. */
void api_pending_expire(struct sr_api *api, uint64_t now_ns);
/* Fails all pending calls with @error. Proposed calls get SR_API_OUTCOME_UNKNOWN instead, since
 * this node will not learn whether they take effect. */
void api_pending_fail_all(struct sr_api *api, enum sr_api_error error);
/* Reads for one iteration, and schedules another if work remains. The loop serves its sockets in
 * between, so a long read does not block other clients. */
void api_reads_poll(struct sr_api *api);
/* Lets the reads that wait for memory or time try again. They wait for a tick, because the loop
 * would spin if it retried them in every iteration. */
void api_reads_tick(struct sr_api *api);
/* Schedules a poll if a read thread has finished a batch. Call it on each wakeup, because such
 * reads are in no queue of the loop, and do not time out. */
void api_reads_wake(struct sr_api *api);
/* Waits for the read threads, and ends them. Their results are discarded. */
void api_reads_join(struct sr_api *api);

/* Returns the mark for a request to consensus, or NULL if it is not timed. @pending may be NULL. */
static inline struct sr_wait_mark *api_timing_mark(const struct sr_api *api,
                                                   struct api_pending *pending)
{
    return pending != NULL && api->env->wait_clocks != NULL ? &pending->mark : NULL;
}
/* Accounts for the time that @pending has waited for consensus, if it has. @result is NULL if the
 * call ends without one. */
void api_timing_end_wait(const struct sr_api *api, struct api_pending *pending,
                         const struct sr_result *result);
/* Reports @call if it was slow. This is sr_rpc_handler.on_finish, and @arg the struct sr_api. */
void api_timing_finish(void *arg, struct sr_call *call, enum sr_grpc_code code, uint64_t now_ns);

/* Fails the open streams with @error. Those with ignores_node_state, such as a health watch, must
 * outlast a failure of the store, and fail only for SR_API_STOPPED. */
void api_streams_fail_all(struct sr_api *api, enum sr_api_error error);
/* Fails the streams that a quarantine or a missing leader rules out, and runs the tick or the poll
 * of the others. That lets a stream continue that waits for time or memory, for which no wakeup
 * arrives. */
void api_streams_tick(struct sr_api *api, uint64_t now_ns);
/* Polls the streams after a wakeup, so that they need not wait for the next tick. */
void api_streams_poll(struct sr_api *api);
/* Returns SR_API_NO_LEADER if the stream @call requires a leader, and started without one or has
 * had none for three seconds. That is long enough for an election, and then sends the client to
 * another node. */
enum sr_api_error api_stream_leader_error(void *arg, const struct sr_call *call, uint64_t now_ns);

/* Runs the next step for each subrequest that is ready. A step cannot run when the response
 * arrives, because it may free the call while its handler is still on the stack. */
void api_subrequests_poll(struct sr_api *api);
/* Frees all subrequests. They own pending calls, so this precedes api_pending_close. */
void api_subrequests_close(struct sr_api *api);
/* Frees the workers whose calls have finished and whose threads have exited. With @all, it also
 * waits for such threads that are still running, which blocks the loop. That is for shutdown,
 * because a worker wakes the loop's mailbox, which is about to be freed. */
void api_workers_reap(struct sr_api *api, bool all);

#endif
