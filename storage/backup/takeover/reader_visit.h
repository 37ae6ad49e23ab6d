/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the pending items of one target on a thread. Private to reader.c, which must not change the
 * reader while any visit runs.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_READER_VISIT_H
#define SR_STORAGE_BACKUP_TAKEOVER_READER_VISIT_H

#include "storage/backup/takeover/reader.h"

/* Returns the connections that the visits of @target use. The first visit opens them. */
struct sr_targets sr_visit_connections(struct sr_reader_target *target);
/* Does not wait for the target. A failure to start is recorded in target->err. */
void sr_visit_start(struct sr_reader_target *target);
/* Waits for the end or the deadline of the visit, if one is running. */
void sr_visit_finish(struct sr_reader_target *target);
void sr_visit_disconnect(struct sr_reader_target *target);
/* Adds the result of a search for delete markers to target->markers. */
void sr_visit_note_markers(struct sr_reader_target *target, const struct sr_err *markers);
/* Whether the backups that @item has read, or the parent's own state, have all up to @end. */
bool sr_visit_has_reached(const struct sr_reader_item *item, struct sr_backups_end end);

#endif
