/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands of uploads and of garbage collection. Apply thread.
 */
#ifndef SR_STORAGE_STATE_BLOB_BLOB_COMMAND_H
#define SR_STORAGE_STATE_BLOB_BLOB_COMMAND_H

#include "proto/command.pb-c.h"
#include "storage/state/kv/revision.h"

/* A rejection is reported in *ret_error. Fails only if the store fails. */
int sr_blob_apply(struct sr_change *change, const Strongroom__BlobChange *command,
                  enum sr_api_error *ret_error, struct sr_err *err);

#endif
