/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/lineage, which records this node's part in promotions (decision 0119). A
 * promotion makes the standbys of a region a new cluster. The file has the promotions so far, the
 * node's promises in one that is being decided, and any cluster that has replaced its own.
 *
 * A node must record that at once, when there may be no leader to commit it to the Raft log. But it
 * must survive a restart, or a node could break a promise, or serve in a replaced cluster again.
 *
 * The file is a packed LineageFile (proto/promotion.proto) with a checksum, and is replaced
 * atomically. It is not authenticated: other nodes verify the signatures in it before they act on
 * them.
 */
#ifndef SR_NODE_DATADIR_LINEAGE_FILE_H
#define SR_NODE_DATADIR_LINEAGE_FILE_H

#include "base/err.h"
#include "proto/promotion.pb-c.h"

/* Reads the file in @dir. If there is none, the result is empty, because most nodes never see a
 * promotion. Free it with sr_lineage_file_free, which accepts NULL. SR_CORRUPT, SR_IO. */
int sr_lineage_file_read(const char *dir, Strongroom__V1__LineageFile **ret, struct sr_err *err);
void sr_lineage_file_free(Strongroom__V1__LineageFile *file);
SR_DEFINE_AUTO_PTR(sr_lineage_file_free, Strongroom__V1__LineageFile *);
/* Returns a deep copy, which the caller frees. */
Strongroom__V1__LineageFile *sr_lineage_file_copy(const Strongroom__V1__LineageFile *file);
/* Replaces the file in @dir durably. Blocks. SR_IO, SR_NO_SPACE. */
int sr_lineage_file_write(const char *dir, const Strongroom__V1__LineageFile *file,
                          struct sr_err *err);

#endif
