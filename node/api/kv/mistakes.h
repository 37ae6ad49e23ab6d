/* SPDX-License-Identifier: Apache-2.0
 *
 * Rejects requests that etcd would accept, but that almost certainly do not mean what their author
 * intended (decision 0288). Call these on the loop of @call, with a request that proto/validate.h
 * has accepted, which bounds its size and nesting.
 */
#ifndef SR_NODE_API_KV_MISTAKES_H
#define SR_NODE_API_KV_MISTAKES_H

#include "node/rpc/call.h"
#include "proto/rpc.pb-c.h"
#include "storage/policy/policy.h"

/* Returns SR_API_KEY_NOT_ENCODED or SR_API_NONE. */
enum sr_api_error api_mistake_of_put(const struct sr_policy *policy, const struct sr_call *call,
                                     const Etcdserverpb__PutRequest *request);
/* The same for every put of a transaction. In strict mode, it also returns SR_API_COMPARE_TARGET.
 */
enum sr_api_error api_mistake_of_txn(const struct sr_policy *policy, const struct sr_call *call,
                                     const Etcdserverpb__TxnRequest *request);

#endif
