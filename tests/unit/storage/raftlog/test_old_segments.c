/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests opening the Raft log without reading its old segments: it has the same entries, and reports
 * corruption when it later reads them.
 */
#include "tests/unit/storage/raftlog/fixture.h"

#include <string.h>

static struct sr_err err;
static struct fx_model model;
static struct sr_raftlog_state found;
static struct sr_raftlog *raftlog;

static int reopen(uint64_t check_bytes_max)
{
    struct sr_raftlog_options options = {.dir = fx_dir,
                                         .keyring = fx_keyring,
                                         .cluster_id = CLUSTER,
                                         .member_id = MEMBER,
                                         .segment_bytes = 4096,
                                         .disk = &fx_disk_fast,
                                         .check_bytes_max = check_bytes_max};
    sr_raftlog_close(raftlog);
    raftlog = NULL;
    return sr_raftlog_open(&options, &raftlog, &found, &err);
}

static void start_empty(void)
{
    static const struct fx_image nothing;
    fx_image_write(&nothing, fx_dir);
    model = (struct fx_model){.first = 1, .term = 1};
    assert_int_equal(reopen(1), SR_OK);
    assert_int_equal(sr_raftlog_set_vote(raftlog, 1, 0, &err), SR_OK);
}

static int scrub(void)
{
    uint64_t below = UINT64_MAX;
    uint64_t bytes = 0;
    int status = SR_OK;
    while (status == SR_OK) {
        status = sr_raftlog_scrub(raftlog, below, &below, &bytes, &err);
    }
    return status;
}

static void work_at_random(void)
{
    uint64_t count = model.last + 1 - model.first;
    uint64_t choice = fx_random() % 20;
    if (choice < 3 && count > 0) {
        fx_truncate(raftlog, &model, model.first + fx_random() % count);
    } else if (choice == 3 && count > 0) {
        model.first += fx_random() % count / 2;
        assert_int_equal(sr_raftlog_release(raftlog, model.first - 1, UINT64_MAX, &err), SR_OK);
    } else if (choice == 4) {
        assert_int_equal(reopen(1), SR_OK);
    }
    for (uint64_t i = fx_random() % 4; i > 0; i--) {
        fx_append(raftlog, &model, 8 + fx_random() % 500);
    }
    assert_int_equal(sr_raftlog_sync(raftlog, &err), SR_OK);
}

static void entries_that_were_replaced_do_not_come_back(void **state)
{
    char why[128] = "";
    (void)state;
    for (unsigned round = 1; round <= 200; round++) {
        fx_seed(round);
        start_empty();
        for (int i = 0; i < 60; i++) {
            work_at_random();
        }
        assert_int_equal(reopen(1 + round % 3 * 4096), SR_OK);
        if (round % 4 == 0) {
            assert_int_equal(scrub(), SR_NOT_FOUND);
        }
        assert_true(found.first_index <= model.first);
        if (!fx_matches(raftlog, &found, &model, why)) {
            fail_msg("round %u: %s", round, why);
        }
    }
}

static void corruption_is_detected_on_read_and_by_the_scrub(void **state)
{
    struct fx_image image = {0};
    struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    (void)state;
    start_empty();
    for (int i = 0; i < 8; i++) { /* a segment each */
        fx_append(raftlog, &model, 2500);
        assert_int_equal(sr_raftlog_sync(raftlog, &err), SR_OK);
    }
    fx_image_read(&image, fx_dir);
    fx_image_find(&image, "0000000000000003.seg")->data[1000] ^= 1;
    fx_image_write(&image, fx_dir);
    assert_int_equal(reopen(0), SR_CORRUPT);
    assert_int_equal(reopen(1), SR_OK);
    assert_int_equal(sr_raftlog_read(raftlog, 4, &scratch, &entry, &err), SR_OK);
    assert_int_equal(sr_raftlog_read(raftlog, 2, &scratch, &entry, &err), SR_CORRUPT);
    assert_int_equal(scrub(), SR_CORRUPT);
    assert_non_null(strstr(err.text, "segment 3"));

    fx_image_remove(&image, "0000000000000003.seg");
    fx_image_write(&image, fx_dir);
    assert_int_equal(reopen(1), SR_CORRUPT);
    fx_image_close(&image);
    sr_buf_close(&scratch);
}

/* An erasure relies on both results to conclude that an entry is no longer on disk. */
static void unread_segments_change_neither_the_first_index_nor_a_cut(void **state)
{
    static uint64_t cuts[FX_ENTRIES_MAX];
    (void)state;
    for (unsigned round = 1; round <= 50; round++) {
        fx_seed(round);
        start_empty();
        for (int i = 0; i < 60; i++) {
            work_at_random();
        }
        assert_int_equal(reopen(0), SR_OK);
        uint64_t first_index = found.first_index;
        for (uint64_t i = 1; i <= model.last; i++) {
            cuts[i] = sr_raftlog_cut(raftlog, i);
        }
        assert_int_equal(reopen(1), SR_OK);
        assert_int_equal(found.first_index, first_index);
        for (uint64_t i = 1; i <= model.last; i++) {
            assert_int_equal(sr_raftlog_cut(raftlog, i), cuts[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_that_were_replaced_do_not_come_back),
        cmocka_unit_test(corruption_is_detected_on_read_and_by_the_scrub),
        cmocka_unit_test(unread_segments_change_neither_the_first_index_nor_a_cut),
    };
    return cmocka_run_group_tests(tests, fx_set_up, fx_tear_down);
}
