/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds etcd's header to responses. It has the cluster ID, the member ID, the revision, and the
 * term.
 *
 * Storage packs a response without a header, because that differs between the members. Unpacking
 * the response to add one would cost time for every record, so this file encodes the header by
 * hand. Protobuf accepts fields in any order. The header goes before a small body, which is copied
 * to a buffer that the loop reuses, and after a large one, to avoid that copy.
 */
#include "base/check.h"
#include "node/api/core/internal.h"
#include "proto/message.h"

/* The maximum size of a varint field. Its tag takes one byte, and 64 bits take ten, at seven bits
 * in each. */
#define FIELD_BYTES_MAX ((size_t)11)
/* A larger response buffer is not reused, or one large message could hold its memory forever. This
 * is not needed after a large unary reply, whose buffer the RPC server takes over, but streams use
 * the buffer too. */
#define REPLY_KEPT_BYTES_MAX ((size_t)256 * 1024)

/* Writes a varint field. proto3 omits fields that are 0. */
static size_t put_field(uint8_t *out, enum sr_response_tag tag, uint64_t value)
{
    if (value == 0) {
        return 0;
    }
    size_t size = 0;
    out[size++] = tag;
    while (value >= 0x80) {
        out[size++] = (uint8_t)(value | 0x80);
        value >>= 7;
    }
    out[size++] = (uint8_t)value;
    return size;
}

void api_number_append(struct sr_buf *buf, enum sr_response_tag tag, uint64_t value)
{
    uint8_t field[FIELD_BYTES_MAX];
    sr_buf_append(buf, field, put_field(field, tag, value));
}

/* The IDs never change while the loop runs, so they are packed only once. */
void api_header_init(struct sr_api *api)
{
    const struct sr_api_env *env = api->env;
    _Static_assert(sizeof(api->identity) >= 2 * FIELD_BYTES_MAX, "space for two IDs");
    size_t size = put_field(api->identity, SR_TAG_HEADER_CLUSTER_ID, env->cluster_id);
    size += put_field(api->identity + size, SR_TAG_HEADER_MEMBER_ID, env->member_id);
    api->identity_size = size;
}

void api_header_append(const struct sr_api *api, struct sr_buf *buf, int64_t revision,
                       uint64_t term)
{
    uint8_t numbers[2 * FIELD_BYTES_MAX];
    size_t size = put_field(numbers, SR_TAG_HEADER_REVISION, (uint64_t)revision);
    size += put_field(numbers + size, SR_TAG_HEADER_RAFT_TERM, term);
    /* Four varint fields take at most 44 bytes, so the length fits in one byte. */
    sr_check(api->identity_size + size < 0x80);
    sr_buf_append_u8(buf, SR_TAG_RESPONSE_HEADER);
    sr_buf_append_u8(buf, (uint8_t)(api->identity_size + size));
    sr_buf_append(buf, api->identity, api->identity_size);
    sr_buf_append(buf, numbers, size);
}

void api_message_begin(struct sr_buf *buf, enum sr_response_tag tag, size_t size)
{
    uint8_t head[FIELD_BYTES_MAX];
    /* put_field omits a 0, so an empty message would be missing from the response. */
    sr_check(size > 0);
    sr_buf_append(buf, head, put_field(head, tag, size));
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
    /* Either order is valid at any size. A small body stays unchanged, and does not have to be
     * reallocated to fit the header. Copying a large one would need its memory twice. */
    if (body->size <= API_COPIED_BYTES_MAX) {
        api_reply_body(api, call, revision, term, sr_buf_bytes(body));
        return;
    }
    api_header_append(api, body, revision, term);
    sr_call_reply(call, body);
}

/* This is for a response that a service has built as a struct. It comes with no term from apply or
 * from a read, so the header gets the node's current one. */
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
