/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the test clock. Definitions in a program take precedence over those of the C library,
 * also for its shared libraries. The waits of base/clock.h are replaced with the linker's --wrap.
 *
 * A timed wait blocks for a short real time and then returns early, so that its caller reads the
 * clock again. Meanwhile it publishes its deadline, which the running clock does not pass.
 *
 * Atomic operations are relaxed. Otherwise ThreadSanitizer would take each reading of the clock for
 * synchronization, and miss races.
 */
#include "tests/unit/clock.h"

#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "tests/unit/cmocka.h"

#define MS_NS                UINT64_C(1000000)
#define UPTIME_MS            UINT64_C(1000000) /* the monotonic clock at the start */
#define STEP_MS              20 /* the most that the running clock advances per real ms */
#define BLOCK_MS             20 /* the longest real time for which a timed wait blocks */
#define WAITERS_MAX          64

#define LOAD(object)         atomic_load_explicit(object, memory_order_relaxed)
#define STORE(object, value) atomic_store_explicit(object, value, memory_order_relaxed)

static _Atomic uint64_t monotonic_ms = UPTIME_MS;
static _Atomic int64_t skew_ms;
static _Atomic uint64_t deadlines_ms[WAITERS_MAX]; /* monotonic; 0: the slot is free */

static pthread_t runner;
static atomic_bool is_running;

/* ---- Reading and setting ---- */

uint64_t test_clock_ms(void)
{
    return TEST_CLOCK_START_MS + LOAD(&monotonic_ms) - UPTIME_MS;
}

void test_clock_advance(uint64_t ms)
{
    atomic_fetch_add_explicit(&monotonic_ms, ms, memory_order_relaxed);
}

void test_clock_skew(int64_t ahead_ms)
{
    STORE(&skew_ms, ahead_ms);
}

void test_clock_reset(void)
{
    STORE(&monotonic_ms, UPTIME_MS);
    STORE(&skew_ms, 0);
}

uint64_t test_real_ms(void)
{
    struct timespec now;
    sr_check(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / MS_NS;
}

static uint64_t wall_ms(void)
{
    return test_clock_ms() + (uint64_t)LOAD(&skew_ms);
}

static struct timespec timespec_of(uint64_t ms)
{
    return (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * MS_NS)};
}

int clock_gettime(clockid_t id, struct timespec *ret)
{
    if (id == CLOCK_MONOTONIC || id == CLOCK_MONOTONIC_COARSE || id == CLOCK_BOOTTIME) {
        *ret = timespec_of(LOAD(&monotonic_ms));
    } else if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE) {
        *ret = timespec_of(wall_ms());
    } else {
        return (int)syscall(SYS_clock_gettime, id, ret);
    }
    return 0;
}

int gettimeofday(struct timeval *restrict ret, void *restrict zone)
{
    struct timespec now = timespec_of(wall_ms());
    (void)zone;
    *ret = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t *ret)
{
    time_t now = timespec_of(wall_ms()).tv_sec;
    if (ret != NULL) {
        *ret = now;
    }
    return now;
}

/* ---- Timed waits ---- */

struct wait {
    _Atomic uint64_t *slot;
    int block_ms; /* in real time */
};

/* Publishes the deadline of a wait that has @left_ms to go. */
static struct wait begin_wait(uint64_t left_ms)
{
    uint64_t deadline_ms = LOAD(&monotonic_ms) + left_ms;
    uint64_t block_ms = left_ms / STEP_MS / 2 + 1;
    for (size_t i = 0;; i++) {
        uint64_t none = 0;
        sr_check(i < WAITERS_MAX);
        if (atomic_compare_exchange_strong_explicit(&deadlines_ms[i], &none, deadline_ms,
                                                    memory_order_relaxed, memory_order_relaxed)) {
            return (struct wait){&deadlines_ms[i], block_ms < BLOCK_MS ? (int)block_ms : BLOCK_MS};
        }
    }
}

static void end_wait(struct wait wait)
{
    STORE(wait.slot, 0);
}

/* Returns the real milliseconds that it has blocked. */
static uint64_t block(uint64_t left_ms)
{
    struct wait wait = begin_wait(left_ms);
    (void)poll(NULL, 0, wait.block_ms);
    end_wait(wait);
    return (uint64_t)wait.block_ms;
}

/* The next definition is the C library's, or a sanitizer's, which must see the call. */
static int (*next_epoll_pwait)(int, struct epoll_event *, int, int, const sigset_t *);

__attribute__((constructor)) static void find_next_definitions(void)
{
    *(void **)&next_epoll_pwait = dlsym(RTLD_NEXT, "epoll_pwait");
}

