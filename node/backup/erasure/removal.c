/* SPDX-License-Identifier: Apache-2.0
 *
 * Deletes old subject key objects, but only if this cluster is certain to have all keys in them.
 * That excludes objects of a superseded cluster (node/backup/remainder/survey.h), and all objects
 * after a rollback (history.c).
 *
 * An erasure is irreversible once the last head with its key is gone. So the oldest head stays
 * until every erasure is witnessed. Otherwise a takeover that lacks the erasure could revive a
 * person whom this cluster has reported as erased. The heads in between go, so that an outage of a
 * witness cannot fill the target.
 *
 * Locked heads cannot be deleted for days, and soft delete keeps deleted ones. The target then
 * confirms only the erasures that precede all of those (undeletable.h).
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 6.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/backup/erasure/round.h"
#include "node/backup/witnesses.h"
#include "storage/state/backup/remainder.h"
#include "storage/target/deletion_check.h"

/* A server may need one pass to hide an object, and another to remove the hidden version. */
#define REMOVAL_PASSES_MAX 2
/* Pages whose locks were renewed are tried this many times in the period of a lock. */
#define PAGE_ATTEMPTS_PER_LOCK 64

/* Records the result of a successful removal of all versions. With a separate target, round->list
 * is what remains beside the backups. */
static int confirm_location(struct sr_key_round *round, struct sr_err *err)
{
    struct sr_key_uploader *uploader = round->uploader;
    const struct sr_backup_env *env = &uploader->context->env;
    struct sr_key_location found;
    SR_TRY(sr_key_location_read(uploader->config, round->key_target, false, &found, err));
    if (found.id != uploader->location.id) {
        return sr_err_set(err, SR_AGAIN, "the storage at %s was replaced", found.name);
    }
    /* Each record has an audit entry, and a wait for soft delete has many rounds. This also keeps a
     * former location listed while it has soft-deleted heads, because all erasures then wait. */
    if (round_confirmed(round) <= last_confirmed(uploader, round->erasure_state)) {
        return SR_OK;
    }
    SR_TRY(sr_key_location_record(env, uploader->config, &found, round_confirmed(round), err));
    if (uploader->separate_target == NULL || round->list.count > 0) {
        return SR_OK;
    }
    int status = sr_key_location_read(uploader->config, uploader->target, false, &found, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    bool is_holder = sr_erasure_copy(round->erasure_state, found.id) != NULL;
    return is_holder ? sr_key_location_record_empty(env, &found, err) : SR_OK;
}

/* ---- Removing ---- */

/* Whether uploader->stored replaces the head @name. One of the current epoch has no erased key, so
 * it may stay if the bucket locks it, or for other recovery keys. But old pages would stay with it.
 */
static bool is_older_head(const struct sr_key_round *round, const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (name->point.epoch == round->kept_epoch) {
        return false;
    }
    return name->point.epoch < stored->point.epoch ||
           (round->must_remove_versions && name->point.version < stored->point.version) ||
           (round->uploader->excess_lock_ms == 0 && round_owns(round, name) &&
            strcmp(name->text, stored->text) < 0);
}

/* Whether no head that stays, or is yet to come, has the page @name. Each page of a later head is
 * in uploader->stored, or has a later version. */
static bool is_older_page(const struct sr_key_round *round, const struct sr_subject_keys_name *name)
{
    uint64_t version = round->uploader->stored.point.version;
    if (name->point.version > version ||
        sr_key_pages_include(&round->uploader->stored_pages, name)) {
        return false;
    }
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *head = &round->list.names[i];
        /* A delete marker may hide the oldest head. So the oldest visible one keeps all earlier
         * pages until the erasures are witnessed, even if it is uploader->stored itself. */
        bool keeps_pages = head->point.version < version || head->point.epoch == round->kept_epoch;
        if (head->page == SR_SUBJECT_HEAD && head->cluster_id == name->cluster_id &&
            head->point.version >= name->point.version && keeps_pages &&
            !is_older_head(round, head)) {
            return false;
        }
    }
    return true;
}

