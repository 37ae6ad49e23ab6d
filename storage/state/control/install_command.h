/* SPDX-License-Identifier: Apache-2.0
 *
 * Installs control rows in a promotion (decision 0203).
 *
 * The members of a promoted cluster continue one log, so none may change its state alone, as a
 * restore does. The source therefore puts the rows into the entry of the promotion, and every
 * member installs them when it applies that. Nothing is served before.
 *
 * Apply neither reads rows nor scans all records. The source does both, and the command has the
 * results. They are still valid when it is applied, because only the promotion precedes it.
 */
#ifndef SR_STORAGE_STATE_CONTROL_INSTALL_COMMAND_H
#define SR_STORAGE_STATE_CONTROL_INSTALL_COMMAND_H

#include "proto/command.h"
#include "storage/state/kv/revision.h"

/* The fields of a ControlInstall with these names. Zero it first, and close it. */
struct sr_control_changes {
    struct sr_buf rows;
    struct sr_buf replaced;
    struct sr_buf erased_subjects;
    struct sr_buf purged_keys;
    size_t count; /* of the rows */
};

/* Any thread: sets the rows of @ret to those of the merged list @rows that the flushed state of
 * @store lacks, and sets what they replace. Fails as sr_control_read. */
int sr_control_changes_select(struct sr_store *store, struct sr_bytes rows,
                              struct sr_control_changes *ret, struct sr_err *err);
/* Then, for a flushed store without threads: sets the erased subjects and the purged keys. If a row
 * needs that, it scans all keys. Fails as the store, or as sr_control_rows_check. */
int sr_control_changes_find_erased(struct sr_store *store, struct sr_control_changes *changes,
                                   struct sr_err *err);
void sr_control_changes_close(struct sr_control_changes *changes); /* wipes and zeroes it */

/* Checks that the list @rows is well-formed, and that this version can unpack each of its values.
 * SR_CORRUPT, SR_FORMAT. Pure. */
int sr_control_rows_check(struct sr_bytes rows, struct sr_err *err);

/* Apply thread: executes the ControlInstall of @command, and records the result in the membership.
 * It can create many revisions. SR_API_MEMBER_INVALID: it is malformed, or does not follow a
 * promotion in the same entry. Fails only if the store fails. */
int sr_control_install_apply(struct sr_change *change, const Strongroom__Command *command,
                             enum sr_api_error *ret_error, struct sr_err *err);

#endif
