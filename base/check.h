/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines assertions for conditions that only a bug can violate. They are enabled in every build,
 * because a node with a broken invariant must stop before it responds. Invalid external input must
 * produce an error instead.
 */
#ifndef SR_BASE_CHECK_H
#define SR_BASE_CHECK_H

/* This happens if the compiler is upgraded under a configured build directory. The program would
 * crash; see base/zero_initialization.cmake. */
#if __GNUC__ >= 15 && !defined(__clang__) && !defined(SR_CLEARS_WHOLE_UNIONS)
#error "the build was configured for an earlier compiler; run cmake again"
#endif

/* Logs the failed condition and aborts. Thread-safe. */
_Noreturn void sr_check_failed(const char *condition, const char *file, int line);

#define sr_check(condition)                                                                        \
    ((condition) ? (void)0 : sr_check_failed(#condition, __FILE__, __LINE__))

#endif
