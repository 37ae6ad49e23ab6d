/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches and opens the manifests of a plan. They are fetched in batches, on several threads, and
 * then judged one after the other:
 *
 *   names ──► a batch, fetched on all targets ──► each, in order: refused, left out, or taken
 *
 * A failed download ends the batch, but is reported only when it is the turn of that manifest. If
 * an earlier one is refused, that is reported instead. So the result is the same as if they were
 * fetched one by one.
 */
#include <stdatomic.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/plan_internal.h"
#include "storage/keys/signed.h"

/* For each target, so that the others stay busy while one waits. */
#define BATCH_PER_TARGET ((size_t)16)
#define BATCH_MAX        ((size_t)256)
/* An incremental manifest has some hundred bytes, a full one has 34 more for each 8 MiB. Once a
 * batch has more bytes than this, the remaining manifests are fetched one by one. */
#define BATCH_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* The result of one download. */
struct fetched {
    bool is_done; /* false: it was left out, or there was no room */
    int status;
    struct sr_err err;
    uint8_t *data;
    size_t size;
};

struct batch {
    const struct sr_planning *planning;
    const struct sr_object_parts *list;
    struct fetched *fetched; /* for each entry of list */
    size_t count;
    atomic_size_t bytes; /* of all manifests in the batch */
};

/* Whether @status concerns this object alone. A lifecycle rule may have moved it to cold storage,
 * or it is on a bad block. Without any permission to read, no full backup is found either. */
static bool is_kept_back(int status)
{
    return status == SR_REJECTED || status == SR_IO;
}

/* Whether @status concerns the content of the object, so that others may still be good. */
static bool is_rejection(int status)
{
    return status == SR_CORRUPT || status == SR_REJECTED || status == SR_FORMAT;
}

