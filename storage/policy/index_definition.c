/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the syntax and the limits of an index's name, key patterns, and fields.
 * storage/state/index relies on that: it asserts that a path can be parsed, and copies the fields
 * into arrays of fixed size.
 */
#include "storage/policy/index_definition.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "proto/level.h"
#include "proto/subject.h"
#include "storage/policy/json_path.h"

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_.0123456789"

Strongroom__V1__IndexField *sr_index_fields_add(struct sr_index_fields *fields)
{
    sr_check(fields->count < SR_INDEX_FIELDS_MAX);
    Strongroom__V1__IndexField *field = &fields->messages[fields->count];
    strongroom__v1__index_field__init(field);
    fields->list[fields->count++] = field;
    return field;
}

/* Adds the size of the field's paths to *@bytes. */
static int check_field(const Strongroom__V1__IndexField *field, size_t number, size_t *bytes,
                       struct sr_err *err)
{
    /* An unknown member could change the meaning of the field, and has no limit on its size. */
    if ((unsigned)field->type > STRONGROOM__V1__INDEX_FIELD__TYPE__TIME ||
        field->base.n_unknown_fields > 0) {
        return sr_err_set(err, SR_INVALID, "fields[%zu]: has an unknown type or member", number);
    }
    if (field->ignore_case && field->type != STRONGROOM__V1__INDEX_FIELD__TYPE__PLAIN) {
        return sr_err_set(err, SR_INVALID, "fields[%zu].ignore_case: a time has no case", number);
    }
    if (field->n_paths == 0 || field->n_paths > SR_INDEX_PATHS_MAX) {
        return sr_err_set(err, SR_INVALID, "fields[%zu].paths: must have 1 to %d entries", number,
                          SR_INDEX_PATHS_MAX);
    }
    for (size_t i = 0; i < field->n_paths; i++) {
        struct sr_json_path path;
        struct sr_path_error error;
        if (!sr_json_path_parse(field->paths[i], &path, &error)) {
            return sr_err_set(err, SR_INVALID, "fields[%zu].paths[%zu]: at byte %zu: expected %s",
                              number, i, error.position, error.expected);
        }
        *bytes += strlen(field->paths[i]);
    }
    return SR_OK;
}

static int check_fields(const Strongroom__V1__IndexCreateRequest *definition, struct sr_err *err)
{
    size_t bytes = 0;
    if (definition->n_fields == 0 || definition->n_fields > SR_INDEX_FIELDS_MAX) {
        return sr_err_set(err, SR_INVALID, "fields: must have 1 to %d entries",
                          SR_INDEX_FIELDS_MAX);
    }
    for (size_t i = 0; i < definition->n_fields; i++) {
        SR_TRY(check_field(definition->fields[i], i, &bytes, err));
    }
    return bytes <= SR_INDEX_PATHS_BYTES_MAX
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "fields: the paths together exceed %d bytes",
                            SR_INDEX_PATHS_BYTES_MAX);
}

static int check_unique_within(const Strongroom__V1__IndexCreateRequest *definition,
                               struct sr_err *err)
{
    const char *within = definition->unique_within;
    size_t size = strlen(within);
    if (size == 0) {
        return SR_OK;
    }
    if (!definition->unique) {
        return sr_err_set(err, SR_INVALID, "unique_within: needs unique");
    }
    /* Without a star, all keys have the same prefix, which suggests a mistake. */
    if (strncmp(definition->keys, within, size) != 0 || within[size - 1] != '/' ||
        strchr(within, '*') == NULL) {
        return sr_err_set(err, SR_INVALID,
                          "unique_within: must be the start of keys up to a slash, and have a "
                          "star, such as tenant/*/");
    }
    return SR_OK;
}

int sr_index_definition_check(const Strongroom__V1__IndexCreateRequest *definition,
                              struct sr_err *err)
{
    size_t name_size = strlen(definition->name);
    if (name_size == 0 || name_size > SR_INDEX_NAME_BYTES_MAX ||
        strspn(definition->name, NAME_CHARS) != name_size) {
        return sr_err_set(err, SR_INVALID, "name: must be 1 to %d letters, digits, and \"-_.\"",
                          SR_INDEX_NAME_BYTES_MAX);
    }
    char pattern[SR_SUBJECT_PATTERN_BYTES_MAX + 2]; /* the slash lets it end with a star */
    (void)snprintf(pattern, sizeof(pattern), "%s/", definition->keys);
    if (definition->keys[0] == 0 || !sr_key_pattern_is_valid(pattern)) {
        return sr_err_set(err, SR_INVALID,
                          "keys: must be a pattern of fewer than %d bytes, in which each star is a "
                          "whole segment",
                          (int)SR_SUBJECT_PATTERN_BYTES_MAX);
    }
    SR_TRY(check_unique_within(definition, err));
    return check_fields(definition, err);
}

