/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates how many different subjects one identity has read in an hour (decision 0220). Any
 * thread. Times are milliseconds of one monotonic clock.
 *
 * A subject is a person with records in the store, and an identity is a user or a certificate's
 * name. The estimate drives an alert on an identity that reads unusually many people's records.
 * An exact set would grow with their number, and would keep names after an erasure. So each
 * subject sets one bit of a fixed bitmap, and reading it again changes nothing.
 *
 * The count is only in memory, and covers the reads on this node since its start. A bitmap cannot
 * forget single reads, so hours are separate windows, and a burst can be split between two.
 */
#ifndef SR_STORAGE_MVCC_SHARES_READ_VOLUME_H
#define SR_STORAGE_MVCC_SHARES_READ_VOLUME_H

#include <pthread.h>
#include <stdint.h>

struct sr_read_volume {
    /* Several client threads can serve one identity at once. */
    pthread_mutex_t mutex;
    /* 8 KiB. It is NULL until the first read, so identities that read no subject do not need it. */
    uint8_t *bitmap;
    uint64_t started_ms; /* of the current hour, which begins with a read */
    uint32_t bits_set;   /* all that an estimate needs, so the previous hour keeps no bitmap */
    /* The previous hour stays visible, or no scrape of the metrics would see its last reads. */
    uint64_t previous_started_ms;
    uint32_t previous_bits_set;
};

void sr_read_volume_init(struct sr_read_volume *volume);
void sr_read_volume_close(struct sr_read_volume *volume);
/* Counts a read of the subject with the uniformly distributed @subject_hash. Returns the estimate
 * for the current hour if that has grown, or else 0. The hash must be keyed, or a reader could
 * choose subjects that count as one. The result 0 spares repeated reads the computation and the
 * caller's warning. */
uint64_t sr_read_volume_add(struct sr_read_volume *volume, uint64_t subject_hash, uint64_t now_ms);
/* Returns the highest estimate of an hour that is current, or has ended less than an hour ago. Its
 * standard error is below 1 % up to 300,000 subjects, and it never exceeds about 730,000. At that
 * point, the bitmap is full. The hours are not added, because both may have the same subjects. */
uint64_t sr_read_volume_estimate(struct sr_read_volume *volume, uint64_t now_ms);

#endif
