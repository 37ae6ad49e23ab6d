/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches and opens the manifests of a restore's plan. A manifest is the small signed file that
 * describes one backup. A plan can need thousands, so the target's latency dominates. They are
 * therefore fetched in batches, on several threads, and then validated in order:
 *
 *   names ──► a batch, fetched concurrently ──► each, in order: rejected, skipped, or accepted
 *
 * A failed download stops the batch, but is reported only when validation reaches that manifest. If
 * an earlier one is rejected, that is reported instead. The result is therefore the same as if they
 * were fetched one by one.
 *
 * Each thread writes only the results of its own downloads. The planner is changed only by the
 * calling thread, after the others exit, so it needs no lock. Whether a signer is trusted is
 * decided in plan_signer.c. With the option salvage, the caller accepts corruption, and an invalid
 * manifest is skipped with a warning.
 */
#include <stdatomic.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/restore/original.h"
#include "storage/backup/restore/plan_internal.h"
#include "storage/encryption/signed.h"

/* Manifests in a batch for each connection, so that the others stay busy while one waits. A batch
 * is limited because whatever it has beyond the last needed manifest is fetched in vain. */
#define BATCH_PER_TARGET ((size_t)16)
#define BATCH_MAX        ((size_t)256)
/* Bounds the memory of a batch. An incremental manifest has some hundred bytes, a full one has 34
 * more for each 8 MiB. Once a batch has more bytes than this, the remaining manifests are fetched
 * one by one. Downloads that have already started can exceed it by one manifest each. */
#define BATCH_BYTES_MAX ((size_t)64 * 1024 * 1024)

struct fetched {
    /* False: it is excluded, or the batch was full or had failed before it. */
    bool is_done;
    int status;
    struct sr_err err;
    uint8_t *data;
    size_t size;
};

struct batch {
    const struct sr_planner *planner;
    const struct sr_object_parts *list;
    struct fetched *fetched; /* for each entry of list */
    size_t count;
    atomic_size_t bytes; /* of all manifests in the batch */
};

/* Whether the @status of a download may concern this object alone. A lifecycle rule may have moved
 * it to cold storage, or it is on a bad block. That must not fail a plan which does not need it. If
 * all reads are denied, the plan still fails, because it finds no full backup. */
static bool is_unreadable(int status)
{
    return status == SR_REJECTED || status == SR_IO;
}

/* Whether @status concerns the content of the object, so that others may still be good. This is for
 * the status of opening a manifest, where SR_REJECTED means that it is not the expected one. From a
 * download, the same status means that the target has denied the read. */
static bool is_rejection(int status)
{
    return status == SR_CORRUPT || status == SR_REJECTED || status == SR_FORMAT;
}

/* Whether the caller has found the archive of this manifest corrupt in an earlier attempt. The
 * manifest itself is valid, so the plan would otherwise choose it again. */
static bool is_excluded(const struct sr_restore_options *options,
                        const struct sr_object_parts *parts)
{
    for (size_t i = 0; options->salvage && i < options->excluded_count; i++) {
        uint64_t cluster_id = options->excluded[i].cluster_id;
        if (options->excluded[i].kind == parts->kind &&
            (cluster_id == 0 || cluster_id == parts->cluster_id) &&
            options->excluded[i].sequence == parts->sequence) {
            return true;
        }
    }
    return false;
}

static void name_of(const struct sr_object_parts *parts, char out[SR_OBJECT_NAME_BYTES_MAX])
{
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, out);
}

/* ---- One manifest ---- */

static void fetch_manifest(struct sr_target *target, const struct sr_object_parts *parts,
                           struct fetched *fetched)
{
    fetched->status =
        sr_manifest_download(target, parts, &fetched->data, &fetched->size, &fetched->err);
    fetched->is_done = true;
}

/* Whether the manifest is valid, but was made for another target. SR_REJECTED also has other
 * causes, such as a swapped name, so the manifest is opened again without that one requirement. */
static bool is_foreign(struct sr_bytes file, const struct sr_manifest_expect *expect)
{
    const struct sr_manifest_expect any = {.name = expect->name, .cluster_id = expect->cluster_id};
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    struct sr_err ignored = {0};
    return sr_manifest_open(file, &any, &manifest, &ignored) == SR_OK;
}

