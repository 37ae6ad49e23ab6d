/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the fields that the server writes directly in protobuf's wire format.
 *
 * A response that carries records is not built as a message, because packing it would copy every
 * value a second time (storage/state/range/response.h). Its writer therefore needs the *tag* of
 * each field: the byte that combines the field's number with its wire type
 * (https://protobuf.dev/programming-guides/encoding/). protobuf-c generates no constants for
 * those. They are declared here and nowhere else, and tests/unit/proto/test_response_tags.c
 * compares each with the generated descriptors, so a change of a .proto file cannot go unnoticed.
 *
 * Build every other response as a message, and pack it with sr_message_append.
 */
#ifndef SR_PROTO_RESPONSE_TAGS_H
#define SR_PROTO_RESPONSE_TAGS_H

enum sr_wire_type {
    SR_WIRE_VARINT = 0, /* an integer, a Boolean, or an enum */
    SR_WIRE_LEN = 2,    /* a length, followed by bytes, a string, or a message */
};

/* X(name, message, field, number, wire type). A number must be below 16, so that its tag is one
 * byte. RESPONSE_HEADER is the same in every response that has a header. */
#define SR_RESPONSE_FIELDS(X)                                                                      \
    X(RESPONSE_HEADER, etcdserverpb__range_response, header, 1, LEN)                               \
    X(HEADER_CLUSTER_ID, etcdserverpb__response_header, cluster_id, 1, VARINT)                     \
    X(HEADER_MEMBER_ID, etcdserverpb__response_header, member_id, 2, VARINT)                       \
    X(HEADER_REVISION, etcdserverpb__response_header, revision, 3, VARINT)                         \
    X(HEADER_RAFT_TERM, etcdserverpb__response_header, raft_term, 4, VARINT)                       \
    X(KV_KEY, mvccpb__key_value, key, 1, LEN)                                                      \
    X(KV_CREATE_REVISION, mvccpb__key_value, create_revision, 2, VARINT)                           \
    X(KV_MOD_REVISION, mvccpb__key_value, mod_revision, 3, VARINT)                                 \
    X(KV_VERSION, mvccpb__key_value, version, 4, VARINT)                                           \
    X(KV_VALUE, mvccpb__key_value, value, 5, LEN)                                                  \
    X(KV_LEASE, mvccpb__key_value, lease, 6, VARINT)                                               \
    X(RANGE_KVS, etcdserverpb__range_response, kvs, 2, LEN)                                        \
    X(RANGE_MORE, etcdserverpb__range_response, more, 3, VARINT)                                   \
    X(RANGE_COUNT, etcdserverpb__range_response, count, 4, VARINT)                                 \
    X(STREAM_RANGE_RESPONSE, etcdserverpb__range_stream_response, range_response, 1, LEN)          \
    X(PUT_PREV_KV, etcdserverpb__put_response, prev_kv, 2, LEN)                                    \
    X(DELETE_DELETED, etcdserverpb__delete_range_response, deleted, 2, VARINT)                     \
    X(DELETE_PREV_KVS, etcdserverpb__delete_range_response, prev_kvs, 3, LEN)                      \
    X(TXN_SUCCEEDED, etcdserverpb__txn_response, succeeded, 2, VARINT)                             \
    X(TXN_RESPONSES, etcdserverpb__txn_response, responses, 3, LEN)                                \
    X(OP_RESPONSE_RANGE, etcdserverpb__response_op, response_range, 1, LEN)                        \
    X(OP_RESPONSE_PUT, etcdserverpb__response_op, response_put, 2, LEN)                            \
    X(OP_RESPONSE_DELETE_RANGE, etcdserverpb__response_op, response_delete_range, 3, LEN)          \
    X(OP_RESPONSE_TXN, etcdserverpb__response_op, response_txn, 4, LEN)                            \
    X(WATCH_WATCH_ID, etcdserverpb__watch_response, watch_id, 2, VARINT)                           \
    X(WATCH_FRAGMENT, etcdserverpb__watch_response, fragment, 7, VARINT)                           \
    X(WATCH_EVENTS, etcdserverpb__watch_response, events, 11, LEN)                                 \
    X(EVENT_TYPE, mvccpb__event, type, 1, VARINT)                                                  \
    X(EVENT_KV, mvccpb__event, kv, 2, LEN)                                                         \
    X(EVENT_PREV_KV, mvccpb__event, prev_kv, 3, LEN)                                               \
    X(FIND_KVS, strongroom__v1__find_response, kvs, 2, LEN)                                        \
    X(FIND_NEXT_PAGE_TOKEN, strongroom__v1__find_response, next_page_token, 3, LEN)                \
    X(HISTORY_VERSIONS, strongroom__v1__history_response, versions, 2, LEN)                        \
    X(HISTORY_NEXT_PAGE_TOKEN, strongroom__v1__history_response, next_page_token, 3, LEN)          \
    X(HISTORY_COMPACT_REVISION, strongroom__v1__history_response, compact_revision, 4, VARINT)     \
    X(HISTORY_HIDDEN_SUBJECTS, strongroom__v1__history_response, hidden_subjects, 5, LEN)          \
    X(EXPORT_ITEMS, strongroom__v1__export_response, items, 2, LEN)                                \
    X(EXPORT_NEXT_AFTER, strongroom__v1__export_response, next_after, 3, LEN)                      \
    X(EXPORT_COMPACT_REVISION, strongroom__v1__export_response, compact_revision, 4, VARINT)       \
    X(EXPORT_EPOCH, strongroom__v1__export_response, epoch, 5, VARINT)                             \
    X(CHANGES_CHANGES, strongroom__v1__changes_response, changes, 2, LEN)                          \
    X(CHANGE_VERSION, strongroom__v1__change, version, 6, LEN)                                     \
    X(ITEM_RECORD, strongroom__v1__export_item, record, 1, LEN)                                    \
    X(ITEM_DELETION, strongroom__v1__export_item, deletion, 2, LEN)                                \
    X(ITEM_HIDDEN, strongroom__v1__export_item, hidden, 3, LEN)                                    \
    X(ITEM_ERASED, strongroom__v1__export_item, erased, 4, LEN)                                    \
    X(ITEM_ORIGIN, strongroom__v1__export_item, origin, 5, LEN)                                    \
    X(OMITTED_SUBJECT, strongroom__v1__omitted_subject, subject, 1, LEN)                           \
    X(OMITTED_EPOCH, strongroom__v1__omitted_subject, epoch, 2, VARINT)                            \
    X(VERSION_KV, strongroom__v1__version, kv, 1, LEN)                                             \
    X(VERSION_DELETED, strongroom__v1__version, deleted, 2, VARINT)                                \
    X(VERSION_TIME_MS, strongroom__v1__version, time_ms, 3, VARINT)                                \
    X(VERSION_COMPACT_REVISION, strongroom__v1__version, compact_revision, 8, VARINT)              \
    X(VERSION_PURGE_PENDING, strongroom__v1__version, purge_pending, 9, VARINT)                    \
    X(VERSION_END_USER_VERIFIED, strongroom__v1__version, end_user_verified, 10, VARINT)           \
    X(VERSION_ORIGIN, strongroom__v1__version, origin, 11, LEN)                                    \
    X(ORIGIN_TIME_MS, etcdserverpb__origin, time_ms, 1, VARINT)                                    \
    X(ORIGIN_AUTHOR, etcdserverpb__origin, author, 2, LEN)                                         \
    X(ORIGIN_ON_BEHALF_OF, etcdserverpb__origin, on_behalf_of, 3, LEN)                             \
    X(ORIGIN_PURPOSE, etcdserverpb__origin, purpose, 4, LEN)                                       \
    X(VERSION_SIZE, strongroom__v1__version, size, 4, VARINT)                                      \
    X(VERSION_AUTHOR, strongroom__v1__version, author, 5, LEN)                                     \
    X(VERSION_ON_BEHALF_OF, strongroom__v1__version, on_behalf_of, 6, LEN)                         \
    X(VERSION_PURPOSE, strongroom__v1__version, purpose, 7, LEN)

enum sr_response_tag {
#define X(name, message, field, number, type) SR_TAG_##name = (number) << 3 | SR_WIRE_##type,
    SR_RESPONSE_FIELDS(X)
#undef X
};

#endif
