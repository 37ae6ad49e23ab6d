/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the replicated state of subjects and their erasures (proto/subjects.proto, decision
 * 0062). Any thread.
 *
 * A subject is a person whose records share a key prefix, which matches a pattern, and are
 * encrypted with one subject key. An erasure destroys that key, which makes the records unreadable
 * even in backups that cannot be changed. It is complete only when every key holder has destroyed
 * its copy: each member, each backup target, and each former holder, such as a removed member's
 * disk.
 *
 * Erasures are numbered from 1 and complete in that order, so one number describes a holder's
 * progress. Each also starts a key epoch, which is a version of the table of subject keys. The
 * erasure state itself contains no keys.
 */
#ifndef SR_STORAGE_STATE_SUBJECT_ERASURE_H
#define SR_STORAGE_STATE_SUBJECT_ERASURE_H

#include "proto/limits.h"
#include "proto/shared.h"
#include "proto/subjects.pb-c.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store.h"

/* Returns a reference to the erasure state (proto/shared.h), which is empty if there is none. */
const Strongroom__ErasureState *sr_store_erasure(struct sr_store *store);
/* The same, with its hidden subjects, whose erasure is requested but can still be canceled. Both
 * are from the same log entry, because the rest of a grace period is computed from the subject and
 * the state together. The caller releases @ret_hidden with sr_hidden_set_unref. */
const Strongroom__ErasureState *sr_store_erasure_with(struct sr_store *store,
                                                      struct sr_hidden_set **ret_hidden);
/* The same, with the matching subject table position and applied index. Separate calls could return
 * them from different log entries. An upload of the subject keys needs them together, or it could
 * report an erasure that the uploaded table does not have yet. */
const Strongroom__ErasureState *sr_store_erasure_at(struct sr_store *store,
                                                    struct sr_subjects_point *ret_point,
                                                    uint64_t *ret_index);

/* Whether @state still belongs to the cluster from which this one was created. That is so after a
 * restore or a recovery, until a command configures the subjects again. Until then, the progress in
 * @state is that of the other cluster's holders, so members confirm no erasure and grace periods do
 * not advance. */
bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureState *state);
/* Whether the erasure that has started @key_epoch (0: none) may be incomplete as of @state. The
 * subject table has only that epoch for an erased subject, and not the erasure's number, so a query
 * for the subject needs this. */
bool sr_erasure_is_pending(const Strongroom__ErasureState *state, uint32_t key_epoch);
/* Whether a compaction up to @revision has finished in this node's database. An erasure waits for
 * that if its subject had values that no subject key encrypts. */
bool sr_erasure_is_compacted(const struct sr_store *store, int64_t revision);
/* Whether @state has the pattern @text. The policy can list a pattern that has not taken effect
 * here yet. Once it has, values are encrypted under it, so a policy can no longer drop it. */
bool sr_erasure_has_pattern(const Strongroom__ErasureState *state, const char *text);
/* Returns the entry of @state for the member @id or the target @name; zeros if there is none. A
 * holder that has not reported yet thus counts as having destroyed nothing. */
const Strongroom__ErasureMember *sr_erasure_member(const Strongroom__ErasureState *state,
                                                   uint64_t id);
const Strongroom__ErasureTarget *sr_erasure_target(const Strongroom__ErasureState *state,
                                                   const char *name);
/* Returns the entry of state->copies with @id, or NULL. A copy is storage that has received subject
 * keys. It is listed separately so that it still delays completion after its member or target is
 * gone. The result is not const so that apply can edit the state that it is building. Other callers
 * must not change it, because threads share @state. */
Strongroom__KeyCopy *sr_erasure_copy(const Strongroom__ErasureState *state, uint64_t id);

/* Former holders need no space here, because they are only in state->copies. */
#define SR_KEY_HOLDERS_MAX (SR_MEMBERS_MAX + SR_BACKUP_TARGETS_MAX)

/* The current key holders: the members, and the targets in the backup catalog. The three totals
 * have different uses. A target confirms erasures only up to on_members, since no member can upload
 * those keys again. The status reports on_current, which shows the progress while a former holder
 * is still outstanding. Only `completed` makes an erasure complete. */
struct sr_key_holders {
    struct sr_key_holder {
        char name[SR_BACKUP_NAME_BYTES_MAX + 1];
        uint64_t member; /* 0: it is a target */
        /* It has destroyed the keys of all erasures up to this number. A target counts in the
         * totals below only once it has confirmed that, because a member that still had the keys
         * could have uploaded them again. */
        uint64_t destroyed;
    } list[SR_KEY_HOLDERS_MAX];
    size_t count;
    uint64_t on_members; /* erasures up to this number are done on all members */
    uint64_t on_current; /* also at all targets */
    uint64_t completed;  /* also on all former key holders */
};

/* Computes the progress of the erasures in @state, for the published membership and catalog. Apply
 * must use sr_erasure_holders_of instead, because members publish at different times. */
void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureState *state,
                        struct sr_key_holders *ret);
/* Whether @holders has the target @name. A key copy without such a target is a former key holder.
 */
bool sr_key_holders_have_target(const struct sr_key_holders *holders, const char *name);

/* Returns how many of the incomplete erasures in @state wait for the lock that the policy puts on
 * the subject keys at a target. Those are on schedule. Pure. */
static inline uint64_t sr_erasures_waiting_for_locks(const Strongroom__ErasureState *state)
{
    uint64_t unlocked = state->erasures;
    for (size_t i = 0; i < state->n_targets; i++) {
        const Strongroom__ErasureTarget *target = state->targets[i];
        unlocked =
            target->waits_for_lock && target->destroyed < unlocked ? target->destroyed : unlocked;
    }
    return state->erasures - (unlocked > state->completed ? unlocked : state->completed);
}

#endif
