/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and evaluates the subset of JSONPath (RFC 9535) that selects the values of an index:
 *
 *    $.name  $['name']      a member of an object
 *    $[2]  $[-1]            an element of an array, counted from its start or its end
 *    $[*]  $.*              all elements of an array, or all members of an object
 *    $[?@.a.b=='text']      those of them in which a.b equals a string, a number, true, false, or
 *                           null. Parentheses may enclose the comparison
 *
 * Every path that this accepts is valid in the RFC, and selects the same values. Nothing here
 * allocates memory, so a put can afford to parse the paths again. Thread-safe.
 */
#ifndef SR_STORAGE_POLICY_JSON_PATH_H
#define SR_STORAGE_POLICY_JSON_PATH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/json/record.h"
#include "proto/limits.h"

enum sr_segment_kind { SR_SEGMENT_NAME, SR_SEGMENT_INDEX, SR_SEGMENT_WILDCARD, SR_SEGMENT_FILTER };

/* The members that a kind does not use are 0. */
struct sr_path_segment {
    enum sr_segment_kind kind;
    int32_t index;
    /* A name, or the string of a filter, as a part of the path's `text`. It may contain NUL. */
    uint16_t text_offset, text_size;
    /* The segments after a filter's `@`, as a part of the path's `operands`. */
    uint8_t first_operand, operand_count;
    json_type literal; /* of a filter; JSON_REAL for any number */
    double number;
};

struct sr_json_path {
    struct sr_path_segment segments[SR_INDEX_PATH_SEGMENTS_MAX];
    size_t count; /* at least 1 */
    struct sr_path_segment operands[SR_INDEX_PATH_SEGMENTS_MAX];
    size_t operand_count;
    char text[SR_INDEX_PATH_BYTES_MAX]; /* with escapes resolved */
    size_t text_size;
};

struct sr_path_error {
    size_t position;      /* of the first byte that is wrong, from 1 on */
    const char *expected; /* static text that continues "expected " */
};

/* Fills @ret, which does not point into @text. If @text is not in the subset, fills @ret_error and
 * returns false. */
bool sr_json_path_parse(const char *text, struct sr_json_path *ret,
                        struct sr_path_error *ret_error);
/* How many leading segments @a and @b have in common, however they were spelled. */
size_t sr_json_path_shared(const struct sr_json_path *a, const struct sr_json_path *b);

/* Iterates over what one segment selects from a value. Set the first three members, and zero the
 * rest. */
struct sr_path_cursor {
    const struct sr_json_path *path;
    size_t depth; /* the number of the segment */
    const struct sr_json_value *parent;
    size_t visited; /* children so far */
};

/* Returns the next value, which the record owns, or NULL after the last. Adds the number of values
 * that it has examined to *@steps, and more for long names. */
const struct sr_json_value *sr_json_path_next(struct sr_path_cursor *cursor, size_t *steps);

#endif
