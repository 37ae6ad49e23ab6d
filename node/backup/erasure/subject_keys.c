/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads the subject keys. Each round compares the target with one point of this node's state.
 * Members with different recovery keys each maintain their own object, so that no single
 * configuration decides which keys can restore.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 6.
 */
#include "node/backup/erasure/subject_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/backup/erasure/round.h"
#include "proto/command.h"
#include "storage/state/backup/backups.h"
#include "storage/target/deletion_check.h"

/* A round restarts if an erasure or another member supersedes it. */
#define ROUNDS_MAX 8
#define PAUSE_MS   100
/* The backoff starts at half of claim_timeout. By default, it thus grows to 32 minutes. */
#define BACKOFF_DOUBLINGS_MAX 7
/* Each new head leaves objects that stay for their locks, and backups fail once a listing is full.
 */
#define CROWDED_COUNT (SR_SUBJECT_KEYS_LISTED_MAX / 4 * 3)

static int superseded(struct sr_key_round *round, struct sr_err *err)
{
    round->is_superseded = true;
    return sr_err_set(err, SR_AGAIN, "keys changed during the upload");
}

/* Fill round->list, and set round->is_rolled_back. Returns SR_AGAIN or the target's error. */
static int round_list(struct sr_key_round *round, struct sr_err *err)
{
    struct sr_key_target to = key_target_of(round, round->key_target);
    SR_TRY(sr_subject_keys_list(round->key_target, round->desired.folder_id, &round->list, err));
    sr_page_cache_keep_listed(&round->uploader->pages, &to, &round->list);
    round->uploader->is_crowded = round->list.count >= CROWDED_COUNT;
    return sr_round_check_history(round, err);
}

/* ---- The location ---- */

/* Sets uploader->location, and ensures that erasures wait for it. Members may reach one target at
 * different addresses, so each records a listed location only when it begins to use it. */
static int record_location(struct sr_key_round *round, struct sr_err *err)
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

/* ---- Starting a round ---- */

static uint64_t former_locks_expiry(const struct sr_key_round *round)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(round->catalog, round->uploader->config->name, SR_ARCHIVE_FULL);
    uint64_t own_ms = sr_key_lock_bound_ms(sr_clock_wall_ms(), round->lock_ms);
    return chain != NULL && chain->keys_lock_bound_ms > own_ms ? chain->keys_lock_bound_ms : 0;
}

int sr_key_uploader_probe_locks(struct sr_key_uploader *uploader, struct sr_err *err)
{
    if (uploader->separate_target != NULL && !uploader->has_lock_support) {
        SR_TRY(sr_target_probe_locks(uploader->separate_target, err));
        uploader->has_lock_support = true;
    }
    return SR_OK;
}

/* Sets round->lock_ms. Keys without a lock are better than no backups, so only an outage is an
 * error. The renewal of the locks reports any other result. */
static int choose_lock(struct sr_key_round *round, struct sr_err *err)
{
    uint64_t wanted_ms = sr_key_lock_ms(round->uploader->context, round->uploader->config);
    struct sr_err cause = {0};
    int status = wanted_ms > 0 ? sr_key_uploader_probe_locks(round->uploader, &cause) : SR_OK;
    round->lacks_lock_support = status != SR_OK;
    round->lock_ms = status == SR_OK ? wanted_ms : 0;
    return sr_target_is_outage(status) ? sr_err_set(err, status, "%s", cause.text) : SR_OK;
}

/* Computes the name of the head that this node would write. It depends on the tag of the epoch,
 * because after a rollback of all disks an epoch can recur with other keys. */
