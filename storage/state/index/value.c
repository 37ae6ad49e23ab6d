/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes strings, numbers, and times so that their bytes sort like their meanings. Each encoding
 * starts with its type, and shows where it ends. Encoded values are parts of records, which is why
 * their copies are wiped.
 */
#include "storage/state/index/value.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/rfc3339.h"
#include "base/secret.h"
#include "storage/mvcc/index/entries.h"

/* The sign, the 19 digits, and the NUL of a 64-bit integer. */
#define INTEGER_CHARS 21

/* The sizes of encoded values, including their types. A truncated string adds its end and a hash
 * to the ordered bytes. */
#define NUMBER_BYTES          11
#define TIME_BYTES            13
#define STRING_OVERHEAD_BYTES (2 + SR_ENTRY_HASH_BYTES)

_Static_assert(2 + 2 * SR_ENTRY_HASH_BYTES + SR_INDEX_TUPLE_BYTES_MAX < UINT8_MAX,
               "a list stores each name's size in one byte");
_Static_assert(SR_INDEX_TUPLE_BYTES_MAX / SR_INDEX_FIELDS_MAX - STRING_OVERHEAD_BYTES >=
                   INTEGER_CHARS,
               "no index truncates the digits of an integer");

size_t sr_index_ordered_bytes(const Strongroom__V1__IndexStatus *index)
{
    size_t times = 0;
    for (size_t i = 0; i < index->n_fields; i++) {
        times += index->fields[i]->type == STRONGROOM__V1__INDEX_FIELD__TYPE__TIME;
    }
    size_t plain = index->n_fields > times ? index->n_fields - times : 1;
    size_t share = (SR_INDEX_TUPLE_BYTES_MAX - times * TIME_BYTES) / plain - STRING_OVERHEAD_BYTES;
    return share < SR_INDEX_ORDERED_BYTES ? share : SR_INDEX_ORDERED_BYTES;
}

/* UTF-8 has no byte 0xff, so adding 1 frees the byte 0 for the end. A string thus sorts before its
 * extensions, whatever follows it in the name. A long string is truncated to bound the name, and
 * its hash keeps it distinct from others with the same start. */
static void append_string(struct sr_buf *out, struct sr_bytes text, size_t ordered)
{
    sr_buf_append_u8(out, SR_INDEX_STRING);
    for (size_t i = 0; i < text.size && i < ordered; i++) {
        sr_buf_append_u8(out, (uint8_t)(text.data[i] + 1));
    }
    /* A truncated string ends with 1, so that it sorts after the string that consists of exactly
     * these bytes, and a lookup of that one does not find it. */
    sr_buf_append_u8(out, text.size > ordered);
    if (text.size > ordered) {
        sr_entry_append_hash(out, text);
    }
}

/* Encodes the nearest double, so that integers and reals sort together, and 1 equals 1.0. The
 * distance from that double follows, because integers beyond 2^53 would otherwise collide. Doubles
 * below 2^63 are at most 1,024 apart, so 16 bits suffice for it. */
static void append_number(struct sr_buf *out, const struct sr_json_value *number)
{
    const uint64_t sign = UINT64_C(1) << 63;
    double nearest = sr_json_nearest(number);
    uint64_t rest = 0;
    uint64_t bits = 0;
    if (number->type == JSON_INTEGER) {
        /* The largest integers round to 2^63, whose conversion to int64_t is undefined. */
        rest = (uint64_t)number->integer - (nearest >= 0x1p63 ? sign : (uint64_t)(int64_t)nearest);
    }
    memcpy(&bits, &nearest, sizeof(bits));
    sr_buf_append_u8(out, SR_INDEX_NUMBER);
    /* Inverting negative doubles, and setting the sign bit of the others, makes them sort as bytes.
     * It also makes -0 equal to 0. The offset 0x8000 makes negative distances sort before the
     * others. */
    sr_buf_append_u64(out, nearest < 0 ? ~bits : bits | sign);
    sr_buf_append_u16(out, (uint16_t)(rest + 0x8000));
}

/* Flipping the sign bit makes the seconds before 1970 sort first. */
static bool append_time(struct sr_buf *out, const char *text)
{
    struct sr_instant instant;
    if (!sr_rfc3339_parse_instant(text, &instant)) {
        return false;
    }
    sr_buf_append_u8(out, SR_INDEX_TIME);
    sr_buf_append_u64(out, (uint64_t)instant.seconds ^ UINT64_C(1) << 63);
    sr_buf_append_u32(out, instant.nanoseconds);
    return true;
}

bool sr_index_append_json(struct sr_buf *out, const struct sr_json_value *value, bool is_time,
                          size_t ordered)
{
    if (is_time) {
        /* The parser would stop at a NUL, and accept a time that other text follows. */
        return value->type == JSON_STRING && strlen(value->string) == value->size &&
               append_time(out, value->string);
    }
    if (value->type == JSON_STRING) {
        append_string(out, (struct sr_bytes){(const uint8_t *)value->string, value->size}, ordered);
    } else {
        append_number(out, value);
    }
    return true;
}

bool sr_index_append_text(struct sr_buf *out, enum sr_index_type type, const char *text,
                          size_t ordered)
{
    if (type == SR_INDEX_TIME) {
        return append_time(out, text);
    }
    if (type == SR_INDEX_STRING) {
        append_string(out, sr_bytes_of(text), ordered);
        /* The byte 0xff would be encoded as 0, which marks the end. No JSON string contains it. */
        return strchr(text, 0xff) == NULL;
    }
    struct sr_json_value number;
    if (!sr_json_number_parse(text, &number)) {
        return false;
    }
    append_number(out, &number);
    return true;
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
    if (value.data[0] != SR_INDEX_NUMBER) {
        return false;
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
           sr_index_append_text(
               out, value.data[0] == SR_INDEX_STRING ? SR_INDEX_NUMBER : SR_INDEX_STRING, text,
               INTEGER_CHARS);
}

struct sr_bytes sr_index_take_value(struct sr_bytes *tuple, size_t ordered)
{
    size_t size = 1;
    if (tuple->data[0] == SR_INDEX_STRING) {
        /* The byte 1 is also an encoded NUL, so only its place shows that it ends a string. */
        while (size <= ordered && tuple->data[size] != 0) {
            size++;
        }
        size += tuple->data[size] == 0 ? 1 : 1 + SR_ENTRY_HASH_BYTES;
    } else if (tuple->data[0] != SR_INDEX_MISSING) {
        size = tuple->data[0] == SR_INDEX_TIME ? TIME_BYTES : NUMBER_BYTES;
    }
    struct sr_bytes value = {tuple->data, size};
    *tuple = (struct sr_bytes){tuple->data + size, tuple->size - size};
    return value;
}
