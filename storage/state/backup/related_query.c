/* SPDX-License-Identifier: Apache-2.0
 *
 * Queries what the catalog and the state know about other clusters.
 */
#include <string.h>

#include "proto/lineage.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/related.h"
#include "storage/state/cluster/cluster.h"

const Strongroom__BackupRelated *sr_backup_related(const Strongroom__BackupCatalog *catalog,
                                                   const char *target, uint64_t cluster_id)
{
    for (size_t i = 0; i < catalog->n_related; i++) {
        if (catalog->related[i]->cluster_id == cluster_id &&
            strcmp(catalog->related[i]->target, target) == 0) {
            return catalog->related[i];
        }
    }
    return NULL;
}

size_t sr_backup_successor_keys(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__Membership *membership,
                                const uint8_t *ret[1 + SR_BACKUP_RETIRED_KEYS_MAX])
{
    size_t removed = membership->n_removed;
    if (catalog->epoch == 0 || catalog->awaits_rotation ||
        (removed > 0 && membership->removed[removed - 1] != catalog->rotated_for)) {
        return 0; /* a removed member has even the current key */
    }
    ret[0] = catalog->public_key.data;
    for (size_t i = 1; i <= catalog->unconfirmed_keys; i++) {
        ret[i] = catalog->retired_keys[catalog->n_retired_keys - i]->public_key.data;
    }
    return 1 + catalog->unconfirmed_keys;
}

bool sr_backup_is_current(struct sr_store *store, uint64_t cluster_id)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    const Strongroom__Promotion *last = sr_lineage_last(membership->lineage);
    uint64_t applied = last != NULL ? last->cluster_id : store->options.cluster_id;
    return applied == cluster_id;
}

int sr_backup_is_revision_lost(struct sr_store *store, int64_t revision, bool *ret,
                               struct sr_err *err)
{
    struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    *ret = revision > view->state.revision || sr_timeline_skips(&view->state.timeline, revision);
    sr_view_close(view);
    return SR_OK;
}
