/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/format: which cluster and member a data directory belongs to. Internal to node/datadir.
 */
#ifndef SR_NODE_DATADIR_FORMAT_H
#define SR_NODE_DATADIR_FORMAT_H

#include "node/datadir/datadir.h"

/* Replaces the file in @dir->path by the fields of @dir, durably. SR_IO, SR_NO_SPACE. */
int sr_format_write(const struct sr_datadir *dir, struct sr_err *err);
/* Reads the file in @dir->path into the fields of @dir. SR_NOT_FOUND, SR_FORMAT,
 * SR_CORRUPT, SR_IO. */
int sr_format_read(struct sr_datadir *dir, struct sr_err *err);

#endif
