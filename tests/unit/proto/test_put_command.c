/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the fast path for unpacking puts either matches protobuf-c or declines the input.
 */
#include "tests/unit/cmocka.h"

#include <stdlib.h>

#include "proto/limits.h"
#include "proto/put_command.h"

enum { FIELDS = 17 };

static struct sr_buf pack(const Strongroom__Command *command)
{
    struct sr_buf buf = {0};
    strongroom__command__pack(command,
                              sr_buf_extend(&buf, strongroom__command__get_packed_size(command)));
    return buf;
}

/* A put with a field for each bit of @fields. */
static struct sr_buf put_with(unsigned fields)
{
    static uint8_t bytes[200] = "sixteen bytes, and more";
    static char name[] = "testuser";
    static char none[] = "";
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Strongroom__Caller caller = STRONGROOM__CALLER__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    bool has[FIELDS];

    for (unsigned i = 0; i < FIELDS; i++) {
        has[i] = (fields >> i & 1) != 0;
    }
    put.key = (ProtobufCBinaryData){has[0] ? 3 : 0, bytes};
    put.value = (ProtobufCBinaryData){has[1] ? sizeof(bytes) : 0, bytes};
    put.lease = has[2] ? -7 : 0;
    put.prev_kv = has[3];
    put.ignore_value = has[4];
    put.ignore_lease = has[5];
    caller.user = has[6] ? name + 4 : none;
    caller.password_revision = has[7] ? UINT64_MAX : 0;
    caller.administrator = has[8];
    command.user = has[9] ? &caller : NULL;
    command.origin = has[10] ? UINT64_C(0x0102030405060708) : 0;
    command.sequence = command.origin * 3;
    command.request_id = (ProtobufCBinaryData){has[11] ? SR_REQUEST_ID_BYTES : 0, bytes};
    command.request_digest = has[11] ? UINT64_C(0x1122334455667788) : 0;
    command.actor = has[12] ? name : none;
    command.revocation_id = has[12] ? UINT64_MAX : 0;
    command.wall_ms = has[13] ? UINT64_C(1800000000000) : 0;
    command.client = (ProtobufCBinaryData){has[14] ? 9 : 0, bytes + 1};
    command.key_epoch = has[15] ? UINT32_MAX : 0;
    command.subjects_known = has[16];
    command.plain_sizes = (ProtobufCBinaryData){has[16] ? 4 : 0, bytes};
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = &put;
    return pack(&command);
}

/* Returns whether the fast path accepts @packed. If it does, asserts that protobuf-c gives the same
 * command. */
static bool is_accepted(struct sr_bytes packed)
{
    struct sr_put_command put;
    struct sr_arena arena;

    if (!sr_put_command_unpack(packed, &put)) {
        return false;
    }
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    const Strongroom__Command *command = sr_command_unpack(&arena, packed, NULL);
    assert_non_null(command);
    struct sr_buf ours = pack(&put.command);
    struct sr_buf theirs = pack(command);
    assert_int_equal(ours.size, theirs.size);
    assert_memory_equal(ours.data, theirs.data, ours.size);
    sr_buf_close(&ours);
    sr_buf_close(&theirs);
    sr_arena_close(&arena);
    return true;
}

static void accepts_every_put_that_a_node_proposes(void **state)
{
    (void)state;
    for (unsigned fields = 0; fields < 1u << FIELDS; fields += 7) {
        struct sr_buf packed = put_with(fields);
        assert_true(is_accepted((struct sr_bytes){packed.data, packed.size}));
        sr_buf_close(&packed);
    }
}

static void matches_protobuf_c_on_corrupt_and_truncated_input(void **state)
{
    struct sr_buf packed = put_with((1u << FIELDS) - 1);
    size_t declined = 0;

    (void)state;
    for (size_t at = 0; at < packed.size; at++) {
        uint8_t *cut = sr_memdup(packed.data, at);
        declined += !is_accepted((struct sr_bytes){cut, at});
        free(cut);
        for (unsigned i = 0; i < 256; i++) {
            packed.data[at]++;
            declined += !is_accepted((struct sr_bytes){packed.data, packed.size});
        }
    }
    assert_true(declined > packed.size);
    sr_buf_close(&packed);
}

static void declines_all_other_commands(void **state)
{
#define BYTES(text)                                                                                \
    {                                                                                              \
        (const uint8_t *)(text), sizeof(text) - 1                                                  \
    }
    static const struct sr_bytes others[] = {
        BYTES(""),
        BYTES("\x3a\x00"),             /* a delete */
        BYTES("\x32\x00\x3a\x00"),     /* a put overridden by a delete */
        BYTES("\x32\x00\x32\x00"),     /* a put split over two fields */
        BYTES("\x32\x00\xf8\x01\x01"), /* an unknown field */
        BYTES("\x32\x02\x38\x01"),     /* an unknown field inside the put */
        BYTES("\x32\x0b\x28\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02"), /* a bool with only its 65th
                                                                          bit set */
        BYTES("\x1a\x01x\x32\x00"),                                    /* a short request id */
        BYTES("\x22\x02x\x00\x32\x00"),                                /* a NUL in a name */
        BYTES("\x32\x80\x80\x80\x80\x80\x00"),                         /* a length of six bytes */
        BYTES("\x32\x00\xa8\x01\x80\x80\x80\x80\x10"),                 /* an epoch of 33 bits */
    };

    (void)state;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        assert_false(is_accepted(others[i]));
    }
}

static void a_long_name_is_not_truncated(void **state)
{
    char name[2 * SR_PUT_COMMAND_NAME_BYTES] = "";
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;

    (void)state;
    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = &put;
    command.actor = name;
    for (size_t size = 1; size < sizeof(name); size++) {
        name[size - 1] = 'n';
        struct sr_buf packed = pack(&command);
        struct sr_bytes bytes = {packed.data, packed.size};
        assert_int_equal(is_accepted(bytes), size < SR_PUT_COMMAND_NAME_BYTES);
        assert_int_equal(sr_command_check(bytes, NULL), SR_OK);
        sr_buf_close(&packed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepts_every_put_that_a_node_proposes),
        cmocka_unit_test(matches_protobuf_c_on_corrupt_and_truncated_input),
        cmocka_unit_test(declines_all_other_commands),
        cmocka_unit_test(a_long_name_is_not_truncated),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
