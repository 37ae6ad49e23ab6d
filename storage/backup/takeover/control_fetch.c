/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the control rows in one cluster's backups at one target. A control row is a fact about
 * access, such as a user, a legal hold, or an erasure. A takeover, which replaces a cluster by a
 * new one, needs the latest of each from every source, or it could bring back a deleted user
 * (decision 0202).
 *
 * 1. Plan a restore of the newest state. If that fails, plan again with salvage, which skips
 *    corrupt backups.
 * 2. Check the signer. Any writer of the target could otherwise store rows that make it an
 *    administrator.
 * 3. Read the rows of the plan's full backup (its base), and of the incremental backups after it.
 *
 * Each row has a stamp, by which the caller merges it, so order and duplicates do not matter. A
 * failure therefore does not end the reading. The caller gets every row that is readable, and an
 * error if later ones may be missing. Positions are Raft log indexes, because rows change without a
 * new revision.
 */
#include "storage/backup/takeover/control_fetch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/generation.h"
#include "storage/backup/restore/archive_start.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/target/versions.h"

/* An operator is waiting, and a target that was lost with its region never responds. So a takeover
 * gives up soon, and also ignores the rate limit of routine backups. */
#define ATTEMPTS_MAX       2
#define CONNECT_TIMEOUT_MS 3000
#define STALL_TIMEOUT_MS   10000
/* The archives whose rows are downloaded at once. Each download can need 8 MiB of memory. */
#define BATCH_ARCHIVES 32

int sr_takeover_open_target(struct sr_target_config settings, struct sr_target **ret,
                            struct sr_err *err)
{
    settings.bytes_per_second = 0;
    if (!sr_target_is_local(settings.url)) { /* a directory rejects these settings */
        settings.max_attempts = ATTEMPTS_MAX;
        settings.connect_timeout_ms = CONNECT_TIMEOUT_MS;
        settings.stall_timeout_ms = STALL_TIMEOUT_MS;
    }
    return sr_target_open(&settings, ret, err);
}

/* There are two candidate keys, because a promoted cluster continues its parent's key rotations,
 * whereas a restored one starts with its own key. `takeover merge` can accept any signer, because
 * the operator reviews each change. */
static bool is_trusted(const struct sr_control_source *source, const struct sr_plan *plan)
{
    for (size_t i = 0; i < 2; i++) {
        if (source->signers[i] != NULL && sr_plan_descends_from(plan, source->signers[i])) {
            return true;
        }
    }
    return source->trusts_any_signer;
}

/* The download of the rows in one archive. */
struct archive_rows {
    const struct sr_manifest *manifest;
    struct sr_buf rows;
    struct sr_err failure;
};

/* The download is saved if the signed manifest counts no rows, or if the caller has all rows up to
 * its index. */
static bool needs_download(const struct sr_control_source *source,
                           const struct sr_manifest *manifest)
{
    return manifest->body->control_rows > 0 && manifest->body->index > source->skipped_index;
}

static void download_rows(const struct sr_control_source *source, struct sr_target *target,
                          struct archive_rows *archive)
{
    struct sr_err err = {0}; /* a call can leave a message here and still succeed */
    if (sr_archive_read_control_rows(archive->manifest, target, source->keyrings,
                                     source->keyring_count, &archive->rows, &err) != SR_OK) {
        archive->failure = err;
    }
}

/* The rows of a fetch so far. */
struct collected {
    struct sr_buf *rows;
    bool has_omitted; /* an archive could not be read, whether or not that matters to the caller */
};

/* Moves the rows of @archive to @out, and returns whether those are all. Keeps the first failure
 * that matters in @failure. */
static bool take_rows(const struct sr_control_source *source, struct archive_rows *archive,
                      struct collected *out, struct sr_err *failure)
{
    if (archive->rows.size > 0) {
        sr_buf_reserve_wiping(out->rows, archive->rows.size); /* they have password hashes */
        sr_buf_append(out->rows, archive->rows.data, archive->rows.size);
    }
    sr_buf_wipe(&archive->rows);
    out->has_omitted |= archive->failure.status != SR_OK;
    /* The caller's own state has reached that index, so an earlier backup is read only in case it
     * is of another history. Its failure is no loss. */
    if (archive->manifest->body->index > source->reached_index && failure->status == SR_OK) {
        *failure = archive->failure;
    }
    return archive->failure.status == SR_OK;
}

