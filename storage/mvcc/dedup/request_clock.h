/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when request ids are forgotten, by a clock that runs in the log. The clock is part of the
 * replicated state. So all nodes forget the same ids at the same entry, whatever their own clocks
 * say.
 *
 *   dates of commands ──► now ──► marks (now, number) ──► first: ids before it are forgotten
 *
 * Each command carries the date of the node that took it, so dates may jump. The clock advances
 * when a command has a later date than all before, and by at most one second for each command. So a
 * node's clock that runs ahead makes nobody forget too early. A cluster with few writes remembers
 * for longer.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_CLOCK_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* How long ids are remembered at least. The promise is ten minutes; the rest allows for jumping
 * clocks. */
#define SR_REQUEST_RETENTION_MS ((uint64_t)12 * 60 * 1000)
/* One mark for each half minute of that time, and a few more. */
#define SR_REQUEST_SAMPLES_MAX 32

struct sr_request_clock {
    uint64_t now_ms;    /* how far the clock has run */
    uint64_t latest_ms; /* the latest date of a command */
    uint32_t earlier;   /* commands in a row whose dates are much earlier */
    uint32_t sample_count;
    uint64_t first; /* number of the oldest id that is remembered */
    struct {
        uint64_t at_ms;
        uint64_t number; /* ids before it are at least as old as the mark */
    } samples[SR_REQUEST_SAMPLES_MAX];
};

/* Advance the clock for a command of @wall_ms. @next is the number that the next id gets. */
void sr_request_clock_tick(struct sr_request_clock *clock, uint64_t wall_ms, uint64_t next);

#define SR_REQUEST_CLOCK_BYTES (8 + 8 + 4 + 4 + 8 + SR_REQUEST_SAMPLES_MAX * 16)
void sr_request_clock_pack(const struct sr_request_clock *clock,
                           uint8_t out[SR_REQUEST_CLOCK_BYTES]);
/* SR_CORRUPT. */
int sr_request_clock_unpack(const uint8_t in[SR_REQUEST_CLOCK_BYTES], struct sr_request_clock *ret,
                            struct sr_err *err);

#endif
