/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans a restore of the source's newest state, and reads only the control rows of its archives.
 */
#include "storage/backup/takeover/control_fetch.h"

#include <inttypes.h>
#include <string.h>

#include "storage/backup/restore/archive_start.h"

#define ATTEMPTS_MAX       2
#define CONNECT_TIMEOUT_MS 3000
#define STALL_TIMEOUT_MS   10000

int sr_takeover_open_target(struct sr_target_config settings, struct sr_target **ret,
                            struct sr_err *err)
{
    settings.bytes_per_second = 0;
    if (strncmp(settings.url, "file:", strlen("file:")) != 0) { /* which rejects these settings */
        settings.max_attempts = ATTEMPTS_MAX;
        settings.connect_timeout_ms = CONNECT_TIMEOUT_MS;
        settings.stall_timeout_ms = STALL_TIMEOUT_MS;
    }
    return sr_target_open(&settings, ret, err);
}

static bool is_trusted(const struct sr_control_source *source, const struct sr_plan *plan)
{
    for (size_t i = 0; i < 2; i++) {
        if (source->signers[i] != NULL && sr_plan_descends_from(plan, source->signers[i])) {
            return true;
        }
    }
    return source->trusts_any_signer;
}

/* Returns whether the caller now has the rows of the archive. Keeps the first failure that matters
 * in @failure. */
static bool read_archive(const struct sr_control_source *source, const struct sr_manifest *manifest,
                         struct sr_buf *out, struct sr_err *failure)
{
    struct sr_err err = {0};
    if (manifest->body->control_rows == 0 || manifest->body->index <= source->skipped_index ||
        sr_archive_read_control_rows(manifest, source->targets.list[0], source->keyrings,
                                     source->keyring_count, out, &err) == SR_OK) {
        return true;
    }
    if (manifest->body->index > source->reached_index && failure->status == SR_OK) {
        *failure = err;
    }
    return false;
}

/* Reads those between the base of @plan and the log index @until. Incremental backups after a gap
 * are of no use for records, but their rows are. */
static void read_incrementals(const struct sr_control_source *source, const struct sr_plan *plan,
                              uint64_t until, struct sr_buf *out, struct sr_err *failure)
{
    for (size_t i = 0; i < plan->incremental_count; i++) {
        uint64_t index = plan->incrementals[i]->body->index;
        if (index > sr_plan_base(plan)->body->index && index <= until) {
            (void)read_archive(source, plan->incrementals[i], out, failure);
        }
    }
}

/* The newest full backup may be corrupt, or use a key that the caller lacks. Most of its rows are
 * then still in an earlier one, and in the incremental backups between the two. */
static void read_before_base(const struct sr_control_source *source, const struct sr_plan *plan,
                             struct sr_buf *out, struct sr_err *failure)
{
    uint64_t base_index = sr_plan_base(plan)->body->index;
    struct sr_restore_options options = {
        .cluster_id = source->cluster_id, .signed_by = source->signed_by, .salvage = true};
    for (size_t i = plan->full_count; options.sequence == 0 && i-- > 0;) {
        if (plan->full[i]->body->index < base_index &&
            read_archive(source, plan->full[i], out, failure)) {
            options.sequence = plan->full[i]->body->sequence;
        }
    }
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *earlier = NULL;
    if (options.sequence != 0 &&
        sr_plan_create_parallel(source->targets, &options, &earlier, &(struct sr_err){0}) ==
            SR_OK &&
        is_trusted(source, earlier)) {
        read_incrementals(source, earlier, base_index, out, failure);
    }
}

static void read_plan(const struct sr_control_source *source, const struct sr_plan *plan,
                      struct sr_buf *out, struct sr_err *failure)
{
    if (!read_archive(source, sr_plan_base(plan), out, failure)) {
        read_before_base(source, plan, out, failure);
    }
    read_incrementals(source, plan, UINT64_MAX, out, failure);
}

/* Returns what the names at the target show of the cluster, whose backups may be unusable, or NULL
 * if it has none. */
static const struct sr_plan_cluster *find_cluster(const struct sr_plan *plan, uint64_t cluster_id)
{
    for (size_t i = 0; i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == cluster_id) {
            return &plan->clusters[i];
        }
    }
    return NULL;
}

/* ---- What was fetched ---- */

static void describe_names(const struct sr_plan *plan, uint64_t cluster_id,
                           struct sr_fetched_backups *ret)
{
    const struct sr_plan_cluster *names = find_cluster(plan, cluster_id);
    *ret = (struct sr_fetched_backups){.cluster_id = cluster_id, .known.cluster_id = cluster_id};
    if (names != NULL) {
        ret->last_full = names->last_full;
        ret->last_incremental = names->last_incremental;
    }
}

/* Adds the digest of the one of @list with the highest sequence, and returns that sequence, or 0. A
 * backup without a revision of its own may lack the commit time, which another one of that revision
 * then has. */
static uint64_t describe_newest(struct sr_manifest *const *list, size_t count,
                                struct sr_fetched_backups *fetched)
{
    const struct sr_manifest *newest = NULL;
    for (size_t i = 0; i < count; i++) {
        const Strongroom__Manifest *body = list[i]->body;
        newest = newest == NULL || body->sequence > newest->body->sequence ? list[i] : newest;
        if (body->until_revision == fetched->revision && fetched->commit_ms == 0) {
            fetched->commit_ms = body->newest_change_ms;
        }
    }
    if (newest != NULL) {
        memcpy(fetched->digests[fetched->digest_count++], newest->sha256, SR_SHA256_BYTES);
    }
    return newest != NULL ? newest->body->sequence : 0;
}

