/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides a token bucket that limits the combined bytes per second of its users, to leave disk or
 * network bandwidth for other work.
 */
#ifndef SR_BASE_RATE_LIMIT_H
#define SR_BASE_RATE_LIMIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct sr_rate {
    pthread_mutex_t mutex;
    uint64_t bytes_per_second; /* 0: no limit */
    int64_t tokens;            /* bytes that may be sent now; below 0: users wait */
    uint64_t filled_ns;        /* when tokens were last added */
};

void sr_rate_init(struct sr_rate *rate, uint64_t bytes_per_second, uint64_t now_ns);
void sr_rate_close(struct sr_rate *rate);
void sr_rate_set(struct sr_rate *rate, uint64_t bytes_per_second); /* any thread */
/* Consumes @bytes tokens and returns the nanoseconds to wait before sending. At most 100 ms worth
 * of tokens accumulate while idle. Thread-safe. */
uint64_t sr_rate_take(struct sr_rate *rate, size_t bytes, uint64_t now_ns);

/* Consumes @bytes tokens and sleeps until they may be sent. Returns false if @stop becomes true. */
bool sr_rate_wait(struct sr_rate *rate, size_t bytes, const atomic_bool *stop);

#endif
