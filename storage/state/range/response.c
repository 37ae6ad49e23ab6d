/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes response fields directly in protobuf's wire format, because packing structs with
 * protobuf-c would copy every value twice. A field is a tag of one byte, followed by a varint, or
 * by a length and that many bytes. As in proto3, zeros and empty bytes are omitted.
 *
 * The length of a nested message precedes its content but is known only afterward, so space for the
 * largest length is reserved and filled in at the end. A KeyValue is the exception: its length is
 * computed from the version, so that its value can be read straight into its final place. A
 * function that fails leaves no partial field in the buffer.
 */
#include "storage/state/range/response.h"

#include <string.h>

#include "base/check.h"
#include "proto/limits.h"
#include "storage/mvcc/erasure/subject_value.h"

/* Space for a length. Four groups of seven bits suffice for any response. */
#define LENGTH_BYTES 4
/* Up to this size, the content is moved to close the unused space, which would otherwise add up to
 * three bytes to each small message. Larger messages get a padded length instead, which every
 * decoder accepts. Otherwise a large response would be moved once per nesting level. */
#define MOVE_BYTES_MAX ((size_t)64 * 1024)

_Static_assert(SR_RESPONSE_BYTES_MAX <= 1 << (7 * LENGTH_BYTES), "a length must fit");

static size_t varint_size(uint64_t value)
{
    /* The builtin is undefined for 0, which takes one byte as 1 does. */
    unsigned bits = 64 - (unsigned)__builtin_clzll(value | 1);
    return (bits + 6) / 7;
}

static uint8_t *put_number(uint8_t *out, enum sr_response_tag tag, int64_t value)
{
    if (value == 0) {
        return out;
    }
    *out++ = tag;
    return sr_put_varint(out, (uint64_t)value);
}

void sr_response_number(struct sr_buf *buf, enum sr_response_tag tag, int64_t value)
{
    if (value != 0) {
        put_number(sr_buf_extend(buf, 1 + varint_size((uint64_t)value)), tag, value);
    }
}

size_t sr_response_begin(struct sr_buf *buf, enum sr_response_tag tag)
{
    sr_buf_append_u8(buf, tag);
    (void)sr_buf_extend(buf, LENGTH_BYTES);
    /* This is an offset, because the buffer may move as it grows. */
    return buf->size;
}

