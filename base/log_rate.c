/* SPDX-License-Identifier: Apache-2.0 */
#include "base/log_rate.h"

#include "base/clock.h"

#define INTERVAL_NS (UINT64_C(1000) * 1000000)

bool sr_log_rate_allows(struct sr_log_rate *rate, unsigned *ret_suppressed)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint_fast64_t not_before_ns = atomic_load(&rate->not_before_ns);
    if (now_ns < not_before_ns || !atomic_compare_exchange_strong(
                                      &rate->not_before_ns, &not_before_ns, now_ns + INTERVAL_NS)) {
        atomic_fetch_add(&rate->suppressed, 1);
        return false;
    }
    *ret_suppressed = atomic_exchange(&rate->suppressed, 0);
    return true;
}
