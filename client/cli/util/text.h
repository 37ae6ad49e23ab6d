/* SPDX-License-Identifier: Apache-2.0
 *
 * Keys and values are any bytes. This turns them into text for people and for JSON, and back.
 */
#ifndef SR_CLIENT_CLI_TEXT_H
#define SR_CLIENT_CLI_TEXT_H

#include "base/json_reader.h"
#include "client/lib/strongroom.h"

/* What @buf holds, until it changes. */
struct strongroom_bytes text_of(const struct sr_buf *buf);
/* Append @bytes so that they cannot command a terminal: what is no printable UTF-8 becomes \n, \t
 * or \xNN, and a backslash is doubled. With @keeps_lines, newlines and tabs stay. Returns the width
 * in columns. */
size_t text_escape(struct strongroom_bytes bytes, bool keeps_lines, struct sr_buf *out);
/* Print them like that on standard output. */
void text_print(struct strongroom_bytes bytes, bool keeps_lines);
#define TEXT_SIZE_CHARS 24
/* Write @bytes with a unit, as "1.5 MiB". Returns @out. */
const char *text_size(uint64_t bytes, char out[TEXT_SIZE_CHARS]);
/* Read all of @text as a decimal number from @min to @max. False: it is none. */
bool text_to_number(const char *text, int64_t min, int64_t max, int64_t *ret);
/* Read all of @text as a duration from 1 to @max seconds: a number, optionally followed by s, m,
 * h, or d. False: it is none. */
bool text_to_seconds(const char *text, int64_t max, int64_t *ret);
/* The number of characters to insert, delete, or replace to turn @a into @b (Levenshtein); SIZE_MAX
 * if @b has more than 63. */
size_t text_distance(const char *a, const char *b);
/* Returns whether @word is one of @choices, which are written as "a|b|c". */
bool text_is_one_of(const char *choices, const char *word);
/* Read all of @text as the hexadecimal id of a lease. False: it is none. */
bool text_to_lease(const char *text, int64_t *ret);

/* Set @name of @object to @bytes if they are text, or else "@name_base64". Returns @object. */
json_t *text_to_json(json_t *object, const char *name, struct strongroom_bytes bytes);
/* Replace what @out holds by such a field. SR_INVALID names it. */
int text_from_json(const json_t *object, const char *name, struct sr_buf *out, struct sr_err *err);
/* A new JSON text of the id of a lease or member: many programs read numbers as floats. */
json_t *text_json_id(uint64_t id);

#endif
