/* SPDX-License-Identifier: Apache-2.0
 *
 * Performs the stateless validation of requests before anything is proposed or read. The checks,
 * their order, and their errors match etcd's. All functions are pure. The messages must come from
 * sr_message_unpack, which bounds their nesting.
 */
#ifndef SR_PROTO_VALIDATE_H
#define SR_PROTO_VALIDATE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/api_error.h"
#include "proto/rpc.pb-c.h"

/* These validate a request, and return SR_API_NONE if it is valid. */
enum sr_api_error sr_validate_range(const Etcdserverpb__RangeRequest *request);
enum sr_api_error sr_validate_put(const Etcdserverpb__PutRequest *request);
enum sr_api_error sr_validate_delete_range(const Etcdserverpb__DeleteRangeRequest *request);
/* Checks the number of operations, then each of them, then that no key is changed twice. */
/* @ops_max is client.max_txn_ops. */
enum sr_api_error sr_validate_txn(const Etcdserverpb__TxnRequest *request, size_t ops_max);
enum sr_api_error sr_validate_compaction(const Etcdserverpb__CompactionRequest *request);

/* Checks the @size of a packed Command. @bytes_max: the configured limit, or 0 for the default. */
enum sr_api_error sr_validate_size(size_t size, size_t bytes_max);

/* Whether every operation of both branches is a Range, and, for the second, a serializable one. A
 * read-only transaction stays out of the log: it needs a read index, and not even that if it is
 * serializable. One with a nested transaction counts as neither, an empty one as both. */
bool sr_txn_is_read_only(const Etcdserverpb__TxnRequest *request);
bool sr_txn_is_serializable(const Etcdserverpb__TxnRequest *request);
/* Returns whether any branch contains a put. As in etcd, such a transaction is rejected when the
 * disk is full. */
bool sr_txn_has_put(const Etcdserverpb__TxnRequest *request);

#endif
