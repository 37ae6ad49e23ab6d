/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists each field that an import understands. The only ones that it accepts without using them
 * describe the place of a record in the cluster that has exported it, such as its revisions.
 */
#include "cli/kv/import_fields.h"

#include <string.h>

#include "base/base64.h"
#include "proto/message.h"

#define RECORD          (IMPORT_VALUE | IMPORT_BLOB)
#define ANY             (RECORD | IMPORT_BLOB_DATA)
#define SHOWN_BYTES_MAX 40 /* of an unknown name */

struct field {
    const char *name;
    json_type type; /* JSON_FALSE: any Boolean */
    unsigned groups;
};

static const struct field fields[] = {
    {"type", JSON_STRING, ANY},
    {"key", JSON_STRING, ANY},
    {"key_base64", JSON_STRING, ANY},
    {"value", JSON_STRING, IMPORT_VALUE},
    {"value_base64", JSON_STRING, IMPORT_VALUE},
    {"lease", JSON_STRING, RECORD},
    {"size", JSON_INTEGER, IMPORT_BLOB},
    {"digest", JSON_STRING, IMPORT_BLOB},
    {"media_type", JSON_STRING, IMPORT_BLOB},
    {"offset", JSON_INTEGER, IMPORT_BLOB_DATA},
    {"data", JSON_STRING, IMPORT_BLOB_DATA},
    {"data_base64", JSON_STRING, IMPORT_BLOB_DATA},
    {"time", JSON_STRING, IMPORT_ORIGIN},
    {"author", JSON_STRING, IMPORT_ORIGIN},
    {"on_behalf_of", JSON_STRING, IMPORT_ORIGIN},
    {"purpose", JSON_STRING, IMPORT_ORIGIN},
    {"origin", JSON_OBJECT, IMPORT_EARLIER_ORIGIN},
    /* The rest describes the cluster from which the line comes. */
    {"create_revision", JSON_INTEGER, RECORD},
    {"mod_revision", JSON_INTEGER, ANY},
    {"version", JSON_INTEGER, RECORD},
    {"deleted", JSON_FALSE, IMPORT_HISTORY},
    {"size", JSON_INTEGER, IMPORT_HISTORY},
    {"end_user_verified", JSON_FALSE, IMPORT_HISTORY}, /* no origin is verified */
    {"revision", JSON_INTEGER, RECORD},
    {"previous_value", JSON_STRING, IMPORT_VALUE},
    {"previous_value_base64", JSON_STRING, IMPORT_VALUE},
};

/* The scanner gives no reason, so this gets one from Jansson, which is too slow for every line. */
static int reject_line(struct sr_bytes text, struct sr_err *err)
{
    struct sr_json_tree tree = {0};
    SR_TRY(sr_json_parse(text, &tree, err));
    json_decref(tree.root);
    return sr_err_set(err, SR_INVALID,
                      tree.size != text.size
                          ? "unexpected data after the record"
                          : "not a JSON object with \"key\" and \"value\", or nested too deeply");
}

/* The other members keep their order, on which sr_json_member relies. */
static void remove_field(struct sr_json_value *line, const char *name)
{
    struct sr_json_value *field = sr_unconst(import_field(line, name));
    if (field != NULL) {
        line->size--;
        memmove(field, field + 1, (size_t)(line->children + line->size - field) * sizeof(*field));
    }
}

int import_line_parse(const struct command_context *ctx, struct sr_bytes text,
                      struct sr_json_record *ret, struct sr_err *err)
{
    if (!sr_json_record_parse(text, ret) || ret->root == NULL) {
        return reject_line(text, err);
    }
    const char *name = NULL;
    for (size_t i = 0; (name = option_at(ctx, "--ignore-field", i)) != NULL; i++) {
        remove_field(sr_unconst(ret->root), name);
    }
    return SR_OK;
}

struct sr_bytes import_field_text(const struct sr_json_value *line, const char *name)
{
    const struct sr_json_value *field = import_field(line, name);
    return field != NULL && field->type == JSON_STRING
               ? (struct sr_bytes){(const uint8_t *)field->string, field->size}
               : (struct sr_bytes){0};
}

int64_t import_field_integer(const struct sr_json_value *line, const char *name, int64_t otherwise)
{
    const struct sr_json_value *field = import_field(line, name);
    return field != NULL && field->type == JSON_INTEGER ? field->integer : otherwise;
}

bool import_field_is_true(const struct sr_json_value *line, const char *name)
{
    const struct sr_json_value *field = import_field(line, name);
    return field != NULL && field->type == JSON_TRUE;
}

int import_field_bytes(const struct sr_json_value *line, const char *name, struct sr_buf *out,
                       struct sr_err *err)
{
    char other[32];
    snprintf(other, sizeof(other), "%s_base64", name);
    bool is_coded = import_field(line, other) != NULL;
    struct sr_bytes text = import_field_text(line, is_coded ? other : name);
    sr_buf_clear(out);
    if (text.data == NULL || (is_coded && import_field(line, name) != NULL)) {
        return sr_err_set(err, SR_INVALID,
                          "exactly one of \"%s\" and \"%s\" is required, as a string", name, other);
    }
    if (!is_coded) {
        sr_buf_append(out, text.data, text.size);
        return SR_OK;
    }
    return sr_base64_decode(text, out) ? SR_OK
                                       : sr_err_set(err, SR_INVALID, "\"%s\" is not base64", other);
}

static int reject_field(const char *name, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf shown = {0};
    text_escape((struct strongroom_bytes){name, strnlen(name, SHOWN_BYTES_MAX)}, false, &shown);
    return sr_err_set(err, SR_INVALID,
                      "the field \"%.*s\" would be discarded; to accept that, add --ignore-field",
                      (int)shown.size, (const char *)shown.data);
}

static int check_field(const struct sr_json_value *value, unsigned groups, struct sr_err *err)
{
    const char *name = value->name;
    json_type type = value->type == JSON_TRUE ? JSON_FALSE : value->type;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (strcmp(fields[i].name, name) != 0) {
            continue;
        }
        if ((fields[i].groups & groups) != 0) {
            return type == fields[i].type
                       ? SR_OK
                       : sr_err_set(err, SR_INVALID, "the field \"%s\" has the wrong type", name);
        }
        if (fields[i].groups == IMPORT_ORIGIN ||
            (fields[i].groups == IMPORT_EARLIER_ORIGIN && groups == IMPORT_VALUE)) {
            return sr_err_set(err, SR_INVALID,
                              "the field \"%s\" would be discarded; add --keep-origin, or "
                              "--ignore-field %s",
                              name, name);
        }
    }
    return reject_field(name, err);
}

int import_fields_check(const struct sr_json_value *line, unsigned groups, struct sr_err *err)
{
    for (size_t i = 0; i < line->size; i++) {
        SR_TRY(check_field(&line->children[i], groups, err));
    }
    return SR_OK;
}
