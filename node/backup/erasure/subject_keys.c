/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads the subject keys. Each round compares the target with one point of this node's state.
 * Members with different recovery keys each maintain their own object, so that no single
 * configuration decides which keys can restore.
 */
#include "node/backup/erasure/subject_keys.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/backup/erasure/subject_keys_internal.h"
#include "node/backup/job_internal.h"
#include "storage/state/backup/backups.h"

/* A round restarts if an erasure or another member supersedes it. */
#define ROUNDS_MAX 8

static int superseded(struct round *round, struct sr_err *err)
{
    round->is_superseded = true;
    return sr_err_set(err, SR_AGAIN, "keys changed during the upload");
}

/* Computes the name of the object that this node would write. The name also depends on the epoch
 * key, because after a rollback of all disks an epoch can recur with a different key. */
static int start_round(struct round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    struct sr_subject empty_subject = {.epoch = round->desired.point.epoch};
    uint8_t key[SR_KEY_BYTES];
    sr_erasure_holders(context->store, round->erasure_state, &round->holders);
    int status = sr_store_backup_secret(context->store, &round->secret, err);
    status = status == SR_OK ? sr_store_catalog(context->store, &round->catalog, err) : status;
    if (status == SR_OK && sr_subjects_find(sr_store_subjects(context->store), &empty_subject,
                                            key) != SR_SUBJECT_NEW) {
        status = superseded(round, err);
    }
    if (status != SR_OK) {
        return status;
    }
    sr_fingerprint(round->secret->public_key, round->fingerprint);
    round->desired.lineage = round->erasure_state->lineage;
    round->desired.cluster_id = context->cluster_id;
    round->desired.key_tag = (uint64_t)sr_get_u32(context->recovery_keys_id) << 32 |
                             (sr_get_u32(key) ^ sr_get_u32(round->secret->wrapping_key_id));
    sr_secret_wipe(key, sizeof(key));
    sr_subject_keys_name(&round->desired);
    status = round->uploader->probed ? SR_OK : sr_target_probe(round->key_target, false, err);
    round->uploader->probed = status == SR_OK;
    return status;
}

/* ---- The newest object ---- */

static int read_back(struct round *round, const struct sr_subject_keys_name *name,
                     struct sr_err *err)
{
    struct sr_archive_keyring keyring = {.secret = round->secret};
    struct sr_target_object object;
    struct sr_buf keys = {0};
    int status =
        sr_object_get(round->key_target, name->text, round->fingerprint,
                      name->key_tag == round->desired.key_tag ? &keyring : NULL, &keys, err);
    sr_buf_wipe(&keys);
    status = status == SR_OK ? sr_target_head(round->key_target, name->text, &object, err) : status;
    if (status == SR_OK) {
        round->uploader->stored = *name;
        round->uploader->is_locked = object.retain_until_ms != 0;
    }
    return status == SR_NOT_FOUND ? superseded(round, err) : status;
}

/* Sets uploader->stored to the newest intact object that is not from a past epoch, or to zeros. */
static int find_newest(struct round *round, struct sr_err *err)
{
    struct sr_key_uploader *uploader = round->uploader;
    int status = round_list(round, err);
    for (size_t i = round->list.count; status == SR_OK && i > 0; i--) {
        const struct sr_subject_keys_name *name = &round->list.names[i - 1];
        if (!round_owns(round, name) || name->point.epoch < round->desired.point.epoch ||
            (round->is_held &&
             (name->key_tag != round->desired.key_tag || name->index > round->desired.index))) {
            continue;
        }
        /* Read the object again before older ones are deleted. */
        bool is_known = !round->thorough && (!round_has_older(round) || uploader->is_locked) &&
                        strcmp(name->text, uploader->stored.text) == 0;
        int read = is_known ? SR_OK : read_back(round, name, err);
        if (read != SR_CORRUPT && read != SR_LIMIT) {
            return read;
        }
    }
    uploader->stored = (struct sr_subject_keys_name){0};
    return status;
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
            stored->point.rows >= round->desired.point.rows);
}

static int upload_keys(struct round *round, struct sr_err *err)
{
    const struct sr_backup_context *context = round->uploader->context;
    const struct sr_archive_keyring keyring = {.secret = round->secret,
                                               .recovery = context->recovery,
                                               .recovery_count = context->recovery_count};
    struct sr_buf file = {0};
    int status = sr_subject_keys_pack(&round->desired, round->erasure_state,
                                      sr_store_subjects(context->store), &keyring, round->catalog,
                                      &file, err);
    status = status == SR_REJECTED ? superseded(round, err) : status;
    if (status == SR_OK) {
        /* An object of this name has the same keys. */
        const struct sr_target_put_options options = {.replace = true,
                                                      .single_request_bytes = file.size};
        status = sr_target_put_bytes(round->key_target, round->desired.text, file.data, file.size,
                                     &options, err);
        status = status == SR_NOT_FOUND ? superseded(round, err)
                                        : status; /* cleaned up by another member */
    }
    sr_buf_wipe(&file);
    round->uploader->stored = (struct sr_subject_keys_name){0};
    status = status == SR_OK ? find_newest(round, err) : status;
    if (status == SR_OK && strcmp(round->uploader->stored.text, round->desired.text) < 0) {
        return sr_err_set(err, SR_CORRUPT, "failed to read back %s", round->desired.text);
    }
    return status;
}

