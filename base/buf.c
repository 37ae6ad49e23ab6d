/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements byte string comparison, growable buffers, and bounds-checked readers.
 */
#include "base/buf.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

#define BUF_CAPACITY_MIN ((size_t)256)

int sr_bytes_compare(struct sr_bytes a, struct sr_bytes b)
{
    size_t shorter = a.size < b.size ? a.size : b.size;
    int order = shorter == 0 ? 0 : memcmp(a.data, b.data, shorter);
    if (order != 0) {
        return order;
    }
    return a.size < b.size ? -1 : a.size > b.size;
}

static bool reserve_by(struct sr_buf *buf, size_t more, void *(*reallocate)(void *, size_t))
{
    sr_check(buf->size <= buf->capacity);
    size_t needed = 0;
    sr_check(!__builtin_add_overflow(buf->size, more, &needed));
    if (needed <= buf->capacity) {
        return true;
    }
    size_t capacity = buf->capacity < BUF_CAPACITY_MIN ? BUF_CAPACITY_MIN : buf->capacity;
    while (capacity < needed) {
        sr_check(!__builtin_mul_overflow(capacity, (size_t)2, &capacity));
    }
    uint8_t *data = reallocate(buf->data, capacity);
    if (data != NULL) {
        buf->data = data;
        buf->capacity = capacity;
    }
    return data != NULL;
}

void sr_buf_reserve(struct sr_buf *buf, size_t more)
{
    sr_check(reserve_by(buf, more, sr_realloc));
}

bool sr_buf_try_reserve(struct sr_buf *buf, size_t more)
{
    return reserve_by(buf, more, sr_try_realloc);
}

bool sr_buf_try_append(struct sr_buf *buf, const void *data, size_t size)
{
    if (!sr_buf_try_reserve(buf, size)) {
        return false;
    }
    sr_buf_append(buf, data, size);
    return true;
}

void sr_buf_append_u8(struct sr_buf *buf, uint8_t value)
{
    *sr_buf_extend(buf, 1) = value;
}

void sr_buf_append_u16(struct sr_buf *buf, uint16_t value)
{
    sr_put_u16(sr_buf_extend(buf, 2), value);
}

void sr_buf_append_u32(struct sr_buf *buf, uint32_t value)
{
    sr_put_u32(sr_buf_extend(buf, 4), value);
}

void sr_buf_append_u64(struct sr_buf *buf, uint64_t value)
{
    sr_put_u64(sr_buf_extend(buf, 8), value);
}

void sr_buf_consume(struct sr_buf *buf, size_t size)
{
    if (size >= buf->size) {
        buf->size = 0;
        return;
    }
    memmove(buf->data, buf->data + size, buf->size - size);
    buf->size -= size;
}

void sr_buf_trim(struct sr_buf *buf)
{
    static const size_t kept_max = 4096;
    if (buf->size == 0 && buf->capacity > kept_max) {
        sr_buf_wipe(buf);
    }
}

void sr_buf_close(struct sr_buf *buf)
{
    sr_free(buf->data);
    *buf = (struct sr_buf){0};
}

void sr_buf_reserve_wiping(struct sr_buf *buf, size_t more)
{
    if (buf->capacity - buf->size < more) {
        struct sr_buf larger = {0};
        sr_buf_reserve(&larger, 2 * buf->size + more);
        sr_buf_append(&larger, buf->data, buf->size);
        sr_buf_wipe(buf);
        *buf = larger;
    }
}

void sr_buf_wipe(struct sr_buf *buf)
{
    if (buf->data != NULL) {
        sr_secret_wipe(buf->data, buf->capacity);
    }
    sr_buf_close(buf);
}

size_t sr_reader_left(const struct sr_reader *reader)
{
    sr_check(reader->offset <= reader->size);
    return reader->size - reader->offset;
}

void sr_read_copy(struct sr_reader *reader, void *out, size_t size)
{
    struct sr_bytes bytes = sr_read_bytes(reader, size);
    if (bytes.data == NULL) {
        memset(out, 0, size);
    } else {
        memcpy(out, bytes.data, size);
    }
}

uint8_t sr_read_u8(struct sr_reader *reader)
{
    struct sr_bytes bytes = sr_read_bytes(reader, 1);
    return bytes.data == NULL ? 0 : bytes.data[0];
}

uint16_t sr_read_u16(struct sr_reader *reader)
{
    struct sr_bytes bytes = sr_read_bytes(reader, 2);
    return bytes.data == NULL ? 0 : (uint16_t)((bytes.data[0] << 8) | bytes.data[1]);
}

uint32_t sr_read_u32(struct sr_reader *reader)
{
    struct sr_bytes bytes = sr_read_bytes(reader, 4);
    return bytes.data == NULL ? 0 : sr_get_u32(bytes.data);
}

uint64_t sr_read_u64(struct sr_reader *reader)
{
    struct sr_bytes bytes = sr_read_bytes(reader, 8);
    return bytes.data == NULL ? 0 : sr_get_u64(bytes.data);
}
