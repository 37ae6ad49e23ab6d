/* SPDX-License-Identifier: Apache-2.0
 *
 * How many bytes of log lie behind an index. A mark is kept now and then, and straight lines
 * connect them. Decisions in bytes need this (when to take a snapshot, how much log to keep), since
 * libraft counts entries.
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
    struct sr_log_sample
        *items; /* ascending; the first: where the log was released; the last: its end */
    size_t count;
    size_t capacity;
};

/* A log whose entries (first, last] take @bytes. */
void sr_log_samples_init(struct sr_log_samples *samples, uint64_t first, uint64_t last,
                         uint64_t bytes);
void sr_log_samples_close(struct sr_log_samples *samples);
/* An entry of @size bytes is appended. */
void sr_log_samples_add(struct sr_log_samples *samples, size_t size);
/* Entries from @index on are void. */
void sr_log_samples_truncate(struct sr_log_samples *samples, uint64_t index);
/* Entries up to @index are gone. */
void sr_log_samples_release(struct sr_log_samples *samples, uint64_t index);
/* The bytes of all entries after @index. */
uint64_t sr_log_samples_bytes_after(const struct sr_log_samples *samples, uint64_t index);
/* The highest index that has at least @bytes of entries between it and @to. If there is none: where
 * the marks begin. */
uint64_t sr_log_samples_index_before(const struct sr_log_samples *samples, uint64_t to,
                                     uint64_t bytes);

#endif
