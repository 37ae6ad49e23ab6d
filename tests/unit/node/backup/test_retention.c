/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests backup retention: each rule separately, and the default policy over two years of five
 * backups a day.
 */
#include <string.h>

#include "base/alloc.h"
#include "node/backup/retention.h"
#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"

#define HOUR UINT64_C(3600000)
#define DAY  (24 * HOUR)
#define NOW  (UINT64_C(20819) * DAY) /* 2027-01-01 00:00 */

static struct sr_config_backup policy(unsigned last, unsigned daily, unsigned monthly,
                                      unsigned yearly)
{
    struct sr_config_backup config = {0};
    config.retention.last = last;
    config.retention.daily = daily;
    config.retention.monthly = monthly;
    config.retention.yearly = yearly;
    return config;
}

/* Creates @count backups, @apart_ms apart. The newest started an hour before NOW. */
static void fill(struct sr_retained *list, size_t count, uint64_t apart_ms)
{
    for (size_t i = 0; i < count; i++) {
        list[i] = (struct sr_retained){
            .sequence = i + 1,
            .revision = (int64_t)i * 10 + 10,
            .started_ms = NOW - HOUR - (count - 1 - i) * apart_ms,
        };
    }
}

static size_t kept(const struct sr_retained *list, size_t count)
{
    size_t result = 0;
    for (size_t i = 0; i < count; i++) {
        result += list[i].keep ? 1 : 0;
    }
    return result;
}

static void test_the_newest_are_kept(void **state)
{
    struct sr_config_backup config = policy(3, 0, 0, 0);
    struct sr_retained list[10];
    (void)state;
    fill(list, 10, HOUR);
    assert_int_equal(sr_retention_decide(&config, list, 10, NOW), 7);
    assert_int_equal(kept(list, 10), 3);
    assert_true(list[7].keep && list[8].keep && list[9].keep);
    assert_int_equal(sr_retention_decide(&config, list, 2, NOW), 0);
    assert_int_equal(sr_retention_decide(&config, list, 0, NOW), 0);
}

static void test_one_of_each_day(void **state)
{
    struct sr_config_backup config = policy(1, 4, 0, 0);
    struct sr_retained list[50];
    (void)state;
    fill(list, 50, DAY / 5);
    (void)sr_retention_decide(&config, list, 50, NOW);
    assert_int_equal(kept(list, 50), 4);
    for (size_t i = 0; i < 50; i++) { /* the last one of its day */
        bool last_of_day = i == 49 || list[i].started_ms / DAY != list[i + 1].started_ms / DAY;
        assert_int_equal(list[i].keep, last_of_day && list[i].started_ms / DAY >= NOW / DAY - 4);
    }
}

static void test_months_and_years(void **state)
{
    struct sr_config_backup config = policy(1, 0, 3, 2);
    struct sr_retained list[800];
    (void)state;
    fill(list, 800, DAY);
    (void)sr_retention_decide(&config, list, 800, NOW);
    /* The ends of December, November and October 2026, and of 2025. */
    assert_int_equal(kept(list, 800), 4);
    assert_true(list[799].keep);
    assert_true(list[799 - 31].keep);
    assert_true(list[799 - 31 - 30].keep);
    assert_true(list[799 - 365].keep);
}

static void test_the_last_tested_backup_is_kept(void **state)
{
    struct sr_config_backup config = policy(2, 0, 0, 0);
    struct sr_retained list[10];
    (void)state;
    fill(list, 10, HOUR);
    list[1].tested = true;
    list[4].tested = true;
    assert_int_equal(sr_retention_decide(&config, list, 10, NOW), 7);
    assert_true(list[4].keep);
    assert_false(list[1].keep);
}

static void test_locked_backups_are_kept(void **state)
{
    struct sr_config_backup config = policy(1, 0, 0, 0);
    struct sr_retained list[10];
    (void)state;
    fill(list, 10, HOUR);
    list[2].locked_until_ms = NOW + 1;
    list[3].locked_until_ms = NOW;
    assert_int_equal(sr_retention_decide(&config, list, 10, NOW), 8);
    assert_true(list[2].keep);
    assert_false(list[3].keep);
}

