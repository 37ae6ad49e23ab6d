/* SPDX-License-Identifier: Apache-2.0
 *
 * One round of the uploader of subject keys (subject_keys.h), which compares a target with one
 * point of this node's state. Private to these files, which run on the uploader's thread, and
 * block:
 *
 *   subject_keys.c  finds or uploads the newest head, and reports the result
 *   history.c       detects that the target is ahead of the cluster
 *   removal.c       deletes the objects that the newest head replaces
 */
#ifndef SR_NODE_BACKUP_ERASURE_ROUND_H
#define SR_NODE_BACKUP_ERASURE_ROUND_H

#include "base/clock.h"
#include "node/backup/erasure/subject_keys.h"
#include "node/backup/erasure/undeletable.h"
#include "storage/state/backup/protection.h"

struct sr_key_round {
    struct sr_key_uploader *uploader;
    struct sr_target *key_target;
    uint64_t lock_ms; /* the period for which the keys are locked; 0: they are not */
    uint64_t now_ms;  /* the earliest plausible time, because no lock can be taken back */
    /* The locks of an earlier policy with a longer period may last until then; 0: there are none.
     */
    uint64_t former_locks_expiry_ms;
    bool lacks_lock_support; /* the policy requires a lock, but the location has none */
    bool thorough;
    bool is_superseded;
    bool is_last;
    bool must_remove_versions; /* an erasure waits for this round */
    bool awaits_witnesses;     /* an erasure is not witnessed, so the oldest head stays */
    uint32_t kept_epoch;       /* of that head; 0: none stays */
    bool is_rolled_back;       /* rollback or clone detected: nothing is deleted */
    bool is_deferred; /* an erasure waits, but the backoff prevents the removal of versions */
    bool is_listing_rejected; /* as by Cloud Storage for days after soft delete is turned off */
    struct sr_undeletable undeletable; /* what the removal has found */
    const Strongroom__ErasureState *erasure_state;
    struct sr_key_holders holders; /* before the target was listed */
    struct sr_backup_secret *secret;
    const Strongroom__BackupCatalog *catalog;
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    struct sr_subject_keys_name desired;
    struct sr_subject_keys_list list;
};

/* Whether @name belongs to this cluster and is encrypted for this member's recovery keys. */
static inline bool round_owns(const struct sr_key_round *round,
                              const struct sr_subject_keys_name *name)
{
    return name->cluster_id == round->desired.cluster_id &&
           name->key_tag >> 32 == round->desired.key_tag >> 32;
}

static inline struct sr_key_target key_target_of(const struct sr_key_round *round,
                                                 struct sr_target *target)
{
    struct sr_key_uploader *uploader = round->uploader;
    bool is_locked = round->lock_ms > 0 && !uploader->is_crowded;
    return (struct sr_key_target){
        .context = uploader->context,
        .config = uploader->config,
        .target = target,
        .more = target == round->key_target ? &uploader->connections : NULL,
        .is_mirrored = round->uploader->has_mirrors,
        .lock_until_ms =
            is_locked ? sr_checked_clock(sr_clock_wall_ms()).earliest_ms + round->lock_ms : 0};
}

/* Returns the last erasure that waits neither for the target nor for this member's location. */
static inline uint64_t last_confirmed(const struct sr_key_uploader *uploader,
                                      const Strongroom__ErasureState *state)
{
    const Strongroom__KeyCopy *copy = sr_erasure_copy(state, uploader->location.id);
    uint64_t confirmed = sr_erasure_target(state, uploader->config->name)->confirmed;
    return copy != NULL && copy->destroyed < confirmed ? copy->destroyed : confirmed;
}

/* Returns the last erasure whose key is gone after a round without a problem. */
static inline uint64_t round_destroyed(const struct sr_key_round *round)
{
    return round->erasure_state->erasures - round->undeletable.waiting;
}

/* Returns the last of those whose key no member can upload again. */
static inline uint64_t round_confirmed(const struct sr_key_round *round)
{
    uint64_t destroyed = round_destroyed(round);
    return destroyed < round->holders.on_members ? destroyed : round->holders.on_members;
}

/* Whether the cluster's own locks may keep old keys at the target. */
static inline bool round_has_locks(const struct sr_key_round *round)
{
    return round->lock_ms > 0 || round->former_locks_expiry_ms != 0;
}

/* Whether a lock until @until_ms is more than any policy has required. */
static inline bool is_excessive(const struct sr_key_round *round, uint64_t until_ms)
{
    uint64_t bound_ms = sr_key_lock_bound_ms(sr_clock_wall_ms(), round->lock_ms);
    return until_ms > round->former_locks_expiry_ms &&
           until_ms > bound_ms + (round->lock_ms > 0 ? SR_LOCK_SKEW_MS : 0);
}

/* history.c: sets round->is_rolled_back from the names in round->list. Returns SR_AGAIN or the
 * target's error. */
int sr_round_check_history(struct sr_key_round *round, struct sr_err *err);

/* removal.c: returns an object that uploader->stored replaces, and that no lock keeps, or NULL.
 * round->list must be that of @target. */
const struct sr_subject_keys_name *sr_round_find_older(const struct sr_key_round *round,
                                                       const struct sr_target *target);
/* Removes those. What stays, or may, is a @problem. */
void sr_round_remove_replaced(struct sr_key_round *round, struct sr_err *problem);

#endif
