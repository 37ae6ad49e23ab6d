/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines where a command creates a data directory, and which user then owns it. Such commands
 * usually run as root, but the node does not.
 *
 *   data_dir ──symlinks resolved──► a directory, or nothing yet: the new one is renamed to it
 *                               └─► a mount point: the files are moved into it
 *
 * The new directory gets the owner of the one that it replaces. If there was none, it gets the
 * owner of the master key, since only that user may read the key.
 */
#ifndef SR_NODE_DATADIR_DESTINATION_H
#define SR_NODE_DATADIR_DESTINATION_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

/* The operations whose work directories hold a copy of the state. */
#define SR_DESTINATION_RESTORING  "restoring"
#define SR_DESTINATION_RECOVERING "recovering"
#define SR_DESTINATION_IMPORTING  "importing"

struct sr_destination {
    char path[PATH_MAX]; /* with symlinks resolved */
    /* A directory for unfinished files. It is on the same file system, so that a rename can move
     * them into place. */
    char work[PATH_MAX];
    /* The destination cannot be renamed, because it is a mount point, or its parent is not
     * writable. The work directory is then inside it. */
    bool is_mount;
    uid_t owner;
    gid_t group;
    mode_t mode;
};

/* Fills in @ret for @data_dir. @operation is part of the work directory's name. SR_INVALID: the
 * path is too long, or its symlinks form a loop. */
int sr_destination_resolve(const char *data_dir, const char *master_key_file, const char *operation,
                           struct sr_destination *ret, struct sr_err *err);
/* Checks that the destination is missing or empty, so that no data is overwritten, and that no node
 * is running on it. The files of a node that has only waited for a cluster do not count (decision
 * 0381). In a mount point, neither do dest->work, lost+found, and contents that were
 * moved aside. SR_EXISTS: it is not empty. SR_REJECTED: a node is running. SR_IO. */
int sr_destination_check(const struct sr_destination *dest, struct sr_err *err);
/* Returns SR_REJECTED if @data_dir is empty only because its restore or recovery is not finished. A
 * node must not bootstrap an empty cluster in its place. */
int sr_destination_check_not_restoring(const char *data_dir, struct sr_err *err);
/* Whether a restore, a recovery, or an import has left a work directory for @data_dir. If so, @ret
 * is its path. It can have subject keys, so no erasure completes while it exists. */
bool sr_destination_find_work(const char *data_dir, char ret[PATH_MAX]);
/* Moves @from, a data directory under dest->work, to the destination. A mount point is filled entry
 * by entry. After a crash that leaves it partly filled, no node starts on it. The files of
 * an empty node are removed. Fails as sr_destination_check. */
int sr_destination_install(const struct sr_destination *dest, const char *from, struct sr_err *err);
/* Moves the existing contents aside, on the same file system. @ret is their new path; "": there
 * were none. The seal and the audit spool stay in place, so no interruption loses them. SR_EXISTS,
 * SR_IO. */
int sr_destination_move_aside(const struct sr_destination *dest, char ret[PATH_MAX],
                              struct sr_err *err);
/* Creates the directory if it is missing, with the owner and mode of @dest. */
int sr_destination_create(const struct sr_destination *dest, struct sr_err *err);
/* Recursively changes the owner of @path to that of the destination. Does nothing unless run as
 * root. Fails with SR_IO, also on a symlink, a hard link, or a special file, which another user may
 * have planted to gain a file of root. */
int sr_destination_chown(const struct sr_destination *dest, const char *path, struct sr_err *err);
/* Switches to the owner of a stopped node's data directory, so that the node can read what the
 * command writes there. That happens only if the command runs as root, and the master key is a file
 * of the same owner, because the command must still read it. Otherwise it needs
 * sr_destination_restore_owner afterward. */
void sr_destination_become_owner(const char *data_dir, const char *master_key_file);
/* Gives all files in @data_dir to the owner of that directory, because the node could not read
 * those that root has created. SR_INVALID, SR_IO. */
int sr_destination_restore_owner(const char *data_dir, const char *master_key_file,
                                 struct sr_err *err);

#endif
