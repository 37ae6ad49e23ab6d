/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a loop waiting for a disk is not reported as stuck. Such a thread is in state D. So is
 * a thread in posix_spawn whose child blocks on a FIFO, which this test uses because it needs no
 * disk and no privileges.
 */
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "node/net/loop_heartbeat.h"
#include "tests/unit/clock.h"
#include "tests/unit/cmocka.h"

static sem_t go_on;

static void *stand_still(void *fifo)
{
    pid_t child = 0;
    char name[] = "true";
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, fifo, O_RDONLY, 0);
    sr_loop_heartbeat();
    sem_wait(&go_on);
    sr_check(posix_spawnp(&child, name, &actions, NULL, (char *[]){name, NULL}, environ) == 0);
    waitpid(child, NULL, 0);
    sem_wait(&go_on);
    sr_loop_heartbeat_stop();
    posix_spawn_file_actions_destroy(&actions);
    return NULL;
}

static bool is_missing_after_a_moment(void)
{
    test_clock_advance(1);
    return sr_loop_heartbeat_is_missing(0);
}

static uint64_t processor_us(void)
{
    struct timespec used;
    assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used), 0);
    return (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000;
}

/* Checks the load after a window of 200 ms in which the thread works for at least @work_us. */
static void expect_load_after(uint64_t work_us)
{
    uint64_t before_us = processor_us();
    test_clock_advance(200);
    sr_loop_heartbeat();
    for (uint64_t began_us = processor_us(); processor_us() <= began_us + work_us;) {
    }
    test_clock_advance(200);
    sr_loop_heartbeat();
    assert_in_range(sr_loop_load(), work_us / 200, (processor_us() - before_us) / 200 + 1);
}

static void a_wait_for_the_disk_is_excused(void **state)
{
    (void)state;
    char fifo[] = "fifo";
    pthread_t loop;
    assert_int_equal(mkfifo(fifo, 0600), 0);
    sem_init(&go_on, 0, 0);
    assert_int_equal(pthread_create(&loop, NULL, stand_still, fifo), 0);
    WAIT_UNTIL(is_missing_after_a_moment());
    sem_post(&go_on);
    WAIT_UNTIL(!is_missing_after_a_moment());
    close(open(fifo, O_WRONLY | O_CLOEXEC));
    WAIT_UNTIL(is_missing_after_a_moment());
    sem_post(&go_on);
    pthread_join(loop, NULL);
    assert_false(sr_loop_heartbeat_is_missing(0));
}

static void the_load_follows_the_processor_time(void **state)
{
    (void)state;
    assert_int_equal(sr_loop_load(), 0);
    expect_load_after(50000);
    expect_load_after(1000);
    sr_loop_heartbeat_stop();
    assert_int_equal(sr_loop_load(), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_wait_for_the_disk_is_excused),
                                       cmocka_unit_test(the_load_follows_the_processor_time)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
