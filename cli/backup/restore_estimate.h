/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates the remaining time of a restore. It reads no clock: the caller passes the time, in
 * seconds from any origin. One thread at a time.
 */
#ifndef SR_CLI_BACKUP_RESTORE_ESTIMATE_H
#define SR_CLI_BACKUP_RESTORE_ESTIMATE_H

#include <stdbool.h>

#include "storage/snapshot/progress.h"

/* What is to be restored. */
struct restore_work {
    uint64_t bytes; /* of the archives */
    uint64_t versions;
    bool has_subjects;
    bool has_indexes;
};

struct restore_estimate {
    double nominal_s[SR_STAGING_PHASES]; /* the duration of each phase on a reference machine */
    enum sr_staging_phase phase;         /* of the last update; SR_STAGING_PHASES: none yet */
    double phase_started_s;
    double first_fraction; /* of the phase; above 0 if a download resumes */
    /* The actual and the nominal time of the finished phases, without the download. */
    double finished_s;
    double finished_nominal_s;
};

struct restore_estimate restore_estimate_of(struct restore_work work);
/* Records that @fraction of @phase is done at @now_s, and returns the seconds that this phase and
 * all later ones still need. */
double restore_estimate_update(struct restore_estimate *estimate, enum sr_staging_phase phase,
                               double fraction, double now_s);

#endif
