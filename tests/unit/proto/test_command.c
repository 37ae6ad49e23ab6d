/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which commands may be proposed, and that apply has enough memory to unpack any of them.
 */
#include "tests/unit/cmocka.h"

#include <string.h>

#include "proto/command.h"
#include "proto/limits.h"
#include "proto/message.h"

static void put_varint(struct sr_buf *buf, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        sr_buf_append_u8(buf, (uint8_t)(value | 0x80));
    }
    sr_buf_append_u8(buf, (uint8_t)value);
}

static void put_field(struct sr_buf *buf, unsigned id, struct sr_bytes content)
{
    put_varint(buf, (uint64_t)id << 3 | 2);
    put_varint(buf, content.size);
    sr_buf_append(buf, content.data, content.size);
}

static struct sr_bytes bytes(const struct sr_buf *buf)
{
    return (struct sr_bytes){buf->data, buf->size};
}

/* ---- Proposals ---- */

static void put_empty_txns(struct sr_buf *txn, size_t count)
{
    static const uint8_t empty[] = {2 << 3 | 2, 2, 4 << 3 | 2, 0};
    for (size_t i = 0; i < count; i++) {
        sr_buf_append(txn, empty, sizeof(empty));
    }
}

/* Appends to @txn a nested transaction that contains @count empty transactions. */
static void put_txn_of_empty_ones(struct sr_buf *txn, size_t count)
{
    struct sr_buf inner = {0};
    struct sr_buf op = {0};
    put_empty_txns(&inner, count);
    put_field(&op, 4, bytes(&inner));
    put_field(txn, 2, bytes(&op));
    sr_buf_close(&inner);
    sr_buf_close(&op);
}

/* Returns a transaction that is close to the unpack memory limit: many empty transactions, and a
 * key of @size bytes. */
static struct sr_buf large_txn(size_t size)
{
    struct sr_buf txn = {0};
    struct sr_buf compare = {0};
    struct sr_buf key = {0};
    put_empty_txns(&txn, 262000);
    put_txn_of_empty_ones(&txn, 32700);
    put_txn_of_empty_ones(&txn, 3000);
    memset(sr_buf_extend(&key, size), 'k', size);
    put_field(&compare, 3, bytes(&key));
    put_field(&txn, 1, bytes(&compare));
    sr_buf_close(&compare);
    sr_buf_close(&key);
    return txn;
}

/* Returns the memory that a node needs to unpack large_txn(@size), or 0 if it cannot. */
static size_t unpacked_bytes(size_t size)
{
    struct sr_arena arena;
    struct sr_err err = {0};
    struct sr_buf request = large_txn(size);
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    bool can = sr_message_unpack(&etcdserverpb__txn_request__descriptor, &arena, request.data,
                                 request.size, &err) != NULL;
    size_t used = arena.used_bytes;
    sr_arena_close(&arena);
    sr_buf_close(&request);
    return can ? used : 0;
}

static enum sr_api_error pack(const struct sr_buf *request, struct sr_buf *ret)
{
    struct sr_arena arena;
    struct sr_err err = {0};
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    command.origin = command.sequence = UINT64_MAX;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_TXN;
    command.txn = (Etcdserverpb__TxnRequest *)sr_message_unpack(
        &etcdserverpb__txn_request__descriptor, &arena, request->data, request->size, &err);
    assert_non_null(command.txn);
    enum sr_api_error error = sr_command_pack(&command, ret);
    sr_arena_close(&arena);
    return error;
}

/* The largest request that a node can unpack is too large to propose, because the command around it
 * needs memory too. */
static void a_request_too_large_for_apply_is_rejected(void **state)
{
    (void)state;
    size_t fits = 16 + SR_UNPACK_BYTES_MAX - unpacked_bytes(16); /* the arena aligns to 16 bytes */
    assert_int_equal(unpacked_bytes(fits), SR_UNPACK_BYTES_MAX);
    assert_int_equal(unpacked_bytes(fits + 1), 0);
    struct sr_buf largest = large_txn(fits);
    struct sr_buf packed = {0};
    sr_buf_append(&packed, "before", 6);
    assert_int_equal(pack(&largest, &packed), SR_API_REQUEST_TOO_LARGE);
    assert_int_equal(packed.size, 6);
    sr_buf_close(&largest);

    struct sr_buf less = large_txn(fits - 1000);
    assert_int_equal(pack(&less, &packed), SR_API_NONE);
    assert_int_equal(sr_command_check((struct sr_bytes){packed.data + 6, packed.size - 6}, NULL),
                     SR_OK);
    sr_buf_close(&less);
    sr_buf_close(&packed);
}

