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
/* Writes the day of @ms in UTC, as "2026-11-23", or "" for 0. Returns @out. */
char *sr_rfc3339_date(uint64_t ms, char out[SR_RFC3339_CHARS]);
/* Parses a time. A zone (Z or +hh:mm) is required, because the hour is otherwise ambiguous. Returns
 * false if the text is invalid or the time is before 1970. */
bool sr_rfc3339_parse(const char *text, uint64_t *ret_ms);
/* The same, but a date alone, as "2026-11-23", is accepted too. It means the first millisecond of
 * that day in UTC, or the last one if @is_end. */
bool sr_rfc3339_parse_bound(const char *text, bool is_end, uint64_t *ret_ms);

struct sr_instant {
    int64_t seconds; /* since 1970 in UTC; negative before */
    uint32_t nanoseconds;
};

/* Parses a time in a record, of any year from 0000 to 9999. It also accepts the partial dates of
 * FHIR ("2026", "2026-11", "2026-11-23"), which mean the instant at which they start. Without a
 * zone, the time is in UTC. Digits after the nanoseconds are ignored, and a leap second equals the
 * second after it. Returns false if the text is invalid. */
bool sr_rfc3339_parse_instant(const char *text, struct sr_instant *ret);

#endif
