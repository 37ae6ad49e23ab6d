/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers when revisions were written. The node notes the revision of its store from time to
 * time. Incremental backups contain these marks, so that a restore can stop at a point in time.
 * The lag of a target is measured with them, too.
 *
 * The number of marks is limited, and the oldest are forgotten. Any thread.
 */
#ifndef SR_NODE_BACKUP_REVISION_TIMES_H
#define SR_NODE_BACKUP_REVISION_TIMES_H

#include <stdbool.h>
#include <stddef.h>

#include "storage/backup/archive.h"

#define SR_TIME_SAMPLES_MAX 16384

struct sr_time_samples;

struct sr_time_samples *sr_time_samples_new(void);
void sr_time_samples_free(struct sr_time_samples *samples); /* NULL is fine */
/* The store is at @revision at @time_ms. This is noted if both are beyond the last mark. If the
 * clock was set back, marks from its wrong future are forgotten. */
void sr_time_samples_add(struct sr_time_samples *samples, int64_t revision, uint64_t time_ms);
/* The marks after @since, as an array to release with sr_free. NULL: there are none. */
struct sr_time_marker *sr_time_samples_after(const struct sr_time_samples *samples, int64_t since,
                                             size_t *ret_count);
/* When the first revision after @revision was there, as far as it is known; 0: not known. */
uint64_t sr_time_samples_time_after(const struct sr_time_samples *samples, int64_t revision);
/* Whether there is a mark at or before @revision. If not, later revisions may have been written
 * long before the first mark. */
bool sr_time_samples_cover(const struct sr_time_samples *samples, int64_t revision);
/* A time at which everything up to @revision had certainly been written; 0: not known. */
uint64_t sr_time_samples_time_of(const struct sr_time_samples *samples, int64_t revision);

#endif