static void invalid_commands_are_distinguished_from_newer_ones(void **state)
{
    (void)state;
    static const struct {
        const char *data;
        size_t size;
        int status;
    } cases[] = {
        {"", 0, SR_INVALID},                    /* without an operation */
        {"\xff", 1, SR_INVALID},                /* not protobuf */
        {"\x52\x00", 2, SR_INVALID},            /* an empty cluster change */
        {"\x5a\x00", 2, SR_INVALID},            /* an empty backup change */
        {"\x1a\x03xyz\x32\x00", 7, SR_INVALID}, /* a request id of three bytes */
        {"\x32\x00\xfa\x01\x00", 5, SR_FORMAT}, /* field 31 */
        {"\x32\x03\xfa\x01\x00", 5, SR_FORMAT}, /* field 31 inside the put */
        {"\x32\x00", 2, SR_OK}, /* an empty put is a command; apply returns an error for it */
        {"\x1a\x10"
         "0123456789abcdef"
         "\x32\x00",
         20, SR_OK},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct sr_err err = {0};
        struct sr_bytes packed = {(const uint8_t *)cases[i].data, cases[i].size};
        assert_int_equal(sr_command_check(packed, &err), cases[i].status);
        assert_int_equal(err.status, cases[i].status);
    }
}

/* ---- apply ---- */

#define PATH_MAX_FIELDS 16

struct path {
    const ProtobufCFieldDescriptor *fields[PATH_MAX_FIELDS]; /* from the command inwards */
    size_t count;
    size_t tried;
    size_t most; /* the most memory that any command would need */
};

/* Memory use grows with the command's size, so the test scales down by this factor for speed. */
#define SMALLER 8

/* Fills a scaled-down log entry with minimal instances of the last field of @path, and records the
 * memory needed to unpack it. */
static void try_path(struct path *path)
{
    const ProtobufCFieldDescriptor *last = path->fields[path->count - 1];
    size_t size = SR_BATCH_BYTES_MAX / SMALLER;
    struct sr_buf inner = {0};
    if (last->type == PROTOBUF_C_TYPE_MESSAGE || last->type == PROTOBUF_C_TYPE_STRING ||
        last->type == PROTOBUF_C_TYPE_BYTES) {
        while (inner.size < size) {
            put_field(&inner, last->id, (struct sr_bytes){NULL, 0});
        }
    } else {
        struct sr_buf numbers = {0};
        memset(sr_buf_extend(&numbers, size), 0, size);
        put_field(&inner, last->id, bytes(&numbers));
        sr_buf_close(&numbers);
    }
    for (size_t i = path->count - 1; i > 0; i--) {
        struct sr_buf outer = {0};
        put_field(&outer, path->fields[i - 1]->id, bytes(&inner));
        sr_buf_close(&inner);
        inner = outer;
    }
    struct sr_arena arena;
    struct sr_err err = {0};
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    if (sr_command_unpack(&arena, bytes(&inner), &err) == NULL && err.status != SR_INVALID) {
        fail_msg("%s of %s: %s", last->name, path->fields[0]->name, err.text);
    }
    size_t used = arena.used_bytes * SMALLER;
    path->most = used > path->most ? used : path->most;
    path->tried++;
    sr_arena_close(&arena);
    sr_buf_close(&inner);
}

static bool is_on_path(const struct path *path, const ProtobufCFieldDescriptor *field)
{
    for (size_t i = 0; i < path->count; i++) {
        if (path->fields[i] == field) {
            return true;
        }
    }
    return false;
}

static void try_all(struct path *path, const ProtobufCMessageDescriptor *type)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        if (is_on_path(path, field)) {
            continue;
        }
        assert_true(path->count < PATH_MAX_FIELDS);
        path->fields[path->count++] = field;
        if (field->type == PROTOBUF_C_TYPE_MESSAGE || field->label == PROTOBUF_C_LABEL_REPEATED) {
            try_path(path);
        }
        if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
            try_all(path, field->descriptor);
        }
        path->count--;
    }
}

/* A log entry filled with any one field can be unpacked within apply's memory limit. */
static void apply_can_unpack_any_log_entry(void **state)
{
    (void)state;
    struct path path = {0};
    try_all(&path, &strongroom__command__descriptor);
    print_message("%zu kinds of commands, the largest would take %zu MiB\n", path.tried,
                  path.most >> 20);
    assert_true(path.tried > 20);
    assert_true(path.most > SR_UNPACK_BYTES_MAX);
    assert_true(path.most < SR_APPLY_UNPACK_BYTES_MAX / 10 * 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_too_large_for_apply_is_rejected),
        cmocka_unit_test(invalid_commands_are_distinguished_from_newer_ones),
        cmocka_unit_test(apply_can_unpack_any_log_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
