/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts times to and from text, in the format of RFC 3339.
 */
#ifndef SR_BASE_RFC3339_H
#define SR_BASE_RFC3339_H

#include <stdbool.h>
#include <stdint.h>

#define SR_RFC3339_CHARS 32

/* Write "2026-11-23T04:05:06Z", with ".789" if it is not a whole second, or "an unknown time" for
 * 0. Returns @out. */
const char *sr_rfc3339_text(uint64_t ms, char out[SR_RFC3339_CHARS]);
/* Parses a time. A zone (Z or +hh:mm) is required, because the hour is otherwise ambiguous. Returns
 * false if the text is invalid or the time is before 1970. */
bool sr_rfc3339_parse(const char *text, uint64_t *ret_ms);
/* The same, but a date alone, as "2026-11-23", is accepted too. It means the first millisecond of
 * that day in UTC, or the last one if @is_end. */
bool sr_rfc3339_parse_bound(const char *text, bool is_end, uint64_t *ret_ms);

#endif
