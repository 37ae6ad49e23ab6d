/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the phases of staging, and logs them for a node. The command has its own display, which
 * also estimates the remaining time.
 */
#include "storage/snapshot/progress.h"

#include "base/clock.h"
#include "base/log.h"
#include "storage/snapshot/writer_impl.h"

#define LOG_INTERVAL_MS 10000

const char *sr_staging_phase_name(enum sr_staging_phase phase)
{
    static const char *const names[SR_STAGING_PHASES] = {
        [SR_STAGING_DOWNLOAD] = "downloading archives",
        [SR_STAGING_RECORDS] = "storing records",
        [SR_STAGING_KEY_INDEX] = "sorting keys",
        [SR_STAGING_VERIFY] = "verifying the database",
        [SR_STAGING_SUBJECTS] = "checking subjects",
        [SR_STAGING_INDEXES] = "building indexes"};
    return names[phase];
}

double sr_staging_fraction(uint64_t done, uint64_t total)
{
    return done < total ? (double)done / (double)total : 1;
}

void sr_staging_report(const struct sr_staging_progress *progress, enum sr_staging_phase phase,
                       uint64_t done, uint64_t total)
{
    if (progress->report != NULL) {
        progress->report(progress->arg, phase, sr_staging_fraction(done, total));
    }
}

static void log_progress(void *arg, enum sr_staging_phase phase, double fraction)
{
    struct sr_snapshot_writer *writer = arg;
    uint64_t now_ms = sr_clock_monotonic_ms();

    if (now_ms - writer->logged_ms >= LOG_INTERVAL_MS) {
        writer->logged_ms = now_ms;
        sr_log(SR_LOG_INFO, writer->log_component, "completing the new database",
               "phase=\"%s\" percent=%d", sr_staging_phase_name(phase), (int)(100 * fraction));
    }
}

void sr_snapshot_writer_log_progress(struct sr_snapshot_writer *writer, const char *component)
{
    writer->log_component = component;
    writer->logged_ms = sr_clock_monotonic_ms();
    writer->progress = (struct sr_staging_progress){log_progress, writer};
}
