/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the log writer's threads on a disk that is full or fails. An op is reported as done only if
 * it is durable, a full disk delays it, and any other failure is reported once and is final.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "node/consensus/writer.h"
#include "tests/unit/clock.h"
#include "tests/unit/storage/raftlog/fixture.h"

#define SEGMENT_BYTES 8192

static struct {
    struct sr_raftlog *log;
    struct sr_writer *writer;
    struct sr_mailbox ops_done;
    struct sr_mailbox tasks_done;
    atomic_int data_error;  /* the errno of writes of anything but zeros; 0: none */
    atomic_int zeros_error; /* the same for zeros, which preallocate a segment */
    atomic_int sync_error;
    atomic_uint zeros_failed;
    atomic_uint times_full;
    atomic_uint times_resumed;
    atomic_uint failures;
    struct sr_err failure; /* valid once it is counted */
    uint64_t last_index;
} test;

static int disk_write(void *arg, int fd, const void *data, size_t size, uint64_t offset)
{
    const uint8_t *bytes = data;
    bool is_zeros = bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
    int error = is_zeros ? test.zeros_error : test.data_error;
    test.zeros_failed += is_zeros && error != 0;
    return error != 0 ? -error : sr_raftlog_disk_real.write(arg, fd, data, size, offset);
}

static int disk_sync(void *arg, int fd)
{
    (void)arg;
    (void)fd;
    return -test.sync_error;
}

static void on_full(void *arg, bool full)
{
    (void)arg;
    atomic_fetch_add(full ? &test.times_full : &test.times_resumed, 1);
}

static void on_failure(void *arg, const struct sr_err *err)
{
    (void)arg;
    test.failure = *err;
    test.failures++;
}

static int set_up(void **state)
{
    static const struct sr_raftlog_disk disk = {.write = disk_write, .sync = disk_sync};
    struct sr_raftlog_state found;
    struct sr_err err;
    memset(&test, 0, sizeof(test));
    fx_set_up(state);
    assert_int_equal(fx_open(&disk, SEGMENT_BYTES, &test.log, &found, &err), SR_OK);
    assert_int_equal(sr_raftlog_set_vote(test.log, 1, 0, &err), SR_OK);
    sr_mailbox_init(&test.ops_done, NULL, NULL);
    sr_mailbox_init(&test.tasks_done, NULL, NULL);
    test.last_index = 0;
    test.writer = sr_writer_start(&(struct sr_writer_options){.log = test.log,
                                                              .ops_done = &test.ops_done,
                                                              .tasks_done = &test.tasks_done,
                                                              .on_full = on_full,
                                                              .on_failure = on_failure});
    return 0;
}

/* Queues an entry of @size bytes. Only 8 ops may be in use at once. */
static void append(size_t size)
{
    static uint8_t data[SEGMENT_BYTES];
    static struct raft_entry entries[8];
    static struct sr_core_op ops[8];
    static size_t count;
    size_t at = count++ % 8;
    entries[at] = (struct raft_entry){.term = 1, .type = RAFT_COMMAND, .buf = {data, size}};
    ops[at] = (struct sr_core_op){
        .kind = SR_CORE_APPEND, .index = ++test.last_index, .entries = &entries[at], .count = 1};
    sr_writer_op(test.writer, &ops[at]);
}

static void wait_done(size_t ops)
{
    WAIT_UNTIL(sr_mailbox_count(&test.ops_done) == ops);
}

/* Stops the writer, and asserts how many ops it has completed and how many failures it has
 * reported. */
static void stop_writer(size_t ops, unsigned failures)
{
    sr_writer_stop(test.writer);
    assert_int_equal(sr_mailbox_count(&test.ops_done), ops);
    assert_int_equal(test.failures, failures);
    (void)sr_mailbox_take(&test.ops_done);
    sr_mailbox_close(&test.ops_done);
    sr_mailbox_close(&test.tasks_done);
    sr_raftlog_close(test.log);
}

/* Asserts that the log on disk begins with @count entries of @sizes. Returns its last index. */
static uint64_t assert_on_disk(const size_t *sizes, size_t count)
{
    struct sr_raftlog_state found;
    struct sr_raftlog_entry entry;
    struct sr_buf scratch = {0};
    struct sr_err err;
    assert_int_equal(fx_open(&fx_disk_fast, SEGMENT_BYTES, &test.log, &found, &err), SR_OK);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(sr_raftlog_read(test.log, i + 1, &scratch, &entry, &err), SR_OK);
        assert_int_equal(entry.data.size, sizes[i]);
    }
    sr_buf_close(&scratch);
    sr_raftlog_close(test.log);
    return found.last_index;
}

static void a_full_disk_delays_ops_and_keeps_their_order(void **state)
{
    (void)state;
    static struct sr_core_op truncation = {.kind = SR_CORE_TRUNCATE, .index = 2};
    append(10);
    wait_done(1);
    test.data_error = ENOSPC;
    append(20);
    WAIT_UNTIL(test.times_full == 1);
    sr_writer_op(test.writer, &truncation);
    test.last_index = 1;
    append(30);
    assert_int_equal(sr_mailbox_count(&test.ops_done), 1);
    assert_int_equal(test.times_resumed, 0);
    test.data_error = 0;
    test_clock_run();
    wait_done(4);
    test_clock_stop();
    assert_int_equal(test.times_full, 1);
    assert_int_equal(test.times_resumed, 1);
    stop_writer(4, 0);
    assert_int_equal(assert_on_disk((size_t[]){10, 30}, 2), 2);
}

static void a_full_disk_does_not_block_a_stop(void **state)
{
    (void)state;
    test.data_error = ENOSPC;
    append(10);
    WAIT_UNTIL(test.times_full == 1);
    stop_writer(0, 0);
    assert_int_equal(assert_on_disk(NULL, 0), 0);
}

static void after_a_failed_sync_nothing_is_done(void **state)
{
    (void)state;
    append(10);
    wait_done(1);
    test.sync_error = EIO;
    append(20);
    WAIT_UNTIL(test.failures == 1);
    assert_int_equal(test.failure.status, SR_IO);
    test.sync_error = 0;
    append(30);
    stop_writer(1, 1);
    assert_in_range(assert_on_disk((size_t[]){10}, 1), 1, 2); /* the second may have been written */
}

/* The next segment is preallocated once the current one is half full. */
static void a_failed_preallocation_is_fatal(void **state)
{
    (void)state;
    test.zeros_error = EIO;
    append(5000);
    WAIT_UNTIL(test.failures == 1);
    assert_int_equal(test.failure.status, SR_IO);
    assert_non_null(strstr(test.failure.text, "failed to preallocate"));
    stop_writer(1, 1);
    assert_int_equal(assert_on_disk((size_t[]){5000}, 1), 1);
}

static void without_space_for_a_segment_the_current_one_is_filled(void **state)
{
    (void)state;
    test.zeros_error = ENOSPC;
    append(5000);
    WAIT_UNTIL(test.zeros_failed > 0);
    append(10);
    wait_done(2);
    assert_int_equal(test.times_full, 0);
    stop_writer(2, 0);
    assert_int_equal(assert_on_disk((size_t[]){5000, 10}, 2), 2);
}

#define writer_test(function) cmocka_unit_test_setup_teardown(function, set_up, fx_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        writer_test(a_full_disk_delays_ops_and_keeps_their_order),
        writer_test(a_full_disk_does_not_block_a_stop),
        writer_test(after_a_failed_sync_nothing_is_done),
        writer_test(a_failed_preallocation_is_fatal),
        writer_test(without_space_for_a_segment_the_current_one_is_filled),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
