/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists superseded clusters as former key holders, beyond those that a takeover lists itself
 * (decision 0506). Below feature level 2, nothing here changes the state.
 *
 * In apply, or on a store without threads.
 */
#ifndef SR_STORAGE_STATE_ERASURE_FORMER_CLUSTERS_H
#define SR_STORAGE_STATE_ERASURE_FORMER_CLUSTERS_H

#include "storage/state/erasure/builder.h"

/* Whether @cluster_id is neither a former key holder nor known to have been one. Any thread. */
bool sr_former_cluster_is_unlisted(const Strongroom__ErasureState *state, uint64_t cluster_id);

/* For the first erasure state: lists every earlier cluster of which the store has a record. */
void sr_former_clusters_add_earlier(struct sr_erasure_builder *builder);
/* Remembers that the wipe of @cluster_id is recorded. Call it at most once for a builder. */
void sr_former_clusters_note_wipe(struct sr_erasure_builder *builder, uint64_t cluster_id);

/* Lists those of the @count clusters @ids that are unlisted, and installs the result. Does nothing
 * before the first subject pattern. Fails only if the store fails. */
int sr_former_clusters_apply(struct sr_store *store, const uint64_t *ids, size_t count,
                             struct sr_err *err);

#endif