/* Returns whether the caller now has the rows of the archive. @failure is as for take_rows. */
static bool read_archive(const struct sr_control_source *source, const struct sr_manifest *manifest,
                         struct collected *out, struct sr_err *failure)
{
    struct archive_rows archive = {.manifest = manifest};
    if (needs_download(source, manifest)) {
        download_rows(source, source->targets.list[0], &archive);
    }
    return take_rows(source, &archive, out, failure);
}

/* Applications can set retain-until dates, so each of two thousand backups can have rows. One after
 * another, their downloads would take longer than a promotion waits. */
struct batch {
    const struct sr_control_source *source;
    uint64_t after, until; /* it has only backups whose log index is in this range */
    struct archive_rows archives[BATCH_ARCHIVES];
    size_t count;
    size_t taken;
};

static bool is_in_range(const struct batch *batch, const struct sr_manifest *manifest)
{
    return manifest->body->index > batch->after && manifest->body->index <= batch->until;
}

/* Runs on several threads. A failure must not stop the other downloads. */
static int download_in_batch(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    (void)err;
    struct batch *batch = arg;
    download_rows(batch->source, target, &batch->archives[index]);
    return SR_OK;
}

/* Returns the download of the incremental backup @at of @plan. Call it in the order of the plan,
 * for each one that is in the range, and needs a download. */
static struct archive_rows *next_download(struct batch *batch, const struct sr_plan *plan,
                                          size_t at)
{
    if (batch->taken == batch->count) {
        batch->taken = batch->count = 0;
        for (size_t i = at; i < plan->incremental_count && batch->count < BATCH_ARCHIVES; i++) {
            const struct sr_manifest *manifest = plan->incrementals[i];
            if (is_in_range(batch, manifest) && needs_download(batch->source, manifest)) {
                batch->archives[batch->count++] = (struct archive_rows){.manifest = manifest};
            }
        }
        struct sr_parallel parallel = {
            .targets = batch->source->targets, .call = download_in_batch, .arg = batch};
        sr_check(sr_parallel_run(&parallel, batch->count, NULL, NULL) == SR_OK);
    }
    sr_check(batch->archives[batch->taken].manifest == plan->incrementals[at]);
    return &batch->archives[batch->taken++];
}

/* Reads those between the base of @plan and the log index @until. Earlier ones add nothing, because
 * a full backup has all rows. Incremental backups after a gap are of no use for records, but their
 * rows are. */
static void read_incrementals(const struct sr_control_source *source, const struct sr_plan *plan,
                              uint64_t until, struct collected *out, struct sr_err *failure)
{
    /* Consolidated backups overlap, so the failure of one counts only if the next does not cover
     * it. */
    struct sr_err deferred = {0};
    uint64_t reached = sr_plan_base(plan)->body->index; /* by the archives before that failure */
    SR_AUTO_PTR(sr_free) struct batch *batch = sr_zalloc(sizeof(*batch));
    batch->source = source;
    batch->after = reached;
    batch->until = until;
    /* The plan omits the backups before the known one, which are no gap. */
    reached = source->known.index > reached ? source->known.index : reached;
    for (size_t i = 0; i < plan->incremental_count; i++) {
        const struct sr_manifest *manifest = plan->incrementals[i];
        const Strongroom__Manifest *body = manifest->body;
        bool is_consolidated = body->kind == SR_ARCHIVE_CONSOLIDATED;
        if (!is_in_range(batch, manifest) || (needs_download(source, manifest) &&
                                              !take_rows(source, next_download(batch, plan, i), out,
                                                         is_consolidated ? &deferred : failure))) {
            continue;
        }
        if (is_consolidated && body->since_index <= reached) {
            deferred = (struct sr_err){0};
        }
        if (deferred.status == SR_OK && body->since_index <= reached && body->index > reached) {
            reached = body->index;
        }
    }
    if (failure->status == SR_OK) {
        *failure = deferred;
    }
}

/* The incremental backups before a cluster's first full one continue those of its predecessor, and
 * together have all rows that the cluster has changed. */
static void read_before_first_full(const struct sr_control_source *source,
                                   const struct sr_manifest *full, struct collected *out,
                                   struct sr_err *failure)
{
    struct sr_plan_exclusion excluded = {.kind = SR_ARCHIVE_FULL, .sequence = full->body->sequence};
    struct sr_restore_options options = {.cluster_id = source->cluster_id,
                                         .signed_by = source->signed_by,
                                         .salvage = true,
                                         .excluded = &excluded,
                                         .excluded_count = 1,
                                         .omits_predecessor = true};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    if (sr_plan_create_parallel(source->targets, &options, &plan, &(struct sr_err){0}) == SR_OK &&
        is_trusted(source, plan)) {
        (void)read_archive(source, sr_plan_base(plan), out, failure);
        read_incrementals(source, plan, full->body->index, out, failure);
    }
}

