/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the backups that may hold legacy values of an erased subject, which a recovery key can
 * still read (decision 0080). A pure function. Times are milliseconds since 1970.
 */
#ifndef SR_NODE_BACKUP_ERASURE_READABLE_H
#define SR_NODE_BACKUP_ERASURE_READABLE_H

#include "node/config/backup.h"
#include "proto/backup.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "proto/limits.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/used_targets.h"

#define SR_READABLE_BACKUPS_MAX                                                                    \
    (SR_BACKUP_ENTRIES_MAX + SR_BACKUP_TARGETS_MAX + SR_SUPERSEDED_MAX + SR_USED_TARGETS_MAX)

struct sr_readable_backups {
    size_t count;
    Strongroom__V1__ReadableBackup *list[SR_READABLE_BACKUPS_MAX];
    Strongroom__V1__ReadableBackup items[SR_READABLE_BACKUPS_MAX];
};

/* The backups in @catalog from before @erasure, and all those of superseded clusters and of removed
 * targets, with their expiry by @config. Both of these may be NULL. The result borrows from
 * @catalog; release it with sr_free. */
struct sr_readable_backups *sr_readable_backups(const struct sr_config_backup *config,
                                                const Strongroom__BackupCatalog *catalog,
                                                const Strongroom__LegacyErasure *erasure,
                                                uint64_t now_ms);
/* Whether @cluster_id had backups at this cluster's targets, and all have expired. */
bool sr_readable_cluster_is_gone(const Strongroom__BackupCatalog *catalog, uint64_t cluster_id);

#endif
