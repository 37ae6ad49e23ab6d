/* SPDX-License-Identifier: Apache-2.0
 *
 * Fills and frees a struct of settings by walking its table. Unknown fields are reported
 * first, because a misspelled key is the usual cause of a missing one.
 */
#include "storage/policy/schema.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "proto/member.h"

_Static_assert(SR_NAME_BYTES_MAX == 63, "see the rule");

const char *sr_schema_check_name(const char *text)
{
    return sr_is_name(text) ? NULL
                            : "must be 1 to 63 of a-z, 0-9 and '-', and not start or end with '-'";
}

const struct sr_config_key *sr_schema_find(const struct sr_config_key *key, const char *path)
{
    if (path[0] == 0) {
        return key;
    }
    if (key->type == SR_CONFIG_OPTIONAL) {
        return sr_schema_find(key->keys, path);
    }
    if (key->type == SR_CONFIG_LIST) {
        return path[0] == '[' && strchr(path, ']') != NULL
                   ? sr_schema_find(key->keys, strchr(path, ']') + 1)
                   : NULL;
    }
    path += path[0] == '.';
    for (const struct sr_config_key *child = key->keys; child != NULL && child->name != NULL;
         child++) {
        size_t size = strlen(child->name);
        if (strncmp(path, child->name, size) == 0 && strchr(".[", path[size]) != NULL) {
            return sr_schema_find(child, path + size);
        }
        if (strncmp(path, child->name, strlen(path)) == 0 && child->name[strlen(path)] == '.') {
            return key;
        }
    }
    return NULL;
}

static int check_shape(const struct sr_config_key *schema, const struct sr_config_source *source,
                       const struct sr_config_field *field, struct sr_err *err)
{
    const struct sr_config_key *key = sr_schema_find(schema, field->path);
    if (key == NULL) {
        return sr_config_reject(source, err, field->path, "unknown field");
    }
    const char *expected = NULL;
    if (key->type == SR_CONFIG_LIST) {
        expected = field->is_list ? NULL : "a list";
    } else if (key->keys != NULL) {
        expected = field->scalar == NULL && !field->is_list ? NULL : "a mapping of fields";
    } else if (field->scalar == NULL) {
        expected = "a single value";
    }
    return expected == NULL ? SR_OK
                            : sr_config_reject(source, err, field->path, "must be %s", expected);
}

/* Accepts only decimal digits without a leading zero, since YAML 1.1 reads "010" as octal. */
static bool parse_number(const char *text, uint64_t *ret)
{
    size_t digits = strspn(text, "0123456789");
    *ret = 0;
    for (size_t i = 0; i < digits; i++) {
        *ret = *ret * 10 + (uint64_t)(text[i] - '0');
    }
    return digits > 0 && digits < 20 && text[digits] == 0 && (text[0] != '0' || digits == 1);
}

static int parse_choice(const struct sr_config_source *source, const char *path, const char *text,
                        const char *const *choices, uint64_t *ret, struct sr_err *err)
{
    /* Even positions are false. */
    static const char *const booleans[] = {"false", "true", "False", "True", "FALSE", "TRUE", "no",
                                           "yes",   "No",   "Yes",   "off",  "on",    NULL};
    const char *const *words = choices != NULL ? choices : booleans;
    char list[128] = "";
    for (size_t i = 0; words[i] != NULL; i++) {
        if (strcmp(text, words[i]) == 0) {
            *ret = choices != NULL ? i : i % 2;
            return SR_OK;
        }
        size_t used = strlen(list);
        (void)snprintf(list + used, sizeof(list) - used, "%s%s", i == 0 ? "one of " : ", ",
                       words[i]);
    }
    return sr_config_reject(source, err, path, "must be %s",
                            choices != NULL ? list : "true or false");
}

static int parse_integer(const struct sr_config_source *source, const struct sr_config_key *key,
                         const char *path, const char *text, uint64_t *ret, struct sr_err *err)
{
    char min[SR_DURATION_CHARS];
    char max[SR_DURATION_CHARS];
    switch (key->type) {
    case SR_CONFIG_NUMBER:
        return parse_number(text, ret) && *ret >= key->min && *ret <= key->max
                   ? SR_OK
                   : sr_config_reject(source, err, path,
                                      "must be an integer from %" PRIu64 " to %" PRIu64, key->min,
                                      key->max);
    case SR_CONFIG_DURATION:
        return sr_duration_parse(text, ret) && *ret >= key->min && *ret <= key->max
                   ? SR_OK
                   : sr_config_reject(
                         source, err, path,
                         "must be a duration from %s to %s, with a unit (ms, s, m, h, d)",
                         sr_duration_text(key->min, min), sr_duration_text(key->max, max));
    case SR_CONFIG_TIME:
        return sr_rfc3339_parse(text, ret)
                   ? SR_OK
                   : sr_config_reject(source, err, path,
                                      "must be a time such as 2030-01-31T08:00:00Z");
    default:
        return parse_choice(source, path, text, key->choices, ret, err);
    }
}

