/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the backup catalog, which lists the cluster's backups and the uploads in progress, as a
 * system record: replicated state other than user data (storage/mvcc/system_record.h). The record's
 * secret is the backup secret, which signs and encrypts backups. Clients can read the catalog, so
 * that has only a digest, by which the state hash covers the secret. This header is for the code
 * that opens a store and applies its log. Readers use backups.h.
 */
#ifndef SR_STORAGE_STATE_BACKUP_CATALOG_H
#define SR_STORAGE_STATE_BACKUP_CATALOG_H

#include "proto/command.pb-c.h"
#include "storage/state/backup/backups.h"
#include "storage/state/core/change.h"

/* A callback of struct sr_system_record_type: unpacks @system_record, and restores its epoch, the
 * count of its changes, from the message. @store is unused. SR_CORRUPT: the catalog is malformed,
 * or its digest does not match the secret. SR_CRYPTO. Commands copy the catalog's lists into arrays
 * of a fixed size, so one from a disk or a snapshot must pass this first. The state hash covers
 * only the digest, so a wrong secret would otherwise go unnoticed. */
int sr_backup_catalog_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err);
/* The callback for a catalog that the store has loaded from its disk: makes compaction keep the
 * versions that are not backed up yet. Otherwise they could be removed before the first backup job
 * runs, and the incremental backups would have a gap. Later catalogs need no such call, because the
 * running jobs renew that limit themselves. */
void sr_backup_catalog_loaded(struct sr_store *store, const struct sr_system_record *system_record);

/* Apply thread: executes @command, which belongs to the entry being applied, and adds the new
 * catalog to the state hash with @hash. The secret in an Init or a rotation is wiped afterward,
 * whatever the outcome and although @command is const, because it was unpacked into ordinary
 * memory. Returns SR_COMMAND_REJECTED with an API error of backups.h, and the catalog is then
 * unchanged. Any other error means that the store has failed, because the other members may have
 * applied the command. */
int sr_backup_apply(struct sr_store *store, struct sr_statehash *hash,
                    const Strongroom__BackupChange *command, struct sr_err *err);
/* Apply thread: leaves all backups to the predecessor in @promotion, which may still be running,
 * and starts new chains (decision 0205). Does nothing without a catalog, since no backup has been
 * recorded then. Fails only if the store fails. A promotion makes the standbys a new cluster, which
 * continues the old log, and so begins with the old catalog. It is a command of the membership, and
 * so does not pass through sr_backup_apply. */
int sr_backup_apply_promotion(struct sr_store *store, struct sr_statehash *hash,
                              const Strongroom__Promotion *promotion, struct sr_err *err);

#endif
