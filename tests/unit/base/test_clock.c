/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the monotonic clock, which can exclude the time during which the process was stopped.
 */
#include "tests/unit/cmocka.h"

#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"

#define PAUSE_MS 2500
#define MS       UINT64_C(1000000)

static void sleep_ms(unsigned ms)
{
    const struct timespec span = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&span, NULL);
}

/* Forks a child that stops itself. Returns the length of the pause by the child's clock, in ms. */
static unsigned stop_a_child(bool watched)
{
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, "test");
        if (watched) {
            sr_clock_watch();
        }
        uint64_t before_ns = sr_clock_monotonic_ns();
        (void)raise(SIGSTOP);
        uint64_t passed_ms = (sr_clock_monotonic_ns() - before_ns) / MS;
        _exit(passed_ms / 10 < 255 ? (int)(passed_ms / 10) : 255);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, WUNTRACED), child);
    assert_true(WIFSTOPPED(status));
    sleep_ms(PAUSE_MS);
    assert_int_equal(kill(child, SIGCONT), 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    return 10 * (unsigned)WEXITSTATUS(status);
}

static void time_while_the_process_is_stopped_does_not_count(void **state)
{
    (void)state;
    assert_true(stop_a_child(true) <= PAUSE_MS / 2);
    assert_true(stop_a_child(false) >=
                PAUSE_MS - 20); /* without sr_clock_watch, the pause counts */
}

static void sleeping_counts_and_the_clock_never_goes_back(void **state)
{
    (void)state;
    sr_clock_watch();
    uint64_t before_ns = sr_clock_monotonic_ns();
    uint64_t last_ns = before_ns;
    sleep_ms(600); /* longer than the gap that counts as a pause, but other threads kept running */
    assert_true(sr_clock_monotonic_ns() - before_ns >= 400 * MS);
    for (unsigned i = 0; i < 200000; i++) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        assert_true(now_ns >= last_ns);
        last_ns = now_ns;
    }
}

static void a_timed_wait_returns_at_its_deadline(void **state)
{
    (void)state;
    pthread_condattr_t attributes;
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t cond;
    assert_int_equal(pthread_condattr_init(&attributes), 0);
    assert_int_equal(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC), 0);
    assert_int_equal(pthread_cond_init(&cond, &attributes), 0);
    pthread_mutex_lock(&mutex);
    uint64_t until_ns = sr_clock_monotonic_ns() + 100 * MS;
    while (sr_clock_wait(&cond, &mutex, until_ns)) {
    }
    assert_true(sr_clock_monotonic_ns() >= until_ns);
    pthread_mutex_unlock(&mutex);
    pthread_cond_destroy(&cond);
    pthread_condattr_destroy(&attributes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(time_while_the_process_is_stopped_does_not_count),
        cmocka_unit_test(sleeping_counts_and_the_clock_never_goes_back),
        cmocka_unit_test(a_timed_wait_returns_at_its_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
