/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the key for a new segment of the audit log (decision 0405).
 *
 * The members must read a segment for years, but they forget the backup secret when it is rotated.
 * So segments have keys of their own, which the audit state keeps. Each belongs to one backup
 * secret and one set of recovery keys. A removed member, or the holder of a retired recovery key,
 * thus lacks the key of later segments. Private to node/backup.
 */
#ifndef SR_NODE_BACKUP_AUDIT_SEGMENT_KEY_H
#define SR_NODE_BACKUP_AUDIT_SEGMENT_KEY_H

#include "node/backup/context.h"

/* Sets @ret to the current backup secret, with the wrapping key for a segment that ends with the
 * entry @last_entry. If the audit state lacks that key, this proposes one first, and waits. So no
 * target ever has a segment whose key the members lack. Free @ret with sr_backup_secret_free.
 * SR_AGAIN, SR_NOT_FOUND, SR_CRYPTO. */
int sr_segment_key_get(const struct sr_backup_context *context, uint64_t last_entry,
                       struct sr_backup_secret **ret, struct sr_err *err);

/* Below feature level 2, segments were encrypted with the backup secret itself. Once the level has
 * risen, this keeps its wrapping key as the first segment key, or its next rotation would make
 * those segments unreadable for the members. Call it regularly, and before sr_segment_key_get.
 * Blocks. */
void sr_segment_key_adopt(const struct sr_backup_context *context);

#endif
