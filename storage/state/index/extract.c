/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches keys, follows field paths, and encodes values in an order-preserving form.
 */
#include "storage/state/index/extract.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/reader.h"
#include "base/secret.h"
#include "proto/subject.h"
#include "storage/policy/index_definition.h"

#define INTEGER_CHARS 21
#define DIGITS        "0123456789"

_Static_assert(SR_INDEX_ORDERED_BYTES + 3 * SR_ENTRY_HASH_BYTES + 4 < UINT8_MAX, "a name's size");

/* ---- Definitions ---- */

bool sr_index_is_valid(const Strongroom__V1__IndexStatus *index)
{
    return index->id >= 1 && index->id <= SR_INDEXES_MAX &&
           sr_index_definition_is_valid(index->name, index->keys, index->field) &&
           (unsigned)index->state <= STRONGROOM__V1__INDEX_STATUS__STATE__DROPPING &&
           index->position.len <= SR_KEY_BYTES_MAX;
}

bool sr_index_matches(const Strongroom__V1__IndexStatus *index, struct sr_bytes key)
{
    size_t size = sr_subject_size(index->keys, key);
    return size > 0 && (size == key.size || index->keys[strlen(index->keys) - 1] == '/');
}

/* The longest prefix of @key that ends with the slash after a star of @pattern. May be empty. */
static struct sr_bytes scope_of(const char *pattern, struct sr_bytes key)
{
    struct sr_bytes scope = {key.data, 0};
    for (size_t at = 0; at < key.size; at++) {
        if (key.data[at] != '/') {
            continue;
        }
        const char *slash = strchr(pattern, '/');
        if (slash == NULL) {
            break;
        }
        scope.size = *pattern == '*' ? at + 1 : scope.size;
        pattern = slash + 1;
    }
    return scope;
}

struct sr_interval sr_index_interval(const Strongroom__V1__IndexStatus *index,
                                     struct sr_bytes prefix, struct sr_buf *bounds)
{
    struct sr_bytes scope = scope_of(index->keys, prefix);
    const char *rest = index->keys;
    for (size_t at = 0; at < scope.size; at++) {
        rest += scope.data[at] == '/' ? strcspn(rest, "/") + 1 : 0;
    }
    size_t fixed = strcspn(rest, "*");
    if (prefix.size > scope.size + fixed && memcmp(prefix.data + scope.size, rest, fixed) == 0) {
        scope = prefix;
        fixed = 0;
    }
    size_t size = scope.size + fixed;
    for (int i = 0; i < 2; i++) {
        sr_buf_append(bounds, scope.data, scope.size);
        sr_buf_append(bounds, rest, fixed);
    }
    while (bounds->size > size && ++bounds->data[bounds->size - 1] == 0) {
        bounds->size--;
    }
    return (struct sr_interval){size > 0 ? (struct sr_bytes){bounds->data, size} : SR_SMALLEST_KEY,
                                bounds->size > size
                                    ? (struct sr_bytes){bounds->data + size, bounds->size - size}
                                    : SR_NO_END};
}

void sr_index_append_head(struct sr_buf *out, const Strongroom__V1__IndexStatus *index,
                          struct sr_bytes prefix)
{
    struct sr_bytes scope = scope_of(index->keys, prefix);
    sr_buf_append_u8(out, (uint8_t)index->id);
    if (scope.size > 0) {
        sr_buf_append_u8(out, SR_ENTRY_SCOPED);
        sr_entry_append_hash(out, scope);
    } else {
        sr_buf_append_u8(out, index->unique ? SR_ENTRY_UNIQUE : SR_ENTRY_SHARED);
    }
}

/* ---- Values ---- */

/* UTF-8 has no byte 0xff, so adding 1 frees the byte 0 for the end. */
static void append_string(struct sr_buf *out, struct sr_bytes text)
{
    sr_buf_append_u8(out, SR_INDEX_STRING);
    for (size_t i = 0; i < text.size && i < SR_INDEX_ORDERED_BYTES; i++) {
        sr_buf_append_u8(out, (uint8_t)(text.data[i] + 1));
    }
    sr_buf_append_u8(out, text.size > SR_INDEX_ORDERED_BYTES);
    if (text.size > SR_INDEX_ORDERED_BYTES) {
        sr_entry_append_hash(out, text);
    }
}

/* The nearest double, and the distance from it, which keeps all 64-bit integers apart. */
static void append_number(struct sr_buf *out, const json_t *number)
{
    const uint64_t sign = UINT64_C(1) << 63;
    double nearest = json_number_value(number);
    uint64_t rest = 0;
    uint64_t bits = 0;
    if (json_is_integer(number)) {
        rest = (uint64_t)json_integer_value(number) -
               (nearest >= 0x1p63 ? sign : (uint64_t)(int64_t)nearest);
    }
    memcpy(&bits, &nearest, sizeof(bits));
    sr_buf_append_u8(out, SR_INDEX_NUMBER);
    sr_buf_append_u64(out, nearest < 0 ? ~bits : bits | sign);
    sr_buf_append_u16(out, (uint16_t)(rest + 0x8000));
}

bool sr_index_append_value(struct sr_buf *out, enum sr_index_type type, const char *text)
{
    if (type == SR_INDEX_STRING) {
        append_string(out, sr_bytes_of(text));
        return strchr(text, 0xff) == NULL;
    }
    if (text[strspn(text, DIGITS "+-.eE")] != 0) {
        return false;
    }
    json_auto_t *number = json_loads(text, JSON_DECODE_ANY, NULL);
    if (number == NULL) {
        number = json_loads(text, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, NULL);
    }
    if (number != NULL) {
        append_number(out, number);
    }
    return number != NULL;
}

