/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes many records in concurrent transactions, and names the line of one that the cluster
 * rejects. The versions of one key are written in their order.
 */
#ifndef SR_CLI_KV_LOADER_H
#define SR_CLI_KV_LOADER_H

#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "proto/limits.h"

#define LOADER_BATCHES 8

struct loader_options {
    const char *input; /* its name, for messages */
    int64_t total;     /* of records; 0: unknown */
    /* Commit the batches in their order, so that a failed import has written a prefix of its input,
     * which a later one can skip. */
    bool is_ordered;
    /* With is_ordered: skip versions with origins until the cluster accepts one. */
    bool resumes;
    /* Do not replace a record. One that has another value is named in a warning. */
    bool keeps_existing;
};

struct loader_record {
    int64_t line;
    struct strongroom_bytes key;
    struct strongroom_bytes value;
    const struct strongroom_origin *origin; /* may be NULL */
};

/* Private. */
struct loader_batch {
    struct loader *loader;
    struct sr_arena arena; /* has what the records point to */
    size_t count;          /* of records; 0: unused */
    size_t bytes;
    bool is_in_flight;
    struct loader_record records[SR_TXN_OPS_MAX];
    uint32_t hashes[SR_TXN_OPS_MAX]; /* of their keys */
};

struct loader {
    struct command_context *ctx;
    struct loader_options options;
    struct progress progress; /* counts what the cluster has acknowledged */
    int exit_code;            /* of the first failure, which has been printed */
    size_t in_flight;         /* batches */
    int64_t outdated;         /* the versions that options.resumes has skipped */
    int64_t doubtful;         /* those of them that were not found in the history */
    int64_t unchanged;        /* the records that options.keeps_existing has found to be equal */
    int64_t different;        /* and those that had another value */

    /* The rest is private. */
    struct loader_batch batches[LOADER_BATCHES];
    size_t filling; /* the batch that is being built */
    struct strongroom_txn *txn;
    struct strongroom_blob *blob;
    int64_t blob_line;
    /* The key and the revision of the last skipped version that was sought in the history. */
    struct sr_buf found_key;
    int64_t found_revision;
};

/* Connects, and initializes @loader, which must not be moved afterward. */
void loader_open(struct loader *loader, struct command_context *ctx, struct loader_options options);
/* Adds a copy of @record. Blocks while all batches are in flight. */
void loader_put(struct loader *loader, const struct loader_record *record);
/* Writes one record on its own, after all earlier ones. Returns false, which is no failure, if the
 * cluster rejects it because its subject is erased. */
bool loader_put_unless_erased(struct loader *loader, const struct loader_record *record);
/* Uploads a blob to the key of @record, after all earlier records. It is published by
 * loader_end_blob. With @may_be_erased, the result is that of loader_put_unless_erased; otherwise
 * it is true. */
bool loader_begin_blob(struct loader *loader, const struct loader_record *record,
                       const struct strongroom_upload *upload, bool may_be_erased);
void loader_write_blob(struct loader *loader, struct strongroom_bytes data);
void loader_end_blob(struct loader *loader);
/* Discards the blob that is being uploaded, if there is one. */
void loader_abort_blob(struct loader *loader);
/* Sends the current batch even if it is not full, and waits until all batches are written. */
void loader_drain(struct loader *loader);
/* Drains and frees the loader. Returns the exit code. */
int loader_close(struct loader *loader);

#endif
