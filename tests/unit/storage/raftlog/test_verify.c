/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that an open Raft log detects external changes to its files, and never reports its own
 * writes.
 */
#include "tests/unit/storage/raftlog/fixture.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

static struct fx_model model;

static void write_some(struct sr_raftlog *log)
{
    struct sr_err err;
    int status = SR_OK;
    assert_int_equal(sr_raftlog_set_vote(log, ++model.term, 0, &err), SR_OK);
    for (int i = 0; i < 3; i++) {
        fx_append(log, &model, 3000);
        assert_int_equal(sr_raftlog_sync(log, &err), SR_OK);
    }
    fx_put_metadata(log, &model, &err, &status);
    assert_int_equal(status, SR_OK);
}

static struct sr_raftlog *open_filled(void)
{
    struct sr_raftlog *log = NULL;
    struct sr_raftlog_state state;
    struct sr_err err;
    model = (struct fx_model){.first = 1};
    assert_int_equal(fx_open(&fx_disk_fast, 4096, &log, &state, &err), SR_OK);
    write_some(log);
    return log;
}

static void run_in_log(const char *script)
{
    char command[256];
    snprintf(command, sizeof(command), "cd -P %s && %s", fx_dir, script);
    assert_int_equal(system(command), 0);
}

static void changes_to_its_files_are_corruption(void **state)
{
    (void)state;
    static const char *const scripts[] = {
        "rm vote",
        "cp vote copy && mv copy vote",
        "cat older >vote",
        "echo >>vote",
        "printf corrupt | dd of=vote conv=notrunc status=none",
        "rm manifest",
        "printf corrupt | dd of=manifest conv=notrunc status=none",
        "rm $(ls *.seg | head -1)",
        "truncate -s 512 $(ls *.seg | head -2 | tail -1)",
        "last=$(ls *.seg | tail -1) && cp $last copy && mv copy $last",
        "cp -a $PWD $PWD.copy && rm -r $PWD && mv $PWD.copy $PWD",
    };
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        struct sr_err err;
        struct sr_raftlog *log = open_filled();
        run_in_log("cp vote older");
        write_some(log);
        assert_int_equal(sr_raftlog_verify(log, &err), SR_OK);
        run_in_log(scripts[i]);
        if (sr_raftlog_verify(log, &err) != SR_CORRUPT) {
            fail_msg("not detected: %s", scripts[i]);
        }
        sr_raftlog_close(log);
        run_in_log("rm -f *");
    }
}

static atomic_bool is_done;
static struct sr_err failure;

static void *verify_until_done(void *log)
{
    struct sr_err err;
    while (!is_done) {
        if (sr_raftlog_verify(log, &err) != SR_OK) {
            failure = err;
        }
    }
    return NULL;
}

static void its_own_writes_are_not_corruption(void **state)
{
    (void)state;
    struct sr_raftlog *log = open_filled();
    struct sr_err err;
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, verify_until_done, log), 0);
    for (int i = 0; i < 300; i++) {
        write_some(log);
        assert_int_equal(sr_raftlog_release(log, model.last - 2, UINT64_MAX, &err), SR_OK);
    }
    is_done = true;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_string_equal(failure.text, "");
    sr_raftlog_close(log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(changes_to_its_files_are_corruption, fx_set_up,
                                        fx_tear_down),
        cmocka_unit_test_setup_teardown(its_own_writes_are_not_corruption, fx_set_up, fx_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
