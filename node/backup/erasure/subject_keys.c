/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads the subject keys. Each round compares the target with one point of this node's state.
 * Members with different recovery keys each maintain their own object, so that no single
 * configuration decides which keys can restore.
 *
 * Deletes old subject key objects, but only if this cluster is certain to have all keys in them.
 *
 * That excludes objects of a superseded cluster (node/backup/remainder/survey.h). It also excludes
 * objects after a rollback of all disks, when the target has subjects unknown to this cluster. A
 * rollback is detectable only until the cluster passes the old index and revision, so the uploader
 * writes a hold: an object whose name is all zeros, which an operator must delete.
 *
 * An erasure is irreversible once the last head with its key is gone. So the oldest head stays
 * until every erasure is witnessed. Otherwise a takeover that lacks the erasure could revive a
 * person whom this cluster has reported as erased. The heads in between go, so that an outage of a
 * witness cannot fill the target.
 *
 * A bucket with soft delete keeps deleted heads for days. The target then confirms only the
 * erasures that precede all of those (soft_deleted.h).
 */
#include "node/backup/erasure/subject_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/soft_deleted.h"
#include "node/backup/witnesses.h"
#include "proto/command.h"
#include "storage/state/backup/backups.h"
#include "storage/target/deletion_check.h"

/* A server may need one pass to hide an object, and another to remove the hidden version. */
#define PURGE_PASSES_MAX 2
/* A round restarts if an erasure or another member supersedes it. */
#define ROUNDS_MAX 8
#define PAUSE_MS   100
/* The backoff starts at half of claim_timeout. By default, it thus grows to 32 minutes. */
#define BACKOFF_DOUBLINGS_MAX 7

struct round {
    struct sr_key_uploader *uploader;
    struct sr_target *key_target;
    bool thorough;
    bool is_superseded;
    bool is_last;
    bool must_purge;          /* an erasure waits for this round */
    bool awaits_witnesses;    /* an erasure is not witnessed, so the oldest head stays */
    uint32_t kept_epoch;      /* of that head; 0: none stays */
    bool is_held;             /* rollback or clone detected: nothing is deleted */
    bool is_deferred;         /* an erasure waits, but the backoff prevents a purge */
    bool is_listing_rejected; /* as by Cloud Storage for days after soft delete is turned off */
    struct sr_soft_deleted soft_deleted; /* what the purge has found */
    const Strongroom__ErasureState *erasure_state;
    struct sr_key_holders holders; /* before the target was listed */
    struct sr_backup_secret *secret;
    const Strongroom__BackupCatalog *catalog;
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    struct sr_subject_keys_name desired;
    struct sr_subject_keys_list list;
};

/* Whether @name belongs to this cluster and is encrypted for this member's recovery keys. */
static inline bool round_owns(const struct round *round, const struct sr_subject_keys_name *name)
{
    return name->cluster_id == round->desired.cluster_id &&
           name->key_tag >> 32 == round->desired.key_tag >> 32;
}

static struct sr_key_target key_target_of(const struct round *round, struct sr_target *target)
{
    struct sr_key_uploader *uploader = round->uploader;
    return (struct sr_key_target){uploader->context, uploader->config, target,
                                  target == round->key_target ? &uploader->connections : NULL};
}

static int superseded(struct round *round, struct sr_err *err)
{
    round->is_superseded = true;
    return sr_err_set(err, SR_AGAIN, "keys changed during the upload");
}

/* ---- Rollback detection ---- */

static int track_max_revision(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    int64_t *highest = arg;
    struct sr_object_parts parts;
    (void)err;
    if (sr_object_parse(object->name, &parts) && parts.revision > *highest) {
        *highest = parts.revision;
    }
    return SR_OK;
}

/* Finds the highest revision of the full backups, and of the incremental ones that follow those in
 * the catalog. */
static int find_max_revision(const struct round *round, int64_t *revision, struct sr_err *err)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(round->catalog, uploader->config->name, SR_ARCHIVE_INCREMENTAL);
    uint64_t id =
        sr_backup_prefix_id(round->catalog, uploader->config->name, round->desired.cluster_id);
    uint64_t first = chain != NULL ? chain->last_sequence / SR_BLOCK_SEQUENCES : 0;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    int64_t before = -1;
    for (uint64_t block = first; block <= first + 1 || *revision > before; block++) {
        before = *revision;
        sr_object_block_prefix(id, block, prefix);
        SR_TRY(sr_target_list(uploader->target, prefix, track_max_revision, revision, err));
    }
    sr_object_prefix(id, SR_ARCHIVE_FULL, prefix);
    return sr_target_list(uploader->target, prefix, track_max_revision, revision, err);
}

