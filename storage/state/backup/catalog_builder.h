/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the next backup catalog. The builder points into the current catalog and the command,
 * copies only what changes, and lives until it is packed. For use inside storage/ only; no function
 * here can fail.
 */
#ifndef SR_STORAGE_STATE_BACKUP_CATALOG_BUILDER_H
#define SR_STORAGE_STATE_BACKUP_CATALOG_BUILDER_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "proto/limits.h"

#define SR_BACKUP_CHAINS_MAX ((size_t)2 * SR_BACKUP_TARGETS_MAX) /* one for each kind */

struct sr_catalog_builder {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupClaim *claims[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupEntry *entries[SR_BACKUP_ENTRIES_MAX];
    Strongroom__BackupClaim claim; /* the new version of the claim, chain or entry that changes */
    Strongroom__BackupChain chain;
    Strongroom__BackupEntry entry;
    char reason[SR_BACKUP_REASON_BYTES_MAX + 1];
    bool changed;
};

/* @catalog must outlive @builder, and be within its bounds. */
void sr_catalog_builder_init(struct sr_catalog_builder *builder,
                             const Strongroom__BackupCatalog *catalog);

/* By target, then by kind. */
int sr_backup_compare(const char *target, uint32_t kind, const char *other, uint32_t other_kind);
/* The position of a claim, chain or entry, or the position where it would be inserted. */
size_t sr_backup_claim_position(const struct sr_catalog_builder *builder, const char *target,
                                uint32_t kind);
size_t sr_backup_chain_position(const struct sr_catalog_builder *builder, const char *target,
                                uint32_t kind);
size_t sr_backup_entry_position(const struct sr_catalog_builder *builder, const char *target,
                                uint64_t sequence);
/* Copies the chain of @target and @kind to builder->chain for editing. Returns false if absent. */
bool sr_backup_edit_chain(struct sr_catalog_builder *builder, const char *target, uint32_t kind);
/* Copies @reason, truncated at a character boundary if it is too long. */
char *sr_backup_copy_reason(struct sr_catalog_builder *builder, const char *reason);

/* Records a clock conflict if the times in @completion contradict earlier backups
 * (backup_window.c). @builder must already have the claim, but not yet the results of
 * @completion. */
void sr_backup_compare_clocks(struct sr_catalog_builder *builder,
                              const Strongroom__BackupComplete *completion);

/* Commands on catalog entries (catalog_entries.c). */
enum sr_api_error sr_backup_prune(struct sr_catalog_builder *builder,
                                  const Strongroom__BackupPrune *prune);
enum sr_api_error sr_backup_set_test_result(struct sr_catalog_builder *builder,
                                            const Strongroom__BackupRestoreTest *tested);
enum sr_api_error sr_backup_set_missing(struct sr_catalog_builder *builder,
                                        const Strongroom__BackupMissing *missing);
enum sr_api_error sr_backup_remove_target(struct sr_catalog_builder *builder,
                                          const Strongroom__BackupRemoveTarget *removal);

#endif
