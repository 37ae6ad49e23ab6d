/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the files of a repair in a node's data directory (decision 0366):
 *
 *   DIR/repair-request   empty; `strongroom node rebuild` has requested a repair
 *   DIR/repair-reply     the node's new identity, while the old data is being set aside
 *   DIR/previous/ID/     the data that the node had when the member ID was replaced
 *
 * The old data is not touched before the cluster has admitted the node, because a recovery needs it
 * if the others have no quorum. All functions block on the disk, and @dir is the data directory.
 */
#ifndef SR_NODE_CLUSTER_REPAIR_FILES_H
#define SR_NODE_CLUSTER_REPAIR_FILES_H

#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/err.h"
#include "proto/peer.pb-c.h"

/* Whether @dir has a database, or may have one. */
bool sr_repair_has_database(const char *dir);
/* Checks that a repair may set the data of @dir aside. SR_REJECTED: it may be the last copy of some
 * writes, or a part of it is on another file system. */
int sr_repair_check_directory(const char *dir, struct sr_err *err);
/* Returns RepairRequest.free_bytes for @dir. That includes the space of unfinished copies, which
 * the switch deletes. */
uint64_t sr_repair_free_bytes(const char *dir);
/* Sets the old data aside, and makes @reply, which admits this node by a repair, its DIR/joined.
 * The caller holds the directory's lock. SR_IO, SR_NO_SPACE. */
int sr_repair_switch(const char *dir, const Strongroom__JoinReply *reply, struct sr_err *err);
/* Completes that after an interruption, if necessary, and takes the lock to do so. Also SR_CORRUPT
 * and SR_REJECTED. */
int sr_repair_resume_switch(const char *dir, struct sr_err *err);

/* Writes the path of the data that was set aside when the ID @removed was replaced. */
void sr_repair_previous_path(const char *dir, uint64_t removed, char ret[PATH_MAX]);
/* Destroys the data in that @path, but leaves its format file, which shows whose data it was. It
 * stops throttling itself once *@stop is true. SR_IO. */
int sr_repair_destroy_previous(const char *path, const atomic_bool *stop, struct sr_err *err);

#endif
