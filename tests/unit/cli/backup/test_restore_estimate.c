/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the remaining time of restores whose speed is known.
 */
#include "tests/unit/cmocka.h"

#include "cli/backup/restore_estimate.h"

static const struct restore_work work = {
    .bytes = UINT64_C(20) << 30, .versions = 20000000, .has_subjects = true, .has_indexes = true};

static void assert_near(double actual, double expected)
{
    assert_in_range((uint64_t)actual, (uint64_t)(expected * 0.9), (uint64_t)(expected * 1.1));
}

static double nominal_after_download(const struct restore_estimate *estimate)
{
    double sum = 0;
    for (int phase = SR_STAGING_RECORDS; phase < SR_STAGING_PHASES; phase++) {
        sum += estimate->nominal_s[phase];
    }
    return sum;
}

static void a_slow_machine_prolongs_all_later_phases(void **state)
{
    (void)state;
    struct restore_estimate estimate = restore_estimate_of(work);
    double end_s = 7 * nominal_after_download(&estimate);
    double now_s = 0;
    for (enum sr_staging_phase phase = SR_STAGING_RECORDS; phase < SR_STAGING_PHASES; phase++) {
        for (int quarter = 0; quarter < 4; quarter++) {
            double remaining_s = restore_estimate_update(&estimate, phase, quarter / 4.0, now_s);
            if (now_s > 0) {
                assert_near(remaining_s, end_s - now_s);
            }
            now_s += 7 * estimate.nominal_s[phase] / 4;
        }
    }
}

static void a_slow_resumed_download_prolongs_only_itself(void **state)
{
    (void)state;
    struct restore_estimate estimate = restore_estimate_of(work);
    double rest_s = nominal_after_download(&estimate);
    (void)restore_estimate_update(&estimate, SR_STAGING_DOWNLOAD, 0.4, 0);
    assert_near(restore_estimate_update(&estimate, SR_STAGING_DOWNLOAD, 0.7, 3000), 3000 + rest_s);
    assert_near(restore_estimate_update(&estimate, SR_STAGING_RECORDS, 0, 6000), rest_s);
}

static void an_unexpected_phase_counts_only_once_it_runs(void **state)
{
    (void)state;
    struct restore_estimate estimate =
        restore_estimate_of((struct restore_work){.bytes = work.bytes, .versions = work.versions});
    assert_near(restore_estimate_update(&estimate, SR_STAGING_VERIFY, 1, 0), 0);
    (void)restore_estimate_update(&estimate, SR_STAGING_INDEXES, 0, 0);
    assert_near(restore_estimate_update(&estimate, SR_STAGING_INDEXES, 0.5, 500), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_machine_prolongs_all_later_phases),
        cmocka_unit_test(a_slow_resumed_download_prolongs_only_itself),
        cmocka_unit_test(an_unexpected_phase_counts_only_once_it_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
