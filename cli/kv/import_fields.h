/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the fields of a line, and rejects those that `strongroom import` would discard. A
 * successful import would otherwise suggest that the cluster has all of the input, whose source may
 * then be deleted.
 */
#ifndef SR_CLI_KV_IMPORT_FIELDS_H
#define SR_CLI_KV_IMPORT_FIELDS_H

#include <string.h>

#include "base/json/record.h"
#include "cli/core/command.h"

/* The groups of fields that a line may have. */
enum import_fields {
    IMPORT_VALUE = 1 << 0,
    IMPORT_BLOB = 1 << 1,
    IMPORT_BLOB_DATA = 1 << 2,
    IMPORT_ORIGIN = 1 << 3,
    IMPORT_EARLIER_ORIGIN = 1 << 4, /* the object `origin` */
    IMPORT_HISTORY = 1 << 5,        /* the other fields of `strongroom history --json` */
};

/* Parses @text into @ret, which must be closed whatever the result, and removes the fields that
 * --ignore-field names. SR_INVALID: it is not a JSON object with a field. */
int import_line_parse(const struct command_context *ctx, struct sr_bytes text,
                      struct sr_json_record *ret, struct sr_err *err);

/* Returns the field @name of @line, or NULL. */
static inline const struct sr_json_value *import_field(const struct sr_json_value *line,
                                                       const char *name)
{
    return sr_json_member(line, name, strlen(name));
}
/* Returns a string field, which a NUL follows. Its data is NULL if @line has no such string. */
struct sr_bytes import_field_text(const struct sr_json_value *line, const char *name);
/* Returns an integer field, or @otherwise. */
int64_t import_field_integer(const struct sr_json_value *line, const char *name, int64_t otherwise);
bool import_field_is_true(const struct sr_json_value *line, const char *name);
/* Replaces the contents of @out with the field @name, or with the decoded NAME_base64. SR_INVALID:
 * @line has not exactly one of them, or that is invalid. */
int import_field_bytes(const struct sr_json_value *line, const char *name, struct sr_buf *out,
                       struct sr_err *err);

/* SR_INVALID: @line has a field outside @groups, or one of the wrong type. The error names that
 * field, but not its value. */
int import_fields_check(const struct sr_json_value *line, unsigned groups, struct sr_err *err);

#endif