static bool fields_equal(const Strongroom__V1__IndexField *a, const Strongroom__V1__IndexField *b)
{
    bool is_same = a->type == b->type && (a->ignore_case != 0) == (b->ignore_case != 0) &&
                   a->n_paths == b->n_paths;
    for (size_t i = 0; is_same && i < a->n_paths; i++) {
        is_same = strcmp(a->paths[i], b->paths[i]) == 0;
    }
    return is_same;
}

bool sr_index_definitions_equal(const Strongroom__V1__IndexCreateRequest *a,
                                const Strongroom__V1__IndexCreateRequest *b)
{
    bool is_same = strcmp(a->keys, b->keys) == 0 && (a->unique != 0) == (b->unique != 0) &&
                   strcmp(a->unique_within, b->unique_within) == 0 && a->n_fields == b->n_fields;
    for (size_t i = 0; is_same && i < a->n_fields; i++) {
        is_same = fields_equal(a->fields[i], b->fields[i]);
    }
    return is_same;
}

void sr_index_describe_fields(const Strongroom__V1__IndexCreateRequest *definition,
                              struct sr_buf *out)
{
    for (size_t i = 0; i < definition->n_fields; i++) {
        const Strongroom__V1__IndexField *field = definition->fields[i];
        sr_buf_append_text(out, i > 0 ? ", " : "");
        sr_buf_append_text(out,
                           field->type == STRONGROOM__V1__INDEX_FIELD__TYPE__TIME ? "time " : "");
        for (size_t k = 0; k < field->n_paths; k++) {
            sr_buf_append_text(out, k > 0 ? " or " : "");
            sr_buf_append_text(out, field->paths[k]);
        }
        sr_buf_append_text(out, field->ignore_case ? " ignoring case" : "");
    }
}

unsigned sr_index_feature_level(const Strongroom__V1__IndexCreateRequest *definition)
{
    for (size_t i = 0; i < definition->n_fields; i++) {
        if (definition->fields[i]->ignore_case) {
            return SR_LEVEL_IGNORE_CASE;
        }
    }
    return 1;
}

Strongroom__V1__IndexCreateRequest sr_index_definition_of(const Strongroom__V1__IndexStatus *index)
{
    Strongroom__V1__IndexCreateRequest definition = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    definition.name = index->name;
    definition.keys = index->keys;
    definition.fields = index->fields;
    definition.n_fields = index->n_fields;
    definition.unique = index->unique;
    definition.unique_within = index->unique_within;
    definition.allow_empty = index->allow_empty;
    return definition;
}

Strongroom__V1__IndexStatus sr_index_defined(const Strongroom__V1__IndexCreateRequest *definition)
{
    Strongroom__V1__IndexStatus index = STRONGROOM__V1__INDEX_STATUS__INIT;
    index.name = definition->name;
    index.keys = definition->keys;
    index.fields = definition->fields;
    index.n_fields = definition->n_fields;
    index.unique = definition->unique;
    index.unique_within = definition->unique_within;
    index.allow_empty = definition->allow_empty;
    return index;
}

bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index)
{
    const Strongroom__V1__IndexCreateRequest definition = sr_index_definition_of(index);
    bool is_valid = index->id >= 1 && index->id <= SR_INDEXES_MAX &&
                    sr_index_definition_check(&definition, NULL) == SR_OK &&
                    (unsigned)index->state <= STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING &&
                    (unsigned)index->failure <= STRONGROOM__V1__INDEX_STATUS__FAILURE__NO_MATCH &&
                    index->position.len <= SR_KEY_BYTES_MAX &&
                    index->n_conflicts <= SR_INDEX_CONFLICTS_MAX;
    for (size_t i = 0; is_valid && i < index->n_conflicts; i++) {
        is_valid = index->conflicts[i]->key.len <= SR_INDEX_CONFLICT_KEY_BYTES_MAX &&
                   index->conflicts[i]->duplicate_key.len <= SR_INDEX_CONFLICT_KEY_BYTES_MAX;
    }
    return is_valid;
}
