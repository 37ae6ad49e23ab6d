/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the index entries of a record. An index has a key pattern, in which a star is one
 * segment, and a path to a field of the JSON value. Each string or number at that path gets an
 * entry, whose name is the index's ID, a kind, and the encoded value
 * (docs/formats/index-entries.md). Names are compared as bytes, so the encoding preserves the order
 * of values, except among strings that share their first SR_INDEX_ORDERED_BYTES.
 *
 * A scope is the prefix of a key up to a starred segment, such as one person's records. A value
 * gets one more entry for each scope, so that a lookup within it need not pass the entries of all
 * others.
 *
 * Each member derives the entries itself, and an index can reject a put. So the result must depend
 * only on the arguments. Names contain parts of values, which is why their buffers are wiped.
 */
#include "storage/state/index/extract.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/reader.h"
#include "base/secret.h"
#include "proto/subject.h"
#include "storage/policy/index_definition.h"

/* The sign, the 19 digits, and the NUL of a 64-bit integer. */
#define INTEGER_CHARS 21
#define DIGITS        "0123456789"

/* A list stores each name's size in one byte. The hashes are of a scope, a long string, and a key.
 * The 4 bytes are the ID, the kind, the type, and the end of a string. */
_Static_assert(SR_INDEX_ORDERED_BYTES + 3 * SR_ENTRY_HASH_BYTES + 4 < UINT8_MAX, "a name's size");

/* ---- Definitions ---- */

bool sr_index_matches(const Strongroom__V1__IndexStatus *index, struct sr_bytes key)
{
    /* This is the length of the prefix that matches. Only a pattern that ends with a slash also
     * matches the keys below it. */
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

/* Bounds the keys that can match, so that a build need not scan the entire store. */
struct sr_interval sr_index_interval(const Strongroom__V1__IndexStatus *index,
                                     struct sr_bytes prefix, struct sr_buf *bounds)
{
    struct sr_bytes scope = scope_of(index->keys, prefix);
    /* All keys begin with the scope, followed by the pattern's text up to its next star. If @prefix
     * extends that, it is the narrower bound. */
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
    /* The second copy becomes the end: its last byte is incremented, and bytes that overflow are
     * dropped. If none is left, the interval has no end. */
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
        /* A scope can be as long as a key, which would not fit into a name. */
        sr_entry_append_hash(out, scope);
    } else {
        sr_buf_append_u8(out, index->unique ? SR_ENTRY_UNIQUE : SR_ENTRY_SHARED);
    }
}

/* ---- Values ---- */

/* UTF-8 has no byte 0xff, so adding 1 frees the byte 0 for the end. A string thus sorts before its
 * extensions, whatever follows it in the name. A long string is truncated to bound the name, and
 * its hash keeps it distinct from others with the same start. */
static void append_string(struct sr_buf *out, struct sr_bytes text)
{
    sr_buf_append_u8(out, SR_INDEX_STRING);
    for (size_t i = 0; i < text.size && i < SR_INDEX_ORDERED_BYTES; i++) {
        sr_buf_append_u8(out, (uint8_t)(text.data[i] + 1));
    }
    /* A truncated string ends with 1, so that it sorts after the string that consists of exactly
     * these bytes, and a lookup of that one does not find it. */
    sr_buf_append_u8(out, text.size > SR_INDEX_ORDERED_BYTES);
    if (text.size > SR_INDEX_ORDERED_BYTES) {
        sr_entry_append_hash(out, text);
    }
}

/* Encodes the nearest double, so that integers and reals sort together, and 1 equals 1.0. The
 * distance from that double follows, because integers beyond 2^53 would otherwise collide. Doubles
 * below 2^63 are at most 1,024 apart, so 16 bits suffice for it. */
static void append_number(struct sr_buf *out, const json_t *number)
{
    const uint64_t sign = UINT64_C(1) << 63;
    double nearest = json_number_value(number);
    uint64_t rest = 0;
    uint64_t bits = 0;
    if (json_is_integer(number)) {
        /* The largest integers round to 2^63, whose conversion to int64_t is undefined. */
        rest = (uint64_t)json_integer_value(number) -
               (nearest >= 0x1p63 ? sign : (uint64_t)(int64_t)nearest);
    }
    memcpy(&bits, &nearest, sizeof(bits));
    sr_buf_append_u8(out, SR_INDEX_NUMBER);
    /* Inverting negative doubles, and setting the sign bit of the others, makes them sort as bytes.
     * It also makes -0 equal to 0. The offset 0x8000 makes negative distances sort before the
     * others. */
    sr_buf_append_u64(out, nearest < 0 ? ~bits : bits | sign);
    sr_buf_append_u16(out, (uint16_t)(rest + 0x8000));
}

