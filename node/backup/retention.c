/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the retention rules. First the dates of the backups are corrected. Then each rule flags
 * the backups that it keeps, and the rest may be deleted.
 */
#include "node/backup/retention.h"

#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/duration.h"

#define MISSING_DAYS 7

/* Days, months and years have numbers. Two times in the same one have the same number. */
enum period { DAY, MONTH, YEAR };

static long number_of(enum period period, uint64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm parts;
    sr_check(gmtime_r(&seconds, &parts) != NULL);
    return period == DAY     ? (long)(seconds / 86400)
           : period == MONTH ? parts.tm_year * 12L + parts.tm_mon
                             : parts.tm_year;
}

/* ---- Correcting dates ---- */

/* Finds the longest nondecreasing subsequence of dates, assuming that most clocks are right.
 * @chosen: for each backup, whether it is in the subsequence. */
static void choose_dates(const struct sr_retained *list, size_t count, bool *chosen)
{
    SR_AUTO_PTR(sr_free) size_t *length = sr_calloc(count, sizeof(*length));
    SR_AUTO_PTR(sr_free)
    size_t *before = sr_calloc(count, sizeof(*before)); /* index + 1; 0: none */
    size_t last = 0;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (list[k].started_ms <= list[i].started_ms && length[k] >= length[i]) {
                length[i] = length[k] + 1;
                before[i] = k + 1;
            }
        }
        last = length[i] >= length[last] ? i : last;
    }
    for (size_t at = last + 1; at > 0; at = before[at - 1]) {
        chosen[at - 1] = true;
    }
}

/* Sets time_ms. A date outside the subsequence is clamped between its neighbors in it. */
static void correct_times(struct sr_retained *list, size_t count)
{
    SR_AUTO_PTR(sr_free) bool *chosen = sr_calloc(count + 1, sizeof(*chosen));
    uint64_t min_ms = 0;
    uint64_t max_ms = UINT64_MAX;
    if (count > 0) {
        choose_dates(list, count, chosen);
    }
    for (size_t i = 0; i < count; i++) {
        min_ms = chosen[i] ? list[i].started_ms : min_ms;
        list[i].time_ms = list[i].started_ms > min_ms ? list[i].started_ms : min_ms;
    }
    for (size_t i = count; i > 0; i--) {
        max_ms = chosen[i - 1] ? list[i - 1].started_ms : max_ms;
        list[i - 1].time_ms = list[i - 1].time_ms < max_ms ? list[i - 1].time_ms : max_ms;
    }
}

/* ---- Rules ---- */

static bool is_good(const struct sr_retained *backup)
{
    return !backup->failed && backup->missing_ms == 0;
}

static void keep_last(struct sr_retained *list, size_t count, unsigned limit)
{
    size_t good = 0;
    size_t all = 0;
    bool tested = false;
    for (size_t i = count; i > 0; i--) {
        struct sr_retained *backup = &list[i - 1];
        if (backup->missing_ms != 0) {
            continue;
        }
        bool last_tested = backup->tested && !tested;
        tested = tested || backup->tested;
        good += backup->failed ? 0 : 1;
        all++;
        backup->keep = (backup->failed ? all : good) <= limit || last_tested;
    }
}

/* The backup that represents those from @first to @end; NULL: all of them are missing. */
static struct sr_retained *best_of(struct sr_retained *list, size_t first, size_t end)
{
    struct sr_retained *best = NULL;
    for (size_t i = end; i > first; i--) {
        struct sr_retained *backup = &list[i - 1];
        if (backup->missing_ms == 0 && (best == NULL || (best->failed && !backup->failed) ||
                                        (!best->tested && backup->tested))) {
            best = backup;
        }
    }
    return best;
}

/* Keep one backup of each of the newest @limit periods. Periods that have only failed ones do not
 * count. */
static void keep_periods(struct sr_retained *list, size_t count, enum period period, unsigned limit)
{
    unsigned good = 0;
    unsigned bad = 0;
    for (size_t end = count, first; end > 0 && good < limit; end = first) {
        long number = number_of(period, list[end - 1].time_ms);
        first = end - 1;
        while (first > 0 && number_of(period, list[first - 1].time_ms) == number) {
            first--;
        }
        struct sr_retained *best = best_of(list, first, end);
        if (best != NULL && (!best->failed || bad < limit)) {
            best->keep = true;
            good += best->failed ? 0 : 1;
            bad += best->failed ? 1 : 0;
        }
    }
}

/* The full backup that the incremental ones of the last incremental_days need; @count: none is that
 * old. */