static bool is_older(const struct sr_key_round *round, const struct sr_target *target,
                     const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (round->is_rolled_back || name->cluster_id != stored->cluster_id) {
        return false;
    }
    if (target != round->key_target) { /* the keys have moved away from there */
        return !round->awaits_witnesses && name->point.epoch <= stored->point.epoch &&
               name->point.version <= stored->point.version &&
               (round->must_remove_versions || round->uploader->excess_lock_ms == 0);
    }
    return name->page == SR_SUBJECT_HEAD ? is_older_head(round, name) : is_older_page(round, name);
}

/* ---- Locks ---- */

/* Whether @name is too young for its lock to have expired. Most old objects are, so this saves
 * nearly all requests for them. One without a lock waits too, but for no longer than an erasure
 * may. */
static bool is_recent(const struct sr_key_round *round, const struct sr_subject_keys_name *name)
{
    return round->lock_ms > 0 && round->former_locks_expiry_ms == 0 &&
           name->modified_ms + round->lock_ms > round->now_ms &&
           name->modified_ms < round->now_ms + SR_LOCK_SKEW_MS;
}

/* Whether this round leaves @name alone because of its lock. A removal that a lock has prevented
 * sets expires_ms. */
static bool stays_locked(const struct sr_key_round *round, const struct sr_subject_keys_name *name)
{
    return name->expires_ms != 0 || is_recent(round, name) ||
           (name->page != SR_SUBJECT_HEAD && round->now_ms < round->uploader->pages_due_ms);
}

/* Makes erasures wait for the head at @position, which stays locked. Without a request, only a
 * bound for its lock is known: no member renews it once the next head is stored. */
static void wait_for_lock(struct sr_key_round *round, size_t position)
{
    struct sr_subject_keys_name head = round->list.names[position];
    const struct sr_subject_keys_name *next =
        position + 1 < round->list.count ? &round->list.names[position + 1] : &head;
    if (head.expires_ms == 0) {
        uint64_t replaced_ms = next->page == SR_SUBJECT_HEAD && next->modified_ms > head.modified_ms
                                   ? next->modified_ms
                                   : head.modified_ms;
        head.expires_ms = replaced_ms + round->lock_ms;
    }
    sr_undeletable_add(&round->undeletable, &head);
}

/* Handles an object of another cluster. Its survey deletes it, unless it is part of a remainder. */
static void wait_for_superseded(struct sr_key_round *round, const struct sr_target *target,
                                const struct sr_subject_keys_name *name, struct sr_err *problem)
{
    const Strongroom__SupersededBackups *known =
        sr_backup_superseded(round->catalog, round->uploader->config->name, name->cluster_id);
    struct sr_subject_keys_name locked = *name;
    locked.expires_ms = known != NULL ? known->keys_locked_until_ms : 0;
    if (locked.expires_ms > round->now_ms) {
        sr_undeletable_add(&round->undeletable, &locked);
        return;
    }
    (void)sr_err_set(problem, SR_EXISTS,
                     "the superseded cluster %016" PRIx64
                     " still has keys at this target (see strongroom backup status): %s/%s",
                     name->cluster_id, sr_target_title(target), name->text);
}

/* ---- Selecting and deleting ---- */

const struct sr_subject_keys_name *sr_round_find_older(const struct sr_key_round *round,
                                                       const struct sr_target *target)
{
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        if (!stays_locked(round, name) && is_older(round, target, name)) {
            return name;
        }
    }
    return NULL;
}

/* A lock is no error. It sets expires_ms of the entry, which no other thread touches. */
static int remove_listed(void *arg, struct sr_target *target, size_t position, struct sr_err *err)
{
    struct sr_subject_keys_name *name = &((struct sr_subject_keys_list *)arg)->names[position];
    int status = sr_subject_keys_remove(target, name, &name->expires_ms, err);
    return status == SR_EXISTS ? SR_OK : status;
}

