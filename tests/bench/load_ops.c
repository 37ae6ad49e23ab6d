/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the requests. They are packed by hand, because they are simple and the load generator must
 * not be the bottleneck.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "tests/bench/load.h"

#define KEY_BYTES  24
#define POOL_BYTES ((size_t)1 << 20)

static struct {
    const struct load_options *options;
    uint64_t random;
    uint64_t filled;
    uint64_t watched;
    uint64_t renewed;
    uint8_t *pool; /* random bytes that values are taken from */
} ops;

static uint64_t next_random(void)
{
    ops.random ^= ops.random << 13;
    ops.random ^= ops.random >> 7;
    ops.random ^= ops.random << 17;
    return ops.random;
}

static void randomize(uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i += 8) {
        uint64_t random = next_random();
        memcpy(data + i, &random, size - i < 8 ? size - i : 8);
    }
}

void load_ops_init(const struct load_options *options)
{
    ops.options = options;
    ops.random = options->seed * UINT64_C(0x9e3779b97f4a7c15) + 1;
    ops.pool = sr_alloc(POOL_BYTES);
    randomize(ops.pool, POOL_BYTES);
}

static void put_varint(struct sr_buf *out, uint64_t value)
{
    while (value >= 0x80) {
        sr_buf_append_u8(out, (uint8_t)(value | 0x80));
        value >>= 7;
    }
    sr_buf_append_u8(out, (uint8_t)value);
}

static void put_bytes(struct sr_buf *out, unsigned field, const void *data, size_t size)
{
    sr_buf_append_u8(out, (uint8_t)(field << 3 | 2));
    put_varint(out, size);
    sr_buf_append(out, data, size);
}

static void put_number(struct sr_buf *out, unsigned field, uint64_t value)
{
    sr_buf_append_u8(out, (uint8_t)(field << 3));
    put_varint(out, value);
}

/* A permutation of the 43-bit numbers, which have at most 13 digits. 0 maps to 0. */
static uint64_t scattered(uint64_t number)
{
    for (unsigned round = 0; round < 3; round++) {
        number = (number * UINT64_C(0x9e3779b97f4a7c15)) & ((UINT64_C(1) << 43) - 1);
        number ^= number >> 21;
    }
    return number;
}

static void put_key(struct sr_buf *out, unsigned field, uint64_t key)
{
    char name[KEY_BYTES + 8];
    uint64_t number = ops.options->first_key + key;
    snprintf(name, sizeof(name),
             ops.options->subjects ? "/bench/%013llu/key" : "/bench/key-%013llu",
             (unsigned long long)(ops.options->scatter ? scattered(number) : number));
    put_bytes(out, field, name, KEY_BYTES);
}

/* Returns the offset of the message, for end_message. */
static size_t begin_message(struct sr_buf *out)
{
    sr_buf_append(out, "\0\0\0\0\0", 5);
    return out->size;
}

static void end_message(struct sr_buf *out, size_t begin)
{
    sr_put_u32(out->data + begin - 4, (uint32_t)(out->size - begin));
}

/* Starts a single-message request whose first field is a key. */
static void begin(struct load_request *request, const char *path, uint64_t key)
{
    request->path = path;
    (void)begin_message(&request->message);
    put_key(&request->message, 1, key);
}

static void end(struct load_request *request)
{
    end_message(&request->message, 5);
}

static void put_value(struct sr_buf *out)
{
    size_t offset = next_random() % (POOL_BYTES - ops.options->value_bytes);
    if (ops.options->op == LOAD_FILL) {
        /* Reused bytes would compress, and make backups unrealistically small. */
        randomize(ops.pool + offset, ops.options->value_bytes);
    }
    put_bytes(out, 2, ops.pool + offset, ops.options->value_bytes);
}

static void make_put(struct load_request *request, uint64_t key)
{
    begin(request, "/etcdserverpb.KV/Put", key);
    put_value(&request->message);
    if (ops.options->op != LOAD_FILL &&
        ops.options->value_bytes >= 8) { /* a timestamp for --op watch */
        sr_put_u64(request->message.data + request->message.size - 8, sr_clock_monotonic_ns());
    }
    request->is_get = false;
    end(request);
}

