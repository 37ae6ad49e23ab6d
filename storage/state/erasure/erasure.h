/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the replicated state of subjects and their erasures (proto/subjects.proto, decision
 * 0062). Any thread.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_H

#include "proto/limits.h"
#include "proto/shared.h"
#include "proto/subjects.pb-c.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store.h"

/* Returns a reference to the erasure state (proto/shared.h), which is empty if there is none. */
const Strongroom__ErasureState *sr_store_erasure(struct sr_store *store);
/* The same, with a reference to its hidden subjects. */
const Strongroom__ErasureState *sr_store_erasure_with(struct sr_store *store,
                                                      struct sr_hidden_set **ret_hidden);
/* The same, with the matching subject table position and applied index. */
const Strongroom__ErasureState *sr_store_erasure_at(struct sr_store *store,
                                                    struct sr_subjects_point *ret_point,
                                                    uint64_t *ret_index);

/* Whether @state still belongs to the cluster from which this one was created. */
bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureState *state);
/* Whether the erasure that has started @key_epoch (0: none) may be incomplete as of @state. */
bool sr_erasure_is_pending(const Strongroom__ErasureState *state, uint32_t key_epoch);
/* Whether a compaction up to @revision has finished in this node's database. */
bool sr_erasure_is_compacted(const struct sr_store *store, int64_t revision);
/* Whether @state has the pattern @text. */
bool sr_erasure_has_pattern(const Strongroom__ErasureState *state, const char *text);
/* Returns the entry of @state for the member @id or the target @name; zeros if there is none. */
const Strongroom__ErasureMember *sr_erasure_member(const Strongroom__ErasureState *state,
                                                   uint64_t id);
const Strongroom__ErasureTarget *sr_erasure_target(const Strongroom__ErasureState *state,
                                                   const char *name);
/* Returns the entry of state->copies with @id, or NULL. */
Strongroom__KeyCopy *sr_erasure_copy(const Strongroom__ErasureState *state, uint64_t id);

#define SR_KEY_HOLDERS_MAX (SR_MEMBERS_MAX + SR_BACKUP_TARGETS_MAX)

/* The current key holders: the members, and the targets in the backup catalog. */
struct sr_key_holders {
    struct sr_key_holder {
        char name[SR_BACKUP_NAME_BYTES_MAX + 1];
        uint64_t member; /* 0: it is a target */
        uint64_t destroyed;
    } list[SR_KEY_HOLDERS_MAX];
    size_t count;
    uint64_t on_members; /* erasures up to this number are done on all members */
    uint64_t on_current; /* also at all targets */
    uint64_t completed;  /* also on all former key holders */
};

/* Computes the progress of the erasures in @state. */
void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureState *state,
                        struct sr_key_holders *ret);
/* Whether @holders has the target @name. A key copy without such a target is a former key holder.
 */
bool sr_key_holders_have_target(const struct sr_key_holders *holders, const char *name);

#endif
