/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and parses the names of objects at a target. A listing can have millions of names, so
 * both do without printf and scanf.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/backup/manifest.h"

void sr_object_prefix(uint64_t cluster_id, enum sr_archive_kind kind,
                      char ret_prefix[SR_OBJECT_NAME_BYTES_MAX])
{
    (void)snprintf(ret_prefix, SR_OBJECT_NAME_BYTES_MAX, "%016" PRIx64 "/%s/", cluster_id,
                   sr_archive_kind_text(kind));
}

void sr_object_block_prefix(uint64_t cluster_id, enum sr_archive_kind kind, uint64_t block,
                            char ret_prefix[SR_OBJECT_NAME_BYTES_MAX])
{
    (void)snprintf(ret_prefix, SR_OBJECT_NAME_BYTES_MAX, "%016" PRIx64 "/%s/%07" PRIu64, cluster_id,
                   sr_archive_kind_text(kind), block);
}

/* Write @number with at least @min_digits digits. Returns the end of them. */
static char *put_number(char *at, uint64_t number, unsigned base, size_t min_digits)
{
    char digits[20];
    size_t count = 0;
    for (; number > 0 || count < min_digits; number /= base) {
        digits[count++] = "0123456789abcdef"[number % base];
    }
    while (count > 0) {
        *at++ = digits[--count];
    }
    return at;
}

/* This does not use printf, because it runs for each object of a listing. */
void sr_object_name(uint64_t cluster_id, enum sr_archive_kind kind, uint64_t sequence,
                    int64_t revision, enum sr_object_type type,
                    char ret_name[SR_OBJECT_NAME_BYTES_MAX])
{
    char *at = put_number(ret_name, cluster_id, 16, 16);
    *at++ = '/';
    at = stpcpy(at, sr_archive_kind_text(kind));
    *at++ = '/';
    at = put_number(at, sequence, 10, 10);
    *at++ = '-';
    at = put_number(at, revision > 0 ? (uint64_t)revision : 0, 10, 1);
    (void)stpcpy(at, type == SR_OBJECT_ARCHIVE ? ".sra" : ".srm");
}

void sr_test_result_name(uint64_t cluster_id, uint64_t sequence,
                         char ret_name[SR_OBJECT_NAME_BYTES_MAX])
{
    (void)snprintf(ret_name, SR_OBJECT_NAME_BYTES_MAX,
                   "%016" PRIx64 "/restore-tests/%010" PRIu64 ".srp", cluster_id, sequence);
}

/* ---- Parsing ---- */

static bool parse_literal(const char **at, const char *text)
{
    const char *next = *at;
    for (; *text != 0; text++, next++) {
        if (*next != *text) {
            return false;
        }
    }
    *at = next;
    return true;
}

/* The value of a hexadecimal digit; 16: it is none. */
static unsigned digit_of(char character)
{
    return character >= '0' && character <= '9'   ? (unsigned)(character - '0')
           : character >= 'a' && character <= 'f' ? (unsigned)(character - 'a') + 10
                                                  : 16;
}

/* Read between @min_digits and @max_digits digits, as many as there are. */
static inline bool parse_number(const char **at, unsigned base, size_t min_digits,
                                size_t max_digits, uint64_t *ret)
{
    const char *text = *at;
    uint64_t number = 0;
    size_t count = 0;
    for (; count < max_digits && digit_of(text[count]) < base; count++) {
        number = number * base + digit_of(text[count]);
    }
    *at = text + count;
    *ret = number;
    return count >= min_digits;
}

static bool parse_kind(const char **at, enum sr_archive_kind *ret)
{
    *ret = parse_literal(at, "/full/")           ? SR_ARCHIVE_FULL
           : parse_literal(at, "/consolidated/") ? SR_ARCHIVE_CONSOLIDATED
                                                 : SR_ARCHIVE_INCREMENTAL;
    return *ret != SR_ARCHIVE_INCREMENTAL || parse_literal(at, "/incremental/");
}

static bool parse_type(const char **at, enum sr_object_type *ret)
{
    *ret = parse_literal(at, ".sra") ? SR_OBJECT_ARCHIVE : SR_OBJECT_MANIFEST;
    return *ret == SR_OBJECT_ARCHIVE || parse_literal(at, ".srm");
}

/* Accepts exactly the names that sr_object_name makes. */
bool sr_object_parse(const char *name, struct sr_object_parts *ret)
{
    struct sr_object_parts parts = {0};
    uint64_t revision = 0;
    if (!parse_number(&name, 16, 16, 16, &parts.cluster_id) || !parse_kind(&name, &parts.kind) ||
        !parse_number(&name, 10, 10, 10, &parts.sequence) || !parse_literal(&name, "-") ||
        *name == '0' || !parse_number(&name, 10, 1, 19, &revision) ||
        !parse_type(&name, &parts.type) || *name != 0 || parts.sequence == 0 ||
        revision > INT64_MAX) {
        return false;
    }
    parts.revision = (int64_t)revision;
    *ret = parts;
    return true;
}
