/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates one revision: the puts and deletes of one command, their link in the state hash, and the
 * response. A command without puts or deletes creates no revision.
 *
 * The state hash is a running hash that members compare to detect divergence, so every member must
 * make the same calls in the same order. A revision may change a key only once, and nothing can be
 * undone. Call these functions on the apply thread, between sr_change_begin and sr_change_end
 * unless noted. They never reject, and an error means that the store has failed.
 */
#ifndef SR_STORAGE_STATE_KV_REVISION_H
#define SR_STORAGE_STATE_KV_REVISION_H

#include "storage/state/core/change.h"

/* These execute a request that has been validated and charged (core/cost.h). The fields of the
 * response, except its header, go to @reply. A delete also removes index entries. For a put, the
 * caller plans and commits those (index/update.h), because an index can reject it. */
int sr_change_put(struct sr_change *change, const Etcdserverpb__PutRequest *request,
                  struct sr_reply *reply, struct sr_err *err);
int sr_change_delete_range(struct sr_change *change,
                           const Etcdserverpb__DeleteRangeRequest *request, struct sr_reply *reply,
                           struct sr_err *err);

/* Deletes the first live keys of @interval, until their weight (sr_key_weight) reaches @weight_max.
 * An erasure uses this for a subject that is too large for one command. */
int sr_change_delete_first(struct sr_change *change, const struct sr_interval *interval,
                           size_t weight_max, struct sr_err *err);

/* Puts the internal @key, or deletes it if @value is empty. Deleting a missing key does nothing, so
 * it can be repeated. Internal keys, such as the chunks of blobs, are replicated and backed up like
 * records, but clients do not see them. */
int sr_change_set_internal(struct sr_change *change, struct sr_bytes key, struct sr_bytes value,
                           struct sr_err *err);

/* Writes a marker (storage/mvcc/history/marker.h) for the record or subject @name. The marker is a
 * key, so in one change, call this once for a name, and after its deletions. @bound is limited to
 * this revision, so that later versions are retained again. Pass INT64_MAX for a subject. */
void sr_change_mark(struct sr_change *change, enum sr_marker_kind kind, struct sr_bytes name,
                    int64_t bound);
/* Compacts the history up to @revision, which is not compacted yet. Except for retained history,
 * reads before it then fail, and superseded versions are removed in the background. This adds its
 * own link to the state hash, so no change may have events that sr_change_end has not finished. The
 * caller must reject a future @revision, which would abort the node. SR_CRYPTO. */
int sr_compact(struct sr_store *store, struct sr_statehash *hash, int64_t revision,
               struct sr_err *err);

/* Deletes @keys, which exist and are in ascending order. That order makes the events the same on
 * all members, however the keys were found. The keys are added to change->touched for the audit
 * log.
 *
 * This serves commands whose requests name no range, such as the revocation of a lease. Unlike
 * sr_change_delete_range, it also deletes keys that are hidden while they wait for an erasure. */
int sr_change_delete_keys(struct sr_change *change, const struct sr_bytes *keys, size_t count,
                          struct sr_err *err);

#endif
