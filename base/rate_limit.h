/* SPDX-License-Identifier: Apache-2.0
 *
 * A token bucket: it limits how many bytes a second all of its users send together. So they leave
 * the rest of a disk or a network to others.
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
/* Take @bytes. Returns how many nanoseconds to wait before they may be sent. However long nobody
 * sends, no more than the tokens of a tenth of a second are saved. Any thread. */
uint64_t sr_rate_take(struct sr_rate *rate, size_t bytes, uint64_t now_ns);

/* Take @bytes and sleep until they may be sent, or until @stop is true. False: @stop is true. */
bool sr_rate_wait(struct sr_rate *rate, size_t bytes, const atomic_bool *stop);

#endif
