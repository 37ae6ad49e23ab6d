/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores and finds fields, and formats the errors about them.
 */
#include "storage/policy/fields.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

bool sr_config_source_add(struct sr_config_source *source, const char *path, unsigned line,
                          const char *scalar, bool is_list)
{
    if (source->field_count == SR_CONFIG_FIELDS_MAX) {
        return false;
    }
    if (source->fields == NULL) {
        source->fields = sr_calloc(SR_CONFIG_FIELDS_MAX, sizeof(*source->fields));
    }
    source->fields[source->field_count++] = (struct sr_config_field){
        sr_strdup(path), line, scalar == NULL ? NULL : sr_strdup(scalar), is_list};
    return true;
}

void sr_config_source_close(struct sr_config_source *source)
{
    for (size_t i = 0; i < source->field_count; i++) {
        sr_free(source->fields[i].path);
        sr_free(source->fields[i].scalar);
    }
    sr_free(source->fields);
    *source = (struct sr_config_source){0};
}

const struct sr_config_field *sr_config_source_find(const struct sr_config_source *source,
                                                    const char *path)
{
    for (size_t i = 0; i < source->field_count; i++) {
        if (strcmp(source->fields[i].path, path) == 0) {
            return &source->fields[i];
        }
    }
    return NULL;
}

static unsigned line_of(const struct sr_config_source *source, const char *path)
{
    char parent[SR_CONFIG_PATH_MAX];
    snprintf(parent, sizeof(parent), "%s", path);
    for (;;) {
        const struct sr_config_field *field = sr_config_source_find(source, parent);
        if (field != NULL) {
            return field->line;
        }
        char *dot = strrchr(parent, '.');
        char *bracket = strrchr(parent, '[');
        char *cut = dot > bracket ? dot : bracket;
        if (cut == NULL) {
            return 1;
        }
        *cut = 0;
    }
}

int sr_config_reject(const struct sr_config_source *source, struct sr_err *err, const char *path,
                     const char *reason, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, reason);
    vsnprintf(text, sizeof(text), reason, arguments);
    va_end(arguments);
    if (source->file == NULL) {
        return sr_err_set(err, SR_INVALID, "%s: %s", path, text);
    }
    return sr_err_set(err, SR_INVALID, "%s:%u: %s: %s", source->file, line_of(source, path), path,
                      text);
}