static bool has_reached(const struct round *round, uint64_t index, int64_t revision)
{
    const struct sr_store *store = round->uploader->context->store;
    return sr_store_applied_index(store) >= index && sr_store_revision(store) >= revision;
}

/* Waits until this member is up to date, which it is once it has applied a command of its own. */
static int catch_up(const struct round *round, struct sr_err *err)
{
    const struct sr_backup_env *env = &round->uploader->context->env;
    Strongroom__BackupRenew no_op = STRONGROOM__BACKUP_RENEW__INIT;
    no_op.number = UINT64_MAX;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(RENEW, renew, &no_op);
    return env->change(env->arg, &change) == SR_API_BACKUP_CLAIM_LOST
               ? SR_OK
               : sr_err_set(err, SR_AGAIN, "this member is lagging");
}

/* Writes a hold if the target is ahead of the cluster. @index: the highest in the object names. */
static int check_history(struct round *round, uint64_t index, struct sr_err *err)
{
    static const char text[] = "The cluster was rolled back: see docs/operations/erasure.md.\n";
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_subject_keys_name hold = {.lineage = round->desired.lineage};
    int64_t revision = 0;
    if (!uploader->history_checked) {
        SR_TRY(find_max_revision(round, &revision, err));
    }
    if (!has_reached(round, index, revision)) {
        SR_TRY(catch_up(round, err));
    }
    if (!has_reached(round, index, revision)) {
        round->is_held = true;
        sr_subject_keys_name(&hold);
        SR_TRY(sr_target_put_bytes(round->key_target, hold.text, text, strlen(text),
                                   &(struct sr_target_put_options){.replace = true}, err));
    }
    uploader->history_checked = true;
    return SR_OK;
}

/* Set round->is_held from the names in round->list. */
static int check_list(struct round *round, struct sr_err *err)
{
    uint64_t index = 0;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_held |= name->cluster_id == 0;
        if (name->cluster_id == round->desired.cluster_id && name->index > index) {
            index = name->index;
        }
    }
    return index > 0 && !round->is_held ? check_history(round, index, err) : SR_OK;
}

/* Fill round->list, and set round->is_held. Returns SR_AGAIN or the target's error. */
static int round_list(struct round *round, struct sr_err *err)
{
    SR_TRY(sr_subject_keys_list(round->key_target, round->desired.lineage, &round->list, err));
    sr_page_cache_keep_listed(&round->uploader->pages, round->desired.cluster_id, &round->list);
    return check_list(round, err);
}

/* ---- The location ---- */

/* Sets uploader->location, and ensures that erasures wait for it. Members may reach one target at
 * different addresses, so each records a listed location only when it begins to use it. */
static int record_location(struct round *round, struct sr_err *err)
{
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_key_location found;
    SR_TRY(sr_key_location_read(uploader->config, round->key_target, true, &found, err));
    const Strongroom__KeyCopy *copy = sr_erasure_copy(round->erasure_state, found.id);
    if (copy == NULL ||
        (found.id != uploader->location.id && strcmp(copy->target, uploader->config->name) != 0)) {
        SR_TRY(sr_key_location_record(&uploader->context->env, uploader->config, &found, 0, err));
    }
    uploader->location = found;
    /* The state that is stored with the keys must list their location. */
    return copy == NULL ? superseded(round, err) : SR_OK;
}

/* Returns the last erasure that waits neither for the target nor for this member's location. */
static uint64_t last_confirmed(const struct sr_key_uploader *uploader,
                               const Strongroom__ErasureState *state)
{
    const Strongroom__KeyCopy *copy = sr_erasure_copy(state, uploader->location.id);
    uint64_t confirmed = sr_erasure_target(state, uploader->config->name)->confirmed;
    return copy != NULL && copy->destroyed < confirmed ? copy->destroyed : confirmed;
}

/* Returns the last erasure whose key is gone after a round without a problem. */
static uint64_t round_destroyed(const struct round *round)
{
    return round->erasure_state->erasures - round->soft_deleted.waiting;
}

