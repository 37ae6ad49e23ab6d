/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the entry which starts a promoted cluster leads to a first revision above those that
 * the backups have, even if the clock is wrong.
 */
#include "node/failover/source.h"

#include <sys/stat.h>

#include "base/file.h"
#include "proto/lineage.h"
#include "storage/mvcc/timeline.h"
#include "tests/unit/environment.h"
#include "tests/unit/storage/commands.h"

#define NOW_MS UINT64_C(1800000000000)

/* Promotes an empty standby at NOW_MS, whose backups end at @shown_revision. Returns the first
 * revision that apply derives from the promotion in its log. */
static int64_t promote(int64_t shown_revision)
{
    struct fixture fixture;
    char dir[96];
    struct sr_err err = {0};
    struct sr_raftlog_state log_state;
    fixture_init(&fixture);
    fixture_open(&fixture);
    test_directory_create(dir);
    struct sr_failover_storage storage = {.store = fixture.store, .log_state = &log_state};
    struct sr_raftlog_options options = {.dir = dir,
                                         .keyring = fixture.keyring,
                                         .cluster_id = FIXTURE_CLUSTER,
                                         .member_id = FIXTURE_MEMBER,
                                         .segment_bytes = 65536};
    fixture_ok(sr_raftlog_open(&options, &storage.log, &log_state, &err), &err);

    Strongroom__Promotion promotion = STRONGROOM__PROMOTION__INIT;
    Strongroom__Lineage lineage = STRONGROOM__LINEAGE__INIT;
    promotion.from_cluster_id = FIXTURE_CLUSTER;
    promotion.cluster_id = FIXTURE_CLUSTER + 1;
    promotion.region = (char[]){"west"};
    promotion.term = 1000000;
    promotion.time_ms = NOW_MS;
    promotion.voters = (uint64_t[]){FIXTURE_MEMBER};
    promotion.n_voters = 1;
    lineage.promotions = (Strongroom__Promotion *[]){&promotion};
    lineage.n_promotions = 1;
    SR_AUTO_PTR(sr_later_rows_free) struct sr_later_rows *later = sr_zalloc(sizeof(*later));
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *stored = NULL;
    later->shown_revision = shown_revision;
    fixture_ok(sr_source_begin(&storage, &lineage, (ProtobufCBinaryData){0}, later, &err), &err);
    fixture_ok(sr_source_finish(&storage, FIXTURE_MEMBER, FIXTURE_CLUSTER, &stored, &err), &err);
    assert_non_null(stored);
    sr_raftlog_close(storage.log);
    test_directory_remove(dir);
    fixture_close(&fixture);
    const Strongroom__Promotion *found = sr_lineage_last(stored);
    return sr_first_revision(&(struct sr_timeline){0}, found->revision, found->time_ms);
}

static void a_correct_clock_decides(void **state)
{
    (void)state;
    assert_int_equal(promote(0), NOW_MS * 1000);
    assert_int_equal(promote(NOW_MS * 1000 - 1), NOW_MS * 1000);
}

static void it_starts_far_above_backups_that_are_ahead_of_the_clock(void **state)
{
    (void)state;
    for (int64_t ahead = 0; ahead < INT64_C(100000000000000); ahead = ahead * 1000 + 999) {
        int64_t shown = (int64_t)NOW_MS * 1000 + ahead;
        assert_true(promote(shown) >= shown + 1000000000);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_correct_clock_decides),
        cmocka_unit_test(it_starts_far_above_backups_that_are_ahead_of_the_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
