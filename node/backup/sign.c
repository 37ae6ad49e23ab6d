/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and signs the manifest of an uploaded archive. It links to earlier manifests, so that a
 * restore notices a missing one.
 */
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "node/backup/attempt.h"
#include "node/backup/takeover/fence.h"
#include "proto/level.h"
#include "storage/backup/signers.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/expected_members.h"

/* Link to all full backups at the target, except the previous one, which has a field of its own. */
static void fill_kept(const struct attempt *attempt, uint64_t previous,
                      Strongroom__ManifestLink *links, Strongroom__ManifestLink **pointers,
                      Strongroom__Manifest *manifest)
{
    const Strongroom__BackupCatalog *catalog = attempt->catalog;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, attempt->job->config->name) == 0 && entry->sequence != previous &&
            manifest->n_kept < SR_MANIFEST_KEPT_MAX) {
            Strongroom__ManifestLink *link = &links[manifest->n_kept];
            strongroom__manifest_link__init(link);
            link->sequence = entry->sequence;
            link->sha256 = entry->manifest_sha256;
            pointers[manifest->n_kept++] = link;
        }
    }
    manifest->kept = pointers;
}

/* Returns the base of an incremental backup: the newest full backup at or before its start
 * revision. */
static const Strongroom__BackupEntry *base_of(const struct attempt *attempt)
{
    const Strongroom__BackupEntry *found = NULL;
    for (size_t i = 0; i < attempt->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = attempt->catalog->entry[i];
        bool is_ours = strcmp(entry->target, attempt->job->config->name) == 0;
        if (is_ours && (found == NULL || entry->revision <= attempt->since)) {
            found = entry;
        }
    }
    return found;
}

static void fill_base(const struct attempt *attempt, Strongroom__Manifest *manifest)
{
    const Strongroom__BackupEntry *base = base_of(attempt);
    if (base != NULL) {
        manifest->base_archive_id = base->archive_id;
    } else {
        manifest->predecessor =
            sr_unconst(sr_backup_predecessor(attempt->catalog, manifest->target));
        sr_check(manifest->predecessor != NULL); /* job_since has found one of the two */
    }
}

static void fill_times(struct attempt *attempt, Strongroom__Manifest *manifest)
{
    attempt->newest_change_ms = attempt->info.newest_time_ms;
    if (attempt->job->kind == SR_ARCHIVE_FULL && attempt->newest_change_ms == 0) {
        attempt->newest_change_ms = attempt->started_ms; /* nothing was ever written */
    }
    const Strongroom__BackupChain *chain =
        sr_backup_chain(attempt->catalog, attempt->job->config->name, attempt->job->kind);
    if (attempt->job->kind != SR_ARCHIVE_FULL && chain != NULL &&
        chain->until_revision == attempt->info.header.revision) {
        attempt->newest_change_ms = chain->newest_change_ms; /* only the audit log has grown */
    }
    attempt->finished_ms = sr_clock_wall_ms();
    if (attempt->finished_ms < attempt->started_ms) { /* the clock moved backward */
        attempt->finished_ms = attempt->started_ms;
    }
    manifest->started_ms = attempt->started_ms;
    manifest->finished_ms = attempt->finished_ms;
    manifest->newest_change_ms = attempt->newest_change_ms;
}

static bool is_configured(const struct sr_config_backup *config, const char *target)
{
    for (size_t i = 0; i < config->targets_count; i++) {
        if (strcmp(config->targets[i].name, target) == 0) {
            return true;
        }
    }
    return false;
}

/* Lists the last manifests of targets that are no longer configured, which may be earlier names of
 * this target. No later manifest links to them, so nothing else would authenticate them once their
 * signing key is retired (decision 0041). Returns the count. */
static size_t list_renamed(const struct sr_config_backup *config,
                           const Strongroom__BackupCatalog *catalog,
                           ProtobufCBinaryData digests[SR_BACKUP_RENAMED_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (!is_configured(config, catalog->entry[i]->target)) {
            digests[count++] = catalog->entry[i]->manifest_sha256;
        }
    }
    for (size_t i = 0; i < catalog->n_chain && count < SR_BACKUP_RENAMED_MAX; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind != SR_ARCHIVE_FULL && chain->last_sequence > 0 &&
            !is_configured(config, chain->target)) {
            digests[count++] = chain->last_manifest_sha256;
        }
    }
    return count;
}

/* Links to the two latest consolidated backups in @catalog, which must outlive @builder's use. */
static void link_consolidated(struct sr_manifest_builder *builder,
                              const Strongroom__BackupCatalog *catalog)
{
    Strongroom__Manifest *manifest = &builder->manifest;
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, manifest->target, SR_ARCHIVE_CONSOLIDATED);
    manifest->consolidated_sha256 = builder->consolidated_sha256;
    for (size_t i = 0; chain != NULL && i < SR_CONSOLIDATED_LINKS_MAX; i++) {
        ProtobufCBinaryData digest =
            i == 0 ? chain->last_manifest_sha256 : chain->previous_manifest_sha256;
        if (digest.len > 0) {
            builder->consolidated_sha256[manifest->n_consolidated_sha256++] = digest;
        }
    }
}

/* Signs the manifest. The catalog is read after the secret, so it already lists the key that the
 * secret replaced. */
