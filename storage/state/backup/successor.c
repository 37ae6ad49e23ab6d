/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the backup catalog on both sides of a promotion, which makes the standbys in another
 * region a new cluster, the successor.
 *
 * The old cluster trusts a successor's announcement at a target only if its key descends from its
 * own. Standbys can lag behind a rotation, so a retired key counts too, until the leader confirms
 * that all of them have the current one. A key that a removed member has never counts, because its
 * disk may be stolen.
 *
 * The successor continues the old log, and so starts with a catalog that describes the old
 * cluster's objects. That cluster may still be running, so the successor leaves those backups to
 * it, and starts its own chains (decision 0205).
 */
#include "storage/state/backup/successor.h"

#include <string.h>

#include "proto/level.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"

size_t sr_backup_successor_keys(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__Membership *membership,
                                const uint8_t *ret[1 + SR_BACKUP_RETIRED_KEYS_MAX])
{
    size_t removed = membership->n_removed;
    /* A promotion and a removal are each followed by a rotation. Until then, a former member has
     * even the current key, and could use it to stop this cluster with a forged announcement. So no
     * successor's key is trusted, not even a real one's. rotated_for is the last removed member at
     * the time of the rotation, so another last ID means a removal since. At epoch 0, there is no
     * key yet. */
    if (catalog->epoch == 0 || catalog->awaits_rotation ||
        (removed > 0 && membership->removed[removed - 1] != catalog->rotated_for)) {
        return 0;
    }
    ret[0] = catalog->public_key.data;
    /* The retired keys are listed oldest first, and a standby may still have one of the last
     * unconfirmed_keys. */
    for (size_t i = 1; i <= catalog->unconfirmed_keys; i++) {
        ret[i] = catalog->retired_keys[catalog->n_retired_keys - i]->public_key.data;
    }
    return 1 + catalog->unconfirmed_keys;
}

/* A node makes no backups and no announcements until this is true, because its catalog still
 * describes the old cluster's objects. */
bool sr_backup_is_current(struct sr_store *store, uint64_t cluster_id)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    const Strongroom__Promotion *last = sr_lineage_last(membership->lineage);
    /* A node can run under the new cluster's ID before it has applied the promotion. The applied
     * membership shows to which cluster the catalog belongs. Without any promotion, that is the one
     * for which the store was opened. */
    uint64_t applied = last != NULL ? last->cluster_id : store->options.cluster_id;
    return applied == cluster_id;
}

/* The command names the key that the leader has seen on all standbys. After a further rotation,
 * some may lack the current one, and the announcement of their promotion would not be trusted if
 * the retired keys were dropped. */
enum sr_api_error sr_backup_confirm_key(const Strongroom__BackupCatalog *catalog,
                                        ProtobufCBinaryData key, struct sr_buf *ret_packed)
{
    if (key.len != SR_SIGNING_BYTES ||
        memcmp(key.data, catalog->public_key.data, SR_SIGNING_BYTES) != 0) {
        return SR_API_BACKUP_KEY_CHANGED;
    }
    Strongroom__BackupCatalog next = *catalog;
    next.epoch++;
    next.unconfirmed_keys = 0;
    sr_message_append(ret_packed, &next.base);
    return SR_API_NONE;
}

/* ---- A promotion ---- */

/* An empty chain stays, so that erasures and the audit log still wait for its target. The counters
 * continue, because they include the uses of the secret. The sequence continues, because a chain
 * never assigns a number twice. What is reset describes the old cluster's objects. That includes
 * their prefix, and whether the target is surveyed for other clusters' backups, which now include
 * the old cluster's. */
static Strongroom__BackupChain restart_chain(const Strongroom__BackupChain *old)
{
    Strongroom__BackupChain chain = STRONGROOM__BACKUP_CHAIN__INIT;
    chain.target = old->target;
    chain.kind = old->kind;
    chain.claimed_sequence = old->claimed_sequence;
    chain.completed = old->completed;
    chain.failed = old->failed;
    chain.lost_ms = old->lost_ms; /* the period of a compliance report can span a promotion */
    chain.repaired_ms = old->repaired_ms;
    chain.repaired_object = old->repaired_object;
    return chain;
}

void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, int64_t takeover_revision,
                                 unsigned level, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    Strongroom__BackupChain chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *pointers[SR_BACKUP_CHAINS_MAX];
    SR_AUTO_PTR(sr_free) struct sr_inherited *inherited = sr_zalloc(sizeof(*inherited));
    /* This log has the contents of all backups that it has recorded. Without their digests, they
     * would count as unread, and block erasures. */
    sr_inherited_add_catalog(inherited, catalog, promotion->from_cluster_id);
    sr_inherited_limit_to_level(inherited, level);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        chains[i] = restart_chain(catalog->chain[i]);
        pointers[i] = &chains[i];
    }
    next.epoch++;
    next.chain = pointers;
    /* The claims are those of the old cluster's members. Its entries would pass for backups of this
     * cluster, although their objects are under the old prefix. */
    next.n_claim = 0;
    next.n_entry = 0;
    next.inherited = inherited->list;
    next.n_inherited = inherited->count;
    struct sr_predecessors predecessors = {0};
    if (level >= SR_LEVEL_CONTINUED_BACKUPS) {
        sr_predecessors_add_catalog(&predecessors, catalog, promotion->from_cluster_id);
    }
    sr_predecessors_attach(&predecessors, takeover_revision, &next);
    /* The old cluster's members have the backup secret too, so the new leader must replace it. */
    next.awaits_rotation = true;
    sr_message_append(ret_packed, &next.base);
}