/* Returns the last of those whose key no member can upload again. */
static uint64_t round_confirmed(const struct round *round)
{
    uint64_t destroyed = round_destroyed(round);
    return destroyed < round->holders.on_members ? destroyed : round->holders.on_members;
}

/* Records the result of a successful purge. With a separate target, round->list is what remains
 * beside the backups. */
static int confirm_location(struct round *round, struct sr_err *err)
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
 * it may stay if it is locked, or for other recovery keys. But old pages would stay with it. */
static bool is_older_head(const struct round *round, const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (name->point.epoch == round->kept_epoch) {
        return false;
    }
    return name->point.epoch < stored->point.epoch ||
           (round->must_purge && name->point.version < stored->point.version) ||
           (!round->uploader->is_locked && round_owns(round, name) &&
            strcmp(name->text, stored->text) < 0);
}

/* Whether no head that stays, or is yet to come, has the page @name. Each page of a later head is
 * in uploader->stored, or has a later version. */
static bool is_older_page(const struct round *round, const struct sr_subject_keys_name *name)
{
    uint64_t version = round->uploader->stored.point.version;
    if (name->point.version > version ||
        sr_key_pages_include(&round->uploader->stored_pages, name)) {
        return false;
    }
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *head = &round->list.names[i];
        if (head->page == SR_SUBJECT_HEAD && head->cluster_id == name->cluster_id &&
            head->point.version >= name->point.version && head->point.version < version &&
            !is_older_head(round, head)) {
            return false;
        }
    }
    return true;
}

static bool is_older(const struct round *round, const struct sr_target *target,
                     const struct sr_subject_keys_name *name)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (round->is_held || name->cluster_id != stored->cluster_id) {
        return false;
    }
    if (target != round->key_target) { /* the keys have moved away from there */
        return !round->awaits_witnesses && name->point.epoch <= stored->point.epoch &&
               name->point.version <= stored->point.version &&
               (round->must_purge || !round->uploader->is_locked);
    }
    return name->page == SR_SUBJECT_HEAD ? is_older_head(round, name) : is_older_page(round, name);
}

/* Returns an object that uploader->stored replaces, or NULL. The list is that of @target. */
static const struct sr_subject_keys_name *find_older(const struct round *round,
                                                     const struct sr_target *target)
{
    for (size_t i = 0; i < round->list.count; i++) {
        if (is_older(round, target, &round->list.names[i])) {
            return &round->list.names[i];
        }
    }
    return NULL;
}

static int remove_listed(void *arg, struct sr_target *target, size_t position, struct sr_err *err)
{
    const struct sr_subject_keys_list *list = arg;
    int status = sr_target_remove(target, list->names[position].text, err);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* Heads are deleted first, so that one that stays keeps its pages. */
static void remove_older(struct round *round, struct sr_target *target, struct sr_err *problem)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    struct sr_key_target to = key_target_of(round, target);
    SR_AUTO(sr_buf_close) struct sr_buf heads = {0};
    SR_AUTO(sr_buf_close) struct sr_buf pages = {0};
    struct sr_err err = {0};
    bool proceed = true;
    for (size_t i = 0; i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        round->is_held |= name->cluster_id == 0; /* it sorts first */
        bool is_own = name->cluster_id == round->desired.cluster_id;
        bool has_diverged = is_own && name->page == SR_SUBJECT_HEAD && is_older_head(round, name) &&
                            name->point.version > stored->point.version;
        proceed = proceed && !has_diverged;
        if (!is_own) {
            (void)sr_err_set(problem, SR_EXISTS,
                             "the superseded cluster %016" PRIx64
                             " still has keys at this target (see strongroom backup status): %s/%s",
                             name->cluster_id, sr_target_title(target), name->text);
        } else if (has_diverged) {
            (void)sr_err_set(problem, SR_EXISTS,
                             "the cluster was rolled back or cloned: %s/%s has keys unknown to it",
                             sr_target_title(target), name->text);
        } else if (proceed && is_older(round, target, name)) {
            sr_buf_append_u32(name->page == SR_SUBJECT_HEAD ? &heads : &pages, (uint32_t)i);
        }
    }
    for (size_t at = 0; at < heads.size; at += 4) {
        if (remove_listed(&round->list, target, sr_get_u32(heads.data + at), &err) != SR_OK) {
            (void)sr_err_set(problem, err.status, "failed to delete old keys: %s", err.text);
            return;
        }
    }
    if (sr_key_target_each(&to, &pages, remove_listed, &round->list, &err) != SR_OK) {
        (void)sr_err_set(problem, err.status, "failed to delete old keys: %s", err.text);
    }
}

