/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the manifests that a plan needs. A busy cluster keeps hundreds of thousands of incremental
 * backups, and listing them all takes minutes, although a restore needs only those after its full
 * backup (decision 0375).
 *
 * 1. List the target in name order, and skip the rest of each large folder. The full backups are
 *    always listed completely, so no cluster and no signer is missed. So are the consolidated ones.
 * 2. For each cluster whose incremental backups were skipped, read its newest other manifest. That
 *    names an incremental backup which it contains. List those from there on.
 * 3. Once the plan has a trusted full backup, it lists what is still omitted after that one.
 *
 * The manifest of step 2 may be forged. Step 3 keeps it from hiding a backup of the chosen cluster.
 */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "storage/backup/restore/original.h"
#include "storage/backup/restore/plan_internal.h"

/* Bounds the memory of a listing. One month with an incremental backup every five seconds has half
 * a million. Beyond the limit the plan fails, because a partial listing could omit the newest
 * backups unnoticed. */
#define LISTED_MAX ((size_t)8 * 1000 * 1000)

/* The rest of a folder is skipped after this many names, which take two requests. */
#define FOLDER_NAMES_MAX 2000
/* Names sort by their sequence only while it has ten digits. */
#define SEQUENCE_MAX UINT64_C(9999999999)

/* Changes of access add no revision, so a later incremental backup can have the same one. */
static bool is_later_archive(const struct sr_object_parts *a, const struct sr_object_parts *b)
{
    if (a->revision != b->revision) {
        return a->revision > b->revision;
    }
    return a->kind == SR_ARCHIVE_INCREMENTAL &&
           (b->kind != SR_ARCHIVE_INCREMENTAL || a->sequence > b->sequence);
}

static void add_archive(struct sr_planner *planner, const struct sr_object_parts *parts)
{
    struct sr_object_parts *list = (void *)planner->last_archives.data;
    size_t count = planner->last_archives.size / sizeof(*list);
    if (count == 0 || list[count - 1].cluster_id != parts->cluster_id) {
        sr_buf_append(&planner->last_archives, parts, sizeof(*parts));
    } else if (is_later_archive(parts, &list[count - 1])) {
        list[count - 1] = *parts;
    }
}

static int add_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct sr_planner *planner = arg;
    struct sr_object_parts parts = {0};
    if (planner->listed.size + planner->last_archives.size >= LISTED_MAX * sizeof(parts)) {
        return sr_err_set(err, SR_LIMIT, "%s: there are more than %zu manifests",
                          sr_target_title(planner->target), LISTED_MAX);
    }
    /* What a predecessor has stored after the backups that its successor continues is of no use. */
    int64_t revision_max = planner->linked != NULL ? planner->linked->revision : INT64_MAX;
    bool is_backup = sr_object_parse_listed(object, &parts) && parts.revision <= revision_max;
    /* A manifest is uploaded last, so an archive without one is not a complete backup. */
    if (is_backup && parts.type == SR_OBJECT_MANIFEST) {
        sr_buf_append(&planner->listed, &parts, sizeof(parts));
    } else if (is_backup && parts.type == SR_OBJECT_ARCHIVE) {
        add_archive(planner, &parts);
    }
    /* Earlier builds used this name. Their backups are reported as an old format, not as
     * missing. */
    planner->has_old_names |= fnmatch("*/snapshots/*.srm", object->name, 0) == 0;
    return SR_OK;
}

/* No later backup links to the last manifest, so only its archive shows that it is gone. An
 * interrupted or a running upload looks the same, so this is no error. */
void sr_plan_note_last_archive(const struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    const struct sr_object_parts *list = (const void *)planner->last_archives.data;
    struct sr_object_parts last = {0};
    for (size_t i = 0; i < planner->last_archives.size / sizeof(*list); i++) {
        if (list[i].cluster_id == plan->cluster_id && is_later_archive(&list[i], &last)) {
            last = list[i];
        }
    }
    for (size_t i = 0; i < plan->cluster_count; i++) {
        const struct sr_object_parts completed = {.kind = SR_ARCHIVE_INCREMENTAL,
                                                  .sequence = plan->clusters[i].last_incremental,
                                                  .revision = plan->clusters[i].newest_revision};
        if (plan->clusters[i].id == plan->cluster_id && is_later_archive(&last, &completed)) {
            sr_plan_warn(plan,
                         "the last backup, up to revision %" PRId64
                         ", is not included: it is unfinished, or has lost its manifest",
                         last.revision);
        }
    }
}

int sr_plan_open_untrusted(struct sr_target *target, const struct sr_object_parts *parts,
                           struct sr_manifest **ret, struct sr_err *err)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    const struct sr_manifest_expect expect = {.name = name, .cluster_id = parts->cluster_id};
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    *ret = NULL;
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision,
                   SR_OBJECT_MANIFEST, name);
    SR_TRY(sr_manifest_download(target, parts, &data, &size, err));
    return sr_manifest_open((struct sr_bytes){data, size}, &expect, ret, err);
}