static bool is_left_out(const struct sr_restore_options *options, const struct sr_object_parts *parts)
{
    for (size_t i = 0; options->salvage && i < options->without_count; i++) {
        if (options->without[i].kind == parts->kind && options->without[i].sequence == parts->sequence) {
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

/* ---- One ---- */

static void fetch_manifest(struct sr_target *target, const struct sr_object_parts *parts,
                           struct fetched *fetched)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    name_of(parts, name);
    fetched->status = sr_target_get_bytes(target, name, SR_SIGNED_BYTES_MAX, &fetched->data,
                                          &fetched->size, &fetched->err);
    fetched->is_done = true;
}

/* Whether the manifest is valid, but was made for another target. */
static bool is_foreign(struct sr_bytes file, const struct sr_manifest_expect *expect)
{
    const struct sr_manifest_expect any = {.name = expect->name, .cluster_id = expect->cluster_id};
    struct sr_manifest *manifest = NULL;
    struct sr_err ignored = {0};
    bool is = sr_manifest_open(file, &any, &manifest, &ignored) == SR_OK;
    sr_manifest_free(manifest);
    return is;
}

static int open_fetched(struct sr_planning *planning, const struct sr_object_parts *parts,
                        const char *name, const struct fetched *fetched, struct sr_manifest **ret,
                        struct sr_err *err)
{
    const struct sr_restore_options *options = planning->options;
    struct sr_bytes file = {fetched->data, fetched->size};
    struct sr_manifest_expect expect = {
        .name = name, .cluster_id = parts->cluster_id, .target = options->target};
    int status = sr_manifest_open(file, &expect, ret, err);
    if (status != SR_REJECTED || !is_foreign(file, &expect)) {
        return status;
    }
    planning->plan->foreign++;
    if (planning->foreign.status == SR_OK) {
        planning->foreign = *err;
        sr_plan_warn(planning->plan, "passed over, as all of its kind: %s", err->text);
    }
    return SR_OK;
}

static int pass_over(struct sr_planning *planning, const struct sr_object_parts *parts,
                     const struct sr_err *why)
{
    if (planning->unreadable.status == SR_OK) {
        sr_plan_warn(planning->plan, "cannot be read: %s", why->text);
    }
    if (parts->revision > planning->unreadable_revision) {
        planning->unreadable_revision = parts->revision;
        planning->unreadable = *why;
    }
    planning->plan->unreadable++;
    return SR_OK;
}

static int judge_manifest(struct sr_planning *planning, const struct sr_object_parts *parts,
                          const struct fetched *fetched, struct sr_manifest **ret,
                          struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_err local = {0};
    int status = fetched->status;
    name_of(parts, name);
    if (status == SR_NOT_FOUND) { /* pruned meanwhile; the chain shows that it is missing */
        return SR_OK;
    }
    if (is_kept_back(status)) {
        return pass_over(planning, parts, &fetched->err);
    }
    if (status == SR_LIMIT) {
        status = sr_err_set(&local, SR_CORRUPT, "manifest %s: edited: it is larger than any", name);
    } else if (status != SR_OK) { /* the server failed, which says nothing about the manifest */
        return sr_err_set(err, status, "%s", fetched->err.text);
    } else {
        status = open_fetched(planning, parts, name, fetched, ret, &local);
    }
    if (planning->options->salvage && is_rejection(status)) {
        sr_plan_warn(planning->plan, "left out: %s", local.text);
        planning->plan->left_out++;
        return SR_OK;
    }
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", local.text);
}

/* Open one manifest. @fetched may have it already, and is released. */
static int open_one(struct sr_planning *planning, const struct sr_object_parts *parts,
                    struct fetched *fetched, struct sr_manifest **ret, struct sr_err *err)
{
    if (is_left_out(planning->options, parts)) {
        char name[SR_OBJECT_NAME_BYTES_MAX];
        name_of(parts, name);
        sr_plan_warn(planning->plan, "left out: what belongs to %s is damaged", name);
        return SR_OK;
    }
    if (!fetched->is_done) {
        fetch_manifest(planning->target, parts, fetched);
    }
    int status = judge_manifest(planning, parts, fetched, ret, err);
    sr_free(fetched->data);
    fetched->data = NULL;
    return status;
}

int sr_plan_open(struct sr_planning *planning, const struct sr_object_parts *parts,
                 struct sr_manifest **ret, struct sr_err *err)
{
    struct fetched fetched = {0};
    return open_one(planning, parts, &fetched, ret, err);
}

/* ---- Many ---- */

/* Runs on several threads. A failure that ends the plan stops further downloads. */
static int fetch_ahead(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct batch *batch = arg;
    struct fetched *fetched = &batch->fetched[index];
    if (is_left_out(batch->planning->options, &batch->list[index]) ||
        atomic_load(&batch->bytes) > BATCH_BYTES_MAX) {
        return SR_OK;
    }
    fetch_manifest(target, &batch->list[index], fetched);
    atomic_fetch_add(&batch->bytes, fetched->size);
    return fetched->status == SR_OK || fetched->status == SR_NOT_FOUND ||
                   fetched->status == SR_LIMIT || is_kept_back(fetched->status)
               ? SR_OK
               : sr_err_set(err, fetched->status, "%s", fetched->err.text);
}

static size_t batch_max(const struct sr_planning *planning)
{
    size_t count = planning->targets.count * BATCH_PER_TARGET;
    return planning->targets.count == 1 ? 1 : count < BATCH_MAX ? count : BATCH_MAX;
}

/* Whether, by its name, this incremental backup is the last one that is needed. */
static bool may_be_last(const struct sr_planning *planning, const struct sr_object_parts *parts)
{
    const struct sr_restore_options *options = planning->options;
    return parts->kind == SR_ARCHIVE_INCREMENTAL && options->revision != 0 && !planning->is_vouching &&
           parts->revision >= options->revision;
}

static size_t batch_size(const struct sr_planning *planning, const struct sr_object_parts *list,
                         size_t count)
{
    size_t max = batch_max(planning);
    size_t size = 1;
    while (size < count && size < max && !may_be_last(planning, &list[size - 1])) {
        size++;
    }
    return size;
}

static int take_batch(struct batch *batch, struct sr_planning *planning, sr_plan_take_cb take,
                      bool *ret_enough, struct sr_err *err)
{
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && !*ret_enough && i < batch->count; i++) {
        struct sr_manifest *manifest = NULL;
        status = open_one(planning, &batch->list[i], &batch->fetched[i], &manifest, err);
        if (manifest != NULL) {
            *ret_enough = !take(planning, manifest);
        }
    }
    return status;
}

static int open_batch(struct sr_planning *planning, const struct sr_object_parts *list,
                      size_t count, sr_plan_take_cb take, bool *ret_enough, struct sr_err *err)
{
    struct batch batch = {.planning = planning,
                          .list = list,
                          .count = count,
                          .fetched = sr_calloc(count, sizeof(struct fetched))};
    struct sr_parallel parallel = {
        .targets = planning->targets, .call = fetch_ahead, .arg = &batch};
    (void)sr_parallel_run(&parallel, count, NULL, NULL); /* take_batch reports failures */
    int status = take_batch(&batch, planning, take, ret_enough, err);
    for (size_t i = 0; i < count; i++) {
        sr_free(batch.fetched[i].data);
    }
    sr_free(batch.fetched);
    return status;
}

int sr_plan_open_each(struct sr_planning *planning, const struct sr_object_parts *list,
                      size_t count, sr_plan_take_cb take, struct sr_err *err)
{
    bool enough = false;
    int status = SR_OK;
    for (size_t at = 0, size; status == SR_OK && !enough && at < count; at += size) {
        size = batch_size(planning, list + at, count - at);
        status = open_batch(planning, list + at, size, take, &enough, err);
    }
    return status;
}
