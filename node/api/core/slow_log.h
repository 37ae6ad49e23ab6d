/* SPDX-License-Identifier: Apache-2.0
 *
 * The slow-call log of a node (docs/operations/slow-calls.md). All client loops share it, and only
 * slow calls and ticks take its lock. Any thread.
 *
 * When a disk stalls, every call is slow, so the lines are limited in each interval of a second.
 * Each identity has its own allowance, or the one with the most calls would hide the others.
 */
#ifndef SR_NODE_API_CORE_SLOW_LOG_H
#define SR_NODE_API_CORE_SLOW_LOG_H

#include "node/rpc/call.h"
#include "proto/methods.h"

/* The limits for one interval. */
#define SR_SLOW_LOG_IDENTITIES_MAX 20
#define SR_SLOW_LOG_LINES_MAX      5 /* for each of them */

struct sr_slow_log;

struct sr_slow_log *sr_slow_log_new(void);
void sr_slow_log_free(struct sr_slow_log *log); /* accepts NULL */
/* The result is valid until @log is freed. */
const struct sr_stage_metrics *sr_slow_log_metrics(const struct sr_slow_log *log);

/* Counts @call, whose stages are complete, and logs it if the limits permit. @user is the name of
 * its identity, and is copied. */
void sr_slow_log_add(struct sr_slow_log *log, const struct sr_call *call, enum sr_method_id method,
                     const char *user, enum sr_grpc_code code);
/* Ends the interval if it is over at the monotonic time @now_ns, and then logs how many lines were
 * suppressed. Call it several times a second. */
void sr_slow_log_tick(struct sr_slow_log *log, uint64_t now_ns);

#endif
