/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds KV requests. In etcd's API, a range end of one zero byte means unbounded, and keys cannot
 * be empty.
 *
 * A mistake in a range can delete or reveal far more than the application has meant. So arguments
 * that are ambiguous, or that look like a variable that was not set, are rejected instead of
 * interpreted.
 */
#include "client/lib/api/operation.h"

#include <string.h>

#include "base/check.h"
#include "proto/message.h"

static const struct strongroom_options no_options;

bool binary_copy(struct sr_arena *arena, struct strongroom_bytes bytes, ProtobufCBinaryData *ret)
{
    *ret = binary_of(bytes);
    if (bytes.size > 0) {
        void *copy = sr_arena_alloc(arena, bytes.size);
        ret->data = copy == NULL ? NULL : memcpy(copy, bytes.data, bytes.size);
    }
    return ret->data != NULL;
}

const char *key_range_validate(struct strongroom_bytes key,
                               const struct strongroom_options *options)
{
    int ends = ((options->flags & STRONGROOM_PREFIX) != 0) +
               ((options->flags & STRONGROOM_FROM_KEY) != 0) + (options->end.size > 0);
    return ends > 1 ? "options PREFIX, FROM_KEY, and end are mutually exclusive"
           /* An accidentally NULL prefix must not match all keys. */
           : key.data == NULL           ? "key is NULL"
           : key.size == 0 && ends == 0 ? "key is empty"
           : options->revision < 0      ? "options.revision is negative"
           : options->limit < 0         ? "options.limit is negative"
                                        : NULL;
}

bool key_range_make(struct sr_arena *arena, struct strongroom_bytes key,
                    const struct strongroom_options *options, struct key_range *ret)
{
    const struct strongroom_bytes zero = {"", 1};
    struct strongroom_bytes end = options->end;
    bool is_prefix = (options->flags & STRONGROOM_PREFIX) != 0;
    if (is_prefix) {
        /* The end of a prefix is the prefix with its last byte incremented. 0xff cannot be, so such
         * bytes are dropped first. If none remains, every later key has the prefix. */
        end = key;
        while (end.size > 0 && (uint8_t)end.data[end.size - 1] == 0xff) {
            end.size--;
        }
    }
    bool is_endless = (is_prefix && end.size == 0) || (options->flags & STRONGROOM_FROM_KEY) != 0;
    /* An empty start becomes the smallest key that can exist. */
    if (!binary_copy(arena, key.size > 0 ? key : zero, &ret->key) ||
        !binary_copy(arena, is_endless ? zero : end, &ret->end)) {
        return false;
    }
    if (is_prefix && !is_endless) {
        sr_check(ret->end.len > 0 && ret->end.data[end.size - 1] != 0xff);
        ret->end.data[end.size - 1]++;
    }
    return true;
}

#define REQUEST_OP(KIND, field, value)                                                             \
    SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP, request, REQUEST_REQUEST_##KIND,   \
             field, value)

Etcdserverpb__RequestOp *operation_get(struct operation *operation, struct key_range range,
                                       const struct strongroom_options *options)
{
    Etcdserverpb__RangeRequest *get = &operation->get;
    options = options != NULL ? options : &no_options;
    etcdserverpb__range_request__init(get);
    get->key = range.key;
    get->range_end = range.end;
    get->revision = options->revision;
    get->limit = options->limit;
    get->serializable = (options->flags & STRONGROOM_STALE) != 0;
    get->keys_only = (options->flags & STRONGROOM_KEYS_ONLY) != 0;
    get->count_only = (options->flags & STRONGROOM_COUNT_ONLY) != 0;
    if ((options->flags & STRONGROOM_DESCENDING) != 0) {
        get->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    }
    operation->op = REQUEST_OP(RANGE, request_range, &operation->get);
    return &operation->op;
}

Etcdserverpb__RequestOp *operation_put(struct operation *operation, ProtobufCBinaryData key,
                                       ProtobufCBinaryData value,
                                       const struct strongroom_options *options)
{
    options = options != NULL ? options : &no_options;
    etcdserverpb__put_request__init(&operation->put);
    operation->put.key = key;
    operation->put.value = value;
    operation->put.lease = options->lease;
    operation->put.prev_kv = (options->flags & STRONGROOM_PREVIOUS) != 0;
    operation->op = REQUEST_OP(PUT, request_put, &operation->put);
    return &operation->op;
}

