/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks all manifests and archives of a cluster at a target. It uses the restore planner to list,
 * open, and validate manifests, and reads the archives on several threads.
 *
 *   full backups:         all manifests ──► chain ──► each archive
 *   incremental backups:  newest batch ──► chain ──► each archive ──► the next older batch ...
 *
 * Consolidated backups are checked like incremental ones, and before them, because they explain the
 * gaps among those.
 *
 * Each archive is read at the target, group by group, and compared with its manifest. With a key,
 * the checked groups also pass through an archive reader, which checks every record.
 */
#include "storage/backup/verify/verify.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/audit_segment.h"
#include "storage/backup/manifest.h"
#include "storage/backup/restore/absence.h"
#include "storage/backup/restore/archive_stream.h"
#include "storage/backup/restore/plan_internal.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/encryption/curves.h"
#include "storage/target/target.h"
#include "storage/target/versions.h"

#define BATCH_SIZE ((size_t)4096)

/* ---- One archive ---- */

static int read_records(struct sr_archive_stream *stream, const struct sr_recovery_private *key,
                        struct sr_err *err)
{
    const struct sr_archive_keyring keyring = {.recovery_private = key};
    const struct sr_archive_keys keys = sr_archive_keys_of(&keyring);
    const struct sr_archive_source source = {.get = sr_archive_stream_get, .arg = stream};
    struct sr_archive_info info;
    int status = sr_archive_verify(&source, &keys, &info, err);
    if (stream->err.status != SR_OK) { /* the same message with or without a key */
        return sr_err_set(err, stream->err.status, "%s", stream->err.text);
    }
    SR_TRY(status);
    return sr_manifest_check_info(stream->manifest, &info, err);
}

/* Compare the archive of @manifest with its digests, one group at a time in memory. With @key,
 * which must decrypt it, also check each record; NULL: none.
 * SR_CORRUPT: truncated or edited. SR_REJECTED: swapped. SR_NOT_FOUND: it is missing. SR_CLOSED:
 * @stopping is set. Any other status comes from the target. */
static int verify_archive(struct sr_target *target, const struct sr_manifest *manifest,
                          const struct sr_recovery_private *key, const atomic_bool *stopping,
                          struct sr_err *err)
{
    struct sr_archive_stream stream = {.target = target, .stopping = stopping};
    sr_archive_stream_begin(&stream, manifest);
    int status =
        key != NULL ? read_records(&stream, key, err) : sr_archive_stream_drain(&stream, err);
    sr_archive_stream_close(&stream);
    return status;
}

int sr_verify_digests(struct sr_target *target, const struct sr_manifest *manifest,
                      const atomic_bool *stopping, struct sr_err *err)
{
    return verify_archive(target, manifest, NULL, stopping, err);
}

struct verifier {
    const struct sr_verify *verify;
    struct sr_verified *verified;
    struct sr_planner planner;
    struct sr_restore_options options;
    struct sr_subject_keys_name needed;
    struct sr_manifest **list;  /* that are being checked */
    size_t count;               /* that are opened */
    int64_t max_revision;       /* the highest revision of all manifests */
    struct sr_audit_span moved; /* the audit entries in segments, by the newest manifests */
    uint64_t prefix_id;
    bool has_unknown_signers; /* already reported */
    pthread_mutex_t lock;     /* counters, and each, while archives are read */
};

static void record_fault(struct verifier *verifier, const char *text)
{
    verifier->verified->faults++;
    sr_plan_warn(verifier->planner.plan, "%s", text);
}

/* ---- Archives ---- */

static bool is_fault(int status)
{
    return status == SR_CORRUPT || status == SR_REJECTED || status == SR_NOT_FOUND ||
           status == SR_FORMAT || status == SR_KEY; /* it lacks the keys that its manifest lists */
}

/* Whether a cluster can have pruned the backup of @manifest. It keeps its newest full backup, and
 * the later ones, unless consolidated backups replace those. */
