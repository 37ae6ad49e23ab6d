/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the renewals of the audit segments' locks over many years. One segment is moved each
 * day, and the locks of 32 days are renewed every fourth day.
 */
#include "tests/unit/storage/backup_commands.h"

#include "base/duration.h"
#include "node/backup/protection/segment_locks.h"

#define DAYS_MAX     6000
#define PERIOD_DAYS  32
#define RENEWAL_DAYS 4
#define GROUP_DAYS   16

struct simulation {
    uint64_t today; /* also the number of the newest segment, and of its last entry */
    uint64_t first; /* the oldest segment that has not expired */
    uint64_t retention_days;
    bool is_expiry_paused; /* as while auditing is disabled */
    uint64_t locked_until_ms[DAYS_MAX + 1];
    Strongroom__BackupSegmentLocks known;
    uint64_t requests;
};

/* Returns the newest segment in the group of @segment. */
static uint64_t group_end(const struct simulation *run, uint64_t segment)
{
    uint64_t end = (segment / GROUP_DAYS + 1) * GROUP_DAYS - 1;
    return end < run->today ? end : run->today;
}

static void simulate_renewal(struct simulation *run)
{
    static Strongroom__V1__AuditMoved groups[DAYS_MAX / GROUP_DAYS + 1];
    static Strongroom__V1__AuditMoved *pointers[DAYS_MAX / GROUP_DAYS + 1];
    Strongroom__V1__AuditPolicy policy = {.retention_ms = run->retention_days * SR_DAY_MS};
    Strongroom__V1__AuditState audit = {.policy = &policy, .moved = pointers};
    for (uint64_t at = run->first; at <= run->today; at = group_end(run, at) + 1) {
        groups[audit.n_moved].number = group_end(run, at);
        groups[audit.n_moved].newest_ms = group_end(run, at) * SR_DAY_MS;
        pointers[audit.n_moved] = &groups[audit.n_moved];
        audit.n_moved++;
    }
    uint64_t until_ms = (run->today + PERIOD_DAYS) * SR_DAY_MS;
    struct sr_segment_renewal renewal = sr_segment_renewal_plan(
        &audit, &run->known, run->retention_days, run->today * SR_DAY_MS, until_ms);
    for (uint64_t i = run->first; i <= run->today; i++) {
        uint64_t lock_ms = sr_segment_renewal_lock_ms(&renewal, i);
        run->requests += lock_ms != 0;
        if (lock_ms > run->locked_until_ms[i]) {
            run->locked_until_ms[i] = lock_ms;
        }
        assert_true(run->locked_until_ms[i] >= until_ms);
        assert_true(lock_ms <= until_ms + run->today * SR_DAY_MS); /* the horizon */
    }
    run->known = renewal.next;
}

/* Returns the number of locks that were requested in those @days. */
static uint64_t advance(struct simulation *run, uint64_t days)
{
    run->requests = 0;
    for (uint64_t i = 0; i < days; i++) {
        run->today++;
        while (!run->is_expiry_paused &&
               group_end(run, run->first) + run->retention_days < run->today) {
            /* A long lock keeps no segment for longer than a short one would. */
            assert_true(run->locked_until_ms[run->first] <= (run->today + PERIOD_DAYS) * SR_DAY_MS);
            run->first++;
        }
        if (run->today % RENEWAL_DAYS == 0) {
            simulate_renewal(run);
        }
    }
    return run->requests;
}

static void test_the_work_follows_the_moves_and_not_the_age(void **state)
{
    static struct simulation run = {.first = 1, .retention_days = 2000};
    (void)state;
    /* Renewing every segment would take 500 requests for each day in the end. */
    for (int i = 0; i < 3; i++) {
        assert_in_range(advance(&run, 2000), 2000, 2000 * 20);
    }
}

static void test_segments_stay_locked_if_they_are_kept_longer(void **state)
{
    static struct simulation run = {.first = 1, .retention_days = 400};
    (void)state;
    (void)advance(&run, 1000);
    run.retention_days = 700;
    (void)advance(&run, 1000);
    run.is_expiry_paused = true;
    (void)advance(&run, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_work_follows_the_moves_and_not_the_age),
        cmocka_unit_test(test_segments_stay_locked_if_they_are_kept_longer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
