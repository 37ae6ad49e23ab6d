/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates subject patterns and matches keys against them, segment by segment.
 */
#include "proto/subject.h"

#include <string.h>

#include "proto/limits.h"

bool sr_key_pattern_is_valid(const char *pattern)
{
    size_t size = strlen(pattern);
    for (size_t i = 0; i < size; i++) {
        bool is_segment = (i == 0 || pattern[i - 1] == '/') && pattern[i + 1] == '/';
        if (pattern[i] < ' ' || pattern[i] > '~' || (pattern[i] == '*' && !is_segment)) {
            return false;
        }
    }
    return size > 0 && size <= SR_SUBJECT_PATTERN_BYTES_MAX;
}

bool sr_subject_pattern_is_valid(const char *pattern)
{
    return sr_key_pattern_is_valid(pattern) && strchr(pattern, '*') != NULL &&
           pattern[strlen(pattern) - 1] == '/';
}

bool sr_subject_patterns_overlap(const char *one, const char *other)
{
    while (*one != 0 && *other != 0) {
        size_t size = strcspn(one, "/");
        size_t other_size = strcspn(other, "/");
        bool by_star = (*one == '*' && other_size > 0) || (*other == '*' && size > 0);
        if (!by_star && (size != other_size || memcmp(one, other, size) != 0)) {
            return false;
        }
        one += size + 1;
        other += other_size + 1;
    }
    return true;
}

size_t sr_subject_size(const char *pattern, struct sr_bytes key)
{
    size_t at = 0;
    for (; *pattern != 0; pattern++) {
        size_t before = at;
        if (*pattern == '*') {
            while (at < key.size && key.data[at] != '/') {
                at++;
            }
        } else if (at < key.size && key.data[at] == (uint8_t)*pattern) {
            at++;
        }
        if (at == before) {
            return 0;
        }
    }
    return at;
}
