/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts how many different subjects one identity has read in an hour (decision 0220). Any thread.
 * Times are milliseconds of one monotonic clock.
 *
 * A subject is a person with records in the store, and an identity is a user or a certificate's
 * name. The count drives an alert on an identity that reads unusually many people's records. It is
 * only in memory, and covers the reads since the start of this node. Hours are separate windows, so
 * a burst can be split between two.
 */
#ifndef SR_STORAGE_MVCC_SHARES_READ_VOLUME_H
#define SR_STORAGE_MVCC_SHARES_READ_VOLUME_H

#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

/* No count exceeds this, at which its set has 8 MiB. It is above every limit of the policy. */
#define SR_READ_VOLUME_MAX (UINT32_C(1) << 19)

struct sr_read_volume {
    /* Several client threads can serve one identity at once. */
    pthread_mutex_t mutex;
    /* The set of the current hour, with linear probing. 0 is a free slot. */
    uint64_t *hashes;
    size_t capacity; /* 0, or a power of two */
    uint32_t count;
    uint64_t started_ms; /* of the current hour, which begins with a read */
    /* The previous hour stays visible, or no scrape of the metrics would see its last reads. */
    uint64_t previous_started_ms;
    uint32_t previous_count;
};

void sr_read_volume_init(struct sr_read_volume *volume);
void sr_read_volume_close(struct sr_read_volume *volume);
/* Counts a read of the subject with the uniformly distributed @subject_hash, unless the hour has
 * @count_max subjects already. Returns the count if it has grown, or else 0. The hash must be
 * keyed, or a reader could choose subjects that count as one. */
uint64_t sr_read_volume_add(struct sr_read_volume *volume, uint64_t subject_hash,
                            uint64_t count_max, uint64_t now_ms);
/* Returns the highest count of the current hour, and of one that expired less than an hour ago. The
 * hours are not added, because both may have the same subjects. */
uint64_t sr_read_volume_count(struct sr_read_volume *volume, uint64_t now_ms);

#endif