/* A year of locked backups, five a day, exceeds the capacity of the catalog. */
static void test_locked_backups_do_not_fill_the_catalog(void **state)
{
    struct sr_config_backup config = policy(10, 14, 12, 10);
    struct sr_retained *list = sr_zalloc(SR_BACKUP_ENTRIES_MAX * sizeof(*list));
    size_t space = sr_config_backup_capacity(4);
    (void)state;
    config.targets_count = 4;
    fill(list, SR_BACKUP_ENTRIES_MAX, DAY / 5);
    for (size_t i = 0; i < SR_BACKUP_ENTRIES_MAX; i++) {
        list[i].locked_until_ms = list[i].started_ms + 365 * DAY;
    }
    list[0].tested = true;
    (void)sr_retention_decide(&config, list, SR_BACKUP_ENTRIES_MAX, NOW);
    assert_int_equal(kept(list, SR_BACKUP_ENTRIES_MAX), space);
    assert_true(list[0].keep); /* the tested one, and the monthly ones */
    for (size_t i = 0; i < 200; i++) {
        assert_true(list[SR_BACKUP_ENTRIES_MAX - 1 - i].keep); /* the newest */
    }
    assert_true(4 * (space + 1) < SR_BACKUP_ENTRIES_MAX);
    sr_free(list);
}

/* With pruning after each backup, the number kept is bounded and covers the retention period. */
static void test_two_years_of_five_a_day(void **state)
{
    struct sr_config_backup config = policy(10, 14, 12, 10);
    struct sr_retained list[64];
    size_t count = 0;
    size_t most = 0;
    (void)state;
    for (size_t i = 0; i < 5 * 731; i++) {
        uint64_t now_ms = NOW + i * (DAY / 5);
        assert_true(count < 64);
        list[count++] = (struct sr_retained){.sequence = i + 1, .started_ms = now_ms};
        (void)sr_retention_decide(&config, list, count, now_ms);
        size_t left = 0;
        for (size_t k = 0; k < count; k++) {
            if (list[k].keep) {
                list[left++] = list[k];
            }
        }
        count = left;
        most = left > most ? left : most;
    }
    assert_in_range(most, 30, 10 + 14 + 12 + 10);
    assert_true(list[0].started_ms < NOW + 366 * DAY); /* of the first year */
    assert_int_equal(list[count - 1].sequence, 5 * 731);
}

static void test_incremental_backups_are_pruned_up_to_the_last_tested_backup(void **state)
{
    struct sr_config_backup config = policy(1, 0, 0, 0);
    struct sr_retained list[5];
    (void)state;
    fill(list, 5, HOUR);
    assert_int_equal(sr_retention_incremental_bound(&config, list, 0, NOW), 0);
    assert_int_equal(sr_retention_incremental_bound(&config, list, 5, NOW), 10);
    list[1].tested = true;
    list[3].tested = true;
    assert_int_equal(sr_retention_incremental_bound(&config, list, 5, NOW), 40);
}

/* Removes the backups that are not kept, as after each new one. Returns how many remain. */
static size_t drop(struct sr_retained *list, size_t count)
{
    size_t left = 0;
    for (size_t i = 0; i < count; i++) {
        if (list[i].keep) {
            list[left++] = list[i];
        }
    }
    return left;
}

/* In each of two months, the backups of the second half failed their restore test. The others are
 * kept. */
static void test_a_failed_backup_displaces_no_good_one(void **state)
{
    struct sr_config_backup config = policy(3, 5, 2, 0);
    struct sr_retained list[60];
    (void)state;
    fill(list, 60, DAY);
    for (size_t i = 0; i < 60; i++) {
        list[i].failed = i % 30 >= 15;
        list[i].tested = !list[i].failed;
    }
    (void)sr_retention_decide(&config, list, 60, NOW);
    for (size_t i = 40; i < 45; i++) {
        assert_true(list[i].keep); /* five days that have a good one */
    }
    assert_true(list[28 - 14].keep); /* and the good one of the month before, not its last */
    assert_false(list[28].keep);
    assert_in_range(kept(list, 60), 5 + 1 + 3, 5 + 2 + 5 + 3);
}

/* One of two members has a clock that is a day ahead, and makes every second backup. */
static void test_clock_skew_does_not_shorten_retention(void **state)
{
    struct sr_config_backup config = policy(1, 14, 0, 0);
    struct sr_retained list[200];
    size_t count = 0;
    (void)state;
    for (size_t i = 0; i < 5 * 40; i++) {
        uint64_t now_ms = NOW + i * (DAY / 5);
        list[count++] = (struct sr_retained){
            .sequence = i + 1, .revision = 1, .started_ms = now_ms + (i % 2 == 0 ? 0 : DAY)};
        (void)sr_retention_decide(&config, list, count, now_ms);
        count = drop(list, count);
    }
    assert_in_range(count, 14, 18);
    uint64_t reach = 5 * 40 - list[count - 14].sequence;
    assert_in_range(reach, 5 * 12, 5 * 14);
}

