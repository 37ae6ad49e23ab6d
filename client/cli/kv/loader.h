/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes many records: in transactions, several of which are under way at a time. If a key comes
 * twice, the later value wins.
 */
#ifndef SR_CLIENT_CLI_KV_LOADER_H
#define SR_CLIENT_CLI_KV_LOADER_H

#include "client/cli/core/command.h"
#include "client/cli/util/progress.h"
#include "proto/limits.h"

#define LOADER_BATCHES 8

struct loader_batch {
    struct loader *loader;
    size_t count;                    /* of records; 0: it is free */
    uint32_t hashes[SR_TXN_OPS_MAX]; /* of their keys */
};

struct loader {
    struct command_context *ctx;
    struct progress progress; /* counts what the cluster has acknowledged */
    int exit_code;            /* of the first failure, which has been told */
    struct loader_batch batches[LOADER_BATCHES];
    size_t filling; /* the batch that is being built */
    struct strongroom_txn *txn;
    size_t txn_bytes;
    size_t in_flight;
};

/* Connect, and get ready for @total records; 0 if that is not known. */
void loader_open(struct loader *loader, struct command_context *ctx, int64_t total);
/* Add a record, which is copied. This waits while all batches are under way. */
void loader_put(struct loader *loader, struct strongroom_bytes key, struct strongroom_bytes value);
/* Send the batch that is being built, although it is not full. */
void loader_flush(struct loader *loader);
/* Flush, wait for all answers, and free. Returns the exit code. */
int loader_close(struct loader *loader);

#endif
