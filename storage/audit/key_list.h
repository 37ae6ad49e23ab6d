/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the list of keys and ranges that an audit entry refers to. Any thread.
 *
 *    use u8, size varint and key, size varint and range end (as in etcd; empty: a single key)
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

/* Appends a key or range to @keys. Bounds longer than any valid key are truncated. */
void sr_audit_keys_add(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes begin,
                       struct sr_bytes end);

/* Append the range of all keys that begin with @prefix. */
void sr_audit_keys_add_prefix(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes prefix);

/* Appends the keys of @txn. @path has one byte per executed transaction: whether its compares
 * succeeded. If it is NULL, both branches are included. */
void sr_audit_keys_of_txn(struct sr_buf *keys, const Etcdserverpb__TxnRequest *txn,
                          struct sr_reader *path);

/* Appends the keys of a Range, Put, DeleteRange, Txn, a blob's request, or a subject's export.
 * Returns false for other requests. */
bool sr_audit_keys_of(struct sr_buf *keys, const ProtobufCMessage *request);
/* For those other requests: appends the range in their fields `key` and `range_end`, if they have
 * them. Returns whether @request reads that range, which it does if its method is audited BY_KEYS
 * (proto/methods.h). Otherwise the range is only what it is about, as in a permission. */
bool sr_audit_keys_of_fields(struct sr_buf *keys, const ProtobufCMessage *request);

/* Sorts the items by their first keys. */
void sr_audit_keys_sort(struct sr_buf *keys);

/* Reads the next item. Returns false at the end of the list. */
bool sr_audit_keys_next(struct sr_reader *reader, struct sr_audit_key *ret);

/* Reads as many items as fit in @bytes_max, but at least one. */
struct sr_bytes sr_audit_keys_take(struct sr_reader *reader, size_t bytes_max);

/* Keeps as many items as fit in @bytes_max (at least 1024), truncating the first if it is too long.
 * Returns whether anything was dropped. */
bool sr_audit_keys_truncate(struct sr_buf *keys, size_t bytes_max);

/* Whether one of @keys includes @wanted, or with @is_prefix any key that begins with it. */
bool sr_audit_keys_match(struct sr_bytes keys, struct sr_bytes wanted, bool is_prefix);

#endif
