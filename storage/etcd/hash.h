/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the hash that etcd's HashKV returns for the same history, so that `etcdctl endpoint
 * hashkv` can verify a migration from or to etcd. It is a CRC-32C and detects only accidental
 * differences. Strongroom compares its own replicas by the state hash (storage/mvcc/state_hash.h).
 */
#ifndef SR_STORAGE_ETCD_HASH_H
#define SR_STORAGE_ETCD_HASH_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct sr_store;

struct sr_etcd_hash {
    uint32_t hash;
    int64_t revision;         /* up to which all was hashed */
    int64_t compact_revision; /* -1: never compacted. It affects the hash, as in etcd */
};

/* Hashes @store up to @revision (0: the last flush), as of its last flush. Blocks, and holds back
 * compaction like sr_snapshot_reader_open, whose errors it also returns. SR_INVALID: @revision is
 * compacted or not yet flushed. Setting @stopping from any thread cancels it with SR_CLOSED. */
int sr_etcd_hash(struct sr_store *store, int64_t revision, const atomic_bool *stopping,
                 struct sr_etcd_hash *ret, struct sr_err *err);

#endif