void sr_fetched_backups_of(const struct sr_plan *plan, struct sr_fetched_backups *ret)
{
    describe_names(plan, plan->cluster_id, ret);
    ret->index = plan->newest->body->index;
    ret->revision = plan->newest->body->until_revision;
    memcpy(ret->fingerprint, plan->fingerprint, sizeof(ret->fingerprint));
    ret->known.revision = ret->revision;
    ret->known.last_full = describe_newest(plan->full, plan->full_count, ret);
    ret->known.last_incremental = describe_newest(plan->incrementals, plan->incremental_count, ret);
}

void sr_inherited_add_fetched(struct sr_inherited *inherited,
                              const struct sr_fetched_backups *fetched, bool has_records)
{
    for (size_t i = 0; i < fetched->digest_count; i++) {
        sr_inherited_add(inherited, fetched->cluster_id,
                         (struct sr_bytes){fetched->digests[i], SR_SHA256_BYTES}, has_records);
    }
}

/* ---- Fetching ---- */

/* A plan ignores an unreadable manifest that adds no revision, but that can still have rows. Unless
 * it is of the last revision, a later backup repeats them or the plan has failed. */
static bool omits_last_backup(const struct sr_plan *plan)
{
    return plan->unreadable_incremental_revision >= plan->revision ||
           (plan->unreadable_full_sequence > sr_plan_base(plan)->body->sequence &&
            plan->unreadable_full_revision >= plan->revision);
}

int sr_control_fetch(const struct sr_control_source *source, struct sr_buf *out,
                     struct sr_fetched_backups *ret, struct sr_err *err)
{
    struct sr_restore_options options = {.cluster_id = source->cluster_id,
                                         .signed_by = source->signed_by};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    struct sr_err failure = {0};
    int status = sr_plan_create_parallel(source->targets, &options, &plan, &failure);
    describe_names(plan, source->cluster_id, ret);
    if (status == SR_NOT_FOUND && find_cluster(plan, source->cluster_id) == NULL) {
        return SR_OK;
    }
    if (status == SR_OK) {
        failure = (struct sr_err){0};
        if (omits_last_backup(plan)) {
            (void)sr_err_set(&failure, SR_IO, "a manifest of revision %" PRId64 " cannot be read",
                             plan->revision);
        }
    } else { /* some backups are corrupt or missing, so read the others */
        options.salvage = true;
        sr_plan_free(plan);
        status = sr_plan_create_parallel(source->targets, &options, &plan, &(struct sr_err){0});
    }
    if (status == SR_OK && is_trusted(source, plan)) {
        read_plan(source, plan, out, &failure);
    } else if (status == SR_OK) {
        (void)sr_err_set(&failure, SR_REJECTED,
                         "nothing shows that their signer %s belongs to this store",
                         plan->fingerprint);
    }
    /* Those backups were not read, so their index is unknown. */
    if (status == SR_OK && plan->skipped_successor[0] != '\0') {
        return sr_err_set(err, SR_REJECTED,
                          "their signer %s may succeed the one that is used: if it is the "
                          "cluster's, restore with it as --signed-by, or without that option",
                          plan->skipped_successor);
    }
    bool is_later = status != SR_OK || plan->rejected + plan->unreadable > 0 ||
                    source->reached_index == 0 || plan->newest->body->index > source->reached_index;
    if (failure.status != SR_OK && is_later) {
        return sr_err_set(err, failure.status, "%s", failure.text);
    }
    /* An unknown signer can claim any index. If its backups were inherited, they would hide those
     * that they follow from the survey. */
    if (is_trusted(source, plan)) {
        sr_fetched_backups_of(plan, ret);
    }
    return SR_OK;
}

/* ---- The newest names ---- */

/* What a listing shows of the manifests of one kind. */
struct listing {
    uint64_t known_sequence;
    size_t count;
    bool has_later;
};

static int note_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    struct listing *listing = arg;
    struct sr_object_parts parts;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST) {
        listing->count++;
        listing->has_later |= parts.sequence > listing->known_sequence;
    }
    return SR_OK;
}

/* Two blocks of incremental backups are enough. Retention deletes the next ones only after a later
 * full backup. */
int sr_list_newest_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                         uint64_t last_incremental, struct sr_newest_names *ret, struct sr_err *err)
{
    struct listing full = {.known_sequence = last_full};
    struct listing incremental = {.known_sequence = last_incremental};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(cluster_id, SR_ARCHIVE_FULL, prefix);
    SR_TRY(sr_target_list(target, prefix, note_name, &full, err));
    for (uint64_t i = 0; i < 2; i++) {
        sr_object_block_prefix(cluster_id, last_incremental / SR_BLOCK_SEQUENCES + i, prefix);
        SR_TRY(sr_target_list(target, prefix, note_name, &incremental, err));
    }
    *ret = (struct sr_newest_names){full.count, full.has_later || incremental.has_later};
    return SR_OK;
}