static int open_fetched(struct sr_planner *planner, const struct sr_object_parts *parts,
                        const char *name, const struct fetched *fetched, struct sr_manifest **ret,
                        struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    struct sr_bytes file = {fetched->data, fetched->size};
    /* The plan selects backups by their names, which are not signed. So the manifest must agree
     * with its name, or a writer of the target could pass off an old backup as a new one. */
    struct sr_manifest_expect expect = {
        .name = name, .cluster_id = parts->cluster_id, .target = options->target};
    int status = sr_manifest_open(file, &expect, ret, err);
    if (status != SR_REJECTED || !is_foreign(file, &expect)) {
        return status;
    }
    /* A target that was renamed still has the backups of its earlier name. They are not corrupt,
     * and there can be thousands, so only the first gets a warning. */
    planner->plan->foreign++;
    if (planner->foreign.status == SR_OK) {
        planner->foreign = *err;
        sr_plan_warn(planner->plan, "skipped, with all others like it: %s", err->text);
    }
    return SR_OK;
}

/* Remembers the newest unreadable manifests. Once the archives are chosen,
 * sr_plan_explain_unreadable fails the plan if one of them would have led further. */
static int skip_unreadable(struct sr_planner *planner, const struct sr_object_parts *parts,
                           const struct sr_err *cause)
{
    if (planner->unreadable.status == SR_OK) {
        sr_plan_warn(planner->plan, "cannot be read: %s", cause->text);
    }
    /* The highest revision is enough, because steps that reach it also reach the others. No name
     * has revision 0, so the first cause is always stored. */
    if (parts->revision > planner->unreadable_revision) {
        planner->unreadable_revision = parts->revision;
        planner->unreadable = *cause;
    }
    struct sr_plan *plan = planner->plan;
    plan->unreadable++;
    /* A backup that adds no revision does not fail the plan, but can have changes of access. These
     * fields let a takeover detect that it may miss those. */
    if (parts->kind == SR_ARCHIVE_FULL && parts->sequence > plan->unreadable_full_sequence) {
        plan->unreadable_full_sequence = parts->sequence;
        plan->unreadable_full_revision = parts->revision;
    } else if (parts->kind != SR_ARCHIVE_FULL &&
               parts->revision > plan->unreadable_incremental_revision) {
        plan->unreadable_incremental_revision = parts->revision;
    }
    return SR_OK;
}

static int validate_manifest(struct sr_planner *planner, const struct sr_object_parts *parts,
                             const struct fetched *fetched, struct sr_manifest **ret,
                             struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_err local = {0};
    int status = fetched->status;
    name_of(parts, name);
    /* Retention may have deleted it since the listing. It is treated as if it had not been listed,
     * so later backups reveal the gap if the plan needs it. */
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    if (is_unreadable(status)) {
        return skip_unreadable(planner, parts, &fetched->err);
    }
    /* No genuine manifest is that large, so this is corruption, which salvage may skip. */
    if (status == SR_LIMIT) {
        status = sr_err_set(&local, SR_CORRUPT, "manifest %s: edited: it exceeds the maximum size",
                            name);
    } else if (status != SR_OK) { /* a server error, not a fault of the manifest */
        /* Even salvage fails here. Skipping a backup during an outage would lose its writes. */
        return sr_err_set(err, status, "%s", fetched->err.text);
    } else {
        status = open_fetched(planner, parts, name, fetched, ret, &local);
    }
    if (planner->options->salvage && is_rejection(status)) {
        sr_plan_warn(planner->plan, "skipped: %s", local.text);
        planner->plan->rejected++;
        planner->plan->unsupported += status == SR_FORMAT;
        return SR_OK;
    }
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", local.text);
}

/* Opens one manifest. @fetched may have it already. Its bytes are freed at once, so that the
 * manifests which are fetched one by one do not add up beyond the batch's limit. */
static int open_one(struct sr_planner *planner, const struct sr_object_parts *parts,
                    struct fetched *fetched, struct sr_manifest **ret, struct sr_err *err)
{
    if (is_excluded(planner->options, parts)) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        name_of(parts, name);
        sr_plan_warn(planner->plan, "skipped: the backup of %s is corrupt", name);
        return SR_OK;
    }
    if (parts->has_old_version && !planner->has_old_versions) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        name_of(parts, name);
        planner->has_old_versions = true;
        sr_plan_warn(
            planner->plan,
            "%s was deleted or overwritten: using its original version, as for all others like it",
            name);
    }
    /* There was no batch, or it has stopped before this manifest. */
    if (!fetched->is_done) {
        fetch_manifest(planner->target, parts, fetched);
    }
    int status = validate_manifest(planner, parts, fetched, ret, err);
    sr_free(fetched->data);
    fetched->data = NULL;
    return status;
}