/* Fill round->list with every removable version at @target, and add the rest to
 * round->soft_deleted. */
static int list_versions(struct round *round, struct sr_target *target, struct sr_err *err)
{
    round->soft_deleted.state = round->erasure_state;
    round->soft_deleted.stored = &round->uploader->stored;
    round->soft_deleted.is_former_location = target != round->key_target;
    int status = sr_subject_keys_list_versions(target, round->desired.lineage, &round->list,
                                               sr_soft_deleted_add, &round->soft_deleted, err);
    round->is_listing_rejected |= status == SR_REJECTED && sr_target_lists_soft_deleted(target);
    SR_TRY(status);
    if (target == round->key_target && round->list.count == 0) {
        return sr_err_set(err, SR_FORMAT, "%s omits the current keys from its list of versions",
                          sr_target_title(target));
    }
    return SR_OK;
}

/* Remove unfinished uploads and all versions of older objects, until a listing shows none. */
static int purge_versions(struct round *round, struct sr_target *target, struct sr_err *problem,
                          struct sr_err *err)
{
    char prefix[32];
    (void)snprintf(prefix, sizeof(prefix), SR_TARGET_KEYS_PREFIX "%016" PRIx64 "/",
                   round->desired.lineage);
    SR_TRY(sr_target_clean(target, prefix, 0, NULL, err));
    const struct sr_subject_keys_name *older = NULL;
    for (int pass = 0; pass <= PURGE_PASSES_MAX; pass++) {
        SR_TRY_PREFIX(list_versions(round, target, err), err,
                      "failed to verify that the old keys are deleted");
        if (target == round->key_target) {
            SR_TRY(check_list(round, err));
        }
        remove_older(round, target, problem);
        older = find_older(round, target);
        if (problem->status != SR_OK || older == NULL) {
            return SR_OK;
        }
    }
    return sr_err_set(
        err, SR_EXISTS,
        "failed to delete old keys: %s still lists a version after its deletion: %s (%s)",
        sr_target_title(target), older->text, sr_target_copy_text(older->copy));
}

