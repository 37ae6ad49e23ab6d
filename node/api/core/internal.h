/* SPDX-License-Identifier: Apache-2.0
 *
 * Functions that the files of the API core share, and that services must not call.
 */
#ifndef SR_NODE_API_CORE_INTERNAL_H
#define SR_NODE_API_CORE_INTERNAL_H

#include "node/api/core/core.h"

/* Marks the sequence number of api_confirm_state. Its other bits are the time of the request. */
#define API_CONFIRMATION (UINT64_C(1) << 63)

/* Returns why this node cannot serve a method with @flags now, or SR_API_NONE. */
enum sr_api_error api_admit(struct sr_api *api, const struct sr_call *call, unsigned flags);
/* Passes a further message to a stream. False: the stream has deferred it. */
bool api_dispatch_message(void *arg, struct sr_call *call);
/* Releases everything that belongs to @call, without responding. */
void api_call_cancel(struct sr_api *api, struct sr_call *call);
void api_header_init(struct sr_api *api);

void api_pending_close(struct sr_api *api);
/* Discards the progress of a read, if any. */
void api_pending_restart(struct api_pending *pending);
/* Frees the slot of a canceled call, if @sequence has one. Call it when the result arrives. */
void api_pending_settle(struct sr_api *api, uint64_t sequence);
void api_pending_expire(struct sr_api *api, uint64_t now_ns);
/* Fails all pending calls with @error. Proposed calls get SR_API_OUTCOME_UNKNOWN instead, since
 * this node will not learn whether they take effect. */
void api_pending_fail_all(struct sr_api *api, enum sr_api_error error);
/* Reads for one iteration, and schedules another if work remains. */
void api_reads_poll(struct sr_api *api);
/* Lets the reads that wait for memory or time try again. */
void api_reads_tick(struct sr_api *api);
/* Schedules the reads whose pages have been prefetched. */
void api_reads_resume_prefetched(struct sr_api *api);

/* Streams with ignores_node_state fail only for SR_API_STOPPED. */
void api_streams_fail_all(struct sr_api *api, enum sr_api_error error);
void api_streams_tick(struct sr_api *api, uint64_t now_ns);
void api_streams_poll(struct sr_api *api);
/* Returns SR_API_NO_LEADER if the stream @call requires a leader, and started without one or has
 * had none for three seconds. */
enum sr_api_error api_stream_leader_error(void *arg, const struct sr_call *call, uint64_t now_ns);

bool api_is_subrequest(const struct sr_call *call);
void api_subrequests_poll(struct sr_api *api);
void api_subrequests_close(struct sr_api *api);
/* Frees the workers whose threads have exited. With @all, waits for the others. */
void api_workers_reap(struct sr_api *api, bool all);

#endif