/* The newest full backup may be corrupt, or use a key that the caller lacks. Most of its rows are
 * then still in an earlier one, and in the incremental backups between the two. The search runs
 * backward, because the newest readable one leaves the fewest of those to read. It does not clear
 * @failure, since the last changes before the base may be in no other backup. */
static void read_before_base(const struct sr_control_source *source, const struct sr_plan *plan,
                             struct collected *out, struct sr_err *failure)
{
    if (plan->full_count == 1) {
        read_before_first_full(source, plan->full[0], out, failure);
        return;
    }
    uint64_t base_index = sr_plan_base(plan)->body->index;
    struct sr_restore_options options = {
        .cluster_id = source->cluster_id, .signed_by = source->signed_by, .salvage = true};
    for (size_t i = plan->full_count; options.sequence == 0 && i-- > 0;) {
        if (plan->full[i]->body->index < base_index &&
            read_archive(source, plan->full[i], out, failure)) {
            options.sequence = plan->full[i]->body->sequence;
        }
    }
    /* The first plan has not read the incremental manifests before its base, so this needs another.
     * That reads the target again, which may have changed, so its signer is checked again. */
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *earlier = NULL;
    if (options.sequence != 0 &&
        sr_plan_create_parallel(source->targets, &options, &earlier, &(struct sr_err){0}) ==
            SR_OK &&
        is_trusted(source, earlier)) {
        read_incrementals(source, earlier, base_index, out, failure);
    }
}

static void read_plan(const struct sr_control_source *source, const struct sr_plan *plan,
                      struct collected *out, struct sr_err *failure)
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

/* The sequence numbers in the names are reported even if the backups are unusable. The caller
 * compares a later listing with them, to find what has arrived since. */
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

/* Adds the digest of the @kind in @list with the highest sequence, and returns that sequence, or 0.
 * A backup without a revision of its own may lack the commit time, which another one of that
 * revision then has. */
static uint64_t describe_newest(struct sr_manifest *const *list, size_t count,
                                enum sr_archive_kind kind, struct sr_fetched_backups *fetched)
{
    const struct sr_manifest *newest = NULL;
    for (size_t i = 0; i < count; i++) {
        const Strongroom__Manifest *body = list[i]->body;
        if (body->kind == kind && (newest == NULL || body->sequence > newest->body->sequence)) {
            newest = list[i];
        }
        if (body->until_revision == fetched->revision && fetched->commit_ms == 0) {
            fetched->commit_ms = body->newest_change_ms;
        }
    }
    if (newest != NULL) {
        memcpy(fetched->digests[fetched->digest_count++], newest->sha256, SR_SHA256_BYTES);
    }
    return newest != NULL ? newest->body->sequence : 0;
}

/* The new cluster records these digests as inherited. It deletes the old cluster's subject keys
 * only if its own survey of the target finds nothing newer (decision 0205). */
static void describe_members(const struct sr_plan *plan, struct sr_fetched_backups *ret)
{
    const Strongroom__Manifest *newest = plan->newest->body;
    const struct sr_manifest *identity = sr_plan_identity(plan);
    const Strongroom__Generation *generation = identity != NULL ? identity->body->generation : NULL;
    ret->generation = sr_generation_first(plan->cluster_id);
    if (generation != NULL) {
        ret->generation.store_id = generation->store_id;
        ret->generation.number = generation->number;
        ret->generation.start_ms = generation->start_ms;
        ret->generation.cluster_id = generation->cluster_id;
    }
    ret->member_count = 0;
    for (size_t i = 0; i < newest->n_members && i < SR_MEMBERS_MAX; i++) {
        const Strongroom__MemberInfo *member = newest->members[i];
        struct sr_fetched_member *copy = &ret->members[ret->member_count++];
        (void)snprintf(copy->name, sizeof(copy->name), "%s", member->name);
        (void)snprintf(copy->zone, sizeof(copy->zone), "%s", member->zone);
        (void)snprintf(copy->region, sizeof(copy->region), "%s", member->region);
        (void)snprintf(copy->peer_address, sizeof(copy->peer_address), "%s", member->peer_address);
        copy->is_voter = member->voter;
        copy->is_standby = member->standby;
    }
}

