/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks all manifests and archives of a cluster at a target. It uses the parts of the restore
 * plan to list, open and trust manifests, and reads the archives on several threads.
 *
 *   full backups:         all manifests ──► chain ──► each archive
 *   incremental backups:  newest slice ──► chain ──► each archive ──► the next older slice ...
 */
#include "storage/backup/verify.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/plan_internal.h"
#include "storage/backup/verify_archive.h"

#define SLICE ((size_t)4096)

struct verifying {
    const struct sr_verify *verify;
    struct sr_verified *verified;
    struct sr_planning planning;
    struct sr_restore_options options;
    struct sr_subject_keys_name needed;
    struct sr_manifest **list; /* that are being checked */
    size_t count;              /* that are opened */
    int64_t reach;             /* the highest revision of all manifests */
    bool has_strangers;        /* and a note says so */
    pthread_mutex_t lock;      /* counters, and each, while archives are read */
};

static void record_fault(struct verifying *verifying, const char *text)
{
    verifying->verified->faults++;
    sr_plan_warn(verifying->planning.plan, "%s", text);
}

/* ---- Archives ---- */

static bool is_fault(int status)
{
    return status == SR_CORRUPT || status == SR_REJECTED || status == SR_NOT_FOUND ||
           status == SR_FORMAT || status == SR_KEY; /* it does not have the keys that its manifest
                                                     * names */
}

/* Whether it was pruned since its manifest was read. */
static bool is_gone(struct sr_target *target, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    struct sr_target_object object;
    struct sr_err ignored = {0};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(body->cluster_id, (enum sr_archive_kind)body->kind, body->sequence,
                   body->until_revision, SR_OBJECT_MANIFEST, name);
    return sr_target_head(target, name, &object, &ignored) == SR_NOT_FOUND;
}

static void count(struct verifying *verifying, const struct sr_manifest *manifest, bool looked_into,
                  const char *fault)
{
    struct sr_verified *verified = verifying->verified;
    const Strongroom__Manifest *body = manifest->body;
    pthread_mutex_lock(&verifying->lock);
    if (fault != NULL) {
        verified->faults++;
    } else {
        verified->full_backups += body->kind == SR_ARCHIVE_FULL ? 1 : 0;
        verified->incrementals += body->kind == SR_ARCHIVE_INCREMENTAL ? 1 : 0;
        verified->bytes += body->size;
        verified->versions += looked_into ? body->versions : 0;
        verified->undecryptable += looked_into || verifying->verify->key == NULL ? 0 : 1;
    }
    if (verifying->verify->each != NULL) {
        verifying->verify->each(verifying->verify->arg, manifest, fault);
    }
    pthread_mutex_unlock(&verifying->lock);
}

/* Check one archive, on any thread. A fault is counted, and the others are still checked. */
static int check_archive(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct verifying *verifying = arg;
    const struct sr_verify *verify = verifying->verify;
    const struct sr_manifest *manifest = verifying->list[index];
    const struct sr_recovery_private *key = verify->key;
    struct sr_err local = {0};
    if (key != NULL && !sr_plan_can_decrypt(manifest, &key->public_half)) {
        key = NULL;
    }
    int status = sr_verify_archive(target, manifest, key, verify->stopping, &local);
    if (status == SR_NOT_FOUND && is_gone(target, manifest)) {
        return SR_OK;
    }
    if (status != SR_OK && !is_fault(status)) {
        return sr_err_set(err, status, "%s: %s", manifest->body->object, local.text);
    }
    count(verifying, manifest, key != NULL, status == SR_OK ? NULL : local.text);
    return SR_OK;
}

static int look_at_each(struct verifying *verifying, size_t number, struct sr_err *err)
{
    const struct sr_parallel parallel = {.targets = verifying->verify->targets,
                                         .stopping = verifying->verify->stopping,
                                         .call = check_archive,
                                         .arg = verifying};
    return sr_parallel_run(&parallel, number, NULL, err);
}

/* ---- Manifests ---- */

