/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts keys and values, which are arbitrary bytes, to and from terminal text and JSON.
 */
#ifndef SR_CLI_TEXT_H
#define SR_CLI_TEXT_H

#include "base/json/object.h"
#include "base/json/reader.h"
#include "client/lib/strongroom.h"

/* Returns the contents of @buf, valid until it changes. */
struct strongroom_bytes text_of(const struct sr_buf *buf);
/* Returns the same bytes in the type of the base library. */
static inline struct sr_bytes text_bytes(struct strongroom_bytes bytes)
{
    return (struct sr_bytes){(const uint8_t *)bytes.data, bytes.size};
}
/* Like sr_escape (base/text/escape.h), for bytes from the client library. */
size_t text_escape(struct strongroom_bytes bytes, bool keeps_lines, struct sr_buf *out);
/* Prints @bytes on standard output, escaped in the same way. */
void text_print(struct strongroom_bytes bytes, bool keeps_lines);
#define TEXT_SIZE_CHARS 24
/* Formats @bytes with a unit, as "1.5 MiB". Returns @out. */
const char *text_size(uint64_t bytes, char out[TEXT_SIZE_CHARS]);
/* Parses all of @text as a decimal number from @min to @max. */
bool text_to_number(const char *text, int64_t min, int64_t max, int64_t *ret);
/* Parses all of @text as a duration from @min to @max seconds: a number with an optional s, m, h,
 * or d. */
bool text_to_seconds(const char *text, int64_t min, int64_t max, int64_t *ret);
/* Returns the Levenshtein distance of @a and @b, or SIZE_MAX if @b has more than 63 characters. */
size_t text_distance(const char *a, const char *b);
/* Returns whether @word is one of @choices, which are written as "a|b|c". */
bool text_is_one_of(const char *choices, const char *word);
/* Parses all of @text as a hexadecimal ID, with or without leading zeros. */
bool text_to_id(const char *text, int64_t *ret);

/* Sets @name of @object to @bytes if they are text, or else "@name_base64". Returns @object. */
json_t *text_to_json(json_t *object, const char *name, struct strongroom_bytes bytes);
/* Replaces the contents of @out with a field that text_to_json wrote. SR_INVALID: it is missing or
 * invalid. */
int text_from_json(const json_t *object, const char *name, struct sr_buf *out, struct sr_err *err);
/* Returns a lease ID as a new JSON string: hexadecimal without leading zeros, as in lock keys. */
json_t *text_json_lease(uint64_t lease);

#endif
