/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the scheduled times before and after a given time. The cluster's shift is subtracted
 * first and added back last, so the calculation in between uses the configured times.
 */
#include "node/backup/schedule.h"

#include "base/check.h"
#include "base/duration.h"

/* A clock that was never set shows 1970. Nothing is scheduled before it is set. */
#define EARLIEST_MS (8 * SR_DAY_MS)

/* Clusters with similar ids must get different shifts. */
static uint64_t mix_bits(uint64_t id)
{
    id ^= id >> 33;
    id *= UINT64_C(0xff51afd7ed558ccd);
    id ^= id >> 33;
    id *= UINT64_C(0xc4ceb9fe1a85ec53);
    return id ^ id >> 33;
}

void sr_schedule_init(struct sr_schedule *schedule, const struct sr_config_backup *config,
                      uint64_t cluster_id)
{
    *schedule = (struct sr_schedule){.interval_ms = config->full_interval_ms};
    for (unsigned i = 0; i < config->full_times_count; i++) {
        int seconds = sr_config_time_of_day(config->full_times[i]);
        sr_check(seconds >= 0);
        schedule->times_ms[i] = (uint32_t)seconds * 1000;
    }
    schedule->times_count = config->full_times_count;
    sr_check(schedule->times_count > 0 || schedule->interval_ms > 0);
    uint64_t period_ms = schedule->times_count > 0 ? SR_DAY_MS : schedule->interval_ms;
    uint64_t jitter_ms = config->jitter_ms < period_ms ? config->jitter_ms : period_ms - 1;
    schedule->shift_ms = mix_bits(cluster_id) % (jitter_ms + 1);
}

/* The last configured time at or before @at_ms, without the shift. */
static uint64_t last_time(const struct sr_schedule *schedule, uint64_t at_ms)
{
    uint64_t midnight_ms = at_ms - at_ms % SR_DAY_MS;
    for (unsigned i = schedule->times_count; i > 0; i--) {
        uint64_t time_ms = midnight_ms + schedule->times_ms[i - 1];
        if (time_ms <= at_ms) {
            return time_ms;
        }
    }
    return midnight_ms - SR_DAY_MS + schedule->times_ms[schedule->times_count - 1];
}

static uint64_t next_time(const struct sr_schedule *schedule, uint64_t at_ms)
{
    uint64_t midnight_ms = at_ms - at_ms % SR_DAY_MS;
    for (unsigned i = 0; i < schedule->times_count; i++) {
        if (midnight_ms + schedule->times_ms[i] > at_ms) {
            return midnight_ms + schedule->times_ms[i];
        }
    }
    return midnight_ms + SR_DAY_MS + schedule->times_ms[0];
}

uint64_t sr_schedule_last(const struct sr_schedule *schedule, uint64_t now_ms)
{
    if (now_ms < EARLIEST_MS) {
        return 0;
    }
    uint64_t at_ms = now_ms - schedule->shift_ms;
    uint64_t time_ms = schedule->times_count > 0 ? last_time(schedule, at_ms)
                                                 : at_ms - at_ms % schedule->interval_ms;
    return time_ms + schedule->shift_ms;
}

uint64_t sr_schedule_next(const struct sr_schedule *schedule, uint64_t now_ms)
{
    uint64_t at_ms = (now_ms > EARLIEST_MS ? now_ms : EARLIEST_MS) - schedule->shift_ms;
    uint64_t time_ms = schedule->times_count > 0
                           ? next_time(schedule, at_ms)
                           : at_ms - at_ms % schedule->interval_ms + schedule->interval_ms;
    return time_ms + schedule->shift_ms;
}

bool sr_schedule_due(const struct sr_schedule *schedule, uint64_t started_ms, uint64_t now_ms)
{
    return started_ms == 0 || started_ms < sr_schedule_last(schedule, now_ms);
}