/* Appends the positions of the older @heads, and of the older @pages that may be unlocked. */
static void select_older(struct sr_key_round *round, struct sr_target *target, struct sr_buf *heads,
                         struct sr_buf *pages, struct sr_err *problem)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    bool proceed = true;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_rolled_back |= name->cluster_id == 0; /* it sorts first */
        bool is_own = name->cluster_id == round->desired.cluster_id;
        bool is_head = name->page == SR_SUBJECT_HEAD;
        bool has_diverged = is_own && is_head && is_older_head(round, name) &&
                            name->point.version > stored->point.version;
        proceed = proceed && !has_diverged;
        if (!is_own) {
            wait_for_superseded(round, target, name, problem);
        } else if (has_diverged) {
            (void)sr_err_set(problem, SR_EXISTS,
                             "the cluster was rolled back or cloned: %s/%s has keys unknown to it",
                             sr_target_title(target), name->text);
        } else if (proceed && (is_head || !stays_locked(round, name)) &&
                   is_older(round, target, name)) {
            sr_buf_append_u32(is_head ? heads : pages, (uint32_t)i);
        }
    }
}

/* Heads are deleted first, so that one that cannot be deleted keeps its pages. One that only waits
 * for its lock needs none, and a page that stays is unreadable without it. */
static int remove_selected(struct sr_key_round *round, struct sr_target *target,
                           const struct sr_buf *heads, const struct sr_buf *pages,
                           struct sr_err *err)
{
    struct sr_key_target to = key_target_of(round, target);
    for (size_t at = 0; at < heads->size; at += 4) {
        size_t position = sr_get_u32(heads->data + at);
        const struct sr_subject_keys_name *head = &round->list.names[position];
        if (!stays_locked(round, head)) {
            SR_TRY(remove_listed(&round->list, target, position, err));
        }
        if (stays_locked(round, head)) {
            wait_for_lock(round, position);
        }
    }
    SR_TRY(sr_key_target_each(&to, pages, remove_listed, &round->list, err));
    for (size_t at = 0; at < pages->size; at += 4) {
        if (round->list.names[sr_get_u32(pages->data + at)].expires_ms != 0) {
            uint64_t period_ms = round->lock_ms > 0 ? round->lock_ms : SR_KEY_LOCK_MS_DEFAULT;
            round->uploader->pages_due_ms = round->now_ms + period_ms / PAGE_ATTEMPTS_PER_LOCK;
        }
    }
    return SR_OK;
}

static void remove_older(struct sr_key_round *round, struct sr_target *target,
                         struct sr_err *problem)
{
    SR_AUTO(sr_buf_close) struct sr_buf heads = {0};
    SR_AUTO(sr_buf_close) struct sr_buf pages = {0};
    struct sr_err err = {0};
    round->undeletable.is_former_location = target != round->key_target;
    select_older(round, target, &heads, &pages, problem);
    if (remove_selected(round, target, &heads, &pages, &err) != SR_OK) {
        (void)sr_err_set(problem, err.status, "failed to delete old keys: %s", err.text);
    }
}

/* Fill round->list with every removable version at @target, and add the rest to
 * round->undeletable. */
static int list_versions(struct sr_key_round *round, struct sr_target *target, struct sr_err *err)
{
    round->undeletable.is_former_location = target != round->key_target;
    int status = sr_subject_keys_list_versions(target, round->desired.folder_id, &round->list,
                                               sr_undeletable_add, &round->undeletable, err);
    round->is_listing_rejected |= status == SR_REJECTED && sr_target_lists_soft_deleted(target);
    SR_TRY(status);
    if (target == round->key_target && round->list.count == 0) {
        return sr_err_set(err, SR_FORMAT, "%s omits the current keys from its list of versions",
                          sr_target_title(target));
    }
    return SR_OK;
}

