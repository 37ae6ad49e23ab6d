/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates subject patterns, and compares them with each other, segment by segment.
 */
#include "proto/subject.h"

#include <string.h>

#include "proto/key_pattern.h"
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

static size_t segment_end(struct sr_bytes text, size_t at)
{
    const uint8_t *slash = memchr(text.data + at, '/', text.size - at);
    return slash != NULL ? (size_t)(slash - text.data) : text.size;
}

bool sr_key_patterns_overlap(struct sr_bytes one, struct sr_bytes other)
{
    for (size_t i = 0, k = 0; i < one.size && k < other.size; i++, k++) {
        if (one.data[i] == '*' || other.data[k] == '*') {
            i = segment_end(one, i);
            k = segment_end(other, k);
        } else if (one.data[i] != other.data[k]) {
            return false;
        }
    }
    return true;
}

bool sr_subject_patterns_overlap(const char *one, const char *other)
{
    return sr_key_patterns_overlap(sr_bytes_of(one), sr_bytes_of(other));
}

size_t sr_subject_size(const char *pattern, struct sr_bytes key)
{
    size_t size = 0;
    return sr_pattern_match(pattern, NULL, key, &size) ? size : 0;
}
