/* SPDX-License-Identifier: Apache-2.0
 *
 * The clock of the unit tests. It replaces the monotonic and wall clocks of the whole process,
 * including those of libuv and OpenSSL. It always starts at the same time, and stands still until
 * the test advances it. Child programs and the modification times of files have the real time.
 *
 * Call test_clock_run and test_clock_stop on the main thread, and the rest on any thread.
 */
#ifndef SR_TESTS_UNIT_CLOCK_H
#define SR_TESTS_UNIT_CLOCK_H

#include <stdint.h>

#include "base/clock.h"

#define TEST_CLOCK_START_MS (UINT64_C(20600) * 86400000) /* 2026-05-27T00:00:00Z */

/* Returns milliseconds since 1970 UTC, without the skew. */
uint64_t test_clock_ms(void);
void test_clock_advance(uint64_t ms);
/* Sets the wall clock @ahead_ms ahead of test_clock_ms. The monotonic clock does not change. */
void test_clock_skew(int64_t ahead_ms);
/* Returns to the start, without skew. Nothing that has read the clock may be in use. */
void test_clock_reset(void);

/* Lets time pass whenever all threads are blocked, up to 20 times as fast as real time. Work takes
 * no time, so a timeout expires only if nothing else can happen, however busy the machine is. It
 * starts a thread, which opens files. Both functions are idempotent. */
void test_clock_run(void);
void test_clock_stop(void);

/* ---- Waiting for other threads ---- */

/* The real time after which a wait fails. A passing test never gets near it. */
#define WAIT_TIMEOUT_MS 120000

/* Evaluates @condition every real millisecond until it holds. Does not advance the clock. */
#define WAIT_UNTIL(condition)                                                                      \
    for (uint64_t wait_began_ms = test_real_ms(); !(condition);)                                   \
    test_pause(wait_began_ms, #condition, __FILE__, __LINE__)

/* Returns real monotonic milliseconds. */
uint64_t test_real_ms(void);
/* One pause of WAIT_UNTIL. */
void test_pause(uint64_t began_ms, const char *condition, const char *file, int line);

#endif
