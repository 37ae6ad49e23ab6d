/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the fields in ascending order, each at most once, and declines if anything is left over,
 * such as a new field. The field numbers are those of command.proto, rpc.proto, and users.proto.
 */
#include "proto/put_command.h"

#include <string.h>

enum wire_type { VARINT = 0, FIXED64 = 1, BYTES = 2 };

/* Consumes the field's tag if it is next. */
static inline bool accept_tag(struct sr_reader *reader, unsigned number, enum wire_type type)
{
    uint8_t tag[2];
    size_t size = (size_t)(sr_put_varint(tag, number << 3 | type) - tag);

    if (reader->size - reader->offset < size ||
        memcmp(reader->data + reader->offset, tag, size) != 0) {
        return false;
    }
    reader->offset += size;
    return true;
}

static inline uint64_t take_number(struct sr_reader *reader, unsigned number, uint64_t max)
{
    if (!accept_tag(reader, number, VARINT)) {
        return 0;
    }
    uint64_t value = sr_read_varint(reader);
    /* Bits beyond 64 get lost here, but for protobuf-c they make a bool true. */
    reader->failed |= value > max || (value == 0 && reader->data[reader->offset - 1] != 0);
    return value;
}

static inline uint64_t take_fixed(struct sr_reader *reader, unsigned number)
{
    return accept_tag(reader, number, FIXED64) ? __builtin_bswap64(sr_read_u64(reader)) : 0;
}

/* Its data is NULL if the field is not there. */
static inline struct sr_bytes take(struct sr_reader *reader, unsigned number)
{
    if (!accept_tag(reader, number, BYTES)) {
        return (struct sr_bytes){0};
    }
    size_t before = reader->offset;
    uint64_t size = sr_read_varint(reader);
    reader->failed |= reader->offset - before > 4; /* protobuf-c has a limit for lengths */
    return sr_read_bytes(reader, size);
}

static inline ProtobufCBinaryData take_bytes(struct sr_reader *reader, unsigned number)
{
    struct sr_bytes bytes = take(reader, number);
    return (ProtobufCBinaryData){bytes.size, sr_unconst(bytes.size == 0 ? NULL : bytes.data)};
}

static inline char *take_name(struct sr_reader *reader, unsigned number,
                              char out[SR_PUT_COMMAND_NAME_BYTES])
{
    struct sr_bytes name = take(reader, number);
    size_t size = 0;

    for (; size < name.size && size + 1 < SR_PUT_COMMAND_NAME_BYTES && name.data[size] != 0;
         size++) {
        out[size] = (char)name.data[size];
    }
    out[size] = 0;
    reader->failed |= size < name.size;
    return out;
}

static bool is_consumed(const struct sr_reader *reader)
{
    return !reader->failed && reader->offset == reader->size;
}

static bool unpack_put(struct sr_bytes packed, struct sr_put_command *ret)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    Etcdserverpb__PutRequest *put = ret->command.put = &ret->put;

    *put = (Etcdserverpb__PutRequest)ETCDSERVERPB__PUT_REQUEST__INIT;
    put->key = take_bytes(&reader, 1);
    put->value = take_bytes(&reader, 2);
    put->lease = (int64_t)take_number(&reader, 3, UINT64_MAX);
    put->prev_kv = take_number(&reader, 4, 1) != 0;
    put->ignore_value = take_number(&reader, 5, 1) != 0;
    put->ignore_lease = take_number(&reader, 6, 1) != 0;
    return is_consumed(&reader);
}

static bool unpack_caller(struct sr_bytes packed, struct sr_put_command *ret)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    Strongroom__Caller *caller = ret->command.user = &ret->caller;

    *caller = (Strongroom__Caller)STRONGROOM__CALLER__INIT;
    caller->user = take_name(&reader, 1, ret->user);
    caller->password_revision = take_number(&reader, 2, UINT64_MAX);
    caller->administrator = take_number(&reader, 3, 1) != 0;
    caller->is_attributed = take_number(&reader, 4, 1) != 0;
    return is_consumed(&reader);
}

bool sr_put_command_unpack(struct sr_bytes packed, struct sr_put_command *ret)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    Strongroom__Command *command = &ret->command;

    *command = (Strongroom__Command)STRONGROOM__COMMAND__INIT;
    command->operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command->origin = take_fixed(&reader, 1);
    command->sequence = take_fixed(&reader, 2);
    command->request_id = take_bytes(&reader, 3);
    command->actor = take_name(&reader, 4, ret->actor);
    command->wall_ms = take_number(&reader, 5, UINT64_MAX);
    struct sr_bytes put = take(&reader, 6);
    struct sr_bytes caller = take(&reader, 15);
    command->client = take_bytes(&reader, 17);
    command->key_epoch = (uint32_t)take_number(&reader, 21, UINT32_MAX);
    command->subjects_known = take_number(&reader, 22, 1) != 0;
    command->request_digest = take_fixed(&reader, 23);
    command->plain_sizes = take_bytes(&reader, 25);
    command->attribution = take_bytes(&reader, 26);
    command->revocation_id = take_fixed(&reader, 28);
    reader.failed |= command->request_id.len != 0 && command->request_id.len != SR_REQUEST_ID_BYTES;
    return is_consumed(&reader) && put.data != NULL && unpack_put(put, ret) &&
           (caller.data == NULL || unpack_caller(caller, ret));
}
