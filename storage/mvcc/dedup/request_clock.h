/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when request IDs expire, using a logical clock driven by the Raft log. The clock is
 * replicated state, so all nodes expire the same IDs at the same entry, regardless of their own
 * clocks.
 *
 *    command timestamps ──► now ──► samples (now, number) ──► first: earlier IDs have expired
 *
 * Each command carries the wall time of the node that received it, so timestamps may jump. The
 * clock advances only on a new latest timestamp, and by at most one second per command, so a fast
 * node clock cannot expire IDs early. A cluster with few writes retains IDs longer.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_CLOCK_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* Minimum retention of IDs. The guarantee is ten minutes; the rest is margin for clock jumps. */
#define SR_REQUEST_RETENTION_MS ((uint64_t)12 * 60 * 1000)
/* One sample per 30 seconds of retention, plus a margin. */
#define SR_REQUEST_SAMPLES_MAX 32

struct sr_request_clock {
    uint64_t now_ms;    /* logical time */
    uint64_t latest_ms; /* latest command timestamp */
    uint32_t earlier;   /* consecutive commands with much earlier timestamps */
    uint32_t sample_count;
    uint64_t first; /* number of the oldest retained ID */
    struct {
        uint64_t at_ms;
        uint64_t number; /* IDs before it are at least as old as the sample */
    } samples[SR_REQUEST_SAMPLES_MAX];
};

/* Advances the clock for a command with timestamp @wall_ms. @next is the number of the next ID. */
void sr_request_clock_tick(struct sr_request_clock *clock, uint64_t wall_ms, uint64_t next);

#define SR_REQUEST_CLOCK_BYTES (8 + 8 + 4 + 4 + 8 + SR_REQUEST_SAMPLES_MAX * 16)
void sr_request_clock_pack(const struct sr_request_clock *clock,
                           uint8_t out[SR_REQUEST_CLOCK_BYTES]);
/* SR_CORRUPT. */
int sr_request_clock_unpack(const uint8_t in[SR_REQUEST_CLOCK_BYTES], struct sr_request_clock *ret,
                            struct sr_err *err);

#endif
