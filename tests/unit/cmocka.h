/* SPDX-License-Identifier: Apache-2.0
 *
 * Includes cmocka after the headers that it requires.
 */
#ifndef SR_TESTS_UNIT_CMOCKA_H
#define SR_TESTS_UNIT_CMOCKA_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka.h requires the headers above */
#include <cmocka.h>

/* cmocka 2 defines `stop` as a macro, and its range assertions need an explicit signedness. */
#ifdef assert_uint_in_range
#undef stop
#undef assert_in_range
#define assert_in_range assert_uint_in_range
#endif

#endif