static void purge(struct round *round, struct sr_target *target, struct sr_err *problem)
{
    struct sr_err err = {0};
    int status = purge_versions(round, target, problem, &err);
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
static void keep_unwitnessed(struct round *round)
{
    round->awaits_witnesses = !sr_erasures_are_witnessed(round->uploader->context);
    round->must_purge = round->must_purge && !round->awaits_witnesses;
    for (size_t i = 0; round->awaits_witnesses && i < round->list.count; i++) {
        const struct sr_subject_keys_name *name = &round->list.names[i];
        if (name->page == SR_SUBJECT_HEAD && name->cluster_id == round->desired.cluster_id &&
            (round->kept_epoch == 0 || name->point.epoch < round->kept_epoch)) {
            round->kept_epoch = name->point.epoch;
        }
    }
}

/* Remove those. What stays, or may, is a @problem. */
static void round_sweep(struct round *round, struct sr_err *problem)
{
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_err err = {0};
    keep_unwitnessed(round);
    remove_older(round, round->key_target, problem); /* even if versions cannot be listed */
    if (round->must_purge) {
        purge(round, round->key_target, problem);
    }
    /* The keys may have been stored beside the backups before. */
    if (uploader->separate_target != NULL && round->must_purge) {
        purge(round, uploader->target, problem);
    } else if (uploader->separate_target != NULL &&
               sr_subject_keys_list(uploader->target, round->desired.lineage, &round->list,
                                    problem) == SR_OK) {
        remove_older(round, uploader->target, problem);
    }
    if (round->is_held) {
        (void)sr_err_set(
            problem, SR_EXISTS,
            "the cluster was rolled back or cloned: %s has keys unknown to it, so none are deleted",
            sr_target_title(round->key_target));
    }
    if (round->must_purge && problem->status == SR_OK && confirm_location(round, &err) != SR_OK) {
        *problem = err;
    }
}

/* ---- Starting a round ---- */

/* Computes the name of the head that this node would write. It depends on the tag of the epoch,
 * because after a rollback of all disks an epoch can recur with other keys. */
static int start_round(struct round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    sr_erasure_holders(context->store, round->erasure_state, &round->holders);
    SR_TRY(sr_store_backup_secret(context->store, &round->secret, err));
    round->catalog = sr_store_catalog(context->store);
    sr_fingerprint(round->secret->public_key, round->fingerprint);
    round->desired.lineage = round->erasure_state->lineage;
    round->desired.cluster_id = context->cluster_id;
    round->desired.key_tag =
        (uint64_t)sr_get_u32(context->recovery_keys_id) << 32 |
        (round->erasure_state->epoch_tag ^ sr_get_u32(round->secret->wrapping_key_id));
    sr_subject_keys_name(&round->desired);
    if (!round->uploader->probed) {
        SR_TRY(sr_target_probe(round->key_target, false, err));
        round->uploader->probed = true;
    }
    return SR_OK;
}

/* ---- The newest head ---- */

static int verify_pages(struct round *round, const struct sr_subject_keys_name *head,
                        const struct sr_key_pages *pages, struct sr_err *err)
{
    struct sr_key_target to = key_target_of(round, round->key_target);
    return sr_page_cache_verify(&round->uploader->pages, &to, head, pages, err);
}

static int read_back(struct round *round, const struct sr_subject_keys_name *name,
                     struct sr_err *err)
{
    struct sr_archive_keyring keyring = {.secret = round->secret};
    struct sr_target_object object;
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_TRY(sr_subject_keys_get(round->key_target, name->text, round->fingerprint,
                               name->key_tag == round->desired.key_tag ? &keyring : NULL, &keys,
                               &pages, err));
    sr_buf_wipe(&keys); /* before the next request, which may be slow */
    SR_TRY(verify_pages(round, name, &pages, err));
    SR_TRY(sr_target_head(round->key_target, name->text, &object, err));
    round->uploader->stored = *name;
    sr_key_pages_close(&round->uploader->stored_pages);
    round->uploader->stored_pages = SR_TAKE(pages);
    round->uploader->is_locked = object.retain_until_ms != 0;
    return SR_OK;
}

/* Sets uploader->stored to the newest intact head that is not from a past epoch, or to zeros. */
static int find_newest(struct round *round, struct sr_err *err)
{
    struct sr_key_uploader *uploader = round->uploader;
    int status = round_list(round, err);
    if (status != SR_OK) {
        uploader->stored = (struct sr_subject_keys_name){0};
        return status;
    }
    for (size_t i = round->list.count; i > 0; i--) {
        const struct sr_subject_keys_name *name = &round->list.names[i - 1];
        if (name->page != SR_SUBJECT_HEAD || !round_owns(round, name) ||
            name->point.epoch < round->desired.point.epoch ||
            (round->is_held &&
             (name->key_tag != round->desired.key_tag || name->index > round->desired.index))) {
            continue;
        }
        /* Read the head again before older ones are deleted. */
        bool is_known = !round->thorough &&
                        (find_older(round, round->key_target) == NULL || uploader->is_locked) &&
                        strcmp(name->text, uploader->stored.text) == 0;
        int read = is_known ? verify_pages(round, name, &uploader->stored_pages, err)
                            : read_back(round, name, err);
        if (read != SR_CORRUPT && read != SR_LIMIT) {
            return read == SR_NOT_FOUND ? superseded(round, err) : read;
        }
    }
    uploader->stored = (struct sr_subject_keys_name){0};
    return SR_OK;
}

static bool is_up_to_date(const struct round *round)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (stored->point.epoch > round->desired.point.epoch) {
        return true; /* round_list verified that this member has since caught up */
    }
    return stored->point.epoch == round->desired.point.epoch &&
           stored->key_tag == round->desired.key_tag &&
           (!round->thorough || round->uploader->is_locked ||
            stored->point.version >= round->desired.point.version);
}

static int put_keys(struct round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    const struct sr_archive_keyring keyring = sr_backup_keyring(context, round->secret);
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    struct sr_subjects *table = sr_store_subjects(context->store);
    struct sr_page_cache *pages = &round->uploader->pages;
    struct sr_key_target to = key_target_of(round, round->key_target);
    SR_TRY(sr_page_cache_upload(pages, &to, &round->desired, err));
    SR_TRY(sr_subject_keys_pack(&round->desired, round->erasure_state, table, &pages->packed,
                                &keyring, round->catalog, &file, err));
    return sr_subject_keys_put(round->key_target, &round->desired, sr_buf_bytes(&file), err);
}

