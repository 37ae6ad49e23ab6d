/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies commands on catalog entries: pruning, restore test results, missing backups, and target
 * removal.
 */
#include <string.h>

#include "storage/encryption/archive_key.h"
#include "storage/state/backup/catalog_builder.h"

/* Returns the sequence of the newest tested full backup of @target, which must be kept for disaster
 * recovery; 0 if there is none. */
static uint64_t last_tested(const struct sr_catalog_builder *builder, const char *target)
{
    uint64_t sequence = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        if (builder->entries[i]->test_passed && strcmp(builder->entries[i]->target, target) == 0) {
            sequence = builder->entries[i]->sequence; /* they are in order */
        }
    }
    return sequence;
}

static bool is_listed(const Strongroom__BackupPrune *prune, uint64_t sequence)
{
    for (size_t i = 0; i < prune->n_sequence; i++) {
        if (prune->sequence[i] == sequence) {
            return true;
        }
    }
    return false;
}

static void prune_entries(struct sr_catalog_builder *builder, const Strongroom__BackupPrune *prune)
{
    size_t kept = 0;
    for (size_t i = 0; i < builder->catalog.n_entry; i++) {
        if (strcmp(builder->entries[i]->target, prune->target) == 0 &&
            is_listed(prune, builder->entries[i]->sequence)) {
            builder->changed = true;
        } else {
            builder->entries[kept++] = builder->entries[i];
        }
    }
    builder->catalog.n_entry = kept;
}

static uint64_t saturating_sub(uint64_t from, uint64_t by)
{
    return from > by ? from - by : 0;
}

static void prune_incrementals(struct sr_catalog_builder *builder,
                               const Strongroom__BackupPrune *prune)
{
    Strongroom__BackupChain *chain = &builder->chain;
    if (!sr_backup_edit_chain(builder, prune->target, SR_ARCHIVE_INCREMENTAL) ||
        chain->oldest_sequence == 0 || prune->incremental_before <= chain->oldest_sequence) {
        return;
    }
    if (prune->incremental_before > chain->last_sequence) {
        chain->oldest_sequence = 0; /* none is left */
        chain->objects = 0;
        chain->bytes = 0;
    } else {
        chain->oldest_sequence = prune->incremental_before;
        chain->objects = saturating_sub(chain->objects, prune->incremental_objects);
        chain->bytes = saturating_sub(chain->bytes, prune->incremental_bytes);
    }
    if (chain->since_revision != 0 && prune->incremental_until > chain->since_revision) {
        chain->since_revision = prune->incremental_until;
    }
    builder->changed = true;
}

enum sr_api_error sr_backup_prune(struct sr_catalog_builder *builder,
                                  const Strongroom__BackupPrune *prune)
{
    uint64_t tested = last_tested(builder, prune->target);
    if (tested != 0 && is_listed(prune, tested)) {
        return SR_API_BACKUP_INVALID;
    }
    prune_entries(builder, prune);
    if (prune->incremental_before > 0) {
        prune_incrementals(builder, prune);
    }
    return SR_API_NONE;
}

enum sr_api_error sr_backup_set_test_result(struct sr_catalog_builder *builder,
                                            const Strongroom__BackupRestoreTest *tested)
{
    size_t at = sr_backup_entry_position(builder, tested->target, tested->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, tested->target) != 0 ||
        builder->entries[at]->sequence != tested->sequence ||
        builder->entries[at]->archive_id.len != tested->archive_id.len ||
        memcmp(builder->entries[at]->archive_id.data, tested->archive_id.data,
               tested->archive_id.len) != 0) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    if (tested->now_ms == 0 || tested->success != (tested->reason[0] == 0)) {
        return SR_API_BACKUP_INVALID;
    }
    builder->entry = *builder->entries[at];
    builder->entries[at] = &builder->entry;
    builder->entry.tested_ms = tested->now_ms;
    builder->entry.test_duration_ms = tested->duration_ms;
    builder->entry.test_passed = tested->success;
    builder->entry.test_failure = sr_backup_copy_reason(builder, tested->reason);
    builder->changed = true;
    return SR_API_NONE;
}

enum sr_api_error sr_backup_set_missing(struct sr_catalog_builder *builder,
                                        const Strongroom__BackupMissing *missing)
{
    if (missing->sequence == 0) {
        Strongroom__BackupChain *chain = &builder->chain;
        if (!sr_backup_edit_chain(builder, missing->target, SR_ARCHIVE_INCREMENTAL)) {
            return SR_API_BACKUP_NOT_FOUND;
        }
        builder->changed = missing->incremental_until > chain->since_revision;
        chain->since_revision =
            builder->changed ? missing->incremental_until : chain->since_revision;
        return SR_API_NONE;
    }
    size_t at = sr_backup_entry_position(builder, missing->target, missing->sequence);
    if (at == builder->catalog.n_entry ||
        strcmp(builder->entries[at]->target, missing->target) != 0 ||
        builder->entries[at]->sequence != missing->sequence) {
        return SR_API_BACKUP_NOT_FOUND;
    }
    if ((builder->entries[at]->missing_ms != 0) != (missing->now_ms != 0)) {
        builder->entry = *builder->entries[at];
        builder->entry.missing_ms = missing->now_ms;
        builder->entries[at] = &builder->entry;
        builder->changed = true;
    }
    return SR_API_NONE;
}

/* The sequence numbers of a removed target are never reused, since its objects may still exist. */
enum sr_api_error sr_backup_remove_target(struct sr_catalog_builder *builder,
                                          const Strongroom__BackupRemoveTarget *removal)
{
    Strongroom__BackupCatalog *catalog = &builder->catalog;
    size_t claims = 0;
    size_t chains = 0;
    size_t entries = 0;
    for (size_t i = 0; i < catalog->n_claim; i++) {
        if (strcmp(builder->claims[i]->target, removal->target) != 0) {
            builder->claims[claims++] = builder->claims[i];
        }
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = builder->chains[i];
        if (strcmp(chain->target, removal->target) != 0) {
            builder->chains[chains++] = builder->chains[i];
        } else if (chain->claimed_sequence > catalog->removed_sequence) {
            catalog->removed_sequence = chain->claimed_sequence;
        }
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(builder->entries[i]->target, removal->target) != 0) {
            builder->entries[entries++] = builder->entries[i];
        }
    }
    if (chains == catalog->n_chain) { /* every claim and entry has a chain */
        return SR_API_BACKUP_NOT_FOUND;
    }
    catalog->n_claim = claims;
    catalog->n_chain = chains;
    catalog->n_entry = entries;
    builder->changed = true;
    return SR_API_NONE;
}
