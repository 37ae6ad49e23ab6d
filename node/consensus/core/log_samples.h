/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates the size of the log between two indexes. libraft counts entries, but snapshot frequency
 * and log retention are decided in bytes.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_SAMPLES_H
#define SR_NODE_CONSENSUS_CORE_LOG_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

struct sr_log_sample {
    uint64_t index;
    uint64_t bytes; /* of all entries up to index, counted from an arbitrary start */
};

struct sr_log_samples {
    struct sr_log_sample *items; /* ascending, from the release point to the last entry */
    size_t count;
    size_t capacity;
};

/* Initializes the samples for a log whose entries (first, last] occupy @bytes. */
void sr_log_samples_init(struct sr_log_samples *samples, uint64_t first, uint64_t last,
                         uint64_t bytes);
void sr_log_samples_close(struct sr_log_samples *samples);
/* Records an appended entry of @size bytes. */
void sr_log_samples_add(struct sr_log_samples *samples, size_t size);
/* Discards the entries from @index onward. */
void sr_log_samples_truncate(struct sr_log_samples *samples, uint64_t index);
/* Discards the entries up to @index. */
void sr_log_samples_release(struct sr_log_samples *samples, uint64_t index);
/* Returns the size of all entries after @index. */
uint64_t sr_log_samples_bytes_after(const struct sr_log_samples *samples, uint64_t index);
/* Returns the highest index that has at least @bytes of entries between it and @to, or the index of
 * the first sample if there is none. */
uint64_t sr_log_samples_index_before(const struct sr_log_samples *samples, uint64_t to,
                                     uint64_t bytes);

#endif