void sr_response_end(struct sr_buf *buf, size_t content)
{
    size_t size = buf->size - content;
    uint8_t *length = buf->data + content - LENGTH_BYTES;
    if (size <= MOVE_BYTES_MAX) {
        uint8_t *start = sr_put_varint(length, size);
        memmove(start, buf->data + content, size);
        buf->size = (size_t)(start - buf->data) + size;
        return;
    }
    /* A truncated length would make the response malformed. Callers limit the size first, so a
     * client's request cannot cause this abort. */
    sr_check(size >> (7 * LENGTH_BYTES) == 0);
    for (unsigned i = 0; i < LENGTH_BYTES; i++) {
        length[i] = (uint8_t)(((size >> (7 * i)) & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    }
}

static size_t number_size(int64_t value)
{
    return value == 0 ? 0 : 1 + varint_size((uint64_t)value);
}

static size_t bytes_size(size_t size)
{
    return size == 0 ? 0 : 1 + varint_size(size) + size;
}

/* Returns the length of a KeyValue. It must match the fields that are written below exactly, or the
 * client would misread all that follows. */
static size_t content_size(struct sr_bytes key, const struct sr_version *version, bool with_value)
{
    return bytes_size(key.size) + number_size(version->create_revision) +
           number_size(version->mod_revision) + number_size(version->version) +
           bytes_size(with_value ? sr_version_plain_size(version) : 0) +
           number_size(version->lease);
}

size_t sr_response_key_value_size(struct sr_bytes key, const struct sr_version *version,
                                  bool with_value)
{
    size_t size = content_size(key, version, with_value);
    return 1 + varint_size(size) + size;
}

/* Writes all that precedes the value of a KeyValue, including the value's length. The caller
 * appends the value and the lease. */
static void put_until_value(struct sr_buf *buf, enum sr_response_tag tag, struct sr_bytes key,
                            const struct sr_version *version, bool with_value)
{
    size_t size = content_size(key, version, with_value);
    /* One reservation covers the entire record, so the writes below need no checks. */
    sr_buf_reserve(buf, 1 + varint_size(size) + size);
    uint8_t *out = buf->data + buf->size;
    *out++ = tag;
    out = sr_put_varint(out, size);
    if (key.size > 0) {
        *out++ = SR_TAG_KV_KEY;
        out = sr_put_varint(out, key.size);
        memcpy(out, key.data, key.size);
        out += key.size;
    }
    out = put_number(out, SR_TAG_KV_CREATE_REVISION, version->create_revision);
    out = put_number(out, SR_TAG_KV_MOD_REVISION, version->mod_revision);
    out = put_number(out, SR_TAG_KV_VERSION, version->version);
    if (with_value && sr_version_plain_size(version) > 0) {
        *out++ = SR_TAG_KV_VALUE;
        out = sr_put_varint(out, sr_version_plain_size(version));
    }
    buf->size = (size_t)(out - buf->data);
}

/* Writes a record whose value is compressed, or encrypted with the key of its subject (the person
 * to whom it belongs). The value is read first, because decryption changes its size, and may show
 * that the subject was erased. Such a record is omitted, as if it did not exist. The apply thread's
 * view also reports a value that cannot be decoded as SR_NOT_FOUND, because an error would stop
 * every member that builds the response. */
static int put_decoded(struct sr_buf *buf, enum sr_response_tag tag, struct sr_view *view,
                       struct sr_bytes key, struct sr_version version, struct sr_err *err)
{
    /* This copy is wiped, because a subject's plaintext in freed memory could outlast its
     * erasure. */
    SR_AUTO(sr_buf_wipe) struct sr_buf value = {0};
    int status = sr_view_response_value(view, key, &version, &value, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    /* The stored size includes the overhead of any encryption, which the response does not have.
     * @version is a copy, so the caller's keeps the stored size. */
    version.value_size = (uint32_t)value.size;
    status = sr_response_known_value(buf, tag, view, key, &version, sr_buf_bytes(&value), err);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int put_value(struct sr_buf *buf, struct sr_view *view, struct sr_bytes key,
                     const struct sr_version *version, struct sr_err *err)
{
    size_t before = buf->size;
    SR_TRY(sr_view_value(view, key, version, buf, err));
    /* The length has been written already, so another size would make the response malformed. */
    if (buf->size - before != version->value_size) {
        return sr_err_set(err, SR_CORRUPT, "value size does not match its header");
    }
    return SR_OK;
}

int sr_response_key_value(struct sr_buf *buf, enum sr_response_tag tag, struct sr_view *view,
                          struct sr_bytes key, const struct sr_version *version, bool with_value,
                          struct sr_err *err)
{
    /* plain_size is 0 for a value that needs no decompression. */
    if (with_value && (version->encrypted || version->plain_size > 0)) {
        return put_decoded(buf, tag, view, key, *version, err);
    }
    size_t begin = buf->size;
    put_until_value(buf, tag, key, version, with_value);
    if (with_value && version->value_size > 0) {
        int status = put_value(buf, view, key, version, err);
        if (status != SR_OK) {
            buf->size = begin;
            return status;
        }
    }
    sr_response_number(buf, SR_TAG_KV_LEASE, version->lease);
    sr_check(buf->size == begin + sr_response_key_value_size(key, version, with_value));
    return SR_OK;
}

/* A watcher has already read and decrypted the value with its event, so this saves a second read.
 * The version has the size after decompression, so the length can be written first, and the value
 * is decompressed straight into the response. */
int sr_response_known_value(struct sr_buf *buf, enum sr_response_tag tag, struct sr_view *view,
                            struct sr_bytes key, const struct sr_version *version,
                            struct sr_bytes value, struct sr_err *err)
{
    size_t begin = buf->size;
    sr_check(value.size == version->value_size);
    put_until_value(buf, tag, key, version, true);
    if (version->plain_size == 0) {
        sr_buf_append(buf, value.data, value.size);
    } else {
        int status = sr_view_decompress(view, version, value, buf, err);
        if (status != SR_OK) {
            buf->size = begin;
            return status;
        }
    }
    sr_response_number(buf, SR_TAG_KV_LEASE, version->lease);
    return SR_OK;
}
