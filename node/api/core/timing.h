/* SPDX-License-Identifier: Apache-2.0
 *
 * Includes a read whose response is a stream in the slow-call log. Use it on the call's loop.
 *
 * Such a read waits for the same things as a unary one, but only until its first message. After
 * that, its client sets the pace, so the measurement ends there.
 */
#ifndef SR_NODE_API_CORE_TIMING_H
#define SR_NODE_API_CORE_TIMING_H

#include "node/api/core/core.h"

/* Keeps measuring @call, which api_stream_open has just excluded from the log. */
void api_timing_await_message(struct sr_call *call);
/* Reports that @call has sent a message of @size bytes. If that was its first, and was slow, the
 * call is logged. */
void api_timing_message_sent(struct sr_api *api, struct sr_call *call, size_t size);

#endif
