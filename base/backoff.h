/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the pauses of a background task between failed attempts (decision 0364).
 */
#ifndef SR_BASE_BACKOFF_H
#define SR_BASE_BACKOFF_H

#include <stdint.h>

/* Returns the pause that follows @last_ms, which is 0 after a success. It starts at @first_ms, and
 * doubles up to @max_ms.
 *
 * A task may sleep for @max_ms after its dependency has returned. So choose it for each failure,
 * and make it long only if repeating that attempt would be expensive. */
static inline uint64_t sr_backoff_ms(uint64_t last_ms, uint64_t first_ms, uint64_t max_ms)
{
    uint64_t next_ms = 2 * last_ms > first_ms ? 2 * last_ms : first_ms;
    return next_ms < max_ms ? next_ms : max_ms;
}

#endif
