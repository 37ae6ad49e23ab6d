/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks which signing keys the standbys have, and restarts the chains in a promotion.
 */
#include "storage/state/backup/successor.h"

#include <string.h>

#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"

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

enum sr_api_error sr_backup_confirm_key(const Strongroom__BackupCatalog *catalog,
                                        ProtobufCBinaryData key, struct sr_buf *ret_packed)
{
    if (key.len != SR_SIGNING_BYTES ||
        memcmp(key.data, catalog->public_key.data, SR_SIGNING_BYTES) != 0) {
        return SR_API_BACKUP_NOT_FOUND; /* it was rotated again */
    }
    Strongroom__BackupCatalog next = *catalog;
    next.epoch++;
    next.unconfirmed_keys = 0;
    sr_message_append(ret_packed, &next.base);
    return SR_API_NONE;
}

/* ---- A promotion ---- */

/* An empty chain stays, so that erasures and the audit log still wait for its target. Its counters
 * continue, because they include the uses of the secret. */
static Strongroom__BackupChain restart_chain(const Strongroom__BackupChain *old)
{
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    chain.target = old->target;
    chain.kind = old->kind;
    chain.claimed_sequence = old->claimed_sequence;
    chain.completed = old->completed;
    chain.failed = old->failed;
    return chain;
}

void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    Strongroom__BackupChain chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *pointers[SR_BACKUP_CHAINS_MAX];
    SR_AUTO_PTR(sr_free) struct sr_inherited *inherited = sr_zalloc(sizeof(*inherited));
    sr_inherited_add_catalog(inherited, catalog, promotion->from_cluster_id);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        chains[i] = restart_chain(catalog->chain[i]);
        pointers[i] = &chains[i];
    }
    next.epoch++;
    next.chain = pointers;
    next.n_claim = 0;
    next.n_entry = 0;
    next.inherited = inherited->list;
    next.n_inherited = inherited->count;
    next.awaits_rotation = true;
    sr_message_append(ret_packed, &next.base);
}
