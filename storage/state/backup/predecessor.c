/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the backups that a new cluster can continue from the catalog of the old one. A target
 * whose backups are known to be unusable gets no entry, and so waits for a full backup.
 */
#include "storage/state/backup/predecessor.h"

#include <string.h>

#include "base/check.h"
#include "storage/encryption/curves.h"
#include "storage/state/backup/backups.h"

const Strongroom__PredecessorBackups *
sr_backup_predecessor(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *full = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    if (full != NULL && full->last_sequence != 0) {
        return NULL;
    }
    for (size_t i = 0; i < catalog->n_predecessor; i++) {
        if (strcmp(catalog->predecessor[i]->target, target) == 0) {
            return catalog->predecessor[i];
        }
    }
    return NULL;
}

static bool is_digest_of(const Strongroom__ManifestDigest *digest, enum sr_archive_kind kind)
{
    return digest != NULL && digest->kind == (uint32_t)kind &&
           digest->sha256.len == SR_SHA256_BYTES;
}

bool sr_predecessor_is_valid(const Strongroom__PredecessorBackups *predecessor)
{
    bool is_valid = predecessor->cluster_id != 0 && predecessor->revision > 0 &&
                    predecessor->revision < predecessor->takeover_revision &&
                    is_digest_of(predecessor->full, SR_ARCHIVE_FULL) &&
                    (predecessor->earlier_full_sha256.len == 0 ||
                     predecessor->earlier_full_sha256.len == SR_SHA256_BYTES) &&
                    (predecessor->incremental == NULL ||
                     is_digest_of(predecessor->incremental, SR_ARCHIVE_INCREMENTAL) ||
                     is_digest_of(predecessor->incremental, SR_ARCHIVE_CONSOLIDATED)) &&
                    predecessor->n_consolidated_sha256 <= SR_PREDECESSOR_CONSOLIDATED_MAX;
    for (size_t i = 0; is_valid && i < predecessor->n_consolidated_sha256; i++) {
        is_valid = predecessor->consolidated_sha256[i].len == SR_SHA256_BYTES;
    }
    return is_valid;
}

/* ---- Lists ---- */

struct sr_predecessor_slot *sr_predecessors_add(struct sr_predecessors *predecessors)
{
    sr_check(predecessors->count < SR_BACKUP_TARGETS_MAX);
    struct sr_predecessor_slot *slot = &predecessors->slots[predecessors->count];
    strongroom__predecessor_backups__init(&slot->entry);
    strongroom__manifest_digest__init(&slot->full);
    strongroom__manifest_digest__init(&slot->incremental);
    slot->full.kind = SR_ARCHIVE_FULL;
    slot->incremental.kind = SR_ARCHIVE_INCREMENTAL;
    slot->entry.full = &slot->full;
    slot->entry.consolidated_sha256 = slot->consolidated;
    predecessors->list[predecessors->count++] = &slot->entry;
    return slot;
}

void sr_predecessors_attach(struct sr_predecessors *predecessors, int64_t takeover_revision,
                            Strongroom__BackupCatalog *catalog)
{
    catalog->predecessor = predecessors->list;
    catalog->n_predecessor = 0;
    for (size_t i = 0; i < predecessors->count; i++) {
        Strongroom__PredecessorBackups *entry = &predecessors->slots[i].entry;
        entry->takeover_revision = takeover_revision;
        /* Apply does not compare the revision of a completed backup with the state's. An invalid
         * entry would keep every member from loading the catalog. */
        if (sr_predecessor_is_valid(entry)) {
            predecessors->list[catalog->n_predecessor++] = entry;
        }
    }
}

/* ---- From a catalog ---- */

/* Whether the last backup at the target of @full is restorable, as far as @catalog shows. */
static bool is_restorable(const Strongroom__BackupCatalog *catalog,
                          const Strongroom__BackupChain *full)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, full->target, false);
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, full->target, SR_ARCHIVE_INCREMENTAL);
    return newest != NULL && newest->sequence == full->last_sequence &&
           (newest->tested_ms == 0 || newest->test_passed) &&
           !sr_backup_has_unrepaired_loss(catalog, full->target) &&
           (incremental == NULL || incremental->since_revision <= newest->revision);
}

/* Describes the last backup of @chain in @digest, and makes @entry end with it. */
static void end_with(Strongroom__PredecessorBackups *entry, const Strongroom__BackupChain *chain,
                     Strongroom__ManifestDigest *digest)
{
    digest->sequence = chain->last_sequence;
    digest->revision = chain->until_revision;
    digest->sha256 = chain->last_manifest_sha256;
    entry->revision = chain->until_revision;
    entry->index = chain->last_index;
    entry->audit_until = chain->audit_until;
    entry->finished_ms = chain->finished_ms;
}

static void describe_chains(const Strongroom__BackupCatalog *catalog,
                            const Strongroom__BackupChain *full, uint64_t cluster_id,
                            struct sr_predecessor_slot *slot)
{
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(catalog, full->target, SR_ARCHIVE_INCREMENTAL);
    const Strongroom__BackupChain *consolidated =
        sr_backup_chain(catalog, full->target, SR_ARCHIVE_CONSOLIDATED);
    Strongroom__PredecessorBackups *entry = &slot->entry;
    entry->target = full->target;
    entry->cluster_id = sr_backup_prefix_id(catalog, full->target, cluster_id);
    end_with(entry, full, &slot->full);
    /* A target's entries are sorted by sequence, so the last match is the newest. */
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *earlier = catalog->entry[i];
        if (strcmp(earlier->target, full->target) == 0 && earlier->sequence < full->last_sequence) {
            entry->earlier_full_sha256 = earlier->manifest_sha256;
        }
    }
    if (incremental != NULL && incremental->last_index > full->last_index) {
        entry->incremental = &slot->incremental;
        end_with(entry, incremental, &slot->incremental);
    }
    if (consolidated != NULL && consolidated->last_sequence != 0) {
        entry->consolidated_sequence = consolidated->last_sequence;
        slot->consolidated[0] = consolidated->last_manifest_sha256;
        slot->consolidated[1] = consolidated->previous_manifest_sha256;
        entry->n_consolidated_sha256 = slot->consolidated[1].len > 0 ? 2 : 1;
    }
}

void sr_predecessors_add_catalog(struct sr_predecessors *predecessors,
                                 const Strongroom__BackupCatalog *catalog, uint64_t cluster_id)
{
    for (size_t i = 0; i < catalog->n_chain && predecessors->count < SR_BACKUP_TARGETS_MAX; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_FULL && is_restorable(catalog, chain)) {
            describe_chains(catalog, chain, cluster_id, sr_predecessors_add(predecessors));
        }
    }
    /* A cluster without a full backup passes on its own predecessor's. Its successor uploads those
     * few hours of changes again, but a restore never needs the backups of more than two clusters.
     */
    for (size_t i = 0; i < catalog->n_predecessor && predecessors->count < SR_BACKUP_TARGETS_MAX;
         i++) {
        if (sr_backup_predecessor(catalog, catalog->predecessor[i]->target) != NULL) {
            sr_predecessors_add(predecessors)->entry = *catalog->predecessor[i];
        }
    }
}