int sr_plan_open(struct sr_planner *planner, const struct sr_object_parts *parts,
                 struct sr_manifest **ret, struct sr_err *err)
{
    struct fetched fetched = {0};
    return open_one(planner, parts, &fetched, ret, err);
}

/* ---- Batches ---- */

/* Runs on several threads. An error that fails the plan stops further downloads. */
static int fetch_ahead(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct batch *batch = arg;
    struct fetched *fetched = &batch->fetched[index];
    if (is_excluded(batch->planner->options, &batch->list[index]) ||
        atomic_load(&batch->bytes) > BATCH_BYTES_MAX) {
        return SR_OK;
    }
    fetch_manifest(target, &batch->list[index], fetched);
    atomic_fetch_add(&batch->bytes, fetched->size);
    /* These failures concern one object, and validate_manifest may continue after them. Any other
     * would probably recur for each remaining download. */
    return fetched->status == SR_OK || fetched->status == SR_NOT_FOUND ||
                   fetched->status == SR_LIMIT || is_unreadable(fetched->status)
               ? SR_OK
               : sr_err_set(err, fetched->status, "%s", fetched->err.text);
}

/* With one connection, fetching ahead would save no time. */
static size_t batch_max(const struct sr_planner *planner)
{
    size_t count = planner->targets.count * BATCH_PER_TARGET;
    return planner->targets.count == 1 ? 1 : count < BATCH_MAX ? count : BATCH_MAX;
}

/* Whether, by its name, this incremental backup is the last one that is needed. The batch ends
 * there. That does not apply while later manifests are read for the digests that make it trusted
 * (is_linking). A name has no time, so a time bound cannot end a batch early. Full backups are all
 * needed, to determine the signer. */
static bool may_be_last(const struct sr_planner *planner, const struct sr_object_parts *parts)
{
    const struct sr_restore_options *options = planner->options;
    return parts->kind == SR_ARCHIVE_INCREMENTAL && options->revision != 0 &&
           !planner->is_linking && parts->revision >= options->revision;
}

static size_t batch_size(const struct sr_planner *planner, const struct sr_object_parts *list,
                         size_t count)
{
    size_t max = batch_max(planner);
    size_t size = 1;
    while (size < count && size < max && !may_be_last(planner, &list[size - 1])) {
        size++;
    }
    return size;
}

static int visit_batch(struct batch *batch, struct sr_planner *planner, sr_plan_visit_cb visit,
                       bool *ret_done, struct sr_err *err)
{
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && !*ret_done && i < batch->count; i++) {
        struct sr_manifest *manifest = NULL;
        status = open_one(planner, &batch->list[i], &batch->fetched[i], &manifest, err);
        if (manifest != NULL) {
            *ret_done = !visit(planner, manifest);
        }
    }
    return status;
}

static int open_batch(struct sr_planner *planner, const struct sr_object_parts *list, size_t count,
                      sr_plan_visit_cb visit, bool *ret_done, struct sr_err *err)
{
    struct batch batch = {.planner = planner,
                          .list = list,
                          .count = count,
                          .fetched = sr_calloc(count, sizeof(struct fetched))};
    struct sr_parallel parallel = {.targets = planner->targets, .call = fetch_ahead, .arg = &batch};
    (void)sr_parallel_run(&parallel, count, NULL, NULL); /* visit_batch reports failures */
    int status = visit_batch(&batch, planner, visit, ret_done, err);
    for (size_t i = 0; i < count; i++) {
        /* These are the downloads that the visit has not reached. The others are NULL by now. */
        sr_free(batch.fetched[i].data);
    }
    sr_free(batch.fetched);
    return status;
}

int sr_plan_open_each(struct sr_planner *planner, const struct sr_object_parts *list, size_t count,
                      sr_plan_visit_cb visit, struct sr_err *err)
{
    bool done = false;
    for (size_t at = 0, size; !done && at < count; at += size) {
        size = batch_size(planner, list + at, count - at);
        SR_TRY(open_batch(planner, list + at, size, visit, &done, err));
    }
    return SR_OK;
}