static size_t find_base(const struct sr_config_backup *config, const struct sr_retained *list,
                        size_t count, uint64_t now_ms)
{
    uint64_t window_ms = config->retention.incremental_days * SR_DAY_MS;
    for (size_t i = count; i > 0; i--) {
        if (is_good(&list[i - 1]) && list[i - 1].time_ms + window_ms <= now_ms) {
            return i - 1;
        }
    }
    return count;
}

static void keep_base(const struct sr_config_backup *config, struct sr_retained *list, size_t count,
                      uint64_t now_ms)
{
    size_t base = find_base(config, list, count, now_ms);
    size_t next = base == count ? 0 : base + 1;
    if (base < count) {
        list[base].keep = true;
    }
    while (next < count && !is_good(&list[next])) {
        next++;
    }
    while (next + 1 < count && is_good(&list[next + 1]) &&
           list[next + 1].revision == list[next].revision) {
        next++; /* it has the same content */
    }
    if (next < count) {
        list[next].keep = true;
    }
}

static size_t count_kept(const struct sr_retained *list, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        kept += list[i].keep ? 1 : 0;
    }
    return kept;
}

/* Keeps locked backups in the catalog, newest first, up to its capacity. */
static void keep_locked(const struct sr_config_backup *config, struct sr_retained *list,
                        size_t count, uint64_t now_ms)
{
    size_t kept = count_kept(list, count);
    for (size_t i = count; i > 0 && kept < sr_config_backup_capacity(config->targets_count); i--) {
        struct sr_retained *backup = &list[i - 1];
        if (!backup->keep && backup->missing_ms == 0 && backup->locked_until_ms > now_ms) {
            backup->keep = true;
            kept++;
        }
    }
}

static void keep_calendar(const struct sr_config_backup *config, struct sr_retained *list,
                          size_t count)
{
    keep_periods(list, count, DAY, config->retention.daily);
    keep_periods(list, count, MONTH, config->retention.monthly);
    keep_periods(list, count, YEAR, config->retention.yearly);
}

/* Backups dated after today must not displace older ones, since their dates may be wrong. So also
 * keep what the calendar rules would keep without them, oldest first, up to the capacity. */
static void keep_despite_skew(const struct sr_config_backup *config, struct sr_retained *list,
                              size_t count, uint64_t now_ms)
{
    SR_AUTO_PTR(sr_free) struct sr_retained *past = sr_calloc(count + 1, sizeof(*past));
    size_t past_count = 0;
    for (; past_count < count && list[past_count].time_ms / SR_DAY_MS <= now_ms / SR_DAY_MS;
         past_count++) {
        past[past_count] = list[past_count];
    }
    keep_calendar(config, past, past_count);
    size_t kept = count_kept(list, count);
    for (size_t i = 0; i < past_count && kept < sr_config_backup_capacity(config->targets_count);
         i++) {
        kept += past[i].keep && !list[i].keep ? 1 : 0;
        list[i].keep = past[i].keep;
    }
}

size_t sr_retention_decide(const struct sr_config_backup *config, struct sr_retained *list,
                           size_t count, uint64_t now_ms)
{
    size_t removable = 0;
    correct_times(list, count);
    for (size_t i = 0; i < count; i++) {
        list[i].keep = false;
    }
    keep_last(list, count, config->retention.last);
    keep_calendar(config, list, count);
    keep_base(config, list, count, now_ms);
    keep_despite_skew(config, list, count, now_ms);
    keep_locked(config, list, count, now_ms);
    for (size_t i = 0; i < count; i++) {
        if (list[i].missing_ms != 0) {
            list[i].keep = list[i].missing_ms + MISSING_DAYS * SR_DAY_MS > now_ms;
        }
        removable += list[i].keep ? 0 : 1;
    }
    return removable;
}

/* The revision of the newest full backup that passed a restore test, or else of the oldest. */
static int64_t tested_revision(const struct sr_retained *list, size_t count)
{
    for (size_t i = count; i > 0; i--) {
        if (list[i - 1].tested && list[i - 1].missing_ms == 0) {
            return list[i - 1].revision;
        }
    }
    return count > 0 ? list[0].revision : 0;
}

int64_t sr_retention_incremental_bound(const struct sr_config_backup *config,
                                       const struct sr_retained *list, size_t count,
                                       uint64_t now_ms)
{
    size_t base = find_base(config, list, count, now_ms);
    int64_t tested = tested_revision(list, count);
    if (base == count) {
        return 0;
    }
    return list[base].revision < tested ? list[base].revision : tested;
}
