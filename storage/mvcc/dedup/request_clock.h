/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when request IDs expire, using a logical clock driven by the Raft log. The clock is
 * replicated state, so all nodes expire the same IDs at the same entry, regardless of their own
 * clocks.
 *
 * A request ID makes the retry of a write safe: while the store remembers it, the write is not
 * executed again. If one node had expired an ID and another had not, only one would execute the
 * retry, and their states would diverge. IDs are numbered in order, so a few samples replace a
 * timestamp for each. Only the apply thread advances the clock; other threads pack and unpack
 * copies.
 *
 *    command timestamps ──► now ──► samples (now, number) ──► first: earlier IDs have expired
 *
 * Each command carries the wall time of the node that received it, so timestamps may jump. The
 * clock advances only on a new latest timestamp, and by at most one second per command, so one jump
 * of a node's clock shortens the retention by at most a second. A cluster with few writes retains
 * IDs longer.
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
    uint64_t now_ms; /* logical time; starts at 0, and only differences matter */
    /* The highest command timestamp. If steps were measured from the previous command instead, two
     * nodes with different clocks would add their difference again and again. */
    uint64_t latest_ms;
    /* Consecutive commands with much earlier timestamps. After many, latest_ms is reset, because
     * one timestamp far in the future would otherwise stop the clock. */
    uint32_t earlier;
    uint32_t sample_count;
    uint64_t first; /* number of the oldest retained ID */
    struct {
        uint64_t at_ms;
        uint64_t number; /* IDs before it are at least as old as the sample */
    } samples[SR_REQUEST_SAMPLES_MAX];
};

/* Advances the clock for a command with timestamp @wall_ms. @next is the number of the next ID.
 * The caller then evicts the IDs before clock->first. */
void sr_request_clock_tick(struct sr_request_clock *clock, uint64_t wall_ms, uint64_t next);

/* The packed form, for LMDB and snapshots. A member that restarts or joins must continue with the
 * same clock and samples, or it would expire IDs at other entries than the rest. It has the fields
 * in their order, with zeros for unused samples, so that equal clocks have equal bytes. */
#define SR_REQUEST_CLOCK_BYTES (8 + 8 + 4 + 4 + 8 + SR_REQUEST_SAMPLES_MAX * 16)
void sr_request_clock_pack(const struct sr_request_clock *clock,
                           uint8_t out[SR_REQUEST_CLOCK_BYTES]);
/* SR_CORRUPT: @in violates an invariant on which sr_request_clock_tick relies, and @ret is
 * unchanged. The numbers of the samples are not compared with the IDs that the store has. */
int sr_request_clock_unpack(const uint8_t in[SR_REQUEST_CLOCK_BYTES], struct sr_request_clock *ret,
                            struct sr_err *err);

#endif