int epoll_pwait(int fd, struct epoll_event *events, int max, int timeout_ms, const sigset_t *mask)
{
    if (timeout_ms <= 0) {
        return next_epoll_pwait(fd, events, max, timeout_ms, mask);
    }
    struct wait wait = begin_wait((uint64_t)timeout_ms);
    int count = next_epoll_pwait(fd, events, max, wait.block_ms, mask);
    end_wait(wait);
    return count;
}

int epoll_wait(int fd, struct epoll_event *events, int max, int timeout_ms)
{
    return epoll_pwait(fd, events, max, timeout_ms, NULL);
}

/* NOLINTBEGIN(bugprone-reserved-identifier) */
bool __wrap_sr_clock_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns);
bool __wrap_sr_clock_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t until_ns)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns >= until_ns) {
        return false;
    }
    struct wait wait = begin_wait((until_ns - now_ns - 1) / MS_NS + 1);
    struct timespec at = timespec_of(test_real_ms() + 1 + (uint64_t)wait.block_ms);
    int waited = pthread_cond_timedwait(cond, mutex, &at);
    sr_check(waited == 0 || waited == ETIMEDOUT);
    end_wait(wait);
    return true;
}

/* A sleep also ends after @ms of real time. Threads sleep between polls of other threads, and those
 * loops must go on while the clock stands still. A program may have its own definition. */
bool __wrap_sr_clock_sleep(uint64_t ms, const atomic_bool *stop);
__attribute__((weak)) bool __wrap_sr_clock_sleep(uint64_t ms, const atomic_bool *stop)
{
    uint64_t began_ms = LOAD(&monotonic_ms);
    for (uint64_t real_ms = 0; stop == NULL || !atomic_load(stop);) {
        uint64_t passed_ms = LOAD(&monotonic_ms) - began_ms;
        if (passed_ms >= ms || real_ms >= ms) {
            return true;
        }
        real_ms += block(ms - passed_ms);
    }
    return false;
}
/* NOLINTEND(bugprone-reserved-identifier) */

void test_pause(uint64_t began_ms, const char *condition, const char *file, int line)
{
    if (test_real_ms() - began_ms > WAIT_TIMEOUT_MS) {
        fail_msg("%s:%d: timed out waiting until %s", file, line, condition);
    }
    (void)block(STEP_MS);
}

/* ---- Running ---- */

/* A thread that waits for a processor or a disk is not blocked. The system calls are direct:
 * libuv closes descriptors unseen by ThreadSanitizer, which would report their reuse as a race. */
static bool is_blocked(DIR *threads, const char *id)
{
    char text[300];
    (void)snprintf(text, sizeof(text), "%s/stat", id);
    long fd = syscall(SYS_openat, dirfd(threads), text, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    long size = syscall(SYS_read, fd, text, 64L);
    (void)syscall(SYS_close, fd);
    text[size > 0 ? size : 0] = 0;
    return strstr(text, ") S ") != NULL;
}

static bool are_others_blocked(DIR *threads)
{
    rewinddir(threads);
    for (struct dirent *entry = readdir(threads); entry != NULL; entry = readdir(threads)) {
        long id = strtol(entry->d_name, NULL, 10);
        if (id != 0 && id != gettid() && !is_blocked(threads, entry->d_name)) {
            return false;
        }
    }
    return true;
}

/* Returns the time until the next deadline, but at most STEP_MS. */
static uint64_t next_step_ms(void)
{
    uint64_t now_ms = LOAD(&monotonic_ms);
    uint64_t until_ms = now_ms + STEP_MS;
    for (size_t i = 0; i < WAITERS_MAX; i++) {
        uint64_t deadline_ms = LOAD(&deadlines_ms[i]);
        until_ms = deadline_ms != 0 && deadline_ms < until_ms ? deadline_ms : until_ms;
    }
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

/* The threads are not inspected at one instant, so a step may fall between two pieces of work. */
static void *run(void *threads)
{
    while (LOAD(&is_running)) {
        (void)poll(NULL, 0, 1);
        if (next_step_ms() > 0 && are_others_blocked(threads)) {
            test_clock_advance(next_step_ms());
        }
    }
    closedir(threads);
    return NULL;
}

void test_clock_run(void)
{
    if (!atomic_exchange(&is_running, true)) {
        DIR *threads = opendir("/proc/self/task");
        sr_check(threads != NULL && pthread_create(&runner, NULL, run, threads) == 0);
    }
}

void test_clock_stop(void)
{
    if (atomic_exchange(&is_running, false)) {
        sr_check(pthread_join(runner, NULL) == 0);
    }
}