static bool take_manifest(struct sr_planning *planning, struct sr_manifest *manifest)
{
    struct verifying *verifying =
        (struct verifying *)(void *)((char *)planning - offsetof(struct verifying, planning));
    verifying->list[verifying->count++] = manifest;
    return true;
}

/* The first manifests decide who the signer is. Manifests by others are a fault, unless the caller
 * asked for a signer. */
static void judge_signers(struct verifying *verifying, struct sr_manifest *const *list,
                          size_t number)
{
    struct sr_planning *planning = &verifying->planning;
    struct sr_err *err = &planning->stranger;
    if (planning->keys.size == 0) {
        (void)sr_plan_choose_signer(planning, list, number, err);
    }
    for (size_t i = 0; verifying->options.signed_by == NULL && err->status == SR_OK && i < number;
         i++) {
        if (sr_plan_by(planning, list[i]) == SR_PLAN_BY_STRANGER) {
            (void)sr_plan_reject_unknown_signer(planning, list[i], err);
        }
    }
    if (err->status != SR_OK && !verifying->has_strangers) {
        verifying->has_strangers = true;
        record_fault(verifying, err->text);
    }
}

/* Open the @number manifests of @parts, and append the trusted ones to the list. */
static int open_manifests(struct verifying *verifying, const struct sr_object_parts *parts,
                          size_t number, struct sr_err *err)
{
    size_t before = verifying->count;
    int status = sr_plan_open_each(&verifying->planning, parts, number, take_manifest, err);
    struct sr_manifest **fresh = verifying->list + before;
    judge_signers(verifying, fresh, verifying->count - before);
    verifying->count =
        before + sr_plan_believe(&verifying->planning, fresh, verifying->count - before);
    for (size_t i = before; i < verifying->count; i++) {
        sr_subject_keys_need(&verifying->needed, verifying->list[i]->body->subject_keys);
        int64_t reach = verifying->list[i]->body->until_revision;
        verifying->reach = reach > verifying->reach ? reach : verifying->reach;
    }
    return status;
}

static void close_manifests(struct verifying *verifying, size_t from)
{
    while (verifying->count > from) {
        sr_manifest_free(verifying->list[--verifying->count]);
    }
}

/* Check that the manifests form chains. @is_oldest: there are no older ones, so missing ones are
 * noted. */
static void check_chains(struct verifying *verifying, bool is_oldest)
{
    struct sr_manifest_chain found = {0};
    struct sr_err err = {0};
    int status = sr_plan_check_chains(verifying->list, verifying->count, &found, &err);
    if (status != SR_OK) {
        record_fault(verifying, err.text);
        return;
    }
    if (is_oldest && verifying->planning.unreadable.status == SR_OK) {
        sr_plan_warn_missing(verifying->planning.plan,
                             (enum sr_archive_kind)verifying->list[0]->body->kind, &found);
    }
}

/* ---- All of it ---- */

static int verify_full_backups(struct verifying *verifying, struct sr_err *err)
{
    struct sr_planning *planning = &verifying->planning;
    verifying->list = sr_calloc(planning->full_count + 1, sizeof(struct sr_manifest *));
    int status = open_manifests(verifying, planning->full, planning->full_count, err);
    if (status == SR_OK && verifying->count > 0) {
        check_chains(verifying, true);
        status = look_at_each(verifying, verifying->count, err);
    }
    close_manifests(verifying, 0);
    sr_free(verifying->list);
    verifying->list = NULL;
    return status;
}

/* Keep the oldest manifest for the next slice, because it names the one before it. Its archive has
 * been checked. */
static void keep_oldest(struct verifying *verifying)
{
    size_t oldest = 0;
    for (size_t i = 1; i < verifying->count; i++) {
        if (verifying->list[i]->body->sequence < verifying->list[oldest]->body->sequence) {
            oldest = i;
        }
    }
    struct sr_manifest *kept = verifying->list[oldest];
    verifying->list[oldest] = verifying->list[0];
    verifying->list[0] = kept;
    close_manifests(verifying, 1);
}