/* Leaves *@ret unchanged if @text is NULL. False: no memory. */
static bool text_copy(struct sr_arena *arena, const char *text, char **ret)
{
    if (text != NULL) {
        char *copy = sr_arena_alloc(arena, strlen(text) + 1);
        *ret = copy == NULL ? NULL : memcpy(copy, text, strlen(text) + 1);
    }
    return *ret != NULL;
}

bool operation_set_origin(struct operation *operation, struct sr_arena *arena,
                          const struct strongroom_origin *origin)
{
    if (origin == NULL) {
        return true;
    }
    Etcdserverpb__Origin *copy = sr_arena_alloc(arena, sizeof(*copy));
    if (copy == NULL) {
        return false;
    }
    etcdserverpb__origin__init(copy);
    copy->time_ms = origin->time_ms;
    operation->put.origin = copy;
    return text_copy(arena, origin->author, &copy->author) &&
           text_copy(arena, origin->on_behalf_of, &copy->on_behalf_of) &&
           text_copy(arena, origin->purpose, &copy->purpose);
}

Etcdserverpb__RequestOp *operation_put_blob(struct operation *operation, ProtobufCBinaryData key,
                                            uint8_t *upload,
                                            const struct strongroom_options *options)
{
    operation_put(operation, key, binary_of(strongroom_text("")), options);
    operation->put.blob = &operation->blob;
    etcdserverpb__blob_source__init(&operation->blob);
    if (upload != NULL) {
        operation->blob.upload = (ProtobufCBinaryData){SR_BLOB_UPLOAD_BYTES, upload};
        operation->blob.size = (int64_t)sr_get_u64(upload + SR_BLOB_UPLOAD_BYTES);
    }
    return &operation->op;
}

Etcdserverpb__RequestOp *operation_delete(struct operation *operation, struct key_range range,
                                          const struct strongroom_options *options)
{
    etcdserverpb__delete_range_request__init(&operation->delete);
    operation->delete.key = range.key;
    operation->delete.range_end = range.end;
    operation->delete.prev_kv = options != NULL && (options->flags & STRONGROOM_PREVIOUS) != 0;
    operation->op = REQUEST_OP(DELETE_RANGE, request_delete_range, &operation->delete);
    return &operation->op;
}

const char *operation_delete_validate(struct strongroom_bytes key,
                                      const struct strongroom_options *options)
{
    /* As the start of a range, it is far more likely a variable that was not set than a request to
     * delete every record. */
    if (key.size == 0) {
        return "the key or prefix of a delete is empty";
    }
    bool is_narrowed = options != NULL && (options->limit != 0 || options->revision != 0 ||
                                           (options->flags & STRONGROOM_COUNT_ONLY) != 0);
    return is_narrowed ? "options limit, revision, and COUNT_ONLY do not apply to a delete" : NULL;
}

Etcdserverpb__RequestOp *operation_if(struct operation *operation,
                                      Etcdserverpb__Compare **conditions, size_t condition_count,
                                      Etcdserverpb__RequestOp **ops, size_t op_count)
{
    etcdserverpb__txn_request__init(&operation->txn);
    operation->txn.compare = conditions;
    operation->txn.n_compare = condition_count;
    operation->txn.success = ops;
    operation->txn.n_success = op_count;
    operation->op = REQUEST_OP(TXN, request_txn, &operation->txn);
    return &operation->op;
}

Etcdserverpb__Compare *condition_make(Etcdserverpb__Compare *compare, enum strongroom_field field,
                                      ProtobufCBinaryData key, enum strongroom_relation relation,
                                      int64_t number)
{
    static const Etcdserverpb__Compare__CompareResult results[] = {
        [STRONGROOM_EQUAL] = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL,
        [STRONGROOM_GREATER] = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER,
        [STRONGROOM_LESS] = ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS,
        [STRONGROOM_NOT_EQUAL] = ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL,
    };
    sr_check((size_t)relation < sizeof(results) / sizeof(results[0]));
    etcdserverpb__compare__init(compare);
    compare->key = key;
    compare->result = results[relation];
    switch (field) {
    case STRONGROOM_VERSION_OF:
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
        compare->version = number;
        break;
    case STRONGROOM_CREATE_REVISION_OF:
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
        compare->create_revision = number;
        break;
    case STRONGROOM_MOD_REVISION_OF:
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
        compare->mod_revision = number;
        break;
    case STRONGROOM_LEASE_OF:
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
        compare->lease = number;
        break;
    }
    return compare;
}
