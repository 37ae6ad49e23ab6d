/* SPDX-License-Identifier: Apache-2.0
 *
 * Compresses the values of a command before it is proposed, and gives apply their plain
 * (uncompressed) sizes. The receiving node compresses once, and all members store those bytes.
 * Otherwise each would repeat the work, with a result that depends on its version of zstd.
 *
 * The sizes travel in Command.plain_sizes: one u32 for each put that has a value, or 0 if that is
 * not compressed. Only its position relates a size to its put, so both sides use the same
 * traversal. That covers both branches of a transaction, because only apply knows which one is
 * taken. The message nesting limit bounds the recursion.
 */
#include "storage/state/values/command_values.h"

#include "base/check.h"
#include "proto/limits.h"
#include "storage/state/range/range.h"
#include "storage/state/values/dictionaries.h"

struct walk {
    sr_value_visitor *visit;
    void *arg;
};

static enum sr_api_error walk_txn(const struct walk *walk, const Etcdserverpb__TxnRequest *txn);

/* A put with ignore_value keeps the stored value, and has none of its own. */
static enum sr_api_error walk_put(const struct walk *walk, Etcdserverpb__PutRequest *put)
{
    return put->ignore_value ? SR_API_NONE
                             : walk->visit(walk->arg, sr_bytes_from(put->key), &put->value, true);
}

static enum sr_api_error walk_ops(const struct walk *walk, Etcdserverpb__RequestOp *const *ops,
                                  size_t count)
{
    enum sr_api_error error = SR_API_NONE;
    for (size_t i = 0; error == SR_API_NONE && i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            error = walk_put(walk, ops[i]->request_put);
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            error = walk_txn(walk, ops[i]->request_txn);
        }
    }
    return error;
}

/* Compares are visited too, because the encryption of subject values shares this traversal. The
 * value that a compare expects would otherwise be plaintext in the Raft log. */
static enum sr_api_error walk_txn(const struct walk *walk, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        Etcdserverpb__Compare *compare = txn->compare[i];
        if (compare->target_union_case != ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE) {
            continue;
        }
        enum sr_api_error error =
            walk->visit(walk->arg, sr_bytes_from(compare->key), &compare->value, false);
        if (error != SR_API_NONE) {
            return error;
        }
    }
    enum sr_api_error error = walk_ops(walk, txn->success, txn->n_success);
    return error != SR_API_NONE ? error : walk_ops(walk, txn->failure, txn->n_failure);
}

enum sr_api_error sr_command_visit_values(const Strongroom__Command *command,
                                          sr_value_visitor *visit, void *arg)
{
    const struct walk walk = {.visit = visit, .arg = arg};
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_PUT:
        return walk_put(&walk, command->put);
    case STRONGROOM__COMMAND__OPERATION_TXN:
        return walk_txn(&walk, command->txn);
    default:
        return SR_API_NONE;
    }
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
    /* The value of a compare stays as it is, because apply compares it with a decompressed one. */
    if (!is_put) {
        return SR_API_NONE;
    }
    /* The record of a blob has a fixed layout, from which apply computes its visible size. It still
     * needs its place in the list. */
    if (sr_put_of_value(value)->blob != NULL) {
        sr_buf_append_u32(&compressor->plain_sizes, 0);
        return SR_API_NONE;
    }
    /* Every read pays for decompression, so a frame must save an eighth. A larger one does not fit,
     * and the value then stays uncompressed, as it does if the arena is full. */
    size_t capacity = value->len - value->len / 8;
    ProtobufCBinaryData frame = {0};
    struct sr_dictionary *dictionary = NULL;
    /* Stored values are padded, which would absorb most of the saving on smaller ones, and larger
     * ones gain little from a dictionary. */
    if (value->len >= SR_DICTIONARY_VALUE_BYTES_MIN &&
        value->len <= SR_DICTIONARY_VALUE_BYTES_MAX) {
        dictionary = sr_dictionary_for_key(compressor->dictionaries, compressor->policy, key);
    }
    /* A small value compresses well only with a dictionary of the text that records have in common.
     * So min_bytes applies only without a dictionary, and 0 disables only that kind of
     * compression. */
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
        /* Published dictionaries are committed, so they precede @command in the log. Every member
         * that stores the value can therefore decompress it. */
        compressor->dictionaries =
            sr_system_record_published(compressor->store, SR_SYSTEM_DICTIONARIES);
    } else if (min_bytes == 0) {
        return;
    }
    compressor->policy = policy;
    /* The previous command has pointed into these buffers until its caller packed it, so they are
     * cleared only now. */
    sr_arena_reset(&compressor->frames);
    sr_buf_clear(&compressor->plain_sizes);
    compressor->min_bytes = min_bytes;
    compressor->has_frames = false;
    (void)sr_command_visit_values(command, compress_value, compressor);
    sr_system_record_unref(SR_TAKE(compressor->dictionaries));
    /* A missing list means that no value is compressed. That saves space in the log, and a
     * traversal in apply. */
    if (compressor->has_frames) {
        command->plain_sizes =
            (ProtobufCBinaryData){compressor->plain_sizes.size, compressor->plain_sizes.data};
    }
}

/* ---- Applying ---- */

/* The address identifies a put. Its key does not, because both branches may put the same one. */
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
    /* The validation reads a copy, so that the cursor stays at the first put. */
    struct sr_reader reader = sizes->sizes;
    uint64_t total = 0;
    for (size_t at = 0; at < sizes->values.size; at += sizeof(uintptr_t)) {
        total += sr_read_u32(&reader);
    }
    /* The list comes from another node. Reads allocate these sizes, so they must not exceed what a
     * client could have sent. */
    return reader.failed || sr_reader_left(&reader) > 0 ||
                   total > (uint64_t)SR_REQUEST_BYTES_CEILING
               ? SR_API_COMPRESSION_INVALID
               : SR_API_NONE;
}

uint32_t sr_plain_sizes_next(struct sr_plain_sizes *sizes, const Etcdserverpb__PutRequest *put)
{
    /* Such a put is not in the list (walk_put), so a search would run past its end. */
    if (put->ignore_value) {
        return 0;
    }
    uintptr_t address = 0;
    uint32_t size = 0;
    /* This skips the puts of branches that were not taken. Execution follows the order of the list,
     * so only a bug in the caller can run past its end. The list is empty if the command has no
     * compressed value. */
    while (sizes->values.size > 0 && address != (uintptr_t)&put->value) {
        /* The two lists are parallel, so the reader's offset is the position in both. */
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
