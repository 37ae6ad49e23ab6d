/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the audit export file: a checkpoint, then all blocks from its prune record to its head,
 * each prefixed by its size (u32). The file is not encrypted.
 */
#ifndef SR_STORAGE_AUDIT_EXPORT_H
#define SR_STORAGE_AUDIT_EXPORT_H

#include <stdio.h>

#include "storage/audit/verify.h"

/* Writes the checkpoint or a block. SR_IO, SR_NO_SPACE. */
int sr_audit_export_write(FILE *file, struct sr_bytes chunk, struct sr_err *err);

struct sr_audit_export {
    struct sr_audit_copy copy;
    FILE *file;
    struct sr_buf chunk;
    struct sr_bytes first; /* in @chunk: the first block, if it was read ahead */
};

/* Takes ownership of @file and reads its checkpoint. @name is borrowed. Close @ret even after
 * SR_CORRUPT or SR_IO. */
int sr_audit_export_open(FILE *file, const char *name, struct sr_audit_export *ret,
                         struct sr_err *err);
void sr_audit_export_close(struct sr_audit_export *export); /* accepts a zeroed struct */

#endif