struct sr_manifest *sr_plan_read_untrusted(struct sr_target *target,
                                           const struct sr_object_parts *parts)
{
    struct sr_manifest *manifest = NULL;
    (void)sr_plan_open_untrusted(target, parts, &manifest, &(struct sr_err){0});
    return manifest;
}

/* ---- With the cluster's catalog ---- */

/* Lists the full backups, and then blocks of incremental ones from the newest, until an entire
 * block precedes the requested full backup. A block is a range of sequence numbers with a common
 * name prefix. This saves each routine restore test a listing of hundreds of thousands of
 * objects. */
static int list_recent(struct sr_planner *planner, struct sr_err *err)
{
    const struct sr_restore_options *options = planner->options;
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    size_t count = 0;
    int64_t base = INT64_MAX;
    sr_object_prefix(options->cluster_id, SR_ARCHIVE_FULL, prefix);
    SR_TRY(sr_target_list_readable(planner->target, prefix, NULL, add_name, planner, err));
    const struct sr_object_parts *list = sr_plan_listed(planner, &count);
    for (size_t i = 0; i < count; i++) {
        /* Several names can have this sequence number, and none is verified yet. The lowest
         * revision lists enough for any of them. */
        if (list[i].sequence == options->sequence && list[i].revision < base) {
            base = list[i].revision;
        }
    }
    sr_object_prefix(options->cluster_id, SR_ARCHIVE_CONSOLIDATED, prefix);
    SR_TRY(sr_target_list_readable(planner->target, prefix, NULL, add_name, planner, err));
    (void)sr_plan_listed(planner, &count);
    uint64_t last = options->last_incremental / SR_BLOCK_SEQUENCES;
    /* The options come from the cluster's catalog of backups, and the target may be ahead of that.
     * So the first block that is listed is last + 1. */
    uint64_t block = last + 2;
    bool is_older = false;
    while (!is_older && block > options->oldest_incremental / SR_BLOCK_SEQUENCES) {
        size_t first = count;
        sr_object_block_prefix(options->cluster_id, SR_ARCHIVE_INCREMENTAL, --block, prefix);
        SR_TRY(sr_target_list_readable(planner->target, prefix, NULL, add_name, planner, err));
        list = sr_plan_listed(planner, &count);
        /* A failed upload uses up its sequence number, so an empty block shows nothing about the
         * earlier ones. The catalog's last block and the one after it never end the search, so a
         * stray name with a low revision there cannot cut the listing short. */
        is_older = block < last && count > first;
        for (size_t i = first; i < count; i++) {
            is_older &= list[i].revision < base;
        }
    }
    return SR_OK;
}

/* ---- Skipping large folders ---- */

/* A cluster whose incremental backups are listed up to the name `after`, and from `from` on. */
struct partial {
    uint64_t cluster_id;
    char after[SR_TARGET_NAME_MAX];
    uint64_t from; /* a sequence; UINT64_MAX: no more are listed yet; 0: all are */
};

struct scan {
    struct sr_planner *planner;
    char folder[SR_TARGET_NAME_MAX]; /* the first two components of the last name, with a slash */
    size_t folder_names;
    bool is_skipping;
};

/* Returns the length of "CLUSTER/KIND/" in @name, or 0 if it has fewer components. */
static size_t folder_length(const char *name)
{
    const char *first = strchr(name, '/');
    const char *second = first != NULL ? strchr(first + 1, '/') : NULL;
    return second != NULL ? (size_t)(second - name) + 1 : 0;
}

/* Whether @folder is the one in which the cluster that it names keeps backups of @kind. */
static bool is_backup_folder(const char *folder, enum sr_archive_kind kind,
                             uint64_t *ret_cluster_id)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    *ret_cluster_id = strtoull(folder, NULL, 16);
    sr_object_prefix(*ret_cluster_id, kind, prefix);
    return strcmp(folder, prefix) == 0;
}

static int scan_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct scan *scan = arg;
    struct partial partial = {.from = UINT64_MAX};
    size_t length = folder_length(object->name);
    SR_TRY(add_name(scan->planner, object, err));
    if (length != strlen(scan->folder) || strncmp(scan->folder, object->name, length) != 0) {
        (void)snprintf(scan->folder, sizeof(scan->folder), "%.*s", (int)length, object->name);
        scan->folder_names = 0;
    }
    if (length == 0 || ++scan->folder_names != FOLDER_NAMES_MAX ||
        is_backup_folder(scan->folder, SR_ARCHIVE_FULL, &partial.cluster_id) ||
        is_backup_folder(scan->folder, SR_ARCHIVE_CONSOLIDATED, &partial.cluster_id)) {
        return SR_OK;
    }
    if (is_backup_folder(scan->folder, SR_ARCHIVE_INCREMENTAL, &partial.cluster_id)) {
        (void)snprintf(partial.after, sizeof(partial.after), "%s", object->name);
        sr_buf_append(&scan->planner->partial, &partial, sizeof(partial));
    }
    scan->is_skipping = true;
    return sr_err_set(err, SR_CLOSED, "the listing continues after this folder");
}

