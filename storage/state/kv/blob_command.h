/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands for blobs, which are values that are too large for one command. A client
 * creates an upload, and writes each chunk with a command of its own. It then aborts the upload, or
 * publishes it with a put (blob/source.h), so that readers never see a partial value. The leader
 * proposes the deletion of unused parts (blob/garbage.h), so that all members delete the same.
 *
 * The parts are versions of internal keys, so snapshots and backups copy them like any other
 * version. This file is in kv/ because it writes them through kv/revision.h, which depends on
 * blob/. Apply thread.
 */
#ifndef SR_STORAGE_STATE_KV_BLOB_COMMAND_H
#define SR_STORAGE_STATE_KV_BLOB_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/kv/revision.h"

/* Executes @command as part of @change, which must have a cost budget and which the caller ends.
 * The caller has authorized a step of an upload like a put of its key. There is no response but the
 * header, because the receiving node chooses a new upload's token itself. These commands have no
 * request IDs. Instead, repeating an abort, or a chunk of an open upload, succeeds without a
 * change.
 *
 * Rejects with BLOB_ARGUMENT, UPLOAD_NOT_FOUND, UPLOAD_SIZE, UPLOAD_CONFLICT (the chunk exists with
 * other data), SUBJECT_HIDDEN (the key belongs to a person whose erasure is pending), or the result
 * of sr_cost_error, and has then changed nothing. Any other error means that the store has failed.
 */
int sr_blob_apply(struct sr_change *change, const Strongroom__BlobChange *command,
                  struct sr_err *err);

#endif
