/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides byte strings, a growable buffer for output, and a bounds-checked reader for input. No
 * other code does pointer arithmetic on input. Integers are big-endian unless the name indicates
 * otherwise.
 */
#ifndef SR_BASE_BUF_H
#define SR_BASE_BUF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/cleanup.h"

/* A borrowed byte string. */
struct sr_bytes {
    const uint8_t *data;
    size_t size;
};

/* Compares like memcmp; a prefix sorts before the longer string. */
int sr_bytes_compare(struct sr_bytes a, struct sr_bytes b);
static inline bool sr_bytes_equal(struct sr_bytes a, struct sr_bytes b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* Returns @text without its terminating NUL. */
static inline struct sr_bytes sr_bytes_of(const char *text)
{
    return (struct sr_bytes){(const uint8_t *)text, strlen(text)};
}

/* Casts away const, for an API that lacks it but does not write, such as protobuf-c's. */
static inline void *sr_unconst(const void *pointer)
{
    union {
        const void *in;
        void *out;
    } cast = {.in = pointer};
    return cast.out;
}

/* A buffer that grows by doubling, using sr_alloc. The zero value is an empty buffer. */
struct sr_buf {
    uint8_t *data;
    size_t size;
    size_t capacity;
};

void sr_buf_reserve(struct sr_buf *buf, size_t more);
/* Variants that use sr_try_alloc. They return false and change nothing if memory is exhausted. */
bool sr_buf_try_reserve(struct sr_buf *buf, size_t more);
bool sr_buf_try_append(struct sr_buf *buf, const void *data, size_t size);
/* Appends @size uninitialized bytes and returns a pointer to them. */
static inline uint8_t *sr_buf_extend(struct sr_buf *buf, size_t size)
{
    if (size >= buf->capacity - buf->size) {
        sr_buf_reserve(buf, size > 0 ? size : 1); /* so that there is memory to point into */
    }
    uint8_t *start = buf->data + buf->size;
    buf->size += size;
    return start;
}

static inline void sr_buf_append(struct sr_buf *buf, const void *data, size_t size)
{
    if (size > 0) {
        memcpy(sr_buf_extend(buf, size), data, size);
    }
}

/* Appends @text without its terminating NUL. */
static inline void sr_buf_append_text(struct sr_buf *buf, const char *text)
{
    sr_buf_append(buf, text, strlen(text));
}

/* Returns the content, which is valid until @buf changes. */
static inline struct sr_bytes sr_buf_bytes(const struct sr_buf *buf)
{
    return (struct sr_bytes){buf->data, buf->size};
}

void sr_buf_append_u8(struct sr_buf *buf, uint8_t value);
void sr_buf_append_u16(struct sr_buf *buf, uint16_t value);
void sr_buf_append_u32(struct sr_buf *buf, uint32_t value);
void sr_buf_append_u64(struct sr_buf *buf, uint64_t value);
/* Removes up to @size bytes from the front. */
void sr_buf_consume(struct sr_buf *buf, size_t size);
/* Keeps the memory. */
static inline void sr_buf_clear(struct sr_buf *buf)
{
    buf->size = 0;
}

/* Wipes and frees @buf if it is empty and large. Use it for long-lived buffers, such as a stream's,
 * because memory budgets count only content, not capacity. */
void sr_buf_trim(struct sr_buf *buf);
void sr_buf_close(struct sr_buf *buf); /* frees it; the buffer is empty and valid afterwards */
/* Like sr_buf_close, but wipes the memory first. Use it for secrets. */
void sr_buf_wipe(struct sr_buf *buf);
/* Like sr_buf_reserve, but leaves no copy of the content in freed memory. */
void sr_buf_reserve_wiping(struct sr_buf *buf, size_t more);

/* A bounds-checked cursor over borrowed bytes. A read past the end sets failed, returns zeros, and
 * does not advance, so a decoder can read all fields and check once. */
struct sr_reader {
    const uint8_t *data;
    size_t size;
    size_t offset;
    bool failed;
};

static inline struct sr_reader sr_reader_of(const void *data, size_t size)
{
    return (struct sr_reader){.data = data, .size = size};
}

size_t sr_reader_left(const struct sr_reader *reader);
uint8_t sr_read_u8(struct sr_reader *reader);
uint16_t sr_read_u16(struct sr_reader *reader);
uint32_t sr_read_u32(struct sr_reader *reader);
uint64_t sr_read_u64(struct sr_reader *reader);
/* Returns the next @size bytes without copying, or {NULL, 0} past the end. */
static inline struct sr_bytes sr_read_bytes(struct sr_reader *reader, size_t size)
{
    if (reader->failed || size > reader->size - reader->offset) {
        reader->failed = true;
        return (struct sr_bytes){NULL, 0};
    }
    struct sr_bytes bytes = {reader->data + reader->offset, size};
    reader->offset += size;
    return bytes;
}

/* Copies @size bytes to @out, zeros past the end. */
void sr_read_copy(struct sr_reader *reader, void *out, size_t size);

static inline void sr_put_u16(uint8_t *out, uint16_t value)
{
    out[0] = (uint8_t)(value >> 8);
    out[1] = (uint8_t)value;
}

static inline void sr_put_u32(uint8_t *out, uint32_t value)
{
    value = __builtin_bswap32(value);
    __builtin_memcpy(out, &value, sizeof(value));
}

static inline void sr_put_u64(uint8_t *out, uint64_t value)
{
    value = __builtin_bswap64(value);
    __builtin_memcpy(out, &value, sizeof(value));
}

static inline uint32_t sr_get_u32(const uint8_t *in)
{
    uint32_t value;
    __builtin_memcpy(&value, in, sizeof(value));
    return __builtin_bswap32(value);
}

static inline uint64_t sr_get_u64(const uint8_t *in)
{
    uint64_t value;
    __builtin_memcpy(&value, in, sizeof(value));
    return __builtin_bswap64(value);
}

/* Writes a protobuf varint of at most 10 bytes. Returns a pointer past its last byte. */
static inline uint8_t *sr_put_varint(uint8_t *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        *out++ = (uint8_t)(value | 0x80);
    }
    *out++ = (uint8_t)value;
    return out;
}
/* Reads a varint. Fails the reader if it is truncated or too long. */
static inline uint64_t sr_read_varint(struct sr_reader *reader)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !reader->failed && reader->offset < reader->size;
         shift += 7) {
        uint8_t byte = reader->data[reader->offset++];
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
    reader->failed = true;
    return 0;
}

#endif