static int scan_folders(struct sr_planner *planner, const char *prefix, struct sr_err *err)
{
    char after[SR_TARGET_NAME_MAX] = "";
    for (;;) {
        struct scan scan = {.planner = planner};
        struct sr_err local = {0};
        int status = sr_target_list_readable(planner->target, prefix, after[0] != 0 ? after : NULL,
                                             scan_name, &scan, &local);
        if (!scan.is_skipping) {
            return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", local.text);
        }
        /* With the character after the slash, this sorts after every name in the folder. */
        memcpy(after, scan.folder, sizeof(after));
        after[strlen(after) - 1] = '/' + 1;
    }
}

/* ---- Omitted incremental backups ---- */

static struct partial *find_partial(const struct sr_planner *planner, uint64_t cluster_id)
{
    struct partial *list = (void *)planner->partial.data;
    for (size_t i = 0; i < planner->partial.size / sizeof(*list); i++) {
        if (list[i].cluster_id == cluster_id) {
            return &list[i];
        }
    }
    return NULL;
}

uint64_t sr_plan_listed_from(const struct sr_planner *planner, uint64_t cluster_id)
{
    const struct partial *partial = find_partial(planner, cluster_id);
    return partial != NULL ? partial->from : 0;
}

struct range {
    struct sr_planner *planner;
    uint64_t end; /* the first sequence that is listed already */
    bool is_complete;
};

static int add_in_range(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct range *range = arg;
    struct sr_object_parts parts;
    if (sr_object_parse_listed(object, &parts) && parts.sequence >= range->end) {
        range->is_complete = true;
        return sr_err_set(err, SR_CLOSED, "the rest is listed already");
    }
    return add_name(range->planner, object, err);
}

int sr_plan_list_omitted(struct sr_planner *planner, uint64_t cluster_id, uint64_t sequence,
                         struct sr_err *err)
{
    struct partial *partial = find_partial(planner, cluster_id);
    sr_check(partial != NULL && sequence < partial->from);
    struct range range = {.planner = planner, .end = partial->from};
    struct sr_err local = {0};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    char start[SR_TARGET_NAME_MAX];
    sr_object_prefix(cluster_id, SR_ARCHIVE_INCREMENTAL, prefix);
    (void)snprintf(start, sizeof(start), "%s%010" PRIu64, prefix, sequence);
    bool closes_gap = strcmp(start, partial->after) <= 0;
    int status = sr_target_list_readable(
        planner->target, prefix, closes_gap ? partial->after : start, add_in_range, &range, &local);
    if (status != SR_OK && !range.is_complete) {
        return sr_err_set(err, status, "%s", local.text);
    }
    partial->from = closes_gap ? 0 : sequence;
    return SR_OK;
}

/* Returns the incremental backup that the newest full or consolidated one of @cluster_id claims to
 * contain. 0: it is unreadable, or from a release that did not state that. */
static uint64_t read_contained_sequence(const struct sr_planner *planner, uint64_t cluster_id)
{
    size_t count = 0;
    const struct sr_object_parts *list = sr_plan_listed(planner, &count);
    const struct sr_object_parts *newest = NULL;
    for (size_t i = 0; i < count; i++) {
        if (list[i].cluster_id == cluster_id && list[i].kind != SR_ARCHIVE_INCREMENTAL &&
            (newest == NULL || list[i].revision >= newest->revision)) {
            newest = &list[i];
        }
    }
    SR_AUTO_PTR(sr_manifest_free)
    struct sr_manifest *manifest =
        newest != NULL ? sr_plan_read_untrusted(planner->target, newest) : NULL;
    uint64_t sequence = manifest != NULL ? manifest->body->incremental_sequence : 0;
    return sequence <= SEQUENCE_MAX ? sequence : 0;
}

int sr_plan_list_names(struct sr_planner *planner, struct sr_err *err)
{
    char prefix[24] = "";
    if (planner->options->oldest_incremental != 0) {
        return list_recent(planner, err);
    }
    if (planner->options->cluster_id != 0) {
        (void)snprintf(prefix, sizeof(prefix), "%016" PRIx64 "/", planner->options->cluster_id);
    }
    if (!planner->may_omit_old || !sr_target_can_seek(planner->target)) {
        return sr_target_list_readable(planner->target, prefix, NULL, add_name, planner, err);
    }
    SR_TRY(scan_folders(planner, prefix, err));
    const struct partial *list = (const void *)planner->partial.data;
    for (size_t i = 0; i < planner->partial.size / sizeof(*list); i++) {
        uint64_t id = list[i].cluster_id;
        /* A server that lists out of order could name a cluster twice. */
        if (sr_plan_listed_from(planner, id) == UINT64_MAX) {
            SR_TRY(sr_plan_list_omitted(planner, id, read_contained_sequence(planner, id), err));
        }
    }
    return SR_OK;
}
