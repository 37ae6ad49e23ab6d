/* SPDX-License-Identifier: Apache-2.0
 *
 * A writer of JSON (RFC 8259). Each call appends one piece, and the commas come by themselves.
 */
#ifndef SR_BASE_JSON_H
#define SR_BASE_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* Begin with {.out = buffer}. One thread at a time. */
struct sr_json {
    struct sr_buf *out; /* borrowed */
    bool comma;         /* the next value needs one */
    const char *indent; /* begin the next value on a new line, after this; NULL: do not */
};

/* In all of these functions @name is the name of the value, or NULL inside an array. @bracket is
 * '{' or '[' to begin, '}' or ']' to end. */
void sr_json_begin(struct sr_json *json, const char *name, char bracket);
void sr_json_end(struct sr_json *json, char bracket);
/* Bytes of @text that are not UTF-8 become question marks. */
void sr_json_text(struct sr_json *json, const char *name, const char *text);
/* As a text in base64. */
void sr_json_bytes(struct sr_json *json, const char *name, struct sr_bytes value);
void sr_json_number(struct sr_json *json, const char *name, uint64_t value);
void sr_json_integer(struct sr_json *json, const char *name, int64_t value);
void sr_json_bool(struct sr_json *json, const char *name, bool value);
void sr_json_null(struct sr_json *json, const char *name);
/* An id, as a text of 16 hexadecimal digits like in logs: many programs read numbers as floats. */
void sr_json_id(struct sr_json *json, const char *name, uint64_t id);
/* For people who read it: the next value begins on a new line, indented by @indent. */
void sr_json_line(struct sr_json *json, const char *indent);

#endif
