/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports the state in the format of `etcdctl snapshot save`: a bbolt database with etcd 3.5's
 * buckets, followed by its SHA-256. `etcdutl snapshot restore` can restore it.
 */
#ifndef SR_STORAGE_ETCD_EXPORT_H
#define SR_STORAGE_ETCD_EXPORT_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

struct sr_store;

/* Receives the file. Any result but SR_OK stops the export and is returned. */
struct sr_export_sink {
    /* The file will have @bytes bytes. Called once, before the first of them. */
    int (*begin)(void *arg, uint64_t bytes, struct sr_err *err);
    int (*put)(void *arg, struct sr_bytes data, struct sr_err *err);
    void *arg;
};

/* Exports the state of @store as of its last flush. Blocks while it reads the state twice, and
 * holds back compaction within the bounds of sr_snapshot_reader_open, whose errors it also returns.
 * The output is unencrypted and must never be written to a node's disk. Setting @stopping (may be
 * NULL) from any thread cancels the export with SR_CLOSED. */
int sr_export(struct sr_store *store, const struct sr_export_sink *sink,
              const atomic_bool *stopping, struct sr_err *err);

#endif