void sr_fetched_backups_of(const struct sr_plan *plan, struct sr_fetched_backups *ret)
{
    describe_names(plan, plan->cluster_id, ret);
    ret->index = plan->newest->body->index;
    ret->term = plan->newest->body->term;
    ret->revision = plan->newest->body->until_revision;
    const Strongroom__Manifest *newest = plan->newest->body;
    ret->missing_count = 0;
    for (size_t i = 0; i < newest->n_missing_backups_of && i < SR_MISSING_BACKUPS_MAX; i++) {
        ret->missing_backups_of[ret->missing_count++] = newest->missing_backups_of[i];
    }
    ret->trusted_count = 0;
    for (size_t i = 0; i < newest->n_inherited && i < SR_INHERITED_MAX; i++) {
        ProtobufCBinaryData digest = newest->inherited[i]->manifest_sha256;
        if (newest->inherited[i]->is_trusted && digest.len == SR_SHA256_BYTES) {
            memcpy(ret->trusted[ret->trusted_count++], digest.data, SR_SHA256_BYTES);
        }
    }
    ret->keys_folder_id = sr_subject_keys_needed_by(plan).folder_id;
    describe_members(plan, ret);
    memcpy(ret->fingerprint, plan->fingerprint, sizeof(ret->fingerprint));
    /* The search for backups behind delete markers starts from these. They come from trusted
     * manifests, because an attacker can add a higher name. */
    ret->known.revision = ret->revision;
    ret->known.last_full = describe_newest(plan->full, plan->full_count, SR_ARCHIVE_FULL, ret);
    ret->known.last_incremental =
        describe_newest(plan->incrementals, plan->incremental_count, SR_ARCHIVE_INCREMENTAL, ret);
}

void sr_inherited_add_fetched(struct sr_inherited *inherited,
                              const struct sr_fetched_backups *fetched, bool has_records)
{
    for (size_t i = 0; i < fetched->digest_count; i++) {
        sr_inherited_add(inherited, fetched->cluster_id,
                         (struct sr_bytes){fetched->digests[i], SR_SHA256_BYTES},
                         SR_INHERITED_TRUSTED | (has_records ? SR_INHERITED_RECORDS : 0));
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
    /* A takeover has the rows of a predecessor already, or fetches them separately. */
    struct sr_restore_options options = {.cluster_id = source->cluster_id,
                                         .signed_by = source->signed_by,
                                         .omits_predecessor = true,
                                         .known = source->known};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    struct sr_err failure = {0};
    /* The first plan is strict, because salvage would turn the error that the caller must report
     * into a warning. */
    int status = sr_plan_create_parallel(source->targets, &options, &plan, &failure);
    describe_names(plan, source->cluster_id, ret);
    /* The cluster has no backups here, so nothing is missed. With names but no usable full backup,
     * the same status is a failure. */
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
    struct collected collected = {.rows = out};
    if (status == SR_OK && is_trusted(source, plan)) {
        read_plan(source, plan, &collected, &failure);
    } else if (status == SR_OK) {
        (void)sr_err_set(&failure, SR_REJECTED,
                         "nothing shows that their signer %s belongs to this store",
                         plan->fingerprint);
    }
    /* The backups of a later signer were not read, so their index is unknown, and they may have
     * later rows (decision 0214). */
    if (status == SR_OK && plan->skipped_successor[0] != '\0') {
        return sr_err_set(err, SR_REJECTED,
                          "their signer %s may succeed the one that is used: if it is the "
                          "cluster's, restore with it as --signed-by, or without that option",
                          plan->skipped_successor);
    }
    /* A failure is ignored only if all manifests were read, and none is ahead of the caller. A
     * rejected or unreadable manifest has an unknown index, and so may be ahead. With reached_index
     * 0, the caller has no state that could have the rows. */
    bool is_later = status != SR_OK || plan->rejected + plan->unreadable > 0 ||
                    source->reached_index == 0 || plan->newest->body->index > source->reached_index;
    if (failure.status != SR_OK && is_later) {
        return sr_err_set(err, failure.status, "%s", failure.text);
    }
    /* An unknown signer can claim any index. If its backups were inherited, they would hide those
     * that they follow from the survey. */
    if (is_trusted(source, plan)) {
        sr_fetched_backups_of(plan, ret);
        ret->has_all_rows = source->skipped_index == 0 && source->known.index == 0 &&
                            failure.status == SR_OK && !collected.has_omitted;
    }
    return SR_OK;
}

/* ---- The newest names ---- */

/* What a listing shows of the manifests of one kind. */
struct listing {
    uint64_t known_sequence;
    size_t count;
    bool has_known;
    bool has_later;
};

/* Only manifests count, because an archive without one is not a complete backup. The names need no
 * verification, because a later one only makes the caller fetch, which checks the signer. */
static int note_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    struct listing *listing = arg;
    struct sr_object_parts parts;
    if (sr_object_parse(object->name, &parts) && parts.type == SR_OBJECT_MANIFEST) {
        listing->count++;
        listing->has_known |= parts.sequence == listing->known_sequence;
        listing->has_later |= parts.sequence > listing->known_sequence;
    }
    return SR_OK;
}

