/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the extraction of index entries. An input is four lines: a key pattern, the fields, a key,
 * and a value, which is all the rest. Semicolons separate the fields, and bars their paths. A time
 * field starts with T.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/json/reader.h"
#include "storage/policy/index_definition.h"
#include "storage/state/index/extract.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_record(const Strongroom__V1__IndexStatus *index, struct sr_bytes key,
                         struct sr_bytes value)
{
    SR_AUTO(sr_index_names_close) struct sr_index_names names = {0};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    const struct sr_interval keys = sr_index_interval(index, (struct sr_bytes){0}, &end);
    sr_check(sr_interval_contains(&keys, key));
    sr_index_extract(&index, 1, key, value, &names);
    const struct sr_buf list = names.list;
    if (names.failed != NULL) {
        return;
    }
    size_t count = 0;
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name); count++) {
        sr_check(name.data[0] == index->id);
        struct sr_reader rest = reader;
        for (struct sr_bytes later; sr_entry_list_next(&rest, &later);) {
            sr_check(!sr_bytes_equal(name, later));
        }
    }
    sr_check(count >= 1 && count <= SR_INDEX_ENTRIES_MAX + 1);

    /* Another spelling of the same JSON has the same entries. */
    json_auto_t *root = json_loadb((const char *)value.data, value.size, JSON_ALLOW_NUL, NULL);
    if (root != NULL && memchr(value.data, 0, value.size) == NULL) {
        const size_t flags = JSON_ENSURE_ASCII | JSON_SORT_KEYS | JSON_ESCAPE_SLASH;
        SR_AUTO(sr_buf_close) struct sr_buf text = {0};
        SR_AUTO(sr_index_names_close) struct sr_index_names again = {0};
        size_t size = json_dumpb(root, NULL, 0, flags);
        (void)json_dumpb(root, (char *)sr_buf_extend(&text, size), size, flags);
        sr_index_extract(&index, 1, key, sr_buf_bytes(&text), &again);
        sr_check(again.failed == NULL);
        sr_check(sr_bytes_equal(sr_buf_bytes(&list), sr_buf_bytes(&again.list)));
    }
}

static void read_field(char *text, char **paths, struct sr_index_fields *fields)
{
    Strongroom__V1__IndexField *field = sr_index_fields_add(fields);
    if (*text == 'T') {
        field->type = STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
        text++;
    }
    field->paths = paths;
    while (text != NULL && field->n_paths < SR_INDEX_PATHS_MAX) {
        paths[field->n_paths++] = strsep(&text, "|");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SR_AUTO_PTR(sr_free) char *copy = memcpy(sr_zalloc(size + 1), data, size);
    char *rest = copy;
    Strongroom__V1__IndexStatus index = STRONGROOM__V1__INDEX_STATUS__INIT;
    index.id = 1;
    index.name = sr_unconst("fuzzed");
    index.unique = size % 2 != 0;
    index.keys = strsep(&rest, "\n");
    struct sr_index_fields fields = {0};
    char *paths[SR_INDEX_FIELDS_MAX][SR_INDEX_PATHS_MAX];
    for (char *line = strsep(&rest, "\n"); line != NULL && fields.count < SR_INDEX_FIELDS_MAX;) {
        read_field(strsep(&line, ";"), paths[fields.count], &fields);
    }
    index.fields = fields.list;
    index.n_fields = fields.count;
    if (size % 4 == 1 && strncmp(index.keys, "t/*/", 4) == 0) {
        index.unique_within = sr_unconst("t/*/");
    }
    if (size % 3 == 0) {
        index.failure = STRONGROOM__V1__INDEX_STATUS__FAILURE__CONFLICTS;
    }
    const char *key = strsep(&rest, "\n");
    if (rest != NULL && sr_index_is_valid(&index) && sr_index_matches(&index, sr_bytes_of(key))) {
        SR_AUTO(sr_buf_close) struct sr_buf encoded = {0};
        size_t offset = (size_t)(rest - copy);
        check_record(&index, sr_bytes_of(key), (struct sr_bytes){data + offset, size - offset});
        (void)sr_index_append_text(&encoded, SR_INDEX_NUMBER, rest, SR_INDEX_ORDERED_BYTES);
        (void)sr_index_append_text(&encoded, SR_INDEX_TIME, rest, SR_INDEX_ORDERED_BYTES);
    }
    return 0;
}
