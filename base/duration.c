/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and formats durations. duration.h describes the syntax.
 */
#include "base/duration.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct {
    const char *name;
    uint64_t ms;
} units[] = {{"y", SR_YEAR_MS}, {"d", 86400000}, {"h", 3600000},
             {"m", 60000},      {"s", 1000},     {"ms", 1}};

#define UNIT_COUNT (sizeof(units) / sizeof(units[0]))

bool sr_duration_parse(const char *text, uint64_t *ret_ms)
{
    const char *at = text;
    uint64_t total = 0;
    for (size_t i = 0; i < UNIT_COUNT; i++) {
        size_t digits = strspn(at, "0123456789");
        size_t letters = strspn(at + digits, "ydhms");
        uint64_t ms = 0;
        if (digits == 0 || digits > 19 || letters != strlen(units[i].name) ||
            memcmp(at + digits, units[i].name, letters) != 0) {
            continue;
        }
        if (__builtin_mul_overflow(strtoull(at, NULL, 10), units[i].ms, &ms) ||
            __builtin_add_overflow(total, ms, &total)) {
            return false;
        }
        at += digits + letters;
    }
    *ret_ms = total;
    return (at != text && *at == 0) || strcmp(text, "0") == 0;
}

const char *sr_duration_text(uint64_t ms, char out[SR_DURATION_CHARS])
{
    size_t used = 0;
    (void)snprintf(out, SR_DURATION_CHARS, "0");
    for (size_t i = 0; i < UNIT_COUNT; i++) {
        if (ms >= units[i].ms && (i > 0 || ms % SR_YEAR_MS == 0)) {
            used += (size_t)snprintf(out + used, SR_DURATION_CHARS - used, "%" PRIu64 "%s",
                                     ms / units[i].ms, units[i].name);
            ms %= units[i].ms;
        }
    }
    return out;
}
