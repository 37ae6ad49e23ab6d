/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries the backup catalog across a promotion, and lists the signing keys from which a promoted
 * cluster may descend (decision 0200).
 */
#ifndef SR_STORAGE_STATE_BACKUP_SUCCESSOR_H
#define SR_STORAGE_STATE_BACKUP_SUCCESSOR_H

#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/state/backup/backups.h"

/* Lists the public keys, in @catalog, that only current members of the cluster have, and of which a
 * standby may have no newer one. Returns their number. */
size_t sr_backup_successor_keys(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__Membership *membership,
                                const uint8_t *ret[1 + SR_BACKUP_RETIRED_KEYS_MAX]);
/* Any thread. Whether @store has applied the promotion, if any, that created the cluster
 * @cluster_id. Until then its catalog describes the objects of the predecessor. */
bool sr_backup_is_current(struct sr_store *store, uint64_t cluster_id);

/* Apply. Both append the packed next catalog to @ret_packed, as sr_backup_execute does. */
enum sr_api_error sr_backup_confirm_key(const Strongroom__BackupCatalog *catalog,
                                        ProtobufCBinaryData key, struct sr_buf *ret_packed);
void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, struct sr_buf *ret_packed);

#endif
