/* SPDX-License-Identifier: Apache-2.0
 *
 * Combines the backup catalog with this node's view of its targets into a BackupStatusResponse.
 */
#include "node/status/backups.h"

#include "base/check.h"
#include "storage/state/backup/backups.h"

static void fill_target(uint64_t cluster_id, const Strongroom__BackupCatalog *catalog,
                        const struct sr_backup_target *from, Strongroom__V1__BackupTarget *target)
{
    strongroom__v1__backup_target__init(target);
    target->name = sr_unconst(from->name);
    target->url = sr_unconst(from->url);
    target->region = sr_unconst(from->region);
    target->lag_ms = sr_gauge_read(&from->incremental->lag_ms);
    target->lag_revisions = sr_gauge_read(&from->incremental->lag_revisions);
    target->prefix_id = sr_backup_prefix_id(catalog, from->name, cluster_id);
    target->prefix_conflict = target->prefix_id != cluster_id;
    target->testing = from->tests != NULL && sr_gauge_read(&from->tests->in_progress) != 0;
    struct sr_backup_window window;
    if (sr_backup_window(catalog, from->name, &window)) {
        target->restorable_from_ms = window.from_ms;
        target->restorable_until_ms = window.until_ms;
    }
}

void sr_backup_status_build(uint64_t cluster_id, const Strongroom__BackupCatalog *catalog,
                            const struct sr_backup_scheduler_view *view,
                            struct sr_backup_status *ret)
{
    sr_check(view->count <= SR_BACKUP_TARGETS_MAX);
    *ret = (struct sr_backup_status){.response = STRONGROOM__V1__BACKUP_STATUS_RESPONSE__INIT};
    if (catalog->public_key.len == SR_SIGNING_BYTES) {
        sr_fingerprint(catalog->public_key.data, ret->fingerprint);
    }
    for (unsigned i = 0; i < view->count; i++) {
        fill_target(cluster_id, catalog, &view->targets[i], &ret->targets[i]);
        ret->target_pointers[i] = &ret->targets[i];
    }
    ret->response.catalog = sr_unconst(catalog);
    ret->response.fingerprint = ret->fingerprint;
    ret->response.targets = ret->target_pointers;
    ret->response.n_targets = view->count;
    ret->response.next_ms = view->next_ms;
}
