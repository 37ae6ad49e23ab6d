/* SPDX-License-Identifier: Apache-2.0
 *
 * An export of the audit log: a proof, then all blocks from its mark to its head. Each comes after
 * its size, u32. It is not encrypted.
 */
#ifndef SR_STORAGE_AUDIT_EXPORT_H
#define SR_STORAGE_AUDIT_EXPORT_H

#include <stdio.h>

#include "storage/audit/verify.h"

/* Write the proof, or a block. SR_IO, SR_NO_SPACE. */
int sr_audit_export_write(FILE *file, struct sr_bytes chunk, struct sr_err *err);

struct sr_audit_export {
    struct sr_audit_copy copy;
    FILE *file;
    struct sr_buf chunk;
    struct sr_bytes first; /* in @chunk: the first block, if it was read ahead */
};

/* Read the proof of @file, which is taken over. @name is borrowed. Close @ret, also after
 * SR_CORRUPT or SR_IO. */
int sr_audit_export_open(FILE *file, const char *name, struct sr_audit_export *ret,
                         struct sr_err *err);
void sr_audit_export_close(struct sr_audit_export *export); /* a zeroed one is fine */

#endif