/* The next keys of a fill, in one transaction. */
static void make_puts(struct load_request *request)
{
    struct sr_buf put = {0};
    struct sr_buf operation = {0};
    request->path = "/etcdserverpb.KV/Txn";
    (void)begin_message(&request->message);
    for (unsigned i = 0; i < ops.options->per_call && ops.filled < ops.options->keys; i++) {
        sr_buf_clear(&put);
        sr_buf_clear(&operation);
        put_key(&put, 1, ops.filled++);
        put_value(&put);
        put_bytes(&operation, 2, put.data, put.size);                    /* request_put */
        put_bytes(&request->message, 2, operation.data, operation.size); /* success */
    }
    end(request);
    sr_buf_close(&put);
    sr_buf_close(&operation);
}

static void make_get(struct load_request *request, uint64_t key, bool serializable)
{
    begin(request, "/etcdserverpb.KV/Range", key);
    if (serializable) {
        sr_buf_append(&request->message, "\x38\x01", 2);
    }
    request->is_get = true;
    end(request);
}

static void append_watcher(struct sr_buf *message)
{
    size_t begin = begin_message(message);
    sr_buf_append_u8(message, 1 << 3 | 2); /* create_request */
    put_varint(message, 2 + KEY_BYTES);
    put_key(message, 1, ops.watched++ % ops.options->keys);
    end_message(message, begin);
}

void load_append_renewal(struct sr_buf *message)
{
    size_t begin = begin_message(message);
    put_number(message, 1, 1 + ops.renewed++ % ops.options->keys);
    end_message(message, begin);
}

static void make_stream(struct load_request *request, const char *path,
                        void (*append)(struct sr_buf *message))
{
    request->path = path;
    request->is_stream = true;
    request->stays_open = true;
    for (unsigned i = 0; i < ops.options->per_call; i++) {
        append(&request->message);
    }
}

static void make_grant(struct load_request *request, uint64_t id)
{
    request->path = "/etcdserverpb.Lease/LeaseGrant";
    (void)begin_message(&request->message);
    put_number(&request->message, 1, 86400);
    put_number(&request->message, 2, id);
    end(request);
}

static void make_range_stream(struct load_request *request)
{
    begin(request, "/etcdserverpb.KV/RangeStream", 0);
    put_key(&request->message, 2, ops.options->keys);
    request->is_stream = true;
    end(request);
}

bool load_next_request(struct load_request *request)
{
    uint64_t key = next_random() % ops.options->keys;
    sr_buf_clear(&request->message);
    switch (ops.options->op) {
    case LOAD_FILL:
        if (ops.filled == ops.options->keys) {
            return false;
        }
        if (ops.options->per_call > 1) {
            make_puts(request);
        } else {
            make_put(request, ops.filled++);
        }
        return true;
    case LOAD_PUT:
        make_put(request, key);
        return true;
    case LOAD_GET:
    case LOAD_SERIALIZABLE_GET:
        make_get(request, key, ops.options->op == LOAD_SERIALIZABLE_GET);
        return true;
    case LOAD_MIX: /* 90 % linearizable gets, 10 % puts */
        if (next_random() % 10 == 0) {
            make_put(request, key);
        } else {
            make_get(request, key, false);
        }
        return true;
    case LOAD_WATCH:
        make_stream(request, "/etcdserverpb.Watch/Watch", append_watcher);
        return true;
    case LOAD_RENEW:
        make_stream(request, "/etcdserverpb.Lease/LeaseKeepAlive", load_append_renewal);
        return true;
    case LOAD_GRANT:
        make_grant(request, ++ops.filled);
        return ops.filled <= ops.options->keys;
    case LOAD_RANGE_STREAM:
        make_range_stream(request);
        return ops.filled++ == 0;
    }
    return false;
}
