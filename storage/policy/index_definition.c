/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the syntax of an index's name, key pattern, and field path. storage/state/index/extract.c
 * relies on that, and does not check a path again when it follows it.
 */
#include "storage/policy/index_definition.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "proto/limits.h"
#include "proto/subject.h"

#define DIGITS     "0123456789"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_." DIGITS

static bool is_field(const char *path)
{
    do {
        size_t size = strcspn(path, ".[]*");
        if (size == 0) {
            return false;
        }
        for (path += size; *path == '['; path += size + 2) {
            size = path[1] == '*' ? 1 : strspn(path + 1, DIGITS);
            if (size == 0 || size > 6 || path[size + 1] != ']') {
                return false;
            }
        }
    } while (*path++ == '.');
    return path[-1] == 0;
}

bool sr_index_definition_is_valid(const char *name, const char *keys, const char *field)
{
    char pattern[SR_SUBJECT_PATTERN_BYTES_MAX + 2]; /* the slash lets it end with a star */
    (void)snprintf(pattern, sizeof(pattern), "%s/", keys);
    size_t name_size = strlen(name);
    json_auto_t *utf8 = json_string(field);
    return name_size > 0 && name_size <= SR_INDEX_NAME_BYTES_MAX &&
           strspn(name, NAME_CHARS) == name_size && keys[0] != 0 &&
           sr_key_pattern_is_valid(pattern) && utf8 != NULL &&
           strlen(field) <= SR_INDEX_FIELD_BYTES_MAX && is_field(field);
}

bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index)
{
    return index->id >= 1 && index->id <= SR_INDEXES_MAX &&
           sr_index_definition_is_valid(index->name, index->keys, index->field) &&
           (unsigned)index->state <= STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING &&
           index->position.len <= SR_KEY_BYTES_MAX;
}
