/* SPDX-License-Identifier: Apache-2.0
 *
 * libcyaml explains an error only in its log: a sentence, and then the fields around the error, the
 * innermost first. We catch these lines and make one sentence with the field's full path.
 */
#include <cyaml/cyaml.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/schema_internal.h"
#include "storage/encryption/archive_key.h" /* SR_RECOVERY_KEYS_MAX */

/* ---- What libcyaml says ---- */

static void add_trace(struct parse_error *parse_error, const char *line)
{
    static const char in_field[] = "in mapping field '";
    static const char in_entry[] = "in sequence entry '";
    static const char in_mapping[] = "in mapping (";
    if (parse_error->trace_count == TRACE_MAX) {
        return;
    }
    if (strstr(line, in_mapping) != NULL) { /* before its first field, or after an unknown one */
        parse_error->trace_count++;
        return;
    }
    const char *found = strstr(line, in_field);
    if (found != NULL) {
        const char *name = found + sizeof(in_field) - 1;
        char *out = parse_error->trace[parse_error->trace_count++].field;
        snprintf(out, sizeof(parse_error->trace[0].field), "%.*s", (int)strcspn(name, "'"), name);
        return;
    }
    found = strstr(line, in_entry);
    if (found != NULL) {
        unsigned long number = strtoul(found + sizeof(in_entry) - 1, NULL, 10);
        parse_error->trace[parse_error->trace_count++].index =
            (unsigned)(number > 0 ? number - 1 : 0);
    }
}

void sr_config_parse_error_log(cyaml_log_t level, void *arg, const char *format, va_list arguments)
{
    (void)level;
    struct parse_error *parse_error = arg;
    char line[512];
    vsnprintf(line, sizeof(line), format, arguments);
    line[strcspn(line, "\n")] = 0;
    add_trace(parse_error, line);
    static const char prefix[] = "Load: ";
    if (parse_error->message[0] == 0 && strncmp(line, prefix, sizeof(prefix) - 1) == 0) {
        snprintf(parse_error->message, sizeof(parse_error->message), "%.250s",
                 line + sizeof(prefix) - 1);
    }
}

/* ---- What we make of it ---- */

/* Write the path that the trace gives, without its innermost @from steps. */
static void trace_path(const struct parse_error *parse_error, size_t from, char *out, size_t size)
{
    size_t used = 0;
    out[0] = 0;
    for (size_t i = parse_error->trace_count; i > from; i--) {
        int n = parse_error->trace[i - 1].field[0] != 0
                    ? snprintf(out + used, size - used, "%s%s", used == 0 ? "" : ".",
                               parse_error->trace[i - 1].field)
                    : snprintf(out + used, size - used, "[%u]", parse_error->trace[i - 1].index);
        used += (size_t)n;
        if (used >= size) {
            return;
        }
    }
}

/* Write the path of the field @name in the mapping that the innermost step is in. */
static void named_path(const struct parse_error *parse_error, const char *name, char *out,
                       size_t size)
{
    char parent[SR_CONFIG_PATH_MAX / 2];
    trace_path(parse_error, 1, parent, sizeof(parent));
    snprintf(out, size, "%s%s%.100s", parent, parent[0] == 0 ? "" : ".", name);
}

static const char *names_of(const char *path)
{
    return strcmp(path, "log.level") == 0    ? "one of debug, info, warn, error"
           : strcmp(path, "log.format") == 0 ? "one of logfmt, json"
           : strstr(path, ".sse") != NULL    ? "one of none, aes256, kms"
           : strstr(path, ".lock") != NULL   ? "one of none, governance, compliance"
                                             : "true or false";
}

static int entries_max(const char *path)
{
    static const struct {
        const char *field;
        int max;
    } lists[] = {
        {"client_urls", SR_CLIENT_URLS_MAX},        {"administrators", SR_ADMINISTRATORS_MAX},
        {"targets", SR_BACKUP_TARGETS_MAX},         {"recovery_keys", SR_RECOVERY_KEYS_MAX},
        {"regions_allowed", SR_BACKUP_REGIONS_MAX}, {"offsite.times", SR_BACKUP_TIMES_MAX}};
    for (size_t i = 0; i < COUNT(lists); i++) {
        if (strstr(path, lists[i].field) != NULL) {
            return lists[i].max;
        }
    }
    return SR_MEMBERS_MAX;
}

/* libcyaml says "Expecting SEQUENCE, got event: SCALAR". Say in plain words which type it wants. */
static const char *expected_type(const char *message)
{
    if (strstr(message, "Expecting MAPPING") != NULL) {
        return "a mapping of fields";
    }
    if (strstr(message, "Expecting SEQUENCE") != NULL) {
        return "a list";
    }
    return "a single value";
}

static int reject_value(const struct sr_config_source *source,
                        const struct parse_error *parse_error, struct sr_err *err)
{
    char path[SR_CONFIG_PATH_MAX];
    trace_path(parse_error, 0, path, sizeof(path));
    if (strstr(parse_error->message, "Invalid ENUM") != NULL) {
        return sr_config_reject(source, err, path, "must be %s", names_of(path));
    }
    return sr_config_reject(source, err, path, "must be %s", expected_type(parse_error->message));
}

int sr_config_parse_error_explain(const struct sr_config_source *source,
                                  const struct parse_error *parse_error, cyaml_err_t code,
                                  struct sr_err *err)
{
    char path[SR_CONFIG_PATH_MAX];
    const char *colon = strstr(parse_error->message, ": ");
    const char *name = colon == NULL ? "" : colon + 2;
    switch (code) {
    case CYAML_ERR_INVALID_KEY:
        named_path(parse_error, name, path, sizeof(path));
        return sr_config_reject(source, err, path, "unknown field");
    case CYAML_ERR_MAPPING_FIELD_MISSING:
        named_path(parse_error, name, path, sizeof(path));
        return sr_config_reject(source, err, path, "missing");
    case CYAML_ERR_INVALID_VALUE:
        return reject_value(source, parse_error, err);
    case CYAML_ERR_STRING_LENGTH_MIN:
        trace_path(parse_error, 0, path, sizeof(path));
        return sr_config_reject(source, err, path, "must not be empty");
    case CYAML_ERR_STRING_LENGTH_MAX:
        trace_path(parse_error, 0, path, sizeof(path));
        return sr_config_reject(source, err, path, "longer than %d bytes", TEXT_MAX);
    case CYAML_ERR_SEQUENCE_ENTRIES_MIN:
        trace_path(parse_error, 1, path, sizeof(path));
        return sr_config_reject(source, err, path, "needs at least one entry");
    case CYAML_ERR_SEQUENCE_ENTRIES_MAX:
        trace_path(parse_error, 1, path, sizeof(path));
        return sr_config_reject(source, err, path, "at most %d entries", entries_max(path));
    default:
        trace_path(parse_error, 0, path, sizeof(path));
        return sr_config_reject(source, err, path, "%s", parse_error->message);
    }
}
