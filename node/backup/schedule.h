/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when full backups are due: at certain times of day (UTC, to avoid daylight saving time),
 * or at a fixed interval. All times are shifted by an offset derived from the cluster ID, so that
 * many clusters do not use a shared target at the same moment.
 *
 * A backup is due if the last one is older than the last scheduled time. Missed backups are
 * therefore made up later, but only once: a single new backup contains everything that the missed
 * ones would have.
 *
 * These are pure functions. Times are milliseconds since 1970.
 */
#ifndef SR_NODE_BACKUP_SCHEDULE_H
#define SR_NODE_BACKUP_SCHEDULE_H

#include <stdbool.h>

#include "node/config/backup.h"

struct sr_schedule {
    uint32_t times_ms[SR_BACKUP_TIMES_MAX]; /* after midnight, ascending */
    unsigned times_count;
    uint64_t interval_ms; /* the interval, if there are no times; counted from 1970 */
    uint64_t shift_ms;
};

/* Initializes the backup schedule from @config, which must be valid. */
void sr_schedule_init(struct sr_schedule *schedule, const struct sr_config_backup *config,
                      uint64_t cluster_id);
/* The last scheduled time at or before @now_ms (0 if the clock was never set), and the first one
 * after it. */
uint64_t sr_schedule_last(const struct sr_schedule *schedule, uint64_t now_ms);
uint64_t sr_schedule_next(const struct sr_schedule *schedule, uint64_t now_ms);
/* Whether a backup is due at @now_ms if the last successful one started at @started_ms (0: there is
 * none, so one is due). */
bool sr_schedule_due(const struct sr_schedule *schedule, uint64_t started_ms, uint64_t now_ms);

#endif
