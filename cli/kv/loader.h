/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes many records in concurrent transactions. If a key occurs twice, the later value wins.
 */
#ifndef SR_CLI_KV_LOADER_H
#define SR_CLI_KV_LOADER_H

#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "proto/limits.h"
#include "proto/rpc.pb-c.h"

#define LOADER_BATCHES 8

struct loader_batch {
    struct loader *loader;
    size_t count;                    /* of records; 0: unused */
    uint32_t hashes[SR_TXN_OPS_MAX]; /* of their keys */
};

struct loader {
    struct command_context *ctx;
    struct progress progress; /* counts what the cluster has acknowledged */
    int exit_code;            /* of the first failure, which has been printed */
    struct loader_batch batches[LOADER_BATCHES];
    size_t filling; /* the batch that is being built */
    struct strongroom_txn *txn;
    struct strongroom_blob *blob;
    size_t txn_bytes;
    size_t in_flight;
    /* The batch as a packed TxnRequest, in place of `txn`, if its records have origins. */
    struct sr_buf with_origins;
    /* Set by the caller: skip versions with origins until the cluster accepts one. */
    bool is_resuming;
    int64_t outdated;       /* the versions that were skipped */
    int64_t doubtful;       /* those of them that an earlier run may not have imported */
    struct sr_buf last_key; /* of the batch with origins */
};

/* Connects, and prepares for @total records, or 0 if that is unknown. */
void loader_open(struct loader *loader, struct command_context *ctx, int64_t total);
/* Adds a copy of a record. Blocks while all batches are in flight. */
void loader_put(struct loader *loader, struct strongroom_bytes key, struct strongroom_bytes value);
/* The same for a version with an @origin. Do not mix it with loader_put. These batches commit in
 * their order, so that a failed import has written a prefix of its input, which a later one can
 * skip. */
void loader_put_with_origin(struct loader *loader, struct strongroom_bytes key,
                            struct strongroom_bytes value, const Etcdserverpb__Origin *origin);
/* Writes one record on its own, after all earlier ones. Returns false, which is no failure, if the
 * cluster rejects it because its subject is erased. */
bool loader_put_unless_erased(struct loader *loader, struct strongroom_bytes key,
                              struct strongroom_bytes value);
/* Uploads a blob, after all earlier records. It is published by loader_end_blob. With
 * @may_be_erased, the result is that of loader_put_unless_erased; otherwise it is true. */
bool loader_begin_blob(struct loader *loader, struct strongroom_bytes key,
                       const struct strongroom_upload *upload, bool may_be_erased);
void loader_write_blob(struct loader *loader, struct strongroom_bytes data);
void loader_end_blob(struct loader *loader);
/* Discards the blob that is being uploaded, if there is one. */
void loader_abort_blob(struct loader *loader);
/* Sends the current batch even if it is not full. */
void loader_flush(struct loader *loader);
/* Flushes, waits for all responses, and frees the loader. Returns the exit code. */
int loader_close(struct loader *loader);

#endif
