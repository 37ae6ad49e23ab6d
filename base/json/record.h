/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the JSON (RFC 8259) of a record, and locates its values for the indexes (decision
 * 0293), and for `strongroom import`. All other JSON is parsed by Jansson (reader.h). The result
 * depends only on the text, so apply may use it. Thread-safe.
 */
#ifndef SR_BASE_JSON_RECORD_H
#define SR_BASE_JSON_RECORD_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"

#define SR_JSON_RECORD_DEPTH_MAX  64
#define SR_JSON_RECORD_TOKENS_MAX 100000 /* commas and opening brackets */

/* Its record owns all that it points to. Names and strings are UTF-8, with escapes resolved, and
 * are followed by a NUL. A string may also contain NULs. */
struct sr_json_value {
    json_type type;
    uint32_t name_size;
    const char *name; /* NULL unless it is a member of an object */
    size_t size;      /* the bytes of a string, or the children of an array or an object; else 0 */
    union {
        const char *string;
        int64_t integer;
        double real;
        /* The members of a large object are not in the order of the text. */
        const struct sr_json_value *children;
    };
};

struct sr_json_record {
    const struct sr_json_value *root; /* an object, or NULL */
    bool is_rounded;                  /* an integer exceeds int64_t, and has become a real */

    /* The rest is private (record.c). */
    char *text;
    size_t text_size;
    struct sr_json_value *table;
    size_t capacity;
    size_t stacked, stacked_max; /* values at the start of the table: now, and at most */
    size_t placed;               /* values at its end */
};

/* Fills @ret, which does not point into @text, and must be closed whatever the result. Its root is
 * NULL unless @text begins with `{"`, apart from white space and a byte order mark.
 *
 * Returns false, with no root, if such a text is malformed, exceeds a limit, or if parsers disagree
 * on it: it has a duplicate member, NUL in a member's name, an unpaired surrogate, or a number
 * beyond double. */
bool sr_json_record_parse(struct sr_bytes text, struct sr_json_record *ret);
void sr_json_record_close(struct sr_json_record *record); /* wipes it; accepts a zeroed one */

/* Parses @text as a number in a record would be parsed. False: it is not exactly one such number.
 */
bool sr_json_number_parse(const char *text, struct sr_json_value *ret);

/* Returns the member with the @size bytes of @name, or NULL, also if @object is NULL or has another
 * type. It compares at most 17 names. */
const struct sr_json_value *sr_json_member(const struct sr_json_value *object, const char *name,
                                           size_t size);

static inline bool sr_json_is_number(const struct sr_json_value *value)
{
    return value->type == JSON_INTEGER || value->type == JSON_REAL;
}

/* The double that is nearest to the integer or real @number. */
static inline double sr_json_nearest(const struct sr_json_value *number)
{
    return number->type == JSON_INTEGER ? (double)number->integer : number->real;
}

#endif
