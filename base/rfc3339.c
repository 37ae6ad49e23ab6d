/* SPDX-License-Identifier: Apache-2.0
 *
 * Formats and parses RFC 3339 times. The parser requires a complete date with a zone and validates
 * each field, because a restore to the wrong hour would go unnoticed. Only the parser for the times
 * in records accepts less, because those follow FHIR.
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

/* Read a fraction of a second. Digits after the nanoseconds are ignored. */
static bool fraction(const char **text, uint32_t *ret_ns)
{
    uint32_t scale = 100000000;
    *ret_ns = 0;
    if (!one_of(text, ".")) {
        return true;
    }
    if (!isdigit((unsigned char)**text)) {
        return false;
    }
    for (; isdigit((unsigned char)**text); (*text)++, scale /= 10) {
        *ret_ns += (uint32_t)(**text - '0') * scale;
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
    return when.tm_year >= -1900 && when.tm_hour >= 0 && when.tm_hour < 24 && when.tm_min >= 0 &&
           when.tm_min < 60 && when.tm_sec >= 0 && when.tm_sec < 61;
}

bool sr_rfc3339_parse(const char *text, uint64_t *ret_ms)
{
    struct tm when;
    uint32_t ns = 0;
    int offset = 0;
    if (!date_and_time(&text, &when) || when.tm_year < 70 || !fraction(&text, &ns) ||
        !zone(&text, &offset) || *text != '\0') {
        return false;
    }
    struct tm same = when;
    time_t seconds = timegm(&same);
    /* timegm normalizes a nonexistent date to a different one. */
    if (same.tm_mday != when.tm_mday || same.tm_mon != when.tm_mon || seconds < offset) {
        return false;
    }
    *ret_ms = (uint64_t)(seconds - offset) * 1000 + ns / 1000000;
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

/* Returns the days from 1970 to the date of @when, or false if there is no such date. Unlike
 * timegm, this takes no lock and reads no zone file, which could make members disagree on leap
 * seconds. */
static bool days_since_1970(const struct tm *when, int64_t *ret)
{
    static const int lengths[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    const int64_t days_before_1970 = 719528;
    int64_t year = when->tm_year + 1900;
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    if (when->tm_mon < 0 || when->tm_mon > 11 || when->tm_mday < 1 ||
        when->tm_mday > lengths[when->tm_mon] + (when->tm_mon == 1 && is_leap)) {
        return false;
    }
    int64_t earlier_leap_years = (year + 3) / 4 - (year + 99) / 100 + (year + 399) / 400;
    *ret = year * 365 + earlier_leap_years - days_before_1970 + when->tm_mday - 1;
    for (int month = 0; month < when->tm_mon; month++) {
        *ret += lengths[month] + (month == 1 && is_leap);
    }
    return true;
}

bool sr_rfc3339_parse_instant(const char *text, struct sr_instant *ret)
{
    char complete[] = "0000-01-01T00:00:00";
    size_t size = strnlen(text, sizeof(complete));
    if (size == strlen("2026") || size == strlen("2026-11") || size == strlen("2026-11-23")) {
        text = memcpy(complete, text, size);
    }
    struct tm when;
    int offset = 0;
    int64_t days = 0;
    if (!date_and_time(&text, &when) || !fraction(&text, &ret->nanoseconds) ||
        (*text != '\0' && !zone(&text, &offset)) || *text != '\0' ||
        !days_since_1970(&when, &days)) {
        return false;
    }
    ret->seconds = ((days * 24 + when.tm_hour) * 60 + when.tm_min) * 60 + when.tm_sec - offset;
    return true;
}

char *sr_rfc3339_date(uint64_t ms, char out[SR_RFC3339_CHARS])
{
    out[ms > 0 ? strcspn(sr_rfc3339_text(ms, out), "T") : 0] = 0;
    return out;
}