static int start_round(struct sr_key_round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    sr_erasure_holders(context->store, round->erasure_state, &round->holders);
    SR_TRY(sr_store_backup_secret(context->store, &round->secret, err));
    round->catalog = sr_store_catalog(context->store);
    round->uploader->has_mirrors = sr_keys_are_protected(context);
    SR_TRY(choose_lock(round, err));
    round->now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    round->former_locks_expiry_ms = former_locks_expiry(round);
    round->undeletable.state = round->erasure_state;
    round->undeletable.stored = &round->uploader->stored;
    sr_fingerprint(round->secret->public_key, round->fingerprint);
    round->desired.folder_id = round->erasure_state->lineage;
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

static int verify_pages(struct sr_key_round *round, const struct sr_subject_keys_name *head,
                        const struct sr_key_pages *pages, struct sr_err *err)
{
    struct sr_key_target to = key_target_of(round, round->key_target);
    return sr_page_cache_verify(&round->uploader->pages, &to, head, pages, err);
}

static int read_back(struct sr_key_round *round, const struct sr_subject_keys_name *name,
                     struct sr_err *err)
{
    struct sr_archive_keyring keyring = {.secret = round->secret};
    struct sr_target_object object;
    struct sr_key_target to = key_target_of(round, round->key_target);
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_TRY(sr_key_head_read(&to, name, round->fingerprint,
                            name->key_tag == round->desired.key_tag ? &keyring : NULL, &pages,
                            err));
    SR_TRY(verify_pages(round, name, &pages, err));
    SR_TRY(sr_target_head(round->key_target, name->text, &object, err));
    round->uploader->stored = *name;
    sr_key_pages_close(&round->uploader->stored_pages);
    round->uploader->stored_pages = SR_TAKE(pages);
    round->uploader->excess_lock_ms =
        is_excessive(round, object.retain_until_ms) ? object.retain_until_ms : 0;
    return SR_OK;
}

/* Sets uploader->stored to the newest intact head that is not from a past epoch, or to zeros. */
static int find_newest(struct sr_key_round *round, struct sr_err *err)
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
            (round->is_rolled_back &&
             (name->key_tag != round->desired.key_tag || name->index > round->desired.index))) {
            continue;
        }
        /* Read the head again before older ones are deleted. */
        bool is_known = !round->thorough &&
                        (sr_round_find_older(round, round->key_target) == NULL ||
                         uploader->excess_lock_ms != 0) &&
                        strcmp(name->text, uploader->stored.text) == 0 && name->has_primary &&
                        (name->has_mirror || !round->uploader->has_mirrors) &&
                        name->modified_ms == uploader->stored.modified_ms;
        int read = is_known ? verify_pages(round, name, &uploader->stored_pages, err)
                            : read_back(round, name, err);
        if (read != SR_CORRUPT && read != SR_LIMIT) {
            return read == SR_NOT_FOUND ? superseded(round, err) : read;
        }
    }
    uploader->stored = (struct sr_subject_keys_name){0};
    return SR_OK;
}

static bool is_up_to_date(const struct sr_key_round *round)
{
    const struct sr_subject_keys_name *stored = &round->uploader->stored;
    if (stored->point.epoch > round->desired.point.epoch) {
        return true; /* round_list verified that this member has since caught up */
    }
    return stored->point.epoch == round->desired.point.epoch &&
           stored->key_tag == round->desired.key_tag &&
           (!round->thorough || round->uploader->excess_lock_ms != 0 ||
            stored->point.version >= round->desired.point.version);
}

/* Keys without a lock make the catalog's date untrue, so that must go before they are stored.
 * That is also needed if there is no date, because a running renewal may be about to record one. */
static int withdraw_lock_date(const struct sr_key_round *round, struct sr_err *err)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(round->catalog, uploader->config->name, SR_ARCHIVE_FULL);
    bool is_unlocked = round->lacks_lock_support || (round->lock_ms > 0 && uploader->is_crowded);
    if (!is_unlocked || chain == NULL) {
        return SR_OK;
    }
    Strongroom__BackupLocks locks = STRONGROOM__BACKUP_LOCKS__INIT;
    locks.target = chain->target;
    locks.withdraws_keys_lock = true;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(LOCKS, locks, &locks);
    enum sr_api_error error = uploader->context->env.change(uploader->context->env.arg, &change);
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

static int put_keys(struct sr_key_round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    const struct sr_archive_keyring keyring = sr_backup_keyring(context, round->secret);
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    struct sr_subjects *table = sr_store_subjects(context->store);
    struct sr_page_cache *pages = &round->uploader->pages;
    struct sr_key_target to = key_target_of(round, round->key_target);
    SR_TRY(withdraw_lock_date(round, err));
    SR_TRY(sr_page_cache_upload(pages, &to, &round->desired, err));
    SR_TRY(sr_subject_keys_pack(&round->desired, round->erasure_state, table, &pages->packed,
                                &keyring, round->catalog, &file, err));
    /* The pages may have taken a while, and the lock counts from now. */
    uint64_t lock_until_ms = key_target_of(round, round->key_target).lock_until_ms;
    struct sr_subject_keys_name name = round->desired;
    SR_TRY(sr_subject_keys_put(round->key_target, &name, sr_buf_bytes(&file), lock_until_ms, err));
    name.is_mirror = true;
    return round->uploader->has_mirrors
               ? sr_subject_keys_put(round->key_target, &name, sr_buf_bytes(&file), lock_until_ms,
                                     err)
               : SR_OK;
}

