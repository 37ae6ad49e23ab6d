/* SPDX-License-Identifier: Apache-2.0
 *
 * The rule that one branch of a transaction changes no key twice. A key may not be put twice, nor
 * be put and deleted. Nested transactions count as part of the branch.
 */
#ifndef SR_PROTO_TXN_KEYS_H
#define SR_PROTO_TXN_KEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/rpc.pb-c.h"

/* Whether the operations of one branch break the rule. They must be valid one by one. */
bool sr_txn_has_duplicate_keys(Etcdserverpb__RequestOp *const *ops, size_t count);

#endif
