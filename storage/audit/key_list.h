/* SPDX-License-Identifier: Apache-2.0
 *
 * The keys and ranges that an entry is about, one after the other. Any thread.
 *
 *   use u8, size varint and key, size varint and range end (as in etcd; empty: the key alone)
 */
#ifndef SR_STORAGE_AUDIT_KEY_LIST_H
#define SR_STORAGE_AUDIT_KEY_LIST_H

#include "base/buf.h"
#include "proto/rpc.pb-c.h"

enum sr_audit_use {
    SR_AUDIT_READ = 'r',
    SR_AUDIT_COMPARE = 'c',
    SR_AUDIT_PUT = 'p',
    SR_AUDIT_DELETE = 'd',
    SR_AUDIT_ABOUT = 'a', /* a permission, a subject */
};

struct sr_audit_key {
    enum sr_audit_use use;
    struct sr_bytes begin;
    struct sr_bytes end;
};

/* Append one to @keys. Bounds that are longer than any key are cut. */
void sr_audit_keys_add(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes begin,
                       struct sr_bytes end);

/* Append the range of all keys that begin with @prefix. */
void sr_audit_keys_add_prefix(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes prefix);

/* Append those of @txn. @path has a byte for each transaction that was reached: whether its
 * compares held. NULL: take both branches. */
void sr_audit_keys_of_txn(struct sr_buf *keys, const Etcdserverpb__TxnRequest *txn,
                          struct sr_reader *path);

/* Append those of a Range, Put, DeleteRange or Txn. False: @request is something else. */
bool sr_audit_keys_of(struct sr_buf *keys, const ProtobufCMessage *request);

/* Read the next one. False: there is none. */
bool sr_audit_keys_next(struct sr_reader *reader, struct sr_audit_key *ret);

/* Read as many as @bytes_max can hold, but at least one. */
struct sr_bytes sr_audit_keys_take(struct sr_reader *reader, size_t bytes_max);

/* Keep as many as @bytes_max can hold, which is 1024 or more. If the first is too long, keep its
 * beginning. Returns whether anything was dropped. */
bool sr_audit_keys_truncate(struct sr_buf *keys, size_t bytes_max);

/* Whether one of @keys includes @wanted, or with @is_prefix any key that begins with it. */
bool sr_audit_keys_match(struct sr_bytes keys, struct sr_bytes wanted, bool is_prefix);

#endif
