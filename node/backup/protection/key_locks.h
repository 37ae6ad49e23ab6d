/* SPDX-License-Identifier: Apache-2.0
 *
 * Renews the locks of the subject keys at one target (decisions 0373 and 0387). Private to
 * node/backup.
 */
#ifndef SR_NODE_BACKUP_PROTECTION_KEY_LOCKS_H
#define SR_NODE_BACKUP_PROTECTION_KEY_LOCKS_H

#include "node/backup/erasure/subject_keys.h"

/* Repairs the current keys if necessary, and locks them until @until_ms. SR_OK means that an intact
 * version of each object is locked. After any error but an outage, it has still locked as much as
 * it could. Blocks; on the thread of @keys. */
int sr_key_locks_renew(struct sr_key_uploader *keys, uint64_t until_ms, struct sr_err *err);

#endif