/* Move @kept to the end and do not count it, because its archive has been checked. */
static void leave_out(struct verifying *verifying, const struct sr_manifest *kept, size_t *number)
{
    for (size_t i = 0; kept != NULL && i < *number; i++) {
        if (verifying->list[i] == kept) {
            struct sr_manifest *last = verifying->list[--*number];
            verifying->list[*number] = verifying->list[i];
            verifying->list[i] = last;
            return;
        }
    }
}

static int verify_incrementals(struct verifying *verifying, struct sr_err *err)
{
    struct sr_planning *planning = &verifying->planning;
    size_t slice_max = verifying->verify->slice == 0 ? SLICE : verifying->verify->slice;
    size_t left = planning->incremental_count;
    int status = SR_OK;
    verifying->list = sr_calloc(slice_max + 1, sizeof(struct sr_manifest *));
    while (status == SR_OK && left > 0) {
        const struct sr_manifest *kept = verifying->count > 0 ? verifying->list[0] : NULL;
        size_t slice = left < slice_max ? left : slice_max;
        left -= slice;
        status = open_manifests(verifying, planning->incrementals + left, slice, err);
        if (status == SR_OK && verifying->count > 0) {
            size_t fresh = verifying->count;
            check_chains(verifying, left == 0);
            leave_out(verifying, kept, &fresh);
            status = look_at_each(verifying, fresh, err);
            keep_oldest(verifying);
        }
    }
    close_manifests(verifying, 0);
    sr_free(verifying->list);
    verifying->list = NULL;
    return status;
}

static void check_age(struct verifying *verifying)
{
    char text[SR_ERR_TEXT_MAX];
    int64_t known = verifying->verify->options.revision_min;
    if (verifying->reach < known) {
        (void)snprintf(text, sizeof(text),
                       "stale: all that is there ends at revision %lld, and %lld is known to have "
                       "been shipped",
                       (long long)verifying->reach, (long long)known);
        record_fault(verifying, text);
    }
}

static int verify_subject_keys(struct verifying *verifying, struct sr_err *err)
{
    const struct sr_verify *verify = verifying->verify;
    struct sr_buf keys = {0};
    int status = sr_subject_keys_fetch(&verify->subjects, verify->targets.list[0],
                                       &verifying->needed, verifying->planning.plan->fingerprint,
                                       (struct sr_archive_keyring){.recovery_private = verify->key},
                                       &keys, err);
    sr_buf_wipe(&keys);
    if (is_fault(status)) {
        record_fault(verifying, err->text);
        return SR_OK;
    }
    return status;
}

int sr_verify_all(const struct sr_verify *verify, struct sr_verified *ret, struct sr_err *err)
{
    struct verifying verifying = {.verify = verify,
                                  .verified = ret,
                                  .options = {.cluster_id = verify->options.cluster_id,
                                           .signed_by = verify->options.signed_by,
                                           .target = verify->options.target,
                                           .salvage = true},
                                  .lock = PTHREAD_MUTEX_INITIALIZER};
    *ret = (struct sr_verified){.plan = sr_zalloc(sizeof(struct sr_plan))};
    verifying.planning = (struct sr_planning){.targets = verify->targets,
                                              .target = verify->targets.list[0],
                                              .options = &verifying.options,
                                              .plan = ret->plan};
    int status = sr_plan_list(&verifying.planning, err);
    if (status == SR_OK) {
        status = verify_full_backups(&verifying, err);
    }
    if (status == SR_OK) {
        status = verify_incrementals(&verifying, err);
    }
    if (status == SR_OK && verifying.needed.point.epoch > 0) {
        status = verify_subject_keys(&verifying, err);
    }
    if (status == SR_OK) {
        check_age(&verifying);
    }
    ret->faults += ret->plan->left_out + ret->plan->unreadable;
    if (ret->full_backups + ret->incrementals == 0) { /* other clusters may use the target too, but this one
                                               * must be there */
        ret->faults += ret->plan->foreign;
    }
    sr_buf_close(&verifying.planning.listed);
    sr_plan_signer_close(&verifying.planning);
    pthread_mutex_destroy(&verifying.lock);
    return status;
}
