/* SPDX-License-Identifier: Apache-2.0
 *
 * The hash that etcd's HashKV gives for the same history: who moves from etcd, or to it, can
 * compare the two with `etcdctl endpoint hashkv`. It is a CRC-32C, and finds accidents; our own
 * replicas are compared by the state hash (storage/mvcc/state_hash.h).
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
    int64_t compact_revision; /* -1: never compacted. It counts, as etcd forgets what we forget */
};

/* Hash what @store had at @revision, as its last flush left it. 0: at that flush. It blocks, and
 * compaction waits meanwhile, as for sr_snapshot_reader_open, whose errors this has, too.
 * SR_INVALID: @revision has been compacted, or is not flushed yet. @stopping: set it from any
 * thread, and this ends with SR_CLOSED. */
int sr_etcd_hash(struct sr_store *store, int64_t revision, const atomic_bool *stopping,
                 struct sr_etcd_hash *ret, struct sr_err *err);

#endif
