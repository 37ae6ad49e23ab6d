/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests log size samples, snapshot metadata, and the consistency checks at startup.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "sim.h"
#include "tests/unit/cmocka.h"

static struct sim sim;

/* Compares with a plain list of sizes. The estimate may be off by one sampling interval. */
static void test_size_samples_follow_the_log(void **state)
{
    (void)state;
    enum { COUNT = 3000, SLACK = 300 * 1024 };
    static size_t sizes[COUNT + 1];
    struct sr_log_samples marks;
    uint64_t total = 0;
    sr_log_samples_init(&marks, 0, 0, 0);
    for (size_t i = 1; i <= COUNT; i++) {
        sizes[i] = i % 7 == 0 ? 20000 : 100 + i;
        total += sizes[i];
        sr_log_samples_add(&marks, sizes[i]);
    }
    uint64_t after = total;
    for (size_t i = 0; i <= COUNT; i++) {
        after -= sizes[i];
        uint64_t reported = sr_log_samples_bytes_after(&marks, i);
        assert_in_range(reported, after > SLACK ? after - SLACK : 0, after + SLACK);
    }
    assert_int_equal(sr_log_samples_bytes_after(&marks, COUNT), 0);
    uint64_t before = sr_log_samples_index_before(&marks, COUNT, 2000000);
    assert_true(sr_log_samples_bytes_after(&marks, before) >= 2000000);
    assert_true(sr_log_samples_bytes_after(&marks, before + 1) < 2000000);
    assert_int_equal(sr_log_samples_index_before(&marks, COUNT, 2 * total), 0);

    sr_log_samples_truncate(&marks, 2001);
    assert_int_equal(sr_log_samples_bytes_after(&marks, 2000), 0);
    sr_log_samples_add(&marks, 500);
    assert_in_range(sr_log_samples_bytes_after(&marks, 2000), 0, SLACK);
    sr_log_samples_release(&marks, 1000);
    assert_int_equal(sr_log_samples_index_before(&marks, 2001, 2 * total), 1000);
    sr_log_samples_truncate(&marks, 1001);
    assert_int_equal(sr_log_samples_bytes_after(&marks, 1000), 0);
    sr_log_samples_add(&marks, 7);
    assert_int_equal(sr_log_samples_bytes_after(&marks, 1000), 7);
    sr_log_samples_close(&marks);
}

/* A log found at startup is one interval, with its bytes spread evenly over its entries. */
static void test_size_samples_of_an_existing_log(void **state)
{
    (void)state;
    struct sr_log_samples marks;
    sr_log_samples_init(&marks, 1000, 2000, 10000);
    assert_int_equal(sr_log_samples_bytes_after(&marks, 1500), 5000);
    assert_int_equal(sr_log_samples_index_before(&marks, 2000, 2500), 1750);
    assert_int_equal(sr_log_samples_index_before(&marks, 500, 0), 1000);
    sr_log_samples_close(&marks);
}

static void test_metadata_round_trip_and_truncation(void **state)
{
    (void)state;
    struct raft_configuration conf;
    struct raft_buffer encoded;
    raft_configuration_init(&conf);
    assert_int_equal(raft_configuration_add(&conf, 5, "m5", RAFT_VOTER), 0);
    assert_int_equal(raft_configuration_encode(&conf, &encoded), 0);
    raft_configuration_close(&conf);
    struct sr_core_metadata metadata = {.index = 100,
                                        .term = 7,
                                        .configuration_index = 1,
                                        .configuration = {encoded.base, encoded.len},
                                        .data = sr_bytes_of("12345678")};
    struct sr_core_metadata found;
    struct sr_buf packed = {0};
    struct sr_err err;
    sr_core_metadata_pack(&metadata, &packed);
    struct sr_bytes whole = {packed.data, packed.size};
    assert_int_equal(sr_core_metadata_unpack(whole, &found, &err), SR_OK);
    assert_int_equal(found.index, 100);
    assert_int_equal(found.term, 7);
    assert_true(sr_bytes_equal(found.configuration, metadata.configuration));
    assert_true(sr_bytes_equal(found.data, metadata.data));
    for (size_t size = 0; size < packed.size; size++) {
        struct sr_bytes cut = {packed.data, size};
        assert_int_equal(sr_core_metadata_unpack(cut, &found, &err), SR_CORRUPT);
    }
    packed.data[0] = 2;
    assert_int_equal(sr_core_metadata_unpack(whole, &found, &err), SR_FORMAT);
    sr_buf_close(&packed);
    raft_free(encoded.base);
}