/* Whether the table has changed by more than the round's pin keeps. */
static bool is_point_destroyed(const struct sr_key_round *round)
{
    uint64_t version;
    return sr_subjects_part_version(sr_store_subjects(round->uploader->context->store),
                                    round->desired.point, SR_SUBJECT_HEAD, &version, NULL) != SR_OK;
}

static int upload_keys(struct sr_key_round *round, struct sr_err *err)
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

/* ---- Waiting for locks and soft delete ---- */

/* Whether removing versions would probably repeat what the status already shows. A new erasure ends
 * the backoff, and so does another error in the status, which only that removal can clear. */
static bool is_backing_off(const struct sr_key_uploader *uploader,
                           const Strongroom__ErasureState *state,
                           const struct sr_key_holders *holders)
{
    const struct sr_listing_backoff *backoff = &uploader->backoff;
    const char *error = sr_erasure_target(state, uploader->config->name)->error;
    return backoff->until_ns != 0 && sr_clock_monotonic_ns() < backoff->until_ns &&
           backoff->erasures == state->erasures && backoff->on_members == holders->on_members &&
           (sr_undeletable_is_reason(error) || strcmp(error, backoff->reason.text) == 0);
}

static void back_off(const struct sr_key_round *round, const struct sr_err *reason)
{
    struct sr_listing_backoff *backoff = &round->uploader->backoff;
    uint64_t first_ns = round->uploader->context->config->claim_timeout_ms * UINT64_C(1000000) / 2;
    if (backoff->erasures != round->erasure_state->erasures) {
        backoff->doublings = 0;
    } else if (backoff->doublings < BACKOFF_DOUBLINGS_MAX) {
        backoff->doublings++;
    }
    backoff->reason = *reason;
    backoff->erasures = round->erasure_state->erasures;
    backoff->on_members = round->holders.on_members;
    uint64_t pause_ns = first_ns << backoff->doublings;
    uint64_t expires_ms = round->undeletable.first_expires_ms;
    /* The status has stated this date for the first erasure. */
    if (expires_ms > round->now_ms && expires_ms - round->now_ms < pause_ns / 1000000) {
        pause_ns = (expires_ms - round->now_ms) * 1000000;
    }
    backoff->until_ns = sr_clock_monotonic_ns() + pause_ns;
}

/* Decides whether the round removes all versions of old objects. That usually waits until no member
 * has the erased key. But only that removal accounts for locked and soft-deleted copies, and the
 * target would meanwhile claim to have destroyed it. */
static void plan_version_removal(struct sr_key_round *round)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const Strongroom__ErasureState *state = round->erasure_state;
    bool may_keep_copies = round_has_locks(round) ||
                           sr_target_lists_soft_deleted(round->key_target) ||
                           sr_target_lists_soft_deleted(uploader->target);
    bool is_needed =
        round->holders.on_members > last_confirmed(uploader, state) ||
        (may_keep_copies &&
         sr_erasure_target(state, uploader->config->name)->destroyed < state->erasures);
    round->is_deferred =
        is_needed && !round->thorough && is_backing_off(uploader, state, &round->holders);
    round->must_remove_versions = is_needed && !round->is_deferred;
}

/* ---- Reporting ---- */

/* Proposes the progress that is possible despite those copies, and adds it to @target. This needs a
 * report of its own, because one with an error gets no audit entry, which certificates rely on. */
static void report_partial(const struct sr_key_round *round, Strongroom__ErasureTarget *target)
{
    static char no_error[] = "";
    const struct sr_backup_env *env = &round->uploader->context->env;
    Strongroom__ErasureTarget next = *target;
    next.name = round->uploader->config->name;
    next.error = no_error;
    next.waits_for_lock = false;
    next.destroyed = round_destroyed(round);
    next.confirmed = round_confirmed(round);
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(TARGET, target, &next);
    if ((next.destroyed > target->destroyed || next.confirmed > target->confirmed) &&
        env->erasure(env->arg, &change) == SR_API_NONE) {
        *target = next;
    }
}

