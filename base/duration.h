/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and formats durations such as "500ms", "35d", and "4h48m". The syntax is that of
 * Prometheus: integers with the units y, d, h, m, s, and ms, in this order. A day has 24 hours.
 * A year has 365.25 days, so that a long period includes its leap days.
 */
#ifndef SR_BASE_DURATION_H
#define SR_BASE_DURATION_H

#include <stdbool.h>
#include <stdint.h>

#define SR_DAY_MS         UINT64_C(86400000)
#define SR_YEAR_MS        (SR_DAY_MS * 1461 / 4)
#define SR_DURATION_CHARS 32

/* Returns false if @text is not a duration, or overflows. Only "0" needs no unit. */
bool sr_duration_parse(const char *text, uint64_t *ret_ms);
/* Writes @ms in the form that sr_duration_parse reads, and returns @out. */
const char *sr_duration_text(uint64_t ms, char out[SR_DURATION_CHARS]);

#endif