/* Remove unfinished uploads and all versions of older objects, until a listing shows none. */
static int try_remove_versions(struct sr_key_round *round, struct sr_target *target,
                               struct sr_err *problem, struct sr_err *err)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof(prefix), SR_TARGET_KEYS_PREFIX "%016" PRIx64 "/",
                   round->desired.folder_id);
    SR_TRY(sr_target_clean(target, prefix, 0, NULL, err));
    const struct sr_subject_keys_name *older = NULL;
    for (int pass = 0; pass <= REMOVAL_PASSES_MAX; pass++) {
        SR_TRY_PREFIX(list_versions(round, target, err), err,
                      "failed to verify that the old keys are deleted");
        if (target == round->key_target) {
            SR_TRY(sr_round_check_history(round, err));
        }
        remove_older(round, target, problem);
        older = sr_round_find_older(round, target);
        if (problem->status != SR_OK || older == NULL) {
            return SR_OK;
        }
    }
    return sr_err_set(
        err, SR_EXISTS,
        "failed to delete old keys: %s still lists a version after its deletion: %s (%s)",
        sr_target_title(target), older->text, sr_target_copy_text(older->copy));
}

static void remove_versions(struct sr_key_round *round, struct sr_target *target,
                            struct sr_err *problem)
{
    struct sr_err err = {0};
    int status = try_remove_versions(round, target, problem, &err);
    if (status != SR_OK) {
        (void)sr_err_set(problem, status, "%s", err.text);
    }
}

bool sr_erasures_are_witnessed(const struct sr_backup_context *context)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(context->store);
    if (state->completed == state->erasures) {
        return true;
    }
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count =
        context->env.progress != NULL ? context->env.progress(context->env.arg, progress) : 0;
    struct sr_witnesses witnesses;
    sr_witnesses_collect(context->store, context->config, progress, count, &witnesses);
    return sr_witnesses_lacking(&witnesses, state->erasure_index) == NULL;
}

/* Decides whether the oldest head stays. This reads the erasure state again, because
 * uploader->stored can be another member's, with a later erasure than the round knows. */
static void keep_unwitnessed(struct sr_key_round *round)
{
    round->awaits_witnesses = !sr_erasures_are_witnessed(round->uploader->context);
    round->must_remove_versions = round->must_remove_versions && !round->awaits_witnesses;
    for (size_t i = 0; round->awaits_witnesses && i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        if (name->page == SR_SUBJECT_HEAD && name->cluster_id == round->desired.cluster_id &&
            (round->kept_epoch == 0 || name->point.epoch < round->kept_epoch)) {
            round->kept_epoch = name->point.epoch;
        }
    }
}

void sr_round_remove_replaced(struct sr_key_round *round, struct sr_err *problem)
{
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_err err = {0};
    keep_unwitnessed(round);
    remove_older(round, round->key_target, problem); /* even if versions cannot be listed */
    if (round->must_remove_versions) {
        remove_versions(round, round->key_target, problem);
    }
    /* The keys may have been stored beside the backups before. */
    if (uploader->separate_target != NULL && round->must_remove_versions) {
        remove_versions(round, uploader->target, problem);
    } else if (uploader->separate_target != NULL &&
               sr_subject_keys_list(uploader->target, round->desired.folder_id, &round->list,
                                    problem) == SR_OK) {
        remove_older(round, uploader->target, problem);
    }
    if (round->is_rolled_back) {
        (void)sr_err_set(
            problem, SR_EXISTS,
            "the cluster was rolled back or cloned: %s has keys unknown to it, so none are deleted",
            sr_target_title(round->key_target));
    }
    if (round->must_remove_versions && problem->status == SR_OK &&
        confirm_location(round, &err) != SR_OK) {
        *problem = err;
    }
}
