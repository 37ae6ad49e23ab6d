/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the progress of building a state from a snapshot or from backups. Receiving the records
 * is less than half of that work, so without these reports it would appear to hang at 100 %.
 */
#ifndef SR_STORAGE_SNAPSHOT_PROGRESS_H
#define SR_STORAGE_SNAPSHOT_PROGRESS_H

#include <stdint.h>

struct sr_snapshot_writer;

/* In the order in which they run. A phase without work is skipped. The caller of a writer performs
 * the first two, so the writer does not report them. */
enum sr_staging_phase {
    SR_STAGING_DOWNLOAD,
    SR_STAGING_RECORDS,
    SR_STAGING_KEY_INDEX,
    SR_STAGING_VERIFY,
    SR_STAGING_SUBJECTS, /* only in a restore */
    SR_STAGING_INDEXES,
    SR_STAGING_PHASES
};

/* Returns a static text for operators, such as "building indexes". */
const char *sr_staging_phase_name(enum sr_staging_phase phase);
/* Returns @done of @total as a number from 0 to 1. */
double sr_staging_fraction(uint64_t done, uint64_t total);

struct sr_staging_progress {
    /* Called often, but never twice at once. @fraction of @phase is done. May be NULL. */
    void (*report)(void *arg, enum sr_staging_phase phase, double fraction);
    void *arg;
};

/* Calls @progress, if it has a function. */
void sr_staging_report(const struct sr_staging_progress *progress, enum sr_staging_phase phase,
                       uint64_t done, uint64_t total);

/* Makes @writer log its phase every 10 seconds while it finishes. @component must be static. */
void sr_snapshot_writer_log_progress(struct sr_snapshot_writer *writer, const char *component);

#endif