static void explain_excess_lock(const struct sr_key_round *round, struct sr_err *ret)
{
    (void)sr_err_set(
        ret, SR_REJECTED,
        "the subject keys at %s are locked for longer than backup.subject_keys.lock: if "
        "the bucket has a default retention, remove that rule, or set subject_keys_url "
        "to another location",
        sr_target_title(round->key_target));
}

/* Whether erasures wait for nothing but the lock that the policy requires, which needs no alert. */
static bool is_on_schedule(const struct sr_key_round *round)
{
    const struct sr_subject_keys_name *last = &round->undeletable.last;
    return round_has_locks(round) && round->uploader->excess_lock_ms == 0 &&
           last->copy != SR_TARGET_COPY_SOFT_DELETED && !is_excessive(round, last->expires_ms);
}

/* Proposes the target's new erasure status. If @problem is set, older keys may still be stored. */
static void report(const struct sr_key_round *round, struct sr_err problem)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const struct sr_backup_context *context = uploader->context;
    SR_SHARED const Strongroom__ErasureState *now = sr_store_erasure(context->store);
    const Strongroom__ErasureTarget *known = sr_erasure_target(now, uploader->config->name);
    Strongroom__ErasureTarget target = *known;
    if (problem.status == SR_OK &&
        (round->is_deferred || (round->undeletable.waiting > 0 && !round->must_remove_versions) ||
         (round->awaits_witnesses && sr_undeletable_is_reason(known->error)))) {
        return; /* the round has not looked for the copies that the status names */
    }
    bool is_waiting = problem.status == SR_OK && round->undeletable.waiting > 0;
    if (is_waiting) {
        report_partial(round, &target);
        sr_undeletable_explain(&round->undeletable, &problem);
        back_off(round, &problem);
    } else if (round->is_listing_rejected) {
        back_off(round, &problem);
    } else if (problem.status == SR_OK && !round->awaits_witnesses &&
               round->erasure_state->erasures >= known->destroyed) {
        target.destroyed = round->erasure_state->erasures;
        target.confirmed = round->holders.on_members;
    }
    if (uploader->excess_lock_ms != 0 &&
        (is_waiting || problem.status == SR_OK || problem.status == SR_REJECTED)) {
        explain_excess_lock(round, &problem);
    }
    target.waits_for_lock = is_waiting && is_on_schedule(round);
    for (char *at = problem.text; *at != 0; at++) {
        *at = (char)(*at < ' ' || *at > '~' ? '?' : *at); /* it may quote the server */
    }
    target.name = uploader->config->name;
    target.error = problem.text;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(TARGET, target, &target);
    bool error_changed = strcmp(target.error, known->error) != 0;
    if (error_changed && problem.status != SR_OK && !target.waits_for_lock) {
        sr_log(SR_LOG_WARN, "erasure", "failed to destroy subject keys at a target",
               "target=%s reason=\"%s\"", target.name, problem.text);
    }
    if (error_changed || target.destroyed > known->destroyed ||
        target.confirmed > known->confirmed) {
        (void)context->env.erasure(context->env.arg, &change); /* retried in the next round */
    }
}

/* ---- Rounds ---- */

/* The round has found no intact head that is as new as the backups need. That is usually because a
 * new epoch has made it ignore those, and so does not show a loss yet. */
static void check_needed(struct sr_key_round *round)
{
    struct sr_key_target to = key_target_of(round, round->key_target);
    char needed[SR_TARGET_NAME_MAX];
    sr_subject_keys_needed(&to, needed);
    if (!round->is_rolled_back && strcmp(round->uploader->stored.text, needed) < 0) {
        sr_subject_keys_report_loss(&to, &round->uploader->pages);
    }
}

/* An old object that stays is a @problem, but not an error. */
static int update_target(struct sr_key_round *round, struct sr_err *problem, struct sr_err *err)
{
    SR_TRY(start_round(round, err));
    SR_TRY(record_location(round, err));
    plan_version_removal(round);
    SR_TRY(find_newest(round, err));
    check_needed(round);
    if (!is_up_to_date(round) && strcmp(round->uploader->stored.text, round->desired.text) < 0) {
        SR_TRY(upload_keys(round, err));
    }
    sr_round_remove_replaced(round, problem);
    return is_up_to_date(round) ? SR_OK : superseded(round, err);
}

static int run_round(struct sr_key_round *round, struct sr_err *err)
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
        struct sr_key_round round = {.uploader = uploader,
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
