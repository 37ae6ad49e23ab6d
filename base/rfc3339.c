/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats and parses RFC 3339 times. The parser requires a complete date with a zone and validates
 * each field, because a restore to the wrong hour would go unnoticed.
 */
#include "base/rfc3339.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

const char *sr_rfc3339_text(uint64_t ms, char out[SR_RFC3339_CHARS])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    if (ms == 0 || gmtime_r(&seconds, &utc) == NULL ||
        strftime(out, SR_RFC3339_CHARS - 8, "%Y-%m-%dT%H:%M:%S", &utc) == 0) {
        snprintf(out, SR_RFC3339_CHARS, "an unknown time");
        return out;
    }
    size_t used = strlen(out);
    if (ms % 1000 == 0) {
        snprintf(out + used, SR_RFC3339_CHARS - used, "Z");
    } else {
        snprintf(out + used, SR_RFC3339_CHARS - used, ".%03uZ", (unsigned)(ms % 1000));
    }
    return out;
}

/* Reads exactly @count digits and advances @text. Returns -1 if there are fewer. */
static int digits(const char **text, int count)
{
    int value = 0;
    for (int i = 0; i < count; i++, (*text)++) {
        if (!isdigit((unsigned char)**text)) {
            return -1;
        }
        value = value * 10 + (**text - '0');
    }
    return value;
}

static bool one_of(const char **text, const char *characters)
{
    bool is = **text != '\0' && strchr(characters, **text) != NULL;
    *text += is ? 1 : 0;
    return is;
}

/* Read a fraction of a second. Digits after the milliseconds are ignored. */
static bool fraction(const char **text, unsigned *ret_ms)
{
    unsigned scale = 100;
    *ret_ms = 0;
    if (!one_of(text, ".")) {
        return true;
    }
    if (!isdigit((unsigned char)**text)) {
        return false;
    }
    for (; isdigit((unsigned char)**text); (*text)++, scale /= 10) {
        *ret_ms += (unsigned)(**text - '0') * scale;
    }
    return true;
}

static bool zone(const char **text, int *ret_seconds)
{
    int sign = **text == '-' ? -1 : 1;
    *ret_seconds = 0;
    if (one_of(text, "Zz")) {
        return true;
    }
    if (!one_of(text, "+-")) {
        return false;
    }
    int hours = digits(text, 2);
    if (!one_of(text, ":")) {
        return false;
    }
    int minutes = digits(text, 2);
    *ret_seconds = sign * (hours * 3600 + minutes * 60);
    return hours >= 0 && hours < 24 && minutes >= 0 && minutes < 60;
}

static bool date_and_time(const char **text, struct tm *ret)
{
    struct tm when = {0};
    when.tm_year = digits(text, 4) - 1900;
    if (!one_of(text, "-")) {
        return false;
    }
    when.tm_mon = digits(text, 2) - 1;
    if (!one_of(text, "-")) {
        return false;
    }
    when.tm_mday = digits(text, 2);
    if (!one_of(text, "Tt ")) {
        return false;
    }
    when.tm_hour = digits(text, 2);
    if (!one_of(text, ":")) {
        return false;
    }
    when.tm_min = digits(text, 2);
    if (!one_of(text, ":")) {
        return false;
    }
    when.tm_sec = digits(text, 2);
    *ret = when;
    return when.tm_year >= 70 && when.tm_hour >= 0 && when.tm_hour < 24 && when.tm_min >= 0 &&
           when.tm_min < 60 && when.tm_sec >= 0 && when.tm_sec < 61;
}

bool sr_rfc3339_parse(const char *text, uint64_t *ret_ms)
{
    struct tm when;
    unsigned ms = 0;
    int offset = 0;
    if (!date_and_time(&text, &when) || !fraction(&text, &ms) || !zone(&text, &offset) ||
        *text != '\0') {
        return false;
    }
    struct tm same = when;
    time_t seconds = timegm(&same);
    /* timegm normalizes a nonexistent date to a different one. */
    if (same.tm_mday != when.tm_mday || same.tm_mon != when.tm_mon || seconds < offset) {
        return false;
    }
    *ret_ms = (uint64_t)(seconds - offset) * 1000 + ms;
    return true;
}

bool sr_rfc3339_parse_bound(const char *text, bool is_end, uint64_t *ret_ms)
{
    char complete[SR_RFC3339_CHARS];
    if (strlen(text) != strlen("2026-11-23")) {
        return sr_rfc3339_parse(text, ret_ms);
    }
    snprintf(complete, sizeof(complete), "%.10sT%sZ", text, is_end ? "23:59:59.999" : "00:00:00");
    return sr_rfc3339_parse(complete, ret_ms);
}
