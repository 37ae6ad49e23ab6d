/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the Raft log with each of its reads failing in turn. A read error must not be mistaken for
 * a torn tail or a released entry, which would discard acknowledged writes (P1).
 */
#include <stdio.h>
#include <unistd.h>

#include "tests/unit/storage/faults/inject.h"
#include "tests/unit/storage/raftlog/fixture.h"

#define SEGMENT_BYTES 8192

static struct fx_model model = {.first = 1, .term = 1};
static struct sr_raftlog_state found;
static struct sr_err err;

static struct sr_raftlog *open_log(void)
{
    struct sr_raftlog *log = NULL;
    assert_int_equal(fx_open(&fx_disk_fast, SEGMENT_BYTES, &log, &found, &err), SR_OK);
    return log;
}

static void assert_log_is_complete(void)
{
    char why[128] = "";
    struct sr_raftlog *log = open_log();
    if (!fx_matches(log, &found, &model, why)) {
        fail_msg("%s", why);
    }
    sr_raftlog_close(log);
}

/* Writes several segments, and metadata. */
static int set_up(void **state)
{
    int status = fx_set_up(state);
    struct sr_raftlog *log = open_log();
    assert_int_equal(sr_raftlog_set_vote(log, 1, 0, &err), SR_OK);
    for (int i = 0; i < 8; i++) {
        fx_append(log, &model, 3000);
        assert_int_equal(sr_raftlog_sync(log, &err), SR_OK);
    }
    fx_put_metadata(log, &model, &err, &status);
    sr_raftlog_close(log);
    return status;
}

static void a_failed_read_at_open_discards_nothing(void **state)
{
    (void)state;
    unsigned nth = 1;
    for (bool has_fired = true; has_fired; nth++) {
        struct sr_raftlog *log = NULL;
        fault_arm(FAULT_READ, nth);
        int status = fx_open(&fx_disk_fast, SEGMENT_BYTES, &log, &found, &err);
        has_fired = fault_disarm();
        assert_int_equal(status, has_fired ? SR_IO : SR_OK);
        sr_raftlog_close(log);
        assert_log_is_complete();
    }
    assert_true(nth > 3);
}

static int read_all(struct sr_raftlog *log)
{
    struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    int status = SR_OK;
    for (uint64_t index = 1; status == SR_OK && index <= model.last; index++) {
        status = sr_raftlog_read(log, index, &scratch, &entry, &err);
    }
    sr_buf_close(&scratch);
    return status;
}

static void a_failed_read_of_an_entry_closes_the_log(void **state)
{
    (void)state;
    unsigned nth = 1;
    for (bool has_fired = true; has_fired; nth++) {
        struct sr_raftlog *log = open_log();
        fault_arm(FAULT_READ, nth);
        int status = read_all(log);
        has_fired = fault_disarm();
        assert_int_equal(status, has_fired ? SR_IO : SR_OK);
        assert_int_equal(sr_raftlog_sync(log, &err), status);
        sr_raftlog_close(log);
    }
    assert_true(nth > model.last);
    assert_log_is_complete();
}

/* SR_NOT_FOUND would mean that the entries were released. */
static void a_segment_that_disappears_is_corruption(void **state)
{
    (void)state;
    char path[128];
    struct sr_raftlog *log = open_log();
    (void)snprintf(path, sizeof(path), "%s/%016x.seg", fx_dir, 2);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(read_all(log), SR_CORRUPT);
    sr_raftlog_close(log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_failed_read_at_open_discards_nothing),
        cmocka_unit_test(a_failed_read_of_an_entry_closes_the_log),
        cmocka_unit_test(a_segment_that_disappears_is_corruption),
    };
    return cmocka_run_group_tests(tests, set_up, fx_tear_down);
}
