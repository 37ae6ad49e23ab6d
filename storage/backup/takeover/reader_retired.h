/* SPDX-License-Identifier: Apache-2.0
 *
 * The reader's check for retired takeover keys. Private to the reader, which calls it between its
 * visits.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_READER_RETIRED_H
#define SR_STORAGE_BACKUP_TAKEOVER_READER_RETIRED_H

#include "storage/backup/takeover/reader.h"

/* Records the takeover keys of the policy in the trusted rows that @item has just read. */
void sr_reader_note_policy(struct sr_reader_item *item);
/* Drops the rows of each pending item that only a retired key has signed, and makes that the
 * failure of its read. Notes the policies of the others. Sets reader->dispute if the operator must
 * decide. */
void sr_reader_reject_retired(struct sr_takeover_reader *reader);

#endif