bool sr_index_append_value(struct sr_buf *out, enum sr_index_type type, const char *text)
{
    if (type == SR_INDEX_STRING) {
        append_string(out, sr_bytes_of(text));
        /* The byte 0xff would be encoded as 0, which marks the end. No JSON string contains it. */
        return strchr(text, 0xff) == NULL;
    }
    /* The parser would also accept JSON that is not a number. */
    if (text[strspn(text, DIGITS "+-.eE")] != 0) {
        return false;
    }
    json_auto_t *number = json_loads(text, JSON_DECODE_ANY, NULL);
    /* An integer beyond 64 bits can be parsed only as a real. */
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
        /* The 2 bytes are the type and the end. A string that was truncated above, or that contains
         * a NUL, must not pass for the number with which it starts. */
        return strlen(out) + 2 == value.size;
    }
    const uint64_t sign = UINT64_C(1) << 63;
    struct sr_reader number = sr_reader_of(value.data + 1, value.size - 1);
    uint64_t bits = sr_read_u64(&number);
    double nearest = 0;
    bits = (bits & sign) != 0 ? bits & ~sign : ~bits;
    memcpy(&nearest, &bits, sizeof(bits));
    /* Converting a larger magnitude is undefined. 2^63 itself passes, because the largest integers
     * round to it. */
    if (nearest < -0x1p63 || nearest > 0x1p63) {
        return false;
    }
    uint64_t whole = nearest >= 0x1p63 ? sign : (uint64_t)(int64_t)nearest;
    int64_t integer = (int64_t)(whole + sr_read_u16(&number) - 0x8000);
    (void)snprintf(out, INTEGER_CHARS, "%lld", (long long)integer);
    /* The conversion has dropped any fraction, and 1.5 must not become "1". */
    return (double)integer == nearest;
}

/* A lookup of 1 also finds "1", so a unique index must treat the two as one value. */
bool sr_index_append_equivalent(struct sr_buf *out, struct sr_bytes value)
{
    char text[INTEGER_CHARS] = {0};
    char decimal[INTEGER_CHARS] = {0};
    SR_AUTO_WIPE(text);
    SR_AUTO_WIPE(decimal);
    if (!decode_text(value, text)) {
        return false;
    }
    /* Only the canonical digits count. The round trip excludes "01", "+1", and an overflow. */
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
    /* The record has an integer beyond 64 bits, so all of its numbers were parsed as doubles. */
    bool is_rounded;
    size_t entries; /* in all indexes so far, including repeated ones */
};

static void add_name(struct extraction *extraction, struct sr_bytes scope, const json_t *value)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf name = {0};
    /* The buffer must not grow later, which could leave a copy of the value in freed memory. */
    sr_buf_reserve(&name, UINT8_MAX);
    sr_index_append_head(&name, extraction->index, scope);
    if (json_is_string(value)) {
        append_string(&name, sr_json_utf8(value));
    } else {
        append_number(&name, value);
    }
    /* Records with the same value need different names, unless the index must detect them. */
    if (!extraction->index->unique) {
        sr_entry_append_hash(&name, extraction->key);
    }
    /* An array can repeat a value. That gets one entry, but counts each time, to bound the work. */
    if (!sr_entry_list_has(sr_buf_bytes(extraction->list), sr_buf_bytes(&name))) {
        sr_buf_reserve_wiping(extraction->list, 1 + name.size);
        sr_buf_append_u8(extraction->list, (uint8_t)name.size);
        sr_buf_append(extraction->list, name.data, name.size);
    }
    extraction->entries++;
}

/* Returns false if the record cannot be indexed. A missing field or another type is only skipped,
 * because a lookup can request only strings and numbers. */
static bool add_value(struct extraction *extraction, const json_t *value)
{
    if (!json_is_string(value) && !json_is_number(value)) {
        return true;
    }
    struct sr_bytes scope = extraction->key;
    /* Dropping the final slash of a scope yields the next wider one. The last entry has no
     * scope. */
    for (; (scope = scope_of(extraction->index->keys, scope)).size > 0; scope.size--) {
        add_name(extraction, scope, value);
    }
    add_name(extraction, scope, value);
    /* From 2^53 on, a rounded number may differ from the one in the record. A lookup would then
     * miss the record, and a unique index would compare the wrong value. The limit on entries
     * bounds the work and the space that one record can take. */
    double real = json_real_value(value);
    return extraction->entries <= SR_INDEX_ENTRIES_MAX &&
           (!extraction->is_rounded || (real > -0x1p53 && real < 0x1p53));
}

/* Adds the values at @path below @node, which may be NULL. Jansson's getters return NULL or 0 for a
 * node of another type, which thus counts as a missing field. The path bounds the recursion. Its
 * syntax was validated when the index was defined. */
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
    /* Skipping malformed JSON would let a record escape a unique index. A value that does not begin
     * like a JSON object passes, with a NULL root. */
    if (count > 0 && !sr_json_parse_record(value, &root, &extraction.is_rounded)) {
        /* The value is unusable for all of the indexes, so the first one stands for them. */
        return indexes[0]->id;
    }
    for (size_t i = 0; i < count; i++) {
        size_t before = list->size;
        extraction.index = indexes[i];
        if (!follow(&extraction, root, indexes[i]->field)) {
            return indexes[i]->id;
        }
        /* This name of two bytes is no entry. It lets the store count indexed and skipped records,
         * which shows an operator how many the index cannot find. The leading 2 is its size. */
        const uint8_t mark[] = {2, (uint8_t)indexes[i]->id,
                                list->size > before ? SR_ENTRY_INDEXED : SR_ENTRY_SKIPPED};
        sr_buf_reserve_wiping(list, sizeof(mark));
        sr_buf_append(list, mark, sizeof(mark));
    }
    return 0;
}