static bool may_be_pruned(const struct sr_planner *planner, const struct sr_manifest *manifest)
{
    const Strongroom__Manifest *body = manifest->body;
    if (planner->full_count == 0) {
        return false;
    }
    const struct sr_object_parts *newest = &planner->full[planner->full_count - 1];
    if (body->kind == SR_ARCHIVE_FULL) {
        return body->sequence != newest->sequence;
    }
    return body->until_revision <= newest->revision ||
           (body->kind == SR_ARCHIVE_INCREMENTAL &&
            sr_plan_is_replaced(planner, body->sequence, body->until_revision));
}

static void count(struct verifier *verifier, const struct sr_manifest *manifest, bool decrypted,
                  const char *fault)
{
    struct sr_verified *verified = verifier->verified;
    const Strongroom__Manifest *body = manifest->body;
    pthread_mutex_lock(&verifier->lock);
    if (fault != NULL) {
        verified->faults++;
    } else {
        verified->full_backups += body->kind == SR_ARCHIVE_FULL ? 1 : 0;
        verified->incrementals += body->kind != SR_ARCHIVE_FULL ? 1 : 0;
        verified->bytes += body->size;
        verified->versions += decrypted ? body->versions : 0;
        verified->undecryptable += decrypted || verifier->verify->key == NULL ? 0 : 1;
    }
    if (verifier->verify->each != NULL) {
        verifier->verify->each(verifier->verify->arg, manifest, fault);
    }
    pthread_mutex_unlock(&verifier->lock);
}

/* Only the cluster's catalog shows whether it has pruned a backup, or someone else has deleted it.
 * So this is no fault, but the operator must learn that the backup was not verified. There can be
 * thousands of incremental ones, which are only counted. */
static void count_deleted(struct verifier *verifier, const struct sr_manifest *manifest)
{
    pthread_mutex_lock(&verifier->lock);
    verifier->verified->deleted++;
    if (manifest->body->kind == SR_ARCHIVE_FULL) {
        sr_plan_warn(verifier->planner.plan,
                     "full backup %" PRIu64 " was pruned or deleted, and cannot be restored",
                     manifest->body->sequence);
    }
    pthread_mutex_unlock(&verifier->lock);
}

/* Check one archive, on any thread. A fault is counted, and the others are still checked. */
static int check_archive(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct verifier *verifier = arg;
    const struct sr_verify *verify = verifier->verify;
    const struct sr_manifest *manifest = verifier->list[index];
    const struct sr_recovery_private *key = verify->key;
    struct sr_err local = {0};
    if (key != NULL && !sr_plan_can_decrypt(manifest, &key->public_half)) {
        key = NULL;
    }
    int status = verify_archive(target, manifest, key, verify->stopping, &local);
    if (status == SR_NOT_FOUND) {
        enum sr_manifest_presence presence;
        SR_TRY(sr_manifest_find(target, manifest, &presence, err));
        /* A lifecycle rule expires the hidden objects of a pruned backup in any order. */
        if (presence == SR_MANIFEST_ABSENT ||
            (presence == SR_MANIFEST_HIDDEN && may_be_pruned(&verifier->planner, manifest))) {
            count_deleted(verifier, manifest);
            return SR_OK;
        }
    }
    if (status != SR_OK && !is_fault(status)) {
        return sr_err_set(err, status, "%s: %s", manifest->body->object, local.text);
    }
    count(verifier, manifest, key != NULL, status == SR_OK ? NULL : local.text);
    return SR_OK;
}

static int check_archives(struct verifier *verifier, size_t number, struct sr_err *err)
{
    const struct sr_parallel parallel = {.targets = verifier->verify->targets,
                                         .stopping = verifier->verify->stopping,
                                         .call = check_archive,
                                         .arg = verifier};
    return sr_parallel_run(&parallel, number, NULL, err);
}

/* ---- Manifests ---- */

static bool add_manifest(struct sr_planner *planner, struct sr_manifest *manifest)
{
    struct verifier *verifier =
        (struct verifier *)(void *)((char *)planner - offsetof(struct verifier, planner));
    verifier->list[verifier->count++] = manifest;
    return true;
}

