/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the header to responses, which storage packs without one. Protobuf accepts fields in any
 * order, so the header goes before a small body, and after a large one to avoid a copy.
 */
#include "base/check.h"
#include "node/api/core/internal.h"
#include "proto/message.h"

#define FIELD_CLUSTER_ID 0x08
#define FIELD_MEMBER_ID  0x10
#define FIELD_REVISION   0x18
#define FIELD_RAFT_TERM  0x20
/* Field 1 of a response: its header, or another message. */
#define FIELD_HEADER  0x0a
#define FIELD_MESSAGE 0x0a

/* The maximum size of a varint field. */
#define FIELD_BYTES_MAX ((size_t)11)
/* A larger response buffer is not reused. */
#define REPLY_KEPT_BYTES_MAX ((size_t)256 * 1024)

/* Writes a varint field. proto3 omits fields that are 0. */
static size_t put_field(uint8_t *out, uint8_t field, uint64_t value)
{
    if (value == 0) {
        return 0;
    }
    size_t size = 0;
    out[size++] = field;
    while (value >= 0x80) {
        out[size++] = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    out[size++] = (uint8_t)value;
    return size;
}

void api_number_append(struct sr_buf *buf, uint8_t tag, uint64_t value)
{
    uint8_t field[FIELD_BYTES_MAX];
    sr_buf_append(buf, field, put_field(field, tag, value));
}

void api_header_init(struct sr_api *api)
{
    const struct sr_api_env *env = api->env;
    _Static_assert(sizeof(api->identity) >= 2 * FIELD_BYTES_MAX, "space for two IDs");
    size_t size = put_field(api->identity, FIELD_CLUSTER_ID, env->cluster_id);
    size += put_field(api->identity + size, FIELD_MEMBER_ID, env->member_id);
    api->identity_size = size;
}

void api_header_append(const struct sr_api *api, struct sr_buf *buf, int64_t revision,
                       uint64_t term)
{
    uint8_t numbers[2 * FIELD_BYTES_MAX];
    size_t size = put_field(numbers, FIELD_REVISION, (uint64_t)revision);
    size += put_field(numbers + size, FIELD_RAFT_TERM, term);
    /* Four varint fields take at most 44 bytes, so the length fits in one byte. */
    sr_check(api->identity_size + size < 0x80);
    sr_buf_append_u8(buf, FIELD_HEADER);
    sr_buf_append_u8(buf, (uint8_t)(api->identity_size + size));
    sr_buf_append(buf, api->identity, api->identity_size);
    sr_buf_append(buf, numbers, size);
}

void api_message_begin(struct sr_buf *buf, size_t size)
{
    uint8_t head[FIELD_BYTES_MAX];
    sr_check(size > 0);
    sr_buf_append(buf, head, put_field(head, FIELD_MESSAGE, size));
}

struct sr_buf *api_reply_buffer(struct sr_api *api)
{
    if (api->reply.capacity > REPLY_KEPT_BYTES_MAX) {
        sr_buf_close(&api->reply);
    }
    sr_buf_clear(&api->reply);
    return &api->reply;
}

void api_reply_body(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_bytes body)
{
    struct sr_buf *reply = api_reply_buffer(api);
    api_header_append(api, reply, revision, term);
    sr_buf_append(reply, body.data, body.size);
    sr_call_reply(call, reply);
}

void api_reply_with(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_buf *body)
{
    if (body->size <= API_COPIED_BYTES_MAX) {
        api_reply_body(api, call, revision, term, sr_buf_bytes(body));
        return;
    }
    api_header_append(api, body, revision, term);
    sr_call_reply(call, body);
}

void api_pack(struct sr_api *api, struct sr_buf *buf, int64_t revision,
              const ProtobufCMessage *response)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    api_header_append(api, buf, revision, info.term);
    sr_message_append(buf, response);
}

void api_reply(struct sr_api *api, struct sr_call *call, int64_t revision,
               const ProtobufCMessage *response)
{
    struct sr_buf *reply = api_reply_buffer(api);
    api_pack(api, reply, revision, response);
    sr_call_reply(call, reply);
}
