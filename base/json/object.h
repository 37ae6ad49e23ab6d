/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds JSON with Jansson, for the admin port and the command. Unlike json_pack and json_string,
 * these functions accept any text. Thread-safe for distinct objects.
 */
#ifndef SR_BASE_JSON_OBJECT_H
#define SR_BASE_JSON_OBJECT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* Returns a new string. Bytes of @text that are not UTF-8 become question marks. */
json_t *sr_json_string(const char *text);
/* Returns a member or cluster ID as a new string of 16 hexadecimal digits, because many parsers
 * round large numbers. The ID 0 means "none", and becomes null. */
json_t *sr_json_id(uint64_t id);

/* Set the field @name of @object. A number above INT64_MAX becomes INT64_MAX. */
void sr_json_set_text(json_t *object, const char *name, const char *text);
void sr_json_set_id(json_t *object, const char *name, uint64_t id);
void sr_json_set_number(json_t *object, const char *name, uint64_t value);
void sr_json_set_integer(json_t *object, const char *name, int64_t value);
void sr_json_set_bool(json_t *object, const char *name, bool value);
/* Sets the field @name if @bytes are UTF-8 without control characters other than white space, and
 * otherwise NAME_base64. Either form has at most twice their size. Returns @object. */
json_t *sr_json_set_bytes(json_t *object, const char *name, struct sr_bytes bytes);
/* Sets the field to an empty array, and returns that. It belongs to @object. */
json_t *sr_json_set_array(json_t *object, const char *name);

/* Appends @value to @out without whitespace, and releases @value. */
void sr_json_dump(json_t *value, struct sr_buf *out);

#endif