/* Proposes the target's new erasure status. If @problem is set, older keys may still be stored. */
static void report(const struct round *round, struct sr_err problem)
{
    const struct sr_key_uploader *uploader = round->uploader;
    const struct sr_backup_context *context = uploader->context;
    Strongroom__ErasureState *now = sr_store_erasure(context->store);
    const Strongroom__ErasureTarget *known = sr_erasure_target(now, uploader->config->name);
    Strongroom__ErasureTarget target = *known;
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    if (problem.status == SR_OK && round->erasure_state->erasures >= known->destroyed) {
        target.destroyed = round->erasure_state->erasures;
        target.confirmed = round->holders.on_members;
    }
    if (known->key_epoch < now->hidden_epoch && uploader->stored.point.epoch > known->key_epoch) {
        target.key_epoch = uploader->stored.point.epoch;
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
    change.change_case = STRONGROOM__ERASURE_CHANGE__CHANGE_TARGET;
    change.target = &target;
    bool error_changed = strcmp(target.error, known->error) != 0;
    if (error_changed && problem.status != SR_OK) {
        sr_log(SR_LOG_WARN, "erasure", "failed to destroy subject keys at a target",
               "target=%s reason=\"%s\"", target.name, problem.text);
    }
    if (error_changed || target.destroyed > known->destroyed ||
        target.confirmed > known->confirmed || target.key_epoch > known->key_epoch) {
        (void)context->env.erasure(context->env.arg, &change); /* retried in the next round */
    }
    sr_erasure_free(now);
}

/* ---- Rounds ---- */

static int run_round(struct round *round, struct sr_err *err)
{
    struct sr_key_uploader *uploader = round->uploader;
    struct sr_err problem = {0};
    int status = start_round(round, err);
    status = status == SR_OK ? find_newest(round, err) : status;
    if (status == SR_OK && !is_up_to_date(round) &&
        strcmp(uploader->stored.text, round->desired.text) < 0) {
        status = upload_keys(round, err);
    }
    if (status == SR_OK) {
        round_sweep(round, &problem);
        status = is_up_to_date(round) ? SR_OK : superseded(round, err);
    }
    if ((!round->is_superseded || round->is_last) && status != SR_CLOSED) {
        report(round, status == SR_OK ? problem : *err);
    }
    return status;
}

int sr_key_uploader_ensure(struct sr_key_uploader *uploader, bool thorough, struct sr_err *err)
{
    struct sr_store *store = uploader->context->store;
    for (int tries = 1;; tries++) {
        struct round round = {.uploader = uploader,
                              .key_target = uploader->separate_target != NULL
                                                ? uploader->separate_target
                                                : uploader->target,
                              .is_last = tries == ROUNDS_MAX,
                              .thorough = thorough};
        sr_subjects_export_begin(sr_store_subjects(store));
        round.erasure_state =
            sr_store_erasure_at(store, &round.desired.point, &round.desired.index);
        int status = round.desired.point.epoch == 0 ? SR_OK : run_round(&round, err);
        sr_subjects_export_end(sr_store_subjects(store));
        uploader->seen_epoch = status == SR_OK ? round.desired.point.epoch : uploader->seen_epoch;
        uploader->covered_index = status == SR_OK ? round.desired.index : 0;
        sr_free(round.list.names);
        strongroom__backup_catalog__free_unpacked(round.catalog, NULL);
        sr_backup_secret_free(round.secret);
        sr_erasure_free(round.erasure_state);
        if (!round.is_superseded || round.is_last) {
            return status == SR_OK ? SR_OK : sr_err_prefix(err, "subject keys");
        }
        job_pause();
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
    Strongroom__ErasureState *erasure_state = sr_store_erasure(store);
    const Strongroom__ErasureTarget *target =
        sr_erasure_target(erasure_state, uploader->config->name);
    struct sr_key_holders holders = {0};
    *ret_has_failed = target->error[0] != 0;
    bool misses_request = target->key_epoch < erasure_state->hidden_epoch;
    if (target->confirmed < erasure_state->erasures || *ret_has_failed || misses_request ||
        uploader->seen_epoch < erasure_state->key_epoch) {
        sr_erasure_holders(store, erasure_state, &holders);
    }
    bool is_holder = false;
    for (size_t i = 0; i < holders.count; i++) {
        is_holder |= holders.list[i].member == 0 &&
                     strcmp(holders.list[i].name, uploader->config->name) == 0;
    }
    *ret_alone = holders.list[1].member == 0;
    bool is_needed =
        is_holder &&
        (target->destroyed < erasure_state->erasures || target->confirmed < holders.on_members ||
         *ret_has_failed || misses_request ||
         (uploader->seen_epoch < erasure_state->key_epoch && erasure_state->erasures > 0));
    sr_erasure_free(erasure_state);
    return is_needed;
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
        uploader->due_ns = env->monotonic_ns(env->arg) + grace_ns;
    }
    if ((!has_failed && (is_alone || env->rank(env->arg) == SR_RANK_LEADER)) ||
        env->monotonic_ns(env->arg) >= uploader->due_ns) {
        (void)sr_key_uploader_ensure(uploader, false, &err); /* it reports its own errors */
        uploader->due_ns = 0;
    }
}
