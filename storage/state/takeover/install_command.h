/* SPDX-License-Identifier: Apache-2.0
 *
 * Installs control rows in a promotion, which makes standbys a new cluster (decision 0203). A
 * control row is a fact that must not be rolled back, such as a legal hold or an erasure. The
 * source, the standby whose log is continued, may have been cut off, and lack rows that the backups
 * have.
 *
 * The members of a promoted cluster continue one log, so none may change its state alone, as a
 * restore does. The source therefore puts the rows into the entry of the promotion, and every
 * member installs them when it applies that. Nothing is served before.
 *
 * Apply neither reads rows nor scans all records. The source does both, and the command has the
 * results. They are still valid when it is applied, because only the promotion precedes it.
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_INSTALL_COMMAND_H
#define SR_STORAGE_STATE_TAKEOVER_INSTALL_COMMAND_H

#include "proto/command.h"
#include "storage/state/kv/revision.h"

/* The fields of a ControlInstall with these names. Zero it first, and close it. */
struct sr_control_changes {
    /* The rows of the backups that are newer than the source's own. */
    struct sr_buf rows;
    /* The source's own versions of those rows, because apply reads no rows from the disk. A row
     * that removes a fact has no name, so its audit entry takes that from here. */
    struct sr_buf replaced;
    /* The rows of erasures, purges, and dates have only hashes. These names match them. */
    struct sr_buf erased_subjects;
    struct sr_buf purged_keys;
    struct sr_buf dated_subjects;
    size_t count; /* of the rows */
};

/* Any thread: sets the rows of @ret to those of the merged list @rows that the flushed state of
 * @store lacks, and sets what they replace. Fails as sr_control_read. */
int sr_control_changes_select(struct sr_store *store, struct sr_bytes rows,
                              struct sr_control_changes *ret, struct sr_err *err);
/* Then, for a flushed store without threads: sets the three lists of names in @changes. If a row
 * needs that, it scans all keys. Fails as the store, or as sr_control_rows_check.
 *
 * This is a separate call because the scan uses the apply thread's view, whereas the rows are
 * selected while the node still runs. */
int sr_control_changes_find_erased(struct sr_store *store, struct sr_control_changes *changes,
                                   struct sr_err *err);
/* Returns how many changes of access the list @rows stands for, as reported to an operator. The
 * rows of the register do not count, because they only document the changes of other rows. */
size_t sr_control_change_count(struct sr_bytes rows);
/* Removes the retain-until dates from @changes, on which no other row depends. */
void sr_control_changes_drop_dates(struct sr_control_changes *changes);
/* The buffers contain password hashes and people's names. */
void sr_control_changes_close(struct sr_control_changes *changes); /* wipes and zeroes it */

/* Checks that the list @rows is well-formed, and that this version can unpack each of its values.
 * SR_CORRUPT, SR_FORMAT. Pure.
 *
 * Apply rejects the entire command for one malformed row. So the source checks each target's rows
 * before it merges them, and one bad target does not cost the rows of the others. */
int sr_control_rows_check(struct sr_bytes rows, struct sr_err *err);

/* Apply thread: executes the ControlInstall of @command, which can create many revisions. A change
 * that the state cannot accept is omitted and counted, because an error would stop all members. If
 * the command has rows or reports losses, the result is stored in the membership, from which the
 * operator's command gets it.
 *
 * Returns SR_COMMAND_REJECTED with SR_API_CONTROL_ROWS_INVALID if it is malformed, or does not
 * follow a promotion in the same entry: elsewhere it would bypass all permissions. Any other error
 * must stop the node, including SR_FORMAT for rows of a later version, since other members may
 * install them and this one would diverge. */
int sr_control_install_apply(struct sr_change *change, const Strongroom__Command *command,
                             struct sr_err *err);

#endif
