/* SPDX-License-Identifier: Apache-2.0
 *
 * Where a command makes a data directory, and to whom the directory then belongs. Such a command is
 * mostly run by root. The node is not.
 *
 *   data_dir ──links followed──► a directory, or nothing yet: the new one is renamed to it
 *                            └─► a disk that is mounted there: it is filled
 *
 * The new directory belongs to the owner of the one that it replaces. If there was none, it belongs
 * to the owner of the master key, since only that user may read the key.
 */
#ifndef SR_NODE_DATADIR_DESTINATION_H
#define SR_NODE_DATADIR_DESTINATION_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

struct sr_destination {
    char path[PATH_MAX]; /* links are followed */
    char work[PATH_MAX]; /* for what is unfinished, on the same disk */
    bool is_mount;       /* or it cannot be renamed for another reason */
    uid_t owner;
    gid_t group;
    mode_t mode;
};

/* Find out all this for @data_dir. @operation is part of the name of the work directory.
 * SR_INVALID: the path is too long, or its links form a circle. */
int sr_destination_resolve(const char *data_dir, const char *master_key_file, const char *operation,
                           struct sr_destination *ret, struct sr_err *err);
/* Whether a new data directory can go there. The place must be missing or empty. Only place->work
 * and what a file system makes by itself may be in it. SR_EXISTS, SR_IO. */
int sr_destination_check(const struct sr_destination *dest, struct sr_err *err);
/* Move @from, a data directory below place->work, to this place. After a crash while a mounted disk
 * is being filled, no node starts on that disk. SR_EXISTS, SR_IO. */
int sr_destination_install(const struct sr_destination *dest, const char *from, struct sr_err *err);
/* Move aside what is there, on the same disk. @ret is its new path; "": there was nothing.
 * SR_EXISTS, SR_IO. */
int sr_destination_move_aside(const struct sr_destination *dest, char ret[PATH_MAX],
                              struct sr_err *err);
/* Make the directory if it is missing. */
int sr_destination_create(const struct sr_destination *dest, struct sr_err *err);
/* Give @path and all below it to the owner of the place. Only root can: for others this does
 * nothing. SR_IO. */
int sr_destination_chown(const struct sr_destination *dest, const char *path, struct sr_err *err);
/* For a command that works on the data directory of a stopped node: go on as the directory's owner.
 * Then the node can read what the command writes. This does nothing if the command is not run by
 * root, or if the master key belongs to somebody else. */
void sr_destination_become_owner(const char *data_dir, const char *master_key_file);

#endif
