/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks whether the incremental backups of a new cluster can continue those of its predecessor
 * (storage/state/backup/predecessor.h).
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_CONTINUATION_H
#define SR_NODE_BACKUP_TAKEOVER_CONTINUATION_H

#include "proto/backup.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/target/target.h"

/* Checks that @target still has the backups of @predecessor. SR_NOT_FOUND or SR_CORRUPT: it does
 * not. Any other error comes from the target. Blocks. */
int sr_continuation_check_target(struct sr_target *target,
                                 const Strongroom__PredecessorBackups *predecessor,
                                 struct sr_err *err);
/* Checks that @store has all changes and audit entries after those backups. SR_REJECTED: it does
 * not. Also fails as sr_incremental_reader_open. Blocks. */
int sr_continuation_check_store(struct sr_store *store,
                                const Strongroom__PredecessorBackups *predecessor,
                                struct sr_err *err);

#endif
