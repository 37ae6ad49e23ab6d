/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks when revisions were written, by sampling the store's revision periodically. Incremental
 * backups contain these samples as time markers, which enable point-in-time restore. They are also
 * used to measure a target's lag.
 *
 * The number of samples is bounded, and the oldest are evicted. Thread-safe.
 */
#ifndef SR_NODE_BACKUP_REVISION_TIMES_H
#define SR_NODE_BACKUP_REVISION_TIMES_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/backup/archive.h"

#define SR_TIME_SAMPLES_MAX 16384

struct sr_time_samples;

struct sr_time_samples *sr_time_samples_new(void);
void sr_time_samples_free(struct sr_time_samples *samples); /* accepts NULL */
/* Records that the store is at @revision at @time_ms, if both are beyond the last sample. If the
 * clock moved backward, samples in the future are dropped. */
void sr_time_samples_add(struct sr_time_samples *samples, int64_t revision, uint64_t time_ms);
/* Returns the samples after @since, as an array to release with sr_free, or NULL if there are
 * none. */
struct sr_time_marker *sr_time_samples_after(const struct sr_time_samples *samples, int64_t since,
                                             size_t *ret_count);
/* The time of the first sample after @revision; 0: unknown. */
uint64_t sr_time_samples_time_after(const struct sr_time_samples *samples, int64_t revision);
/* Whether there is a sample at or before @revision. If not, later revisions may have been written
 * long before the first sample. */
bool sr_time_samples_cover(const struct sr_time_samples *samples, int64_t revision);
/* A time at which everything up to @revision had certainly been written; 0: unknown. */
uint64_t sr_time_samples_time_of(const struct sr_time_samples *samples, int64_t revision);

#endif
