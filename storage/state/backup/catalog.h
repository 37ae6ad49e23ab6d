/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the backup catalog as a system record (storage/mvcc/system_record.h), whose secret is
 * the backup secret.
 */
#ifndef SR_STORAGE_STATE_BACKUP_CATALOG_H
#define SR_STORAGE_STATE_BACKUP_CATALOG_H

#include "proto/command.pb-c.h"
#include "storage/state/backup/backups.h"
#include "storage/state/kv/revision.h"

/* See struct sr_system_record_type. */
int sr_backup_catalog_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err);
void sr_backup_catalog_loaded(struct sr_store *store, const struct sr_system_record *system_record);

/* Apply thread: execute @command, which belongs to the entry being applied. The secret in an Init
 * is wiped afterwards. Fails only if the store fails. */
int sr_backup_apply(struct sr_store *store, struct sr_statehash *hash,
                    const Strongroom__BackupChange *command, enum sr_api_error *ret_error,
                    struct sr_err *err);
/* Apply thread: leaves all backups to the predecessor in @promotion, which may still be running,
 * and starts new chains (decision 0205). Fails only if the store fails. */
int sr_backup_apply_promotion(struct sr_store *store, struct sr_statehash *hash,
                              const Strongroom__Promotion *promotion, struct sr_err *err);

#endif