/* Backups dated 1970 and 3000 do not affect the others. */
static void test_an_impossible_date_is_ignored(void **state)
{
    struct sr_config_backup config = policy(1, 20, 0, 0);
    struct sr_retained list[20];
    (void)state;
    fill(list, 20, DAY);
    list[10].started_ms = DAY;
    list[15].started_ms = UINT64_C(376000) * DAY;
    (void)sr_retention_decide(&config, list, 20, NOW);
    assert_in_range(kept(list, 20), 18, 20);
    for (size_t i = 1; i < 20; i++) {
        assert_true(list[i].time_ms >= list[i - 1].time_ms);
        assert_true(list[i].time_ms <= NOW);
    }
}

static void test_backups_dated_after_today_displace_none(void **state)
{
    struct sr_config_backup config = policy(1, 4, 3, 2);
    struct sr_retained right[800];
    struct sr_retained list[802];
    (void)state;
    fill(right, 800, DAY);
    memcpy(list, right, sizeof(right));
    list[800] = (struct sr_retained){.sequence = 801, .started_ms = NOW + 2557 * DAY};
    list[801] = (struct sr_retained){.sequence = 802, .started_ms = NOW + 2558 * DAY};
    (void)sr_retention_decide(&config, right, 800, NOW);
    (void)sr_retention_decide(&config, list, 802, NOW);
    for (size_t i = 0; i < 800; i++) {
        assert_int_equal(list[i].keep, right[i].keep);
    }
    assert_true(list[800].keep && list[801].keep); /* their dates may be right */
}

/* Over 400 days, checks twice a day that the retained incremental backups have a full backup as
 * their base. */
static void test_incremental_backups_keep_their_base(void **state)
{
    static const unsigned policies[][3] = {{10, 14, 12}, {1, 0, 0}, {3, 7, 0}, {1, 0, 2}};
    (void)state;
    for (size_t p = 0; p < sizeof(policies) / sizeof(policies[0]); p++) {
        struct sr_config_backup config = policy(policies[p][0], policies[p][1], policies[p][2], 0);
        struct sr_retained list[128];
        size_t count = 0;
        int64_t gone = 0; /* incremental backups up to here are pruned */
        config.retention.incremental_days = 35;
        for (size_t i = 0; i < 2 * 400; i++) {
            uint64_t now_ms = NOW + i * (DAY / 2);
            assert_true(count < 128);
            list[count++] = (struct sr_retained){.sequence = i + 1,
                                                 .revision = (int64_t)i + 1,
                                                 .started_ms = now_ms,
                                                 .tested = i % 3 == 0,
                                                 .failed = i % 7 == 1};
            (void)sr_retention_decide(&config, list, count, now_ms);
            int64_t until = sr_retention_incremental_bound(&config, list, count, now_ms);
            gone = until > gone ? until : gone;
            count = drop(list, count);
            size_t base = 0;
            while (list[base].revision < gone || list[base].failed) {
                base++;
                assert_true(base < count);
            }
            uint64_t reach_ms = now_ms - list[base].started_ms;
            assert_true(i < 70 ? list[base].sequence == 1 : reach_ms >= 35 * DAY);
            assert_true(reach_ms <= 75 * DAY);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_newest_are_kept),
        cmocka_unit_test(test_one_of_each_day),
        cmocka_unit_test(test_months_and_years),
        cmocka_unit_test(test_the_last_tested_backup_is_kept),
        cmocka_unit_test(test_locked_backups_are_kept),
        cmocka_unit_test(test_locked_backups_do_not_fill_the_catalog),
        cmocka_unit_test(test_two_years_of_five_a_day),
        cmocka_unit_test(test_incremental_backups_are_pruned_up_to_the_last_tested_backup),
        cmocka_unit_test(test_a_failed_backup_displaces_no_good_one),
        cmocka_unit_test(test_clock_skew_does_not_shorten_retention),
        cmocka_unit_test(test_an_impossible_date_is_ignored),
        cmocka_unit_test(test_backups_dated_after_today_displace_none),
        cmocka_unit_test(test_incremental_backups_keep_their_base),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
