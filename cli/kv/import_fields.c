/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists each field that an import understands. The only ones that it accepts without using them
 * describe the place of a record in the cluster that has exported it, such as its revisions.
 */
#include "cli/kv/import_fields.h"

#include <string.h>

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
    {"origin", JSON_OBJECT, IMPORT_HISTORY},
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

void import_fields_remove_ignored(const struct command_context *ctx, json_t *line)
{
    const char *name = NULL;
    for (size_t i = 0; (name = option_at(ctx, "--ignore-field", i)) != NULL; i++) {
        (void)json_object_del(line, name);
    }
}

static int reject_field(const char *name, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf shown = {0};
    text_escape((struct strongroom_bytes){name, strnlen(name, SHOWN_BYTES_MAX)}, false, &shown);
    return sr_err_set(err, SR_INVALID,
                      "the field \"%.*s\" would be discarded; to accept that, add --ignore-field",
                      (int)shown.size, (const char *)shown.data);
}

static int check_field(const char *name, const json_t *value, unsigned groups, struct sr_err *err)
{
    json_type type = json_is_boolean(value) ? JSON_FALSE : json_typeof(value);
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (strcmp(fields[i].name, name) != 0) {
            continue;
        }
        if ((fields[i].groups & groups) != 0) {
            return type == fields[i].type
                       ? SR_OK
                       : sr_err_set(err, SR_INVALID, "the field \"%s\" has the wrong type", name);
        }
        if (fields[i].groups == IMPORT_ORIGIN) {
            return sr_err_set(err, SR_INVALID,
                              "the field \"%s\" would be discarded; add --keep-origin, or "
                              "--ignore-field %s",
                              name, name);
        }
    }
    return reject_field(name, err);
}

int import_fields_check(const json_t *line, unsigned groups, struct sr_err *err)
{
    const char *name = NULL;
    const json_t *value = NULL;
    json_t *object = sr_unconst(line);
    json_object_foreach (object, name, value) {
        SR_TRY(check_field(name, value, groups, err));
    }
    return SR_OK;
}
