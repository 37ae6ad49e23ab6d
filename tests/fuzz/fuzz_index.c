/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the extraction of index entries. An input is four lines: a key pattern, a field, a key,
 * and a value, which is all the rest.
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
    SR_AUTO(sr_buf_close) struct sr_buf list = {0};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    const struct sr_interval keys = sr_index_interval(index, (struct sr_bytes){0}, &end);
    sr_check(sr_interval_contains(&keys, key));
    if (sr_index_extract(&index, 1, key, value, &list) != 0) {
        return;
    }
    size_t count = 0;
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    for (struct sr_bytes name; sr_entry_list_next(&reader, &name); count++) {
        struct sr_bytes rest = {list.data + reader.offset, sr_reader_left(&reader)};
        sr_check(name.data[0] == index->id && !sr_entry_list_has(rest, name));
    }
    sr_check(count >= 1 && count <= SR_INDEX_ENTRIES_MAX + 1);

    /* Another spelling of the same JSON has the same entries. */
    json_auto_t *root = json_loadb((const char *)value.data, value.size, JSON_ALLOW_NUL, NULL);
    if (root != NULL && memchr(value.data, 0, value.size) == NULL) {
        const size_t flags = JSON_ENSURE_ASCII | JSON_SORT_KEYS | JSON_ESCAPE_SLASH;
        SR_AUTO(sr_buf_close) struct sr_buf text = {0};
        SR_AUTO(sr_buf_close) struct sr_buf again = {0};
        size_t size = json_dumpb(root, NULL, 0, flags);
        (void)json_dumpb(root, (char *)sr_buf_extend(&text, size), size, flags);
        sr_check(sr_index_extract(&index, 1, key, sr_buf_bytes(&text), &again) == 0);
        sr_check(sr_bytes_equal(sr_buf_bytes(&list), sr_buf_bytes(&again)));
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
    index.field = strsep(&rest, "\n");
    const char *key = strsep(&rest, "\n");
    if (rest != NULL && sr_index_is_valid(&index) && sr_index_matches(&index, sr_bytes_of(key))) {
        SR_AUTO(sr_buf_close) struct sr_buf encoded = {0};
        size_t offset = (size_t)(rest - copy);
        check_record(&index, sr_bytes_of(key), (struct sr_bytes){data + offset, size - offset});
        (void)sr_index_append_value(&encoded, SR_INDEX_NUMBER, rest);
    }
    return 0;
}