/* Whether the table has changed by more than the round's pin keeps. */
static bool is_point_destroyed(const struct round *round)
{
    uint64_t version;
    return sr_subjects_part_version(sr_store_subjects(round->uploader->context->store),
                                    round->desired.point, SR_SUBJECT_HEAD, &version, NULL) != SR_OK;
}

static int upload_keys(struct round *round, struct sr_err *err)
{
    round->uploader->stored = (struct sr_subject_keys_name){0};
    int status = put_keys(round, err);
    /* SR_NOT_FOUND: another member has cleaned up the unfinished upload. */
    if (status == SR_NOT_FOUND || (status == SR_REJECTED && is_point_destroyed(round))) {
        return superseded(round, err);
    }
    SR_TRY(status);
    SR_TRY(find_newest(round, err));
    if (strcmp(round->uploader->stored.text, round->desired.text) < 0) {
        round->is_superseded = true; /* another member may have replaced a page after the listing */
        return sr_err_set(err, SR_CORRUPT, "failed to read back %s", round->desired.text);
    }
    return SR_OK;
}

/* ---- Waiting for soft delete ---- */

/* Whether a purge would probably repeat what the status already shows. A new erasure ends the
 * backoff, and so does another error in the status, which only a purge can clear. */
static bool is_backing_off(const struct sr_key_uploader *uploader,
                           const Strongroom__ErasureState *state,
                           const struct sr_key_holders *holders)
{
    const struct sr_purge_backoff *backoff = &uploader->backoff;
    const char *error = sr_erasure_target(state, uploader->config->name)->error;
    return backoff->until_ns != 0 && sr_clock_monotonic_ns() < backoff->until_ns &&
           backoff->erasures == state->erasures && backoff->on_members == holders->on_members &&
           (sr_soft_deleted_is_reason(error) || strcmp(error, backoff->reason.text) == 0);
}

static void back_off(const struct round *round, const struct sr_err *reason)
{
    struct sr_purge_backoff *backoff = &round->uploader->backoff;
    uint64_t first_ns = round->uploader->context->config->claim_timeout_ms * UINT64_C(1000000) / 2;
    if (backoff->erasures != round->erasure_state->erasures) {
        backoff->doublings = 0;
    } else if (backoff->doublings < BACKOFF_DOUBLINGS_MAX) {
        backoff->doublings++;
    }
    backoff->reason = *reason;
    backoff->erasures = round->erasure_state->erasures;
    backoff->on_members = round->holders.on_members;
    backoff->until_ns = sr_clock_monotonic_ns() + (first_ns << backoff->doublings);
}

/* Decides whether the round purges. That usually waits until no member has the erased key. But only
 * a purge finds soft-deleted copies, and the target would meanwhile claim to have destroyed it. */
static void plan_purge(struct round *round)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const Strongroom__ErasureState *state = round->erasure_state;
    bool may_keep_copies = sr_target_lists_soft_deleted(round->key_target) ||
                           sr_target_lists_soft_deleted(uploader->target);
    bool is_needed =
        round->holders.on_members > last_confirmed(uploader, state) ||
        (may_keep_copies &&
         sr_erasure_target(state, uploader->config->name)->destroyed < state->erasures);
    round->is_deferred =
        is_needed && !round->thorough && is_backing_off(uploader, state, &round->holders);
    round->must_purge = is_needed && !round->is_deferred;
}

/* ---- Reporting ---- */

/* Proposes the progress that is possible despite soft delete, and adds it to @target. This needs a
 * report of its own, because one with an error gets no audit entry, which certificates rely on. */
static void report_partial(const struct round *round, Strongroom__ErasureTarget *target)
{
    static char no_error[] = "";
    const struct sr_backup_env *env = &round->uploader->context->env;
    Strongroom__ErasureTarget next = *target;
    next.name = round->uploader->config->name;
    next.error = no_error;
    next.destroyed = round_destroyed(round);
    next.confirmed = round_confirmed(round);
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(TARGET, target, &next);
    if ((next.destroyed > target->destroyed || next.confirmed > target->confirmed) &&
        env->erasure(env->arg, &change) == SR_API_NONE) {
        *target = next;
    }
}

