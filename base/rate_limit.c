/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the token bucket. Tokens may go negative; the caller then waits for the deficit.
 */
#include "base/rate_limit.h"

#include "base/check.h"
#include "base/clock.h"

#define SECOND_NS ((uint64_t)1000 * 1000 * 1000)
#define BURST_NS  (SECOND_NS / 10)

void sr_rate_init(struct sr_rate *rate, uint64_t bytes_per_second, uint64_t now_ns)
{
    *rate = (struct sr_rate){.bytes_per_second = bytes_per_second, .filled_ns = now_ns};
    sr_check(pthread_mutex_init(&rate->mutex, NULL) == 0);
}

void sr_rate_close(struct sr_rate *rate)
{
    pthread_mutex_destroy(&rate->mutex);
}

void sr_rate_set(struct sr_rate *rate, uint64_t bytes_per_second)
{
    pthread_mutex_lock(&rate->mutex);
    rate->bytes_per_second = bytes_per_second;
    pthread_mutex_unlock(&rate->mutex);
}

/* Returns the bytes allowed in @duration_ns, capped so that sums cannot overflow. */
static int64_t bytes_in(const struct sr_rate *rate, uint64_t duration_ns)
{
    double bytes = (double)rate->bytes_per_second * ((double)duration_ns / (double)SECOND_NS);
    return (int64_t)(bytes < 1e18 ? bytes : 1e18);
}

uint64_t sr_rate_take(struct sr_rate *rate, size_t bytes, uint64_t now_ns)
{
    uint64_t wait_ns = 0;
    pthread_mutex_lock(&rate->mutex);
    if (rate->bytes_per_second == 0) {
        pthread_mutex_unlock(&rate->mutex);
        return 0;
    }
    if (now_ns > rate->filled_ns) {
        int64_t burst = bytes_in(rate, BURST_NS);
        rate->tokens += bytes_in(rate, now_ns - rate->filled_ns);
        rate->tokens = rate->tokens < burst ? rate->tokens : burst;
        rate->filled_ns = now_ns;
    }
    rate->tokens -= (int64_t)bytes;
    if (rate->tokens < 0) {
        double missing = (double)-rate->tokens / (double)rate->bytes_per_second;
        wait_ns = (uint64_t)(missing * (double)SECOND_NS);
    }
    pthread_mutex_unlock(&rate->mutex);
    return wait_ns;
}

bool sr_rate_wait(struct sr_rate *rate, size_t bytes, const atomic_bool *stop)
{
    /* A delay below a millisecond stays in the deficit, and a later call sleeps for it. */
    return sr_clock_sleep(sr_rate_take(rate, bytes, sr_clock_monotonic_ns()) / 1000000, stop);
}
