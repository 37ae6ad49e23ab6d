/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes request digests, stored request IDs, and password salts with SipHash-2-4.
 */
#include "node/api/core/request_id.h"

#include "base/siphash.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"

enum purpose { STORED_ID = 'I', DIGEST = 'D', TAGGED_DIGEST = 'T', SALT = 'S' };

static uint64_t derive(const struct sr_call *call, enum purpose purpose, uint64_t first,
                       uint64_t second)
{
    uint8_t input[17] = {(uint8_t)purpose};
    sr_put_u64(input + 1, first);
    sr_put_u64(input + 9, second);
    return sr_siphash(call->request_id, (struct sr_bytes){input, sizeof(input)});
}

static void derive_16(const struct sr_call *call, enum purpose purpose, uint64_t input,
                      uint8_t out[16])
{
    sr_put_u64(out, derive(call, purpose, input, 0));
    sr_put_u64(out + 8, derive(call, purpose, input, 1));
}

/* Hashes @buf, and wipes it. */
static uint64_t hash_buffer(const struct sr_call *call, struct sr_buf *buf)
{
    uint64_t hash = sr_siphash(call->request_id, sr_buf_bytes(buf));
    sr_buf_wipe(buf);
    return hash;
}

static void add_range(struct sr_buf *out, ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    sr_buf_append_u32(out, (uint32_t)key.len);
    sr_buf_append(out, key.data, key.len);
    sr_buf_append_u32(out, (uint32_t)end.len);
    sr_buf_append(out, end.data, end.len);
}

/* Lists the ranges whose records the response can contain. The decoder bounds the nesting. */
static void add_reads(struct sr_buf *out, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            add_reads(out, op->request_txn);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
            add_range(out, op->request_range->key, op->request_range->range_end);
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT &&
                   op->request_put->prev_kv) {
            add_range(out, op->request_put->key, (ProtobufCBinaryData){0});
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE &&
                   op->request_delete_range->prev_kv) {
            add_range(out, op->request_delete_range->key, op->request_delete_range->range_end);
        }
    }
}

static uint64_t digest_of(const struct sr_call *call, const Strongroom__Command *command)
{
    struct sr_buf buf = {0};
    if (call->has_request_tag && command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        /* The reads count, so that a replay needs the permissions for the records in it. */
        sr_buf_append(&buf, call->request_tag, sizeof(call->request_tag));
        add_reads(&buf, command->txn);
        return derive(call, TAGGED_DIGEST, 0, hash_buffer(call, &buf));
    }
    uint64_t method = sr_siphash(call->request_id, sr_bytes_of(call->path));
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH) {
        /* The message may contain a password. The command has its slow hash instead. */
        sr_message_append(&buf, &command->auth->base);
        return derive(call, DIGEST, method, hash_buffer(call, &buf));
    }
    return derive(call, DIGEST, method, sr_siphash(call->request_id, call->message));
}

void api_request_set_id(const struct sr_call *call, Strongroom__Command *command,
                        uint8_t storage[SR_REQUEST_ID_BYTES])
{
    /* Each login makes a new token, for which a replay would create no session. */
    bool is_login = command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH &&
                    command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN;
    /* The ID belongs to the switchover that follows the check. */
    bool is_check = command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER &&
                    command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK;
    if (call->has_request_id && !is_login && !is_check) {
        derive_16(call, STORED_ID, 0, storage);
        command->request_id = (ProtobufCBinaryData){SR_REQUEST_ID_BYTES, storage};
        command->request_digest = digest_of(call, command);
        command->is_canceled = call->cancels_request;
    }
}

void api_request_salt(const struct sr_call *call, const char *user, uint8_t ret_salt[16])
{
    if (call->has_request_id) {
        derive_16(call, SALT, sr_siphash(call->request_id, sr_bytes_of(user)), ret_salt);
    } else {
        sr_random_bytes(ret_salt, 16);
    }
}