/* False: the encoded @value is neither a 64-bit integer nor a short string. @out must be zeroed. */
static bool decode_text(struct sr_bytes value, char out[INTEGER_CHARS])
{
    if (value.data[0] == SR_INDEX_STRING) {
        for (size_t i = 1; i + 1 < value.size && i < INTEGER_CHARS; i++) {
            out[i - 1] = (char)(value.data[i] - 1);
        }
        return strlen(out) + 2 == value.size;
    }
    const uint64_t sign = UINT64_C(1) << 63;
    struct sr_reader number = sr_reader_of(value.data + 1, value.size - 1);
    uint64_t bits = sr_read_u64(&number);
    double nearest = 0;
    bits = (bits & sign) != 0 ? bits & ~sign : ~bits;
    memcpy(&nearest, &bits, sizeof(bits));
    if (nearest < -0x1p63 || nearest > 0x1p63) {
        return false;
    }
    uint64_t whole = nearest >= 0x1p63 ? sign : (uint64_t)(int64_t)nearest;
    int64_t integer = (int64_t)(whole + sr_read_u16(&number) - 0x8000);
    (void)snprintf(out, INTEGER_CHARS, "%lld", (long long)integer);
    return (double)integer == nearest;
}

bool sr_index_append_equivalent(struct sr_buf *out, struct sr_bytes value)
{
    char text[INTEGER_CHARS] = {0};
    char decimal[INTEGER_CHARS] = {0};
    SR_AUTO_WIPE(text);
    SR_AUTO_WIPE(decimal);
    if (!decode_text(value, text)) {
        return false;
    }
    (void)snprintf(decimal, sizeof(decimal), "%lld", strtoll(text, NULL, 10));
    return strcmp(text, decimal) == 0 &&
           sr_index_append_value(
               out, value.data[0] == SR_INDEX_STRING ? SR_INDEX_NUMBER : SR_INDEX_STRING, text);
}

/* ---- Records ---- */

struct extraction {
    const Strongroom__V1__IndexStatus *index;
    struct sr_bytes key;
    struct sr_buf *list;
    bool is_rounded; /* see sr_json_parse_record */
    size_t entries;  /* in all indexes so far, including repeated ones */
};

static void add_name(struct extraction *extraction, struct sr_bytes scope, const json_t *value)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    sr_buf_reserve(&name, UINT8_MAX);
    sr_index_append_head(&name, extraction->index, scope);
    if (json_is_string(value)) {
        append_string(&name, sr_json_utf8(value));
    } else {
        append_number(&name, value);
    }
    if (!extraction->index->unique) {
        sr_entry_append_hash(&name, extraction->key);
    }
    if (!sr_entry_list_has(sr_buf_bytes(extraction->list), sr_buf_bytes(&name))) {
        sr_buf_reserve_wiping(extraction->list, 1 + name.size);
        sr_buf_append_u8(extraction->list, (uint8_t)name.size);
        sr_buf_append(extraction->list, name.data, name.size);
    }
    extraction->entries++;
}

static bool add_value(struct extraction *extraction, const json_t *value)
{
    if (!json_is_string(value) && !json_is_number(value)) {
        return true;
    }
    struct sr_bytes scope = extraction->key;
    for (; (scope = scope_of(extraction->index->keys, scope)).size > 0; scope.size--) {
        add_name(extraction, scope, value);
    }
    add_name(extraction, scope, value);
    double real = json_real_value(value);
    return extraction->entries <= SR_INDEX_ENTRIES_MAX &&
           (!extraction->is_rounded || (real > -0x1p53 && real < 0x1p53));
}

/* Adds the values at @path below @node, which may be NULL. The path bounds the recursion. */
static bool follow(struct extraction *extraction, const json_t *node, const char *path)
{
    if (node == NULL || *path == 0) {
        return add_value(extraction, node);
    }
    if (*path != '[') {
        path += *path == '.';
        size_t size = strcspn(path, ".[");
        return follow(extraction, json_object_getn(node, path, size), path + size);
    }
    const char *rest = strchr(path, ']') + 1;
    if (path[1] != '*') {
        return follow(extraction, json_array_get(node, strtoul(path + 1, NULL, 10)), rest);
    }
    for (size_t i = 0; i < json_array_size(node); i++) {
        if (!follow(extraction, json_array_get(node, i), rest)) {
            return false;
        }
    }
    return true;
}

unsigned sr_index_extract(const Strongroom__V1__IndexStatus *const *indexes, size_t count,
                          struct sr_bytes key, struct sr_bytes value, struct sr_buf *list)
{
    struct extraction extraction = {.key = key, .list = list};
    json_auto_t *root = NULL;
    if (count > 0 && !sr_json_parse_record(value, &root, &extraction.is_rounded)) {
        return indexes[0]->id;
    }
    for (size_t i = 0; i < count; i++) {
        size_t before = list->size;
        extraction.index = indexes[i];
        if (!follow(&extraction, root, indexes[i]->field)) {
            return indexes[i]->id;
        }
        const uint8_t mark[] = {2, (uint8_t)indexes[i]->id,
                                list->size > before ? SR_ENTRY_INDEXED : SR_ENTRY_SKIPPED};
        sr_buf_reserve_wiping(list, sizeof(mark));
        sr_buf_append(list, mark, sizeof(mark));
    }
    return 0;
}