/* One later name settles the result, so SR_EXISTS ends what may be a long listing. */
static int stop_at_later(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    const struct listing *listing = arg;
    SR_TRY(note_name(arg, object, err));
    return listing->has_later ? sr_err_set(err, SR_EXISTS, "there is a later backup") : SR_OK;
}

/* Adds the manifests under @prefix to @listing, from its known one to the first later one. */
static int list_incremental(struct sr_target *target, uint64_t cluster_id, const char *prefix,
                            struct listing *listing, struct sr_err *err)
{
    struct sr_err cause = {0};
    char after[SR_OBJECT_NAME_BYTES_MAX];
    /* This name need not exist. It sorts before every manifest of that sequence number. */
    sr_object_name(cluster_id, SR_ARCHIVE_INCREMENTAL, listing->known_sequence, 0,
                   SR_OBJECT_ARCHIVE, after);
    int status = sr_target_list_readable(target, prefix, after, stop_at_later, listing, &cause);
    return status == SR_OK || listing->has_later ? SR_OK
                                                 : sr_err_set(err, status, "%s", cause.text);
}

/* This listing does not stop early, because it also counts the full backups. A target without any
 * may be the wrong place, such as an empty mount point, where the lack of later backups shows
 * nothing. */
static int list_full(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                     struct sr_newest_names *ret, struct sr_err *err)
{
    struct listing listing = {.known_sequence = last_full};
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_prefix(cluster_id, SR_ARCHIVE_FULL, prefix);
    SR_TRY(sr_target_list_readable(target, prefix, NULL, note_name, &listing, err));
    *ret = (struct sr_newest_names){listing.count, listing.has_later};
    return SR_OK;
}

/* This finds a later backup however far the sequence numbers have skipped. A promotion has only
 * seconds, and uses sr_list_newest_names instead. */
int sr_list_all_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                      uint64_t last_incremental, struct sr_newest_names *ret, struct sr_err *err)
{
    char prefix[SR_OBJECT_NAME_BYTES_MAX];
    struct listing listing = {.known_sequence = last_incremental};
    SR_TRY(list_full(target, cluster_id, last_full, ret, err));
    sr_object_prefix(cluster_id, SR_ARCHIVE_INCREMENTAL, prefix);
    SR_TRY(list_incremental(target, cluster_id, prefix, &listing, err));
    ret->has_later |= listing.has_later;
    return SR_OK;
}

/* A block is a range of sequence numbers with a common name prefix. Listing all blocks would be
 * slow, so only that of the last known incremental backup and the following one are listed. They
 * have the next backup, unless the sequence numbers have skipped an entire block, or it has been
 * deleted. The cluster deletes the known one first. */
int sr_list_newest_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                         uint64_t last_incremental, struct sr_newest_names *ret, struct sr_err *err)
{
    /* A new chain continues after the numbers of all removed targets, so its first backup can be in
     * any block. This listing is short too, because it ends at the first manifest. */
    if (last_incremental == 0) {
        return sr_list_all_names(target, cluster_id, last_full, 0, ret, err);
    }
    SR_TRY(list_full(target, cluster_id, last_full, ret, err));
    struct listing listing = {.known_sequence = last_incremental};
    for (uint64_t i = 0; i < 2 && !listing.has_later; i++) {
        char prefix[SR_OBJECT_NAME_BYTES_MAX];
        sr_object_block_prefix(cluster_id, SR_ARCHIVE_INCREMENTAL,
                               last_incremental / SR_BLOCK_SEQUENCES + i, prefix);
        SR_TRY(list_incremental(target, cluster_id, prefix, &listing, err));
    }
    ret->has_later |= listing.has_later;
    /* Consolidated backups may have replaced both blocks, without a later full backup. */
    return ret->has_later || listing.has_known
               ? SR_OK
               : sr_list_all_names(target, cluster_id, last_full, last_incremental, ret, err);
}
