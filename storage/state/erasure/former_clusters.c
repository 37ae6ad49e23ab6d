/* SPDX-License-Identifier: Apache-2.0
 *
 * The disks of a superseded cluster can serve an erased person's records, so an erasure must wait
 * for their wipe. A takeover lists the clusters that it knows, but only if the store has an erasure
 * state. The others are listed here:
 *
 *   at the first subject pattern   all earlier clusters, which have the records without a key
 *   after a survey                 those whose announcement a takeover key has signed
 *   at a discard                   the cluster whose remainder is given up
 *
 * Each of these needs an administrator or a signature, so a writer of a target cannot add one. The
 * state remembers the recorded wipes, so that a cluster is listed only once.
 */
#include "storage/state/erasure/former_clusters.h"

#include "base/alloc.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/level.h"
#include "proto/lineage.h"
#include "storage/state/core/context.h"

static bool is_enabled(struct sr_store *store)
{
    return sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES;
}

static bool includes(const uint64_t *ids, size_t count, uint64_t id)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < count; i++) {
        is_found = ids[i] == id;
    }
    return is_found;
}

/* Every previous cluster has been listed, so that covers its wipe at feature level 1. The state's
 * own cluster is this one, or is listed by a promotion, or when this one adopts the state. */
bool sr_former_cluster_is_unlisted(const Strongroom__ErasureState *state, uint64_t cluster_id)
{
    return cluster_id != state->cluster_id && sr_erasure_copy(state, cluster_id) == NULL &&
           !includes(state->wiped_clusters, state->n_wiped_clusters, cluster_id) &&
           !includes(state->previous_clusters, state->n_previous_clusters, cluster_id);
}

/* After a promotion, the ID for which the store was opened is that of a superseded cluster. */
static uint64_t current_cluster_id(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    const Strongroom__Promotion *last = sr_lineage_last(membership->lineage);
    return last != NULL ? last->cluster_id : store->options.cluster_id;
}

/* Returns whether it has added an entry. */
static bool add(struct sr_erasure_builder *builder, uint64_t cluster_id)
{
    if (cluster_id == 0 || cluster_id == current_cluster_id(builder->store) ||
        !sr_former_cluster_is_unlisted(&builder->state, cluster_id)) {
        return false;
    }
    (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, cluster_id);
    return true;
}

void sr_former_clusters_add_earlier(struct sr_erasure_builder *builder)
{
    if (!is_enabled(builder->store)) {
        return;
    }
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(builder->store, SR_SYSTEM_CATALOG);
    for (size_t i = 0; i < membership->n_abandoned_clusters; i++) {
        (void)add(builder, membership->abandoned_clusters[i]);
    }
    for (size_t i = 0; membership->lineage != NULL && i < membership->lineage->n_promotions; i++) {
        (void)add(builder, membership->lineage->promotions[i]->from_cluster_id);
    }
    /* A restore starts a new membership, but manifests carry this list across any number of
     * takeovers. It has the discarded remainders too. */
    for (size_t i = 0; i < catalog->n_inherited; i++) {
        (void)add(builder, catalog->inherited[i]->cluster_id);
    }
}

void sr_former_clusters_note_wipe(struct sr_erasure_builder *builder, uint64_t cluster_id)
{
    Strongroom__ErasureState *state = &builder->state;
    if (!is_enabled(builder->store)) {
        return;
    }
    /* A full list forgets its oldest entry. At worst, that wipe must be recorded again. */
    size_t count = 0;
    for (size_t i = state->n_wiped_clusters == SR_WIPED_CLUSTERS_MAX ? 1 : 0;
         i < state->n_wiped_clusters; i++) {
        builder->wiped_clusters[count++] = state->wiped_clusters[i];
    }
    builder->wiped_clusters[count++] = cluster_id;
    state->wiped_clusters = builder->wiped_clusters;
    state->n_wiped_clusters = count;
}

int sr_former_clusters_apply(struct sr_store *store, const uint64_t *ids, size_t count,
                             struct sr_err *err)
{
    if (count == 0 || store->system_records[SR_SYSTEM_ERASURE] == NULL || !is_enabled(store)) {
        return SR_OK;
    }
    SR_SHARED Strongroom__ErasureState *old = sr_system_record_copy(store, SR_SYSTEM_ERASURE);
    SR_AUTO_PTR(sr_free) struct sr_erasure_builder *builder = sr_erasure_builder_of(store, old);
    bool has_changed = false;
    for (size_t i = 0; i < count && i < SR_KEY_COPIES_MAX; i++) {
        has_changed |= add(builder, ids[i]);
    }
    return has_changed ? sr_erasure_builder_install(builder, store->apply_context->hash, err)
                       : SR_OK;
}
