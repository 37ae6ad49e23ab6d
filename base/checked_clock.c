/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds the reference time, and compares the wall clock with it.
 */
#include "base/checked_clock.h"

#include <stdatomic.h>

static _Atomic uint64_t reference;

/* The time within the tolerance of @center_ms that is closest to @time_ms. */
static uint64_t limit(uint64_t time_ms, uint64_t center_ms)
{
    if (time_ms > center_ms + SR_CLOCK_TOLERANCE_MS) {
        return center_ms + SR_CLOCK_TOLERANCE_MS;
    }
    return time_ms + SR_CLOCK_TOLERANCE_MS < center_ms ? center_ms - SR_CLOCK_TOLERANCE_MS
                                                       : time_ms;
}

struct sr_time_range sr_checked_clock(uint64_t wall_ms)
{
    uint64_t reference_ms = atomic_load(&reference);
    uint64_t limited_ms = reference_ms == 0 ? wall_ms : limit(wall_ms, reference_ms);
    return limited_ms < wall_ms ? (struct sr_time_range){limited_ms, wall_ms}
                                : (struct sr_time_range){wall_ms, limited_ms};
}

void sr_checked_clock_set(uint64_t reference_ms)
{
    atomic_store(&reference, reference_ms);
}

uint64_t sr_checked_clock_advance(uint64_t reference_ms, uint64_t elapsed_ms, uint64_t wall_ms,
                                  uint64_t confirmed_ms)
{
    if (confirmed_ms != 0 && limit(wall_ms, confirmed_ms) == wall_ms) {
        return wall_ms;
    }
    uint64_t max_ms = reference_ms + 2 * elapsed_ms;
    return wall_ms < reference_ms ? reference_ms : wall_ms < max_ms ? wall_ms : max_ms;
}
