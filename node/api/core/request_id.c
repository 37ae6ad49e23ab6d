/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the values that make the retry of a write safe from the client's request ID (decision
 * 0029). Apply keeps a write's result under the stored ID, and returns it for a retry. The digest
 * of the request shows if the same ID is used for a different one.
 *
 * Both are in the log and in backups. A plain hash would let a reader of those confirm a guess of a
 * value, even after its erasure. So everything is computed with SipHash-2-4, whose key is the
 * client's ID, and that ID itself is never stored. No state of the node is used, because a retry
 * can arrive at another one.
 */
#include "node/api/core/request_id.h"

#include "base/siphash.h"
#include "proto/attribution.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"

/* Each derivation includes its purpose, so that the results for the same input are independent. The
 * letters are arbitrary, but must be the same on all nodes and in all versions, or a retry would
 * not be recognized. */
enum purpose {
    STORED_ID = 'I',
    DIGEST = 'D',
    TAGGED_DIGEST = 'T',
    END_USER_DIGEST = 'E',
    SALT = 'S'
};

static uint64_t derive(const struct sr_call *call, enum purpose purpose, uint64_t first,
                       uint64_t second)
{
    uint8_t input[17] = {(uint8_t)purpose};
    sr_put_u64(input + 1, first);
    sr_put_u64(input + 9, second);
    return sr_siphash(call->request_id, (struct sr_bytes){input, sizeof(input)});
}

/* SipHash yields only eight bytes, so it runs twice with a counter. */
static void derive_16(const struct sr_call *call, enum purpose purpose, uint64_t input,
                      uint8_t out[16])
{
    sr_put_u64(out, derive(call, purpose, input, 0));
    sr_put_u64(out + 8, derive(call, purpose, input, 1));
}

/* Hashes @buf, and wipes it, because it has keys of records or the hash of a password. */
static uint64_t hash_buffer(const struct sr_call *call, struct sr_buf *buf)
{
    uint64_t hash = sr_siphash(call->request_id, sr_buf_bytes(buf));
    sr_buf_wipe(buf);
    return hash;
}

/* The lengths keep different ranges from having the same bytes. */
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
    /* Both branches count, because only apply knows which one runs. A put or a delete returns
     * records only with prev_kv. */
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

static uint64_t digest_of_request(const struct sr_call *call, const Strongroom__Command *command)
{
    struct sr_buf buf = {0};
    if (call->has_request_tag && command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        /* A client that cannot build the same transaction again, as after a crash, sends a tag that
         * stands for it. The reads still count, so that a replay needs the permissions for the
         * records in the stored response. */
        sr_buf_append(&buf, call->request_tag, sizeof(call->request_tag));
        add_reads(&buf, command->txn);
        return derive(call, TAGGED_DIGEST, 0, hash_buffer(call, &buf));
    }
    /* Requests of different methods can have the same bytes. */
    uint64_t method = sr_siphash(call->request_id, sr_bytes_of(call->path));
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH) {
        /* The message may contain a password, and a fast hash would make guessing it cheap for a
         * holder of the ID. The command has its slow hash instead. */
        sr_message_append(&buf, &command->auth->base);
        return derive(call, DIGEST, method, hash_buffer(call, &buf));
    }
    /* The client's bytes are hashed, and not the command, whose time and sequence number differ in
     * each attempt. */
    return derive(call, DIGEST, method, sr_siphash(call->request_id, call->message));
}

/* A result belongs to the verified end user too, whose name outlasts the renewal of a token. That
 * name is not part of the stored ID. A cancellation, which has no end user, would then miss its
 * write, and a retry without the token would be applied again. */
static uint64_t digest_of(const struct sr_call *call, const Strongroom__Command *command)
{
    uint64_t digest = digest_of_request(call, command);
    if (sr_attribution_get(call->attribution, SR_END_USER_VERIFIED).size == 0) {
        return digest;
    }
    struct sr_bytes end_user = sr_attribution_get(call->attribution, SR_ON_BEHALF_OF);
    return derive(call, END_USER_DIGEST, digest, sr_siphash(call->request_id, end_user));
}

void api_request_set_id(const struct sr_call *call, Strongroom__Command *command,
                        uint8_t storage[SR_REQUEST_ID_BYTES])
{
    /* Each login makes a new token, for which a replay would create no session. */
    bool is_login = command->operation_case == STRONGROOM__COMMAND__OPERATION_AUTH &&
                    command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN;
    /* A switchover first proposes a check. The ID belongs to the command that follows, which would
     * otherwise be rejected as a different request. */
    bool is_check = command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER &&
                    command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK;
    if (call->has_request_id && !is_login && !is_check) {
        /* The stored ID must not depend on the request, or a different request with the same ID
         * would be applied instead of rejected. */
        derive_16(call, STORED_ID, 0, storage);
        command->request_id = (ProtobufCBinaryData){SR_REQUEST_ID_BYTES, storage};
        /* A cancellation covers any request with its ID. Its message may also have a password,
         * which must not get a fast hash. */
        command->request_digest = api_request_must_cancel(call) ? 0 : digest_of(call, command);
        command->is_canceled = call->cancels_request;
    }
}

void api_request_salt(const struct sr_call *call, const char *user, uint8_t ret_salt[16])
{
    if (call->has_request_id) {
        /* The digest covers the password's hash, so a retry needs the same salt. The name is
         * included so that two users get different salts even if a client reuses an ID. */
        derive_16(call, SALT, sr_siphash(call->request_id, sr_bytes_of(user)), ret_salt);
    } else {
        sr_random_bytes(ret_salt, 16);
    }
}