/* The first manifests determine the signer. Manifests by others are a fault, unless the caller
 * pinned a signer. */
static void check_signers(struct verifier *verifier, struct sr_manifest *const *list, size_t number)
{
    struct sr_planner *planner = &verifier->planner;
    struct sr_err *err = &planner->unknown_signer;
    if (planner->keys.size == 0) {
        (void)sr_plan_choose_signer(planner, list, number, err);
    }
    for (size_t i = 0; verifier->options.signed_by == NULL && err->status == SR_OK && i < number;
         i++) {
        if (sr_plan_signer(planner, list[i]) == SR_PLAN_SIGNER_UNKNOWN) {
            (void)sr_plan_reject_unknown_signer(planner, list[i], err);
        }
    }
    if (err->status != SR_OK && !verifier->has_unknown_signers) {
        verifier->has_unknown_signers = true;
        record_fault(verifier, err->text);
    }
}

static void require_segments(struct verifier *verifier, const Strongroom__Manifest *body)
{
    struct sr_audit_span *moved = &verifier->moved;
    if (body->audit_expired > moved->base.number) {
        moved->base.number = body->audit_expired;
    }
    if (body->audit_moved > moved->head.number) {
        moved->head.number = body->audit_moved;
        sr_put_u64(moved->head.hash, body->audit_moved_hash);
        verifier->prefix_id = body->cluster_id;
    }
}

/* Open the @number manifests of @parts, and append the trusted ones to the list. */
static int open_manifests(struct verifier *verifier, const struct sr_object_parts *parts,
                          size_t number, struct sr_err *err)
{
    size_t before = verifier->count;
    int status = sr_plan_open_each(&verifier->planner, parts, number, add_manifest, err);
    struct sr_manifest **fresh = verifier->list + before;
    check_signers(verifier, fresh, verifier->count - before);
    verifier->count =
        before + sr_plan_filter_trusted(&verifier->planner, fresh, verifier->count - before);
    for (size_t i = before; i < verifier->count; i++) {
        sr_subject_keys_require(&verifier->needed, verifier->list[i]->body->subject_keys);
        require_segments(verifier, verifier->list[i]->body);
        if (verifier->list[i]->body->kind == SR_ARCHIVE_CONSOLIDATED) {
            sr_plan_note_replaced(&verifier->planner, verifier->list[i]);
        }
        int64_t max_revision = verifier->list[i]->body->until_revision;
        verifier->max_revision =
            max_revision > verifier->max_revision ? max_revision : verifier->max_revision;
    }
    return status;
}

static void close_manifests(struct verifier *verifier, size_t from)
{
    while (verifier->count > from) {
        sr_manifest_free(verifier->list[--verifier->count]);
    }
}

/* Checks that the manifests form chains. @is_oldest: there are no older ones, so missing ones are
 * reported. */
static void check_chains(struct verifier *verifier, bool is_oldest)
{
    struct sr_manifest_chain found = {0};
    struct sr_err err = {0};
    int status =
        sr_plan_check_chains(&verifier->planner, verifier->list, verifier->count, &found, &err);
    if (status != SR_OK) {
        record_fault(verifier, err.text);
        return;
    }
    if (is_oldest && verifier->planner.unreadable.status == SR_OK) {
        sr_plan_warn_missing(verifier->planner.plan,
                             (enum sr_archive_kind)verifier->list[0]->body->kind, &found);
    }
}

/* ---- All backups ---- */

static int check_full_backups(struct verifier *verifier, struct sr_planner *planner,
                              struct sr_err *err)
{
    SR_TRY(open_manifests(verifier, planner->full, planner->full_count, err));
    if (verifier->count > 0) {
        check_chains(verifier, true);
        SR_TRY(check_archives(verifier, verifier->count, err));
    }
    return SR_OK;
}