static void store_integer(void *at, size_t size, uint64_t value)
{
    if (size == sizeof(uint64_t)) {
        *(uint64_t *)at = value;
    } else if (size == sizeof(unsigned)) {
        *(unsigned *)at = (unsigned)value;
    } else {
        *(bool *)at = value != 0;
    }
}

static int load_text(const struct sr_config_source *source, const struct sr_config_key *key,
                     const char *path, const char *text, char **ret, struct sr_err *err)
{
    if (strlen(text) > key->max) {
        return sr_config_reject(source, err, path, "longer than %" PRIu64 " bytes", key->max);
    }
    const char *rule = strlen(text) < key->min ? "must not be empty"
                       : key->check != NULL    ? key->check(text)
                                               : NULL;
    if (rule != NULL) {
        return sr_config_reject(source, err, path, "%s", rule);
    }
    *ret = sr_strdup(text);
    return SR_OK;
}

static int load_key(const struct sr_config_source *source, const struct sr_config_key *key,
                    const char *path, char *owner, struct sr_err *err);

static int load_list(const struct sr_config_source *source, const struct sr_config_key *key,
                     const char *path, char *owner, struct sr_err *err)
{
    char **entries = (char **)(void *)(owner + key->offset);
    unsigned *count = (unsigned *)(void *)(owner + key->count_offset);
    char entry[SR_CONFIG_PATH_MAX];
    *entries = sr_calloc(key->max, key->keys->size);
    for (;;) {
        (void)snprintf(entry, sizeof(entry), "%s[%u]", path, *count);
        if (sr_config_source_find(source, entry) == NULL) {
            return *count >= key->min
                       ? SR_OK
                       : sr_config_reject(source, err, path, "needs at least one entry");
        }
        if (*count == key->max) {
            return sr_config_reject(source, err, path, "at most %u entries", *count);
        }
        if (load_key(source, key->keys, entry, *entries + (*count)++ * key->keys->size, err) !=
            SR_OK) {
            return SR_INVALID;
        }
    }
}

/* Loads the value at @path into the member of @owner that @key describes. */
static int load_key(const struct sr_config_source *source, const struct sr_config_key *key,
                    const char *path, char *owner, struct sr_err *err)
{
    const struct sr_config_field *field = sr_config_source_find(source, path);
    void *at = owner + key->offset;
    uint64_t value = key->fallback;
    if (field == NULL && key->is_required) {
        return sr_config_reject(source, err, path, "missing");
    }
    int status = SR_OK;
    switch (key->type) {
    case SR_CONFIG_TEXT:
        return field == NULL ? SR_OK : load_text(source, key, path, field->scalar, at, err);
    case SR_CONFIG_LIST:
        return field == NULL ? SR_OK : load_list(source, key, path, owner, err);
    case SR_CONFIG_OPTIONAL:
        *(char **)at = field == NULL ? NULL : sr_zalloc(key->keys->size);
        return field == NULL ? SR_OK : load_key(source, key->keys, path, *(char **)at, err);
    case SR_CONFIG_STRUCT:
        for (const struct sr_config_key *child = key->keys; child->name != NULL; child++) {
            char name[SR_CONFIG_PATH_MAX];
            (void)snprintf(name, sizeof(name), "%s%s%s", path, path[0] == 0 ? "" : ".",
                           child->name);
            SR_TRY(load_key(source, child, name, at, err));
        }
        return SR_OK;
    default:
        status =
            field == NULL ? SR_OK : parse_integer(source, key, path, field->scalar, &value, err);
        store_integer(at, key->size, value);
        return status;
    }
}

int sr_schema_fill(const struct sr_config_key *schema, const struct sr_config_source *source,
                   void *owner, struct sr_err *err)
{
    for (size_t i = 0; i < source->field_count; i++) {
        if (check_shape(schema, source, &source->fields[i], err) != SR_OK) {
            return SR_INVALID;
        }
    }
    return load_key(source, schema, "", owner, err);
}

void sr_schema_set_defaults(const struct sr_config_key *schema, void *owner)
{
    for (const struct sr_config_key *key = schema->keys; key->name != NULL; key++) {
        if (key->type != SR_CONFIG_TEXT && key->keys == NULL) {
            store_integer((char *)owner + key->offset, key->size, key->fallback);
        }
    }
}

void sr_schema_free(const struct sr_config_key *key, void *owner)
{
    void *at = (char *)owner + key->offset;
    if (key->type == SR_CONFIG_STRUCT) {
        for (const struct sr_config_key *child = key->keys; child->name != NULL; child++) {
            sr_schema_free(child, at);
        }
    } else if (key->type == SR_CONFIG_TEXT || key->keys != NULL) {
        for (unsigned i = 0; i < sr_config_entry_count(key, owner); i++) {
            sr_schema_free(key->keys, *(char **)at + i * key->keys->size);
        }
        sr_free(*(char **)at);
    }
}
