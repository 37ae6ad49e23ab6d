/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the names that the check of audit segments lists in a day, for logs of different ages.
 */
#include "tests/unit/storage/backup_commands.h"

#include "base/duration.h"
#include "node/backup/audit/segment_check.h"
#include "storage/backup/audit_segment.h"
#include "storage/state/audit/audit.h"
#include "tests/unit/clock.h"
#include "tests/wrap.h"

#define CLAIM_TIMEOUT_MS 30000

static size_t segment_count;
static int download_status;
static uint64_t listings;

WRAP(struct sr_audit_span, sr_store_audit_moved, (struct sr_store * store))
{
    (void)store;
    return (struct sr_audit_span){.head.number = segment_count};
}

WRAP(int, sr_audit_segments_find,
     (struct sr_audit_segment_reader * reader, uint64_t after, const struct sr_audit_link *until,
      struct sr_err *err))
{
    (void)err;
    listings++;
    for (uint64_t last = until->number; last > after; last--) {
        struct sr_audit_segment segment = {.last = last, .after = last - 1, .size = 4 << 20};
        sr_buf_append(&reader->queue, &segment, sizeof(segment));
    }
    return SR_OK;
}

WRAP(int, sr_audit_segment_download,
     (struct sr_audit_segment_reader * reader, const struct sr_audit_segment *segment,
      struct sr_err *err))
{
    (void)reader;
    (void)segment;
    return download_status == SR_OK ? SR_OK : sr_err_set(err, download_status, "in cold storage");
}

static enum sr_backup_rank rank(void *arg)
{
    (void)arg;
    return SR_RANK_FOLLOWER;
}

/* Returns the number of checks in a day, if the target has @count segments. */
static uint64_t count_checks(size_t count, int status)
{
    static const struct sr_config_backup config = {.claim_timeout_ms = CLAIM_TIMEOUT_MS};
    static struct sr_backup_context context = {.config = &config, .env.rank = rank};
    Strongroom__BackupCatalog catalog = STRONGROOM__BACKUP_CATALOG__INIT;
    struct sr_segment_check check = {0};
    segment_count = count;
    download_status = status;
    listings = 0;
    for (uint64_t ms = 0; ms < SR_DAY_MS; ms += CLAIM_TIMEOUT_MS) {
        sr_segment_check_step(&check, &context, &catalog, "far", NULL);
        test_clock_advance(CLAIM_TIMEOUT_MS);
    }
    return listings;
}

static void test_a_young_log_is_checked_every_five_minutes(void **state)
{
    (void)state;
    assert_int_equal(count_checks(0, SR_OK), 288);
    assert_int_equal(count_checks(2000, SR_OK), 288);
}

static void test_an_old_log_causes_no_more_requests(void **state)
{
    (void)state;
    for (size_t count = 10000; count <= 160000; count *= 4) {
        assert_in_range(count_checks(count, SR_OK) * count, 500000, 800000);
    }
    /* A segment that cannot be read can stay so for years. */
    assert_in_range(count_checks(160000, SR_REJECTED), 24, 48);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_young_log_is_checked_every_five_minutes),
        cmocka_unit_test(test_an_old_log_causes_no_more_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