static int verify_full_backups(struct verifier *verifier, struct sr_err *err)
{
    struct sr_planner *planner = &verifier->planner;
    verifier->list = sr_calloc(planner->full_count + 1, sizeof(struct sr_manifest *));
    int status = check_full_backups(verifier, planner, err);
    close_manifests(verifier, 0);
    sr_free(verifier->list);
    verifier->list = NULL;
    return status;
}

/* Keeps the oldest manifest for the next batch, because it links to the previous one. Its archive
 * has been checked. */
static void keep_oldest(struct verifier *verifier)
{
    size_t oldest = 0;
    for (size_t i = 1; i < verifier->count; i++) {
        if (verifier->list[i]->body->sequence < verifier->list[oldest]->body->sequence) {
            oldest = i;
        }
    }
    struct sr_manifest *kept = verifier->list[oldest];
    verifier->list[oldest] = verifier->list[0];
    verifier->list[0] = kept;
    close_manifests(verifier, 1);
}

/* Move @kept to the end and do not count it, because its archive has been checked. */
static void exclude_checked(struct verifier *verifier, const struct sr_manifest *kept,
                            size_t *number)
{
    for (size_t i = 0; kept != NULL && i < *number; i++) {
        if (verifier->list[i] == kept) {
            struct sr_manifest *last = verifier->list[--*number];
            verifier->list[*number] = verifier->list[i];
            verifier->list[i] = last;
            return;
        }
    }
}

static int check_incrementals(struct verifier *verifier, const struct sr_object_parts *names,
                              size_t count, size_t batch_max, struct sr_err *err)
{
    for (size_t left = count; left > 0;) {
        const struct sr_manifest *kept = verifier->count > 0 ? verifier->list[0] : NULL;
        size_t batch = left < batch_max ? left : batch_max;
        left -= batch;
        SR_TRY(open_manifests(verifier, names + left, batch, err));
        if (verifier->count > 0) {
            size_t fresh = verifier->count;
            check_chains(verifier, left == 0);
            exclude_checked(verifier, kept, &fresh);
            SR_TRY(check_archives(verifier, fresh, err));
            keep_oldest(verifier);
        }
    }
    return SR_OK;
}

/* Checks the @count backups of @names, which are all incremental or all consolidated. */
static int verify_incrementals(struct verifier *verifier, const struct sr_object_parts *names,
                               size_t count, struct sr_err *err)
{
    size_t batch_max =
        verifier->verify->batch_size == 0 ? BATCH_SIZE : verifier->verify->batch_size;
    verifier->list = sr_calloc(batch_max + 1, sizeof(struct sr_manifest *));
    int status = check_incrementals(verifier, names, count, batch_max, err);
    close_manifests(verifier, 0);
    sr_free(verifier->list);
    verifier->list = NULL;
    return status;
}

static void check_age(struct verifier *verifier)
{
    char text[SR_ERR_TEXT_MAX];
    int64_t known = verifier->verify->options.revision_min;
    if (verifier->max_revision < known) {
        (void)snprintf(
            text, sizeof(text),
            "stale: the backups end at revision %lld, and %lld is known to have been backed up",
            (long long)verifier->max_revision, (long long)known);
        record_fault(verifier, text);
    }
}

static int verify_subject_keys(struct verifier *verifier, struct sr_err *err)
{
    const struct sr_verify *verify = verifier->verify;
    struct sr_buf keys = {0};
    int status = sr_subject_keys_fetch(&verify->subjects, verify->targets.list[0],
                                       &verifier->needed, verifier->planner.plan->fingerprint,
                                       (struct sr_archive_keyring){.recovery_private = verify->key},
                                       &keys, err);
    sr_buf_wipe(&keys);
    if (is_fault(status)) {
        verifier->verified->lacks_keys = true;
        record_fault(verifier, err->text);
        return SR_OK;
    }
    return status;
}

static void record_gap(void *arg, const char *text)
{
    record_fault(arg, text);
}

