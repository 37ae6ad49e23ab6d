/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains what the backup catalog knows about other clusters (decision 0122): the objects of
 * related clusters, and the keys from which a successor may descend.
 */
#ifndef SR_STORAGE_STATE_BACKUP_RELATED_H
#define SR_STORAGE_STATE_BACKUP_RELATED_H

#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/state/backup/backups.h"

/* Entries of BackupCatalog.related, for all targets together. */
#define SR_BACKUP_RELATED_MAX 64

/* Finds the entry for the objects of @cluster_id at @target in @catalog; NULL: there is none. */
const Strongroom__BackupRelated *sr_backup_related(const Strongroom__BackupCatalog *catalog,
                                                   const char *target, uint64_t cluster_id);
/* Lists the public keys, in @catalog, that only current members of the cluster have, and of which a
 * standby may have no newer one. Returns their number. */
size_t sr_backup_successor_keys(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__Membership *membership,
                                const uint8_t *ret[1 + SR_BACKUP_RETIRED_KEYS_MAX]);
/* Any thread. Whether @store has applied the promotion, if any, that created the cluster
 * @cluster_id. Until then its catalog describes the objects of the predecessor. */
bool sr_backup_is_current(struct sr_store *store, uint64_t cluster_id);
/* Any thread. Sets @ret to whether @revision of a predecessor was lost: a restore, a recovery, or a
 * promotion has skipped it. Fails as sr_view_open. */
int sr_backup_is_revision_lost(struct sr_store *store, int64_t revision, bool *ret,
                               struct sr_err *err);

/* Apply. Both append the packed next catalog to @ret_packed, as sr_backup_execute does. @command is
 * an adopt, a retire, a report_related, or a confirm_key. */
enum sr_api_error sr_backup_execute_related(const Strongroom__BackupCatalog *catalog,
                                            const Strongroom__BackupChange *command,
                                            struct sr_buf *ret_packed);
void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, struct sr_buf *ret_packed);

#endif
