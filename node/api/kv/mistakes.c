/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds two mistakes that the JSON parser cannot see, because the request is well formed:
 *
 * - A key such as person/4711/plan is itself valid base64. If its caller forgets to encode it, the
 *   record can be written and read back. But it is stored outside its subject, and survives the
 * erasure.
 * - A compare with mod_revision but without a target tests whether the version is 0.
 */
#include "node/api/kv/mistakes.h"

#include <string.h>

#include "base/base64.h"
#include "proto/message.h"
#include "proto/subject.h"

/* Each literal character of a pattern fixes six bits of the key. With fewer than this, the
 * encoding of an intended binary key could match by chance. */
#define LITERAL_CHARS_MIN 6

/* Whether the JSON text of @key, rather than the key itself, belongs to a subject. */
static bool is_unencoded(const struct sr_policy *policy, struct sr_bytes key)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    sr_base64_encode(key, &text);
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        const char *pattern = policy->erasure.subjects[i];
        if (strcspn(pattern, "*") >= LITERAL_CHARS_MIN &&
            sr_subject_size(pattern, sr_buf_bytes(&text)) > 0) {
            return true;
        }
    }
    return false;
}

enum sr_api_error api_mistake_of_put(const struct sr_policy *policy, const struct sr_call *call,
                                     const Etcdserverpb__PutRequest *request)
{
    return call->is_json && is_unencoded(policy, sr_bytes_from(request->key))
               ? SR_API_KEY_NOT_ENCODED
               : SR_API_NONE;
}

static bool has_value_of_its_target(const Etcdserverpb__Compare *compare)
{
    switch (compare->target_union_case) {
    case ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION:
        return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
    case ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION:
        return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    case ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION:
        return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    case ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE:
        return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    case ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE:
        return compare->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE;
    default: /* many encoders omit a zero or an empty value */
        return true;
    }
}

static enum sr_api_error mistake_of_ops(const struct sr_policy *policy, const struct sr_call *call,
                                        Etcdserverpb__RequestOp *const *ops, size_t count)
{
    enum sr_api_error error = SR_API_NONE;
    for (size_t i = 0; i < count && error == SR_API_NONE; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            error = api_mistake_of_put(policy, call, ops[i]->request_put);
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            error = api_mistake_of_txn(policy, call, ops[i]->request_txn);
        }
    }
    return error;
}

enum sr_api_error api_mistake_of_txn(const struct sr_policy *policy, const struct sr_call *call,
                                     const Etcdserverpb__TxnRequest *request)
{
    for (size_t i = 0; call->is_strict && i < request->n_compare; i++) {
        if (!has_value_of_its_target(request->compare[i])) {
            return SR_API_COMPARE_TARGET;
        }
    }
    enum sr_api_error error = mistake_of_ops(policy, call, request->success, request->n_success);
    return error != SR_API_NONE
               ? error
               : mistake_of_ops(policy, call, request->failure, request->n_failure);
}