/* ---- Startup checks ---- */

static void begin(void)
{
    sim_init(&sim, 1, 1);
    sim.snapshot_bytes = 500;
    sim.trailing_bytes = 100;
    sim_start(&sim);
    for (int i = 0; i < 43; i++) {
        sim_propose(&sim, 0);
        sim_run(&sim, 50, NULL);
    }
    sim_run(&sim, 1000, NULL);
    sim_crash(&sim, 0);
    assert_true(sim.nodes[0].disk.metadata.size > 0);
}

static void expect_start(int status, const char *text)
{
    struct sr_err err = {0};
    assert_int_equal(sim_restart(&sim, 0, &err), status);
    if (status != SR_OK) {
        assert_non_null(strstr(err.text, text));
    }
    sim_close(&sim);
}

static void test_start_with_consistent_storage(void **state)
{
    (void)state;
    begin();
    expect_start(SR_OK, "");
}

static void test_start_rejects_a_log_that_lost_entries(void **state)
{
    (void)state;
    begin();
    struct sim_disk *disk = &sim.nodes[0].disk;
    sr_free(disk->entries[--disk->count].data);
    disk->state_index = disk->first + disk->count;
    expect_start(SR_CORRUPT, "acknowledged writes are missing");
}

static void test_start_rejects_a_state_that_lost_entries(void **state)
{
    (void)state;
    begin();
    sim.nodes[0].disk.state_index = 1;
    expect_start(SR_CORRUPT, "but the Raft log was compacted up to");
}

static void test_start_rejects_an_empty_log_under_a_state(void **state)
{
    (void)state;
    begin();
    struct sim_disk *disk = &sim.nodes[0].disk;
    while (disk->count > 0) {
        sr_free(disk->entries[--disk->count].data);
    }
    disk->first = 1;
    sr_buf_clear(&disk->metadata);
    expect_start(SR_CORRUPT, "acknowledged writes are missing");
}

static void test_start_rejects_a_vote_without_a_log(void **state)
{
    (void)state;
    sim_init(&sim, 1, 1);
    sim.nodes[0].disk.term = 5;
    expect_start(SR_CORRUPT, "has voted in term 5");
}

static void test_start_rejects_entries_of_later_terms_than_the_vote(void **state)
{
    (void)state;
    begin();
    sim.nodes[0].disk.term = 0;
    expect_start(SR_CORRUPT, "with current term");
}

static void test_start_rejects_corrupt_metadata(void **state)
{
    (void)state;
    begin();
    sim.nodes[0].disk.metadata.size--;
    expect_start(SR_CORRUPT, "snapshot metadata");
}

/* Bootstrap records the term first. After a crash before the first entry, it is repeated. */
static void test_bootstrap_that_was_interrupted(void **state)
{
    (void)state;
    sim_init(&sim, 1, 1);
    sim.nodes[0].disk.term = 1;
    expect_start(SR_OK, "");
}

static void test_start_rejects_an_entry_of_an_unknown_type(void **state)
{
    (void)state;
    begin();
    struct sim_disk *disk = &sim.nodes[0].disk;
    disk->entries[disk->count - 1].type = RAFT_CHANGE + 1;
    expect_start(SR_FORMAT, "type 4 is unknown");
}

static void test_start_rejects_a_gap_after_the_metadata(void **state)
{
    (void)state;
    begin();
    sim.nodes[0].disk.first += 1000;
    expect_start(SR_CORRUPT, "not contiguous with its snapshot metadata");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_size_samples_follow_the_log),
        cmocka_unit_test(test_size_samples_of_an_existing_log),
        cmocka_unit_test(test_metadata_round_trip_and_truncation),
        cmocka_unit_test(test_start_with_consistent_storage),
        cmocka_unit_test(test_start_rejects_a_log_that_lost_entries),
        cmocka_unit_test(test_start_rejects_a_state_that_lost_entries),
        cmocka_unit_test(test_start_rejects_an_empty_log_under_a_state),
        cmocka_unit_test(test_start_rejects_a_vote_without_a_log),
        cmocka_unit_test(test_start_rejects_entries_of_later_terms_than_the_vote),
        cmocka_unit_test(test_start_rejects_corrupt_metadata),
        cmocka_unit_test(test_bootstrap_that_was_interrupted),
        cmocka_unit_test(test_start_rejects_an_entry_of_an_unknown_type),
        cmocka_unit_test(test_start_rejects_a_gap_after_the_metadata),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
