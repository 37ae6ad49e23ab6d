/* SPDX-License-Identifier: Apache-2.0
 *
 * Streams JSON (RFC 8259) for the gateway and for exports, which are too large for a tree
 * (object.h). Each call appends one element; commas are added automatically.
 */
#ifndef SR_BASE_JSON_STREAM_H
#define SR_BASE_JSON_STREAM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* Initialize with {.out = buffer}. Not thread-safe. */
struct sr_json {
    struct sr_buf *out; /* borrowed */
    bool comma;         /* the next value needs one */
};

/* In all functions, @name is the member name, or NULL inside an array. @bracket is '{' or '[' to
 * open, and '}' or ']' to close. */
void sr_json_begin(struct sr_json *json, const char *name, char bracket);
void sr_json_end(struct sr_json *json, char bracket);
/* Bytes of @text that are not UTF-8 become question marks. */
void sr_json_text(struct sr_json *json, const char *name, const char *text);
/* Writes a base64 string. */
void sr_json_bytes(struct sr_json *json, const char *name, struct sr_bytes value);
/* Writes the member that sr_json_set_bytes (object.h) would set, exactly as Jansson prints it.
 * @name must not be NULL. */
void sr_json_text_or_base64(struct sr_json *json, const char *name, struct sr_bytes value);
void sr_json_number(struct sr_json *json, const char *name, uint64_t value);
void sr_json_integer(struct sr_json *json, const char *name, int64_t value);
void sr_json_bool(struct sr_json *json, const char *name, bool value);

#endif
