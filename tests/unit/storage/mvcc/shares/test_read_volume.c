/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the count of how many subjects an identity has read.
 */
#include "base/siphash.h"
#include "storage/mvcc/shares/read_volume.h"
#include "tests/unit/cmocka.h"

#define HOUR_MS (UINT64_C(3600) * 1000)

static void read_subjects(struct sr_read_volume *volume, uint32_t count, uint64_t now_ms)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    for (uint32_t i = 0; i < count; i++) {
        (void)sr_read_volume_add(volume,
                                 sr_siphash(key, (struct sr_bytes){(const uint8_t *)&i, sizeof(i)}),
                                 UINT64_MAX, now_ms);
    }
}

static void a_subject_counts_once(void **state)
{
    (void)state;
    struct sr_read_volume volume;
    sr_read_volume_init(&volume);
    for (uint32_t count = 3; count <= 300000; count *= 10) {
        read_subjects(&volume, count, 1);
        assert_int_equal(sr_read_volume_count(&volume, 1), count);
    }
    assert_int_equal(sr_read_volume_add(&volume, 17, 300000, 1), 0);
    read_subjects(&volume, 2 * SR_READ_VOLUME_MAX, 1);
    assert_int_equal(sr_read_volume_count(&volume, 1), SR_READ_VOLUME_MAX);
    sr_read_volume_close(&volume);
}

static void an_hour_is_reported_for_one_more(void **state)
{
    (void)state;
    struct sr_read_volume volume;
    sr_read_volume_init(&volume);
    assert_int_equal(sr_read_volume_count(&volume, 0), 0);
    read_subjects(&volume, 1, 0);
    read_subjects(&volume, 20, HOUR_MS - 1);
    read_subjects(&volume, 5, HOUR_MS);
    assert_int_equal(sr_read_volume_count(&volume, 2 * HOUR_MS - 1), 20);
    assert_int_equal(sr_read_volume_count(&volume, 2 * HOUR_MS), 5);
    assert_int_equal(sr_read_volume_count(&volume, 3 * HOUR_MS), 0);
    sr_read_volume_close(&volume);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_subject_counts_once),
                                       cmocka_unit_test(an_hour_is_reported_for_one_more)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
