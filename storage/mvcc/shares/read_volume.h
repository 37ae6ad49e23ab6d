/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates how many different subjects one identity has read in an hour (decision 0220). Any
 * thread. Times are milliseconds of one monotonic clock.
 */
#ifndef SR_STORAGE_MVCC_SHARES_READ_VOLUME_H
#define SR_STORAGE_MVCC_SHARES_READ_VOLUME_H

#include <pthread.h>
#include <stdint.h>

struct sr_read_volume {
    pthread_mutex_t mutex;
    uint8_t *bitmap;     /* 8 KiB; NULL until the first read */
    uint64_t started_ms; /* of the current hour, which begins with a read */
    uint32_t bits_set;
    uint64_t previous_started_ms;
    uint32_t previous_bits_set;
};

void sr_read_volume_init(struct sr_read_volume *volume);
void sr_read_volume_close(struct sr_read_volume *volume);
/* Counts a read of the subject with the uniformly distributed @subject_hash. Returns the estimate
 * for the current hour if that has grown, or else 0. */
uint64_t sr_read_volume_add(struct sr_read_volume *volume, uint64_t subject_hash, uint64_t now_ms);
/* Returns the highest estimate of an hour that is current, or has ended less than an hour ago. Its
 * standard error is below 1 % up to 300,000 subjects, and it never exceeds about 730,000. */
uint64_t sr_read_volume_estimate(struct sr_read_volume *volume, uint64_t now_ms);

#endif