/* Proposes the target's new erasure status. If @problem is set, older keys may still be stored. */
static void report(const struct round *round, struct sr_err problem)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const struct sr_backup_context *context = uploader->context;
    SR_SHARED const Strongroom__ErasureState *now = sr_store_erasure(context->store);
    const Strongroom__ErasureTarget *known = sr_erasure_target(now, uploader->config->name);
    Strongroom__ErasureTarget target = *known;
    if (problem.status == SR_OK &&
        (round->is_deferred ||
         (round->awaits_witnesses && sr_soft_deleted_is_reason(known->error)))) {
        return; /* the round has not looked for the copies that the status names */
    }
    if (problem.status == SR_OK && round->soft_deleted.waiting > 0) {
        report_partial(round, &target);
        sr_soft_deleted_explain(&round->soft_deleted, &problem);
        back_off(round, &problem);
    } else if (round->is_listing_rejected) {
        back_off(round, &problem);
    } else if (problem.status == SR_OK && !round->awaits_witnesses &&
               round->erasure_state->erasures >= known->destroyed) {
        target.destroyed = round->erasure_state->erasures;
        target.confirmed = round->holders.on_members;
    }
    if (uploader->is_locked && (problem.status == SR_OK || problem.status == SR_REJECTED)) {
        (void)sr_err_set(&problem, SR_REJECTED,
                         "the default retention of %s locks the subject keys, so they cannot be "
                         "destroyed: remove that rule, or set subject_keys_url to another location",
                         sr_target_title(round->key_target));
    }
    for (char *at = problem.text; *at != 0; at++) {
        *at = (char)(*at < ' ' || *at > '~' ? '?' : *at); /* it may quote the server */
    }
    target.name = uploader->config->name;
    target.error = problem.text;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(TARGET, target, &target);
    bool error_changed = strcmp(target.error, known->error) != 0;
    if (error_changed && problem.status != SR_OK) {
        sr_log(SR_LOG_WARN, "erasure", "failed to destroy subject keys at a target",
               "target=%s reason=\"%s\"", target.name, problem.text);
    }
    if (error_changed || target.destroyed > known->destroyed ||
        target.confirmed > known->confirmed) {
        (void)context->env.erasure(context->env.arg, &change); /* retried in the next round */
    }
}

/* ---- Rounds ---- */

/* An old object that stays is a @problem, but not an error. */
static int update_target(struct round *round, struct sr_err *problem, struct sr_err *err)
{
    SR_TRY(start_round(round, err));
    SR_TRY(record_location(round, err));
    plan_purge(round);
    SR_TRY(find_newest(round, err));
    if (!is_up_to_date(round) && strcmp(round->uploader->stored.text, round->desired.text) < 0) {
        SR_TRY(upload_keys(round, err));
    }
    round_sweep(round, problem);
    return is_up_to_date(round) ? SR_OK : superseded(round, err);
}

static int run_round(struct round *round, struct sr_err *err)
{
    struct sr_err problem = {0};
    int status = update_target(round, &problem, err);
    if ((!round->is_superseded || round->is_last) && status != SR_CLOSED) {
        report(round, status == SR_OK ? problem : *err);
    }
    return status;
}

void sr_key_uploader_close(struct sr_key_uploader *uploader)
{
    uploader->stored = (struct sr_subject_keys_name){0};
    sr_key_pages_close(&uploader->stored_pages);
    sr_page_cache_close(&uploader->pages);
    sr_key_connections_close(&uploader->connections);
}