static int sign(struct attempt *attempt, struct sr_manifest_builder *builder,
                const struct sr_backup_secret *secret, struct sr_err *err)
{
    const struct sr_backup_context *context = attempt->job->context;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    sr_signers_fill(builder, catalog, secret->public_key);
    if (attempt->job->kind != SR_ARCHIVE_INCREMENTAL) {
        link_consolidated(builder, catalog);
    }
    Strongroom__Manifest manifest = builder->manifest;
    /* The incremental backups have reached the end of the archive, so their chain has all steps. */
    const Strongroom__BackupChain *current =
        sr_backup_chain(catalog, manifest.target, SR_ARCHIVE_INCREMENTAL);
    if (attempt->job->kind == SR_ARCHIVE_CONSOLIDATED && current != NULL) {
        manifest.largest_step = current->largest_step;
    }
    ProtobufCBinaryData renamed[SR_BACKUP_RENAMED_MAX];
    if (attempt->job->kind == SR_ARCHIVE_FULL && manifest.n_retired_keys > 0) {
        manifest.n_renamed_sha256 = list_renamed(context->config, catalog, renamed);
        manifest.renamed_sha256 = renamed;
    }
    Strongroom__Generation generation = sr_backup_generation(context);
    manifest.generation =
        attempt->job->kind == SR_ARCHIVE_FULL || manifest.predecessor != NULL ? &generation : NULL;
    manifest.inherited = catalog->inherited;
    manifest.n_inherited = catalog->n_inherited;
    manifest.missing_backups_of = catalog->missing_backups_of;
    manifest.n_missing_backups_of = catalog->n_missing_backups_of;
    manifest.unchecked_ends = catalog->unchecked_ends;
    manifest.n_unchecked_ends = catalog->n_unchecked_ends;
    manifest.has_missed_sources = sr_backup_has_missed_sources(catalog);
    /* An earlier version would restore a later level's state without enforcing its rules (decision
     * 0314). The level is read after the archive was made, so it covers all of its contents. It is
     * 0 until the membership is initialized. */
    unsigned level = sr_store_feature_level(context->store);
    manifest.format = level > manifest.format ? level : manifest.format;
    /* The catalog of the claim is older than the archive, which thus contains that backup. */
    const Strongroom__BackupChain *incrementals =
        sr_backup_chain(attempt->catalog, attempt->job->config->name, SR_ARCHIVE_INCREMENTAL);
    if (attempt->job->kind != SR_ARCHIVE_INCREMENTAL && incrementals != NULL &&
        level >= SR_LEVEL_LISTING_HINTS) {
        manifest.incremental_sequence = incrementals->last_sequence;
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(context->store);
    struct sr_expected_members members;
    if (level >= SR_LEVEL_MANIFEST_MEMBERS) {
        sr_expected_members(membership, attempt->finished_ms, &members);
        manifest.members = members.list;
        manifest.n_members = members.count;
    }
    return sr_manifest_sign(&manifest, secret->signing_seed, &attempt->manifest,
                            attempt->manifest_sha256, err);
}

/* States which backup this one continues, where the links alone no longer show a gap. @chain is
 * that of its kind, or NULL. */
static void fill_start(const struct attempt *attempt, const Strongroom__BackupChain *chain,
                       struct sr_manifest_builder *builder)
{
    Strongroom__Manifest *manifest = &builder->manifest;
    if (attempt->job->kind == SR_ARCHIVE_CONSOLIDATED) {
        sr_manifest_builder_set_consolidated(builder);
        manifest->since_sequence = attempt->start.sequence;
        manifest->since_index = attempt->start.index;
        manifest->incremental_sha256 = attempt->start.manifest_sha256;
    } else if (chain != NULL && chain->until_revision == attempt->since &&
               sr_backup_chain(attempt->catalog, chain->target, SR_ARCHIVE_CONSOLIDATED) != NULL) {
        manifest->since_index = chain->last_index;
    }
}

int attempt_sign_manifest(struct attempt *attempt, struct sr_err *err)
{
    const struct sr_backup_context *context = attempt->job->context;
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = SR_TAKE(attempt->secret);
    struct sr_archive_keyring keyring = sr_backup_keyring(context, secret);
    const Strongroom__BackupChain *chain =
        sr_backup_chain(attempt->catalog, attempt->job->config->name, attempt->job->kind);
    size_t entries = attempt->catalog->n_entry + 1;
    SR_AUTO_PTR(sr_free) Strongroom__ManifestLink *links = sr_zalloc(entries * sizeof(*links));
    SR_AUTO_PTR(sr_free)
    Strongroom__ManifestLink **pointers = sr_zalloc(entries * sizeof(*pointers));
    SR_AUTO(sr_manifest_builder_close) struct sr_manifest_builder builder = {0};
    bool has_previous = chain != NULL && chain->last_sequence > 0;

    sr_manifest_builder_init(&builder, attempt->claim->sequence, &attempt->info, &attempt->digests,
                             &keyring);
    Strongroom__Manifest *manifest = &builder.manifest;
    manifest->cluster_name = sr_unconst(context->cluster_name);
    manifest->member_id = context->member_id;
    manifest->subject_keys = attempt->job->keys.stored.text;
    manifest->target = attempt->job->config->name;
    manifest->region = sr_unconst(sr_target_region(attempt->job->target));
    fill_times(attempt, manifest);
    struct sr_audit_span moved = sr_store_audit_moved(context->store);
    manifest->audit_expired = attempt->audit_expired = moved.base.number;
    manifest->audit_moved = moved.head.number;
    manifest->audit_moved_hash = sr_get_u64(moved.head.hash);
    if (attempt->job->kind == SR_ARCHIVE_FULL) {
        fill_kept(attempt, has_previous ? chain->last_sequence : 0, links, pointers, manifest);
    } else {
        fill_base(attempt, manifest);
        fill_start(attempt, chain, &builder);
        manifest->oldest_sequence = has_previous && chain->oldest_sequence > 0
                                        ? chain->oldest_sequence
                                        : attempt->claim->sequence;
    }
    if (has_previous) {
        sr_manifest_builder_set_previous(&builder, chain->last_sequence,
                                         chain->last_manifest_sha256.data);
    }
    return sign(attempt, &builder, secret, err);
}
