/* SPDX-License-Identifier: Apache-2.0
 *
 * A limit for log lines that somebody outside can cause at will. One a second is logged, and it
 * says how many were left out.
 */
#ifndef SR_BASE_LOG_RATE_H
#define SR_BASE_LOG_RATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Limits log lines that external input can trigger to one per second. The zero value is valid. */
struct sr_log_rate {
    atomic_uint_fast64_t not_before_ns;
    atomic_uint suppressed;
};

/* Returns whether a line may be logged now. If so, sets @ret_suppressed to the number suppressed
 * since the last one. Thread-safe. */
bool sr_log_rate_allows(struct sr_log_rate *rate, unsigned *ret_suppressed);

#endif
