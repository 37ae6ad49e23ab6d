/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the paths of an index to a record, for a comparison with another JSONPath implementation.
 * Each line of the input is a JSON array of the record and one path for each field. Each line of
 * the output is null if a path is invalid, and otherwise has what the first path selects, and the
 * record's tuples in hexadecimal.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/json/object.h"
#include "storage/policy/index_definition.h"
#include "storage/policy/json_path.h"
#include "storage/state/index/tuples.h"
#include "tests/json_check.h"

static void add_nodes(const struct sr_json_path *path, size_t depth,
                      const struct sr_json_value *value, json_t *nodes)
{
    if (depth == path->count) {
        json_array_append_new(nodes, to_jansson(value, false));
        return;
    }
    struct sr_path_cursor cursor = {.path = path, .depth = depth, .parent = value};
    size_t steps = 0;
    for (const struct sr_json_value *child; (child = sr_json_path_next(&cursor, &steps)) != NULL;) {
        add_nodes(path, depth + 1, child, nodes);
    }
}

static json_t *find_tuples(const Strongroom__V1__IndexCreateRequest *definition,
                           const struct sr_json_value *record)
{
    const Strongroom__V1__IndexStatus index = sr_index_defined(definition);
    struct sr_index_document document = {.root = record};
    struct sr_index_tuples tuples = {0};
    bool fits = sr_index_find_tuples(&index, &document, SR_INDEX_ENTRIES_MAX, &tuples) ==
                SR_INDEX_CAUSE(NONE);
    json_t *list = fits ? json_array() : json_null();
    for (size_t i = 0; fits && i < tuples.count; i++) {
        char text[2 * SR_INDEX_TUPLE_BYTES_MAX + 1];
        struct sr_bytes tuple = sr_index_tuple_at(&tuples, i);
        sr_hex(tuple.data, tuple.size, text);
        json_array_append_new(list, json_string(text));
    }
    sr_buf_close(&tuples.bytes);
    return list;
}

static json_t *evaluate(const json_t *question)
{
    struct sr_index_fields fields = {0};
    char *paths[SR_INDEX_FIELDS_MAX] = {0};
    for (size_t i = 0; i + 1 < json_array_size(question); i++) {
        Strongroom__V1__IndexField *field = sr_index_fields_add(&fields);
        paths[i] = sr_unconst(json_string_value(json_array_get(question, i + 1)));
        field->paths = &paths[i];
        field->n_paths = 1;
    }
    Strongroom__V1__IndexCreateRequest definition = STRONGROOM__V1__INDEX_CREATE_REQUEST__INIT;
    definition.name = definition.keys = sr_unconst("test");
    definition.fields = fields.list;
    definition.n_fields = fields.count;
    if (sr_index_definition_check(&definition, NULL) != SR_OK) {
        return json_null();
    }
    struct sr_json_path path;
    struct sr_path_error error;
    /* The scanner takes only objects with members, so the record becomes a member of one. */
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    SR_AUTO(sr_json_record_close) struct sr_json_record outer = {0};
    sr_json_dump(json_pack("{sO}", "record", json_array_get(question, 0)), &text);
    sr_check(sr_json_record_parse(sr_buf_bytes(&text), &outer) && outer.root != NULL);
    const struct sr_json_value *record = &outer.root->children[0];
    json_t *nodes = json_array();
    sr_check(sr_json_path_parse(paths[0], &path, &error));
    add_nodes(&path, 0, record, nodes);
    return json_pack("{so so}", "nodes", nodes, "tuples", find_tuples(&definition, record));
}

int main(void)
{
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        json_auto_t *question = json_loads(line, JSON_ALLOW_NUL, NULL);
        sr_check(question != NULL);
        json_auto_t *result = evaluate(question);
        sr_check(json_dumpf(result, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII) == 0);
        (void)putchar('\n');
    }
    free(line);
    return 0;
}