/* Segments outlive recovery keys, so they are verified against their signed digests. */
static int verify_segments(struct verifier *verifier, struct sr_err *err)
{
    const struct sr_verify *verify = verifier->verify;
    struct sr_audit_segment_reader reader = {.targets = {verify->targets.list[0]},
                                             .target_count = 1,
                                             .prefix_id = verifier->prefix_id,
                                             .on_gap = record_gap,
                                             .arg = verifier};
    int status =
        sr_audit_segments_find(&reader, verifier->moved.base.number, &verifier->moved.head, err);
    const struct sr_audit_segment *list = (void *)reader.queue.data;
    for (size_t i = 0; status == SR_OK && i < reader.queue.size / sizeof(*list); i++) {
        status = verify->stopping != NULL && atomic_load(verify->stopping)
                     ? sr_err_set(err, SR_CLOSED, "canceled")
                     : sr_audit_segment_download(&reader, &list[i], err);
        verifier->verified->segments += status == SR_OK;
        status = status == SR_CORRUPT ? SR_OK : status;
    }
    verifier->verified->audit_missing = reader.missing;
    sr_audit_segments_close(&reader);
    return status;
}

/* Intact incremental backups are of no use without a full one, which may be the predecessor's. */
static int verify_predecessor(struct verifier *verifier, struct sr_err *err)
{
    struct sr_restore_options options = {.cluster_id = verifier->planner.plan->cluster_id,
                                         .signed_by = verifier->options.signed_by};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    int status = sr_plan_create_parallel(verifier->verify->targets, &options, &plan, err);
    if (is_fault(status)) {
        record_fault(verifier, err->text);
        return SR_OK;
    }
    SR_TRY(status);
    if (plan->predecessor != NULL) {
        sr_plan_warn(verifier->planner.plan,
                     "a restore also needs the backups of cluster %016" PRIx64
                     ": verify those with --cluster",
                     plan->predecessor->cluster_id);
    }
    return SR_OK;
}

static int verify_objects(struct verifier *verifier, struct sr_err *err)
{
    SR_TRY(sr_plan_list(&verifier->planner, err));
    SR_TRY(verify_full_backups(verifier, err));
    const struct sr_planner *planner = &verifier->planner;
    SR_TRY(verify_incrementals(verifier, planner->consolidated, planner->consolidated_count, err));
    SR_TRY(verify_incrementals(verifier, planner->incrementals, planner->incremental_count, err));
    if (verifier->planner.full_count > 0) {
        /* Backups that vanished were skipped as pruned, but the disk may have been unmounted. */
        SR_TRY(sr_check_has_full_backups(planner->target, planner->full[0].cluster_id, err));
    } else {
        SR_TRY(verify_predecessor(verifier, err));
    }
    if (verifier->needed.point.epoch > 0) {
        SR_TRY(verify_subject_keys(verifier, err));
    }
    check_age(verifier);
    return verify_segments(verifier, err);
}

int sr_verify_all(const struct sr_verify *verify, struct sr_verified *ret, struct sr_err *err)
{
    struct verifier verifier = {.verify = verify,
                                .verified = ret,
                                .options = {.cluster_id = verify->options.cluster_id,
                                            .current = verify->options.current,
                                            .signed_by = verify->options.signed_by,
                                            .target = verify->options.target,
                                            .salvage = true},
                                .lock = PTHREAD_MUTEX_INITIALIZER};
    *ret = (struct sr_verified){.plan = sr_zalloc(sizeof(struct sr_plan))};
    verifier.planner = (struct sr_planner){.targets = verify->targets,
                                           .target = verify->targets.list[0],
                                           .options = &verifier.options,
                                           .plan = ret->plan};
    int status = verify_objects(&verifier, err);
    ret->faults += ret->plan->rejected + ret->plan->unreadable;
    if (ret->full_backups + ret->incrementals == 0) { /* other clusters may use the target too, but
                                                       * this one must be there */
        ret->faults += ret->plan->foreign;
    }
    sr_planner_close(&verifier.planner);
    pthread_mutex_destroy(&verifier.lock);
    return status;
}