int sr_key_uploader_ensure(struct sr_key_uploader *uploader, bool thorough, struct sr_err *err)
{
    struct sr_store *store = uploader->context->store;
    if (thorough) {
        sr_key_pages_close(&uploader->pages.verified);
    }
    for (int tries = 1;; tries++) {
        struct round round = {.uploader = uploader,
                              .key_target = uploader->separate_target != NULL
                                                ? uploader->separate_target
                                                : uploader->target,
                              .is_last = tries == ROUNDS_MAX,
                              .thorough = thorough};
        struct sr_subjects_pin pin;
        sr_subjects_pin(sr_store_subjects(store), &pin);
        round.erasure_state =
            sr_store_erasure_at(store, &round.desired.point, &round.desired.index);
        int status = round.desired.point.epoch == 0 ? SR_OK : run_round(&round, err);
        sr_subjects_unpin(&pin);
        uploader->seen_epoch = status == SR_OK ? round.desired.point.epoch : uploader->seen_epoch;
        uploader->covered_index = status == SR_OK ? round.desired.index : 0;
        sr_subject_keys_list_close(&round.list);
        sr_shared_unref(round.catalog);
        sr_backup_secret_free(round.secret);
        sr_shared_unref(round.erasure_state);
        if (!round.is_superseded || round.is_last) {
            SR_TRY_PREFIX(status, err, "subject keys");
            return SR_OK;
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

bool sr_key_uploader_is_stale(const struct sr_key_uploader *uploader, uint64_t index)
{
    return index > uploader->covered_index;
}

/* Whether an erasure is waiting for this target, or this member has not checked it since an
 * erasure. @ret_alone: this is the only member. @ret_has_failed: the last round failed. */
static bool is_upload_needed(const struct sr_key_uploader *uploader, bool *ret_alone,
                             bool *ret_has_failed)
{
    struct sr_store *store = uploader->context->store;
    SR_SHARED const Strongroom__ErasureState *erasure_state = sr_store_erasure(store);
    const Strongroom__ErasureTarget *target =
        sr_erasure_target(erasure_state, uploader->config->name);
    struct sr_key_holders holders = {0};
    *ret_has_failed = target->error[0] != 0;
    uint64_t confirmed = last_confirmed(uploader, erasure_state);
    if (confirmed < erasure_state->erasures || *ret_has_failed ||
        uploader->seen_epoch < erasure_state->key_epoch) {
        sr_erasure_holders(store, erasure_state, &holders);
    }
    *ret_alone = holders.list[1].member == 0;
    /* Until the erasure is witnessed, a round could only repeat the last one. */
    bool can_destroy =
        (target->destroyed < erasure_state->erasures || confirmed < holders.on_members) &&
        sr_erasures_are_witnessed(uploader->context);
    return sr_key_holders_have_target(&holders, uploader->config->name) &&
           (((can_destroy || *ret_has_failed) &&
             !is_backing_off(uploader, erasure_state, &holders)) ||
            (uploader->seen_epoch < erasure_state->key_epoch && erasure_state->erasures > 0));
}

void sr_key_uploader_step(struct sr_key_uploader *uploader)
{
    const struct sr_backup_env *env = &uploader->context->env;
    uint64_t grace_ns = uploader->context->config->claim_timeout_ms * UINT64_C(1000000) / 2;
    struct sr_err err = {0};
    bool is_alone = false;
    bool has_failed = false;
    if (!is_upload_needed(uploader, &is_alone, &has_failed) ||
        env->rank(env->arg) == SR_RANK_NONE) {
        uploader->due_ns = 0;
        return;
    }
    if (uploader->due_ns == 0) {
        uploader->due_ns = sr_clock_monotonic_ns() + grace_ns;
    }
    if ((!has_failed && (is_alone || env->rank(env->arg) == SR_RANK_LEADER)) ||
        sr_clock_monotonic_ns() >= uploader->due_ns) {
        (void)sr_key_uploader_ensure(uploader, false, &err); /* it reports its own errors */
        uploader->due_ns = 0;
    }
}

static int check_head(const struct sr_key_target *to, struct sr_page_cache *cache,
                      const struct sr_subject_keys_name *head, struct sr_err *err)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    SR_TRY(sr_subject_keys_get(to->target, head->text, SR_OBJECT_ANY_SIGNER, NULL, &file, &pages,
                               err));
    return sr_page_cache_verify(cache, to, head, &pages, err);
}

int sr_subject_keys_check(const struct sr_key_target *to, struct sr_page_cache *cache,
                          struct sr_err *err)
{
    const struct sr_backup_context *context = to->context;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(context->store);
    if (state->key_epoch == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    SR_TRY(sr_subject_keys_list(to->target, state->lineage, &list, err));
    sr_page_cache_keep_listed(cache, context->cluster_id, &list);
    for (size_t i = list.count; i-- > 0;) {
        if (list.names[i].cluster_id == context->cluster_id &&
            list.names[i].page == SR_SUBJECT_HEAD) {
            int status = check_head(to, cache, &list.names[i], err);
            if (status != SR_NOT_FOUND && status != SR_CORRUPT) {
                return status;
            }
        }
    }
    return sr_err_set(err, SR_AGAIN, "this cluster's subject keys are not at the target yet");
}
