/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares the transfers of blobs among commands.
 */
#ifndef SR_CLI_KV_BLOB_H
#define SR_CLI_KV_BLOB_H

#include "cli/core/command.h"

/* Uploads the file @path (NULL or "-": standard input), and adds the put that publishes it at @key
 * to @txn. Returns an exit code. */
int blob_upload_file(struct command_context *ctx, struct strongroom_bytes key, const char *path,
                     struct strongroom_txn *txn);
/* Writes one line of the type blob_data, which has @data at @offset of the version @record. */
void blob_export_line(FILE *out, const struct strongroom_record *record, int64_t offset,
                      struct strongroom_bytes data);
/* Writes all such lines of @blob. False: the last result of @ctx is a failure. */
bool blob_export_data(struct command_context *ctx, struct strongroom_blob *blob,
                      const struct strongroom_record *record, FILE *out);

#endif
