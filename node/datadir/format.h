/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/format, which records the version of a data directory's layout, its cluster
 * and member, and whether its log has been started. Without it, a node could not distinguish a new
 * directory from one that has lost its data, or that belongs to another member. It is unencrypted
 * text, so that any version can read it without a key. Internal to node/datadir.
 */
#ifndef SR_NODE_DATADIR_FORMAT_H
#define SR_NODE_DATADIR_FORMAT_H

#include "node/datadir/datadir.h"

/* Replaces the file in @dir->path by the fields of @dir, atomically and durably. @dir must have an
 * incarnation. Errors: SR_IO, SR_NO_SPACE. */
int sr_format_write(const struct sr_datadir *dir, struct sr_err *err);
/* Reads the file in @dir->path into the fields of @dir. Only a missing file is SR_NOT_FOUND, so a
 * corrupt one is never mistaken for a new directory. SR_FORMAT: it is of another program, or of an
 * unsupported version. Other errors are SR_CORRUPT and SR_IO. */
int sr_format_read(struct sr_datadir *dir, struct sr_err *err);

#endif
