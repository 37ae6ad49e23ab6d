/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds backups that have different histories of one cluster (decision 0522). Private to reader.c.
 *
 * Both functions set has_diverged in the items concerned, and never clear it. They do no I/O at a
 * target. Call them between the visits.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_READER_HISTORIES_H
#define SR_STORAGE_BACKUP_TAKEOVER_READER_HISTORIES_H

#include "storage/backup/takeover/reader.h"

/* Compares the ends of the items' backups with each other, and with the store of a standby. */
void sr_reader_compare_ends(struct sr_takeover_reader *reader);
/* Compares the rows of the items. Each must still have all that its first read has returned. */
void sr_reader_compare_rows(struct sr_takeover_reader *reader);

#endif
