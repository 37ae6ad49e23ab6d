/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds etcd KV requests from keys and options. The messages point to the caller's bytes and into
 * themselves, so they must not be moved. These functions do not need the mutex.
 */
#ifndef SR_CLIENT_LIB_API_OPERATION_H
#define SR_CLIENT_LIB_API_OPERATION_H

#include "base/alloc.h"
#include "client/lib/strongroom.h"
#include "proto/blob.h"
#include "proto/rpc.pb-c.h"

struct operation {
    Etcdserverpb__RequestOp op;
    union {
        Etcdserverpb__RangeRequest get;
        struct {
            Etcdserverpb__PutRequest put;
            Etcdserverpb__BlobSource blob;
        };
        Etcdserverpb__DeleteRangeRequest delete;
        Etcdserverpb__TxnRequest txn;
    };
};

/* What strongroom_blob_finish returns: the secret, and the size as a u64. */
#define UPLOAD_BYTES (SR_BLOB_UPLOAD_BYTES + 8)

/* A key or, with `end`, a range in etcd's representation. */
struct key_range {
    ProtobufCBinaryData key;
    ProtobufCBinaryData end;
};

static inline ProtobufCBinaryData binary_of(struct strongroom_bytes bytes)
{
    return (ProtobufCBinaryData){bytes.size,
                                 (uint8_t *)(uintptr_t)(bytes.size > 0 ? bytes.data : "")};
}

static inline struct strongroom_bytes bytes_of(ProtobufCBinaryData binary)
{
    return (struct strongroom_bytes){binary.len > 0 ? (const char *)binary.data : "", binary.len};
}

/* Copy @bytes into @arena. False: no memory. */
bool binary_copy(struct sr_arena *arena, struct strongroom_bytes bytes, ProtobufCBinaryData *ret);
/* Validates @key and @options. Returns an error message, or NULL. */
const char *key_range_validate(struct strongroom_bytes key,
                               const struct strongroom_options *options);
/* Copies the range that @key and @options select into @arena. False: out of memory. */
bool key_range_make(struct sr_arena *arena, struct strongroom_bytes key,
                    const struct strongroom_options *options, struct key_range *ret);

/* These build one operation of a transaction in @operation, and return its `op`. @options may be
 * NULL. */
Etcdserverpb__RequestOp *operation_get(struct operation *operation, struct key_range range,
                                       const struct strongroom_options *options);
Etcdserverpb__RequestOp *operation_put(struct operation *operation, ProtobufCBinaryData key,
                                       ProtobufCBinaryData value,
                                       const struct strongroom_options *options);
/* Adds a copy of @origin, which may be NULL, to the put in @operation. False: no memory. */
bool operation_set_origin(struct operation *operation, struct sr_arena *arena,
                          const struct strongroom_origin *origin);
/* Publishes @upload, which has UPLOAD_BYTES. If that is NULL, the caller sets blob.copy. */
Etcdserverpb__RequestOp *operation_put_blob(struct operation *operation, ProtobufCBinaryData key,
                                            uint8_t *upload,
                                            const struct strongroom_options *options);
Etcdserverpb__RequestOp *operation_delete(struct operation *operation, struct key_range range,
                                          const struct strongroom_options *options);
/* Rejects an empty @key, and options that appear to narrow a delete but would not. Returns a
 * message, or NULL. */
const char *operation_delete_validate(struct strongroom_bytes key,
                                      const struct strongroom_options *options);
/* A transaction without an else. */
Etcdserverpb__RequestOp *operation_if(struct operation *operation,
                                      Etcdserverpb__Compare **conditions, size_t condition_count,
                                      Etcdserverpb__RequestOp **ops, size_t op_count);
/* Fill in @compare, and return it. */
Etcdserverpb__Compare *condition_make(Etcdserverpb__Compare *compare, enum strongroom_field field,
                                      ProtobufCBinaryData key, enum strongroom_relation relation,
                                      int64_t number);

#endif
