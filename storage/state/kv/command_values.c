/* SPDX-License-Identifier: Apache-2.0
 *
 * Traverses the values in a command, compresses them, and validates their plain sizes. The message
 * nesting limit bounds the recursion.
 */
#include "storage/state/kv/command_values.h"

#include "base/check.h"
#include "proto/limits.h"
#include "storage/state/kv/range.h"
#include "storage/state/policy/dictionaries.h"

struct walk {
    sr_value_visitor *visit;
    void *arg;
    enum sr_api_error error; /* the first; nothing is visited after it */
};

static void walk_txn(struct walk *walk, const Etcdserverpb__TxnRequest *txn);

static void walk_put(struct walk *walk, Etcdserverpb__PutRequest *put)
{
    if (!put->ignore_value) {
        walk->error = walk->visit(walk->arg, sr_bytes_from(put->key), &put->value, true);
    }
}

static void walk_ops(struct walk *walk, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; walk->error == SR_API_NONE && i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            walk_put(walk, ops[i]->request_put);
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            walk_txn(walk, ops[i]->request_txn);
        }
    }
}

static void walk_txn(struct walk *walk, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; walk->error == SR_API_NONE && i < txn->n_compare; i++) {
        Etcdserverpb__Compare *compare = txn->compare[i];
        if (compare->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE) {
            walk->error =
                walk->visit(walk->arg, sr_bytes_from(compare->key), &compare->value, false);
        }
    }
    walk_ops(walk, txn->success, txn->n_success);
    walk_ops(walk, txn->failure, txn->n_failure);
}

enum sr_api_error sr_command_visit_values(const Strongroom__Command *command,
                                          sr_value_visitor *visit, void *arg)
{
    struct walk walk = {.visit = visit, .arg = arg};
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT) {
        walk_put(&walk, command->put);
    } else if (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        walk_txn(&walk, command->txn);
    }
    return walk.error;
}

/* ---- Compressing ---- */

struct sr_command_compressor {
    struct sr_store *store;
    struct sr_compressor zstd;
    /* Of the command being compressed. */
    struct sr_arena frames;
    struct sr_buf plain_sizes;
    const struct sr_policy *policy;
    struct sr_system_record *dictionaries; /* a reference, or NULL */
    size_t min_bytes;
    bool has_frames;
};

struct sr_command_compressor *sr_command_compressor_new(struct sr_store *store)
{
    struct sr_command_compressor *compressor = sr_zalloc(sizeof(*compressor));
    compressor->store = store;
    sr_arena_init(&compressor->frames, (size_t)SR_UNPACK_BYTES_MAX);
    return compressor;
}

void sr_command_compressor_free(struct sr_command_compressor *compressor)
{
    if (compressor != NULL) {
        sr_compressor_close(&compressor->zstd);
        sr_arena_close(&compressor->frames);
        sr_buf_close(&compressor->plain_sizes);
        sr_free(compressor);
    }
}

static enum sr_api_error compress_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                        bool is_put)
{
    struct sr_command_compressor *compressor = arg;
    if (!is_put) {
        return SR_API_NONE;
    }
    if (sr_put_of_value(value)->blob != NULL) {
        sr_buf_append_u32(&compressor->plain_sizes, 0);
        return SR_API_NONE;
    }
    size_t capacity = value->len - value->len / 8;
    ProtobufCBinaryData frame = {0};
    struct sr_dictionary *dictionary = NULL;
    if (value->len >= SR_DICTIONARY_VALUE_BYTES_MIN &&
        value->len <= SR_DICTIONARY_VALUE_BYTES_MAX) {
        dictionary = sr_dictionary_for_key(compressor->dictionaries, compressor->policy, key);
    }
    if (dictionary != NULL || (compressor->min_bytes > 0 && value->len >= compressor->min_bytes)) {
        frame.data = sr_arena_alloc(&compressor->frames, capacity);
    }
    if (frame.data != NULL) {
        frame.len =
            sr_compress(&compressor->zstd, dictionary, sr_bytes_from(*value), frame.data, capacity);
    }
    sr_buf_append_u32(&compressor->plain_sizes, frame.len > 0 ? (uint32_t)value->len : 0);
    if (frame.len > 0) {
        *value = frame;
        compressor->has_frames = true;
    }
    return SR_API_NONE;
}

void sr_command_compress(struct sr_command_compressor *compressor, Strongroom__Command *command,
                         const struct sr_policy *policy, size_t min_bytes)
{
    if (policy->storage.dictionaries_count > 0) {
        /* These are committed, so they precede @command in the log. */
        compressor->dictionaries =
            sr_system_record_published(compressor->store, SR_SYSTEM_DICTIONARIES);
    } else if (min_bytes == 0) {
        return;
    }
    compressor->policy = policy;
    sr_arena_reset(&compressor->frames);
    sr_buf_clear(&compressor->plain_sizes);
    compressor->min_bytes = min_bytes;
    compressor->has_frames = false;
    (void)sr_command_visit_values(command, compress_value, compressor);
    sr_system_record_unref(SR_TAKE(compressor->dictionaries));
    if (compressor->has_frames) {
        command->plain_sizes =
            (ProtobufCBinaryData){compressor->plain_sizes.size, compressor->plain_sizes.data};
    }
}

/* ---- Applying ---- */

static enum sr_api_error list_value(void *arg, struct sr_bytes key, ProtobufCBinaryData *value,
                                    bool is_put)
{
    uintptr_t address = (uintptr_t)value;
    (void)key;
    if (is_put) {
        sr_buf_append(arg, &address, sizeof(address));
    }
    return SR_API_NONE;
}

enum sr_api_error sr_plain_sizes_open(struct sr_plain_sizes *sizes,
                                      const Strongroom__Command *command)
{
    if (command->plain_sizes.len == 0) {
        return SR_API_NONE;
    }
    (void)sr_command_visit_values(command, list_value, &sizes->values);
    sizes->sizes = sr_reader_of(command->plain_sizes.data, command->plain_sizes.len);
    struct sr_reader reader = sizes->sizes;
    uint64_t total = 0;
    for (size_t at = 0; at < sizes->values.size; at += sizeof(uintptr_t)) {
        total += sr_read_u32(&reader);
    }
    return reader.failed || sr_reader_left(&reader) > 0 ||
                   total > (uint64_t)SR_REQUEST_BYTES_CEILING
               ? SR_API_COMPRESSION_INVALID
               : SR_API_NONE;
}

uint32_t sr_plain_sizes_next(struct sr_plain_sizes *sizes, const Etcdserverpb__PutRequest *put)
{
    uintptr_t address = 0;
    uint32_t size = 0;
    /* This skips the puts of branches that were not taken. */
    while (sizes->values.size > 0 && address != (uintptr_t)&put->value) {
        size_t at = sizes->sizes.offset / sizeof(size) * sizeof(address);
        sr_check(at < sizes->values.size);
        memcpy(&address, sizes->values.data + at, sizeof(address));
        size = sr_read_u32(&sizes->sizes);
    }
    return size;
}

void sr_plain_sizes_close(struct sr_plain_sizes *sizes)
{
    sr_buf_close(&sizes->values);
}
