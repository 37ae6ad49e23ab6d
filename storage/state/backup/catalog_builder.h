/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the builder of the next backup catalog, and the commands that edit it. Private to
 * backup_command.c and the files below. A builder is discarded after an error, so a function may
 * reject its command after it has begun to edit.
 *
 *   catalog_builder.c   finds and copies the parts of the catalog
 *   claim_commands.c    the commands of a member that makes a backup
 *   stored_commands.c   the commands about backups that exist
 */
#ifndef SR_STORAGE_STATE_BACKUP_CATALOG_BUILDER_H
#define SR_STORAGE_STATE_BACKUP_CATALOG_BUILDER_H

#include "proto/limits.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/used_targets.h"

/* The next catalog. It points into the current one and the command, copies only what changes, and
 * lives until it is packed. Its lists are sorted by target, then by kind or sequence. */
struct sr_catalog_builder {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupClaim *claims[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupEntry *entries[SR_BACKUP_ENTRIES_MAX];
    Strongroom__SupersededBackups *superseded[SR_SUPERSEDED_MAX];
    struct sr_used_targets used;
    Strongroom__BackupClaim claim; /* the new version of the claim, chain or entry that changes */
    Strongroom__BackupChain chain;
    Strongroom__BackupChain other_chain; /* a command can change two chains of a target */
    Strongroom__ConsolidatedSeries series;
    struct sr_replaced_ranges replaced;
    Strongroom__CompactionStep step;
    Strongroom__BackupEntry entry;
    char reason[SR_BACKUP_REASON_BYTES_MAX + 1];
    /* If this stays false, the command succeeds without a new catalog or epoch. */
    bool changed;
};

/* @catalog must outlive @builder. Other threads share it, so it is never edited in place. It was
 * validated when it was loaded, and commands keep it valid, so only a bug fails the check. */
void sr_builder_init(struct sr_catalog_builder *builder, const Strongroom__BackupCatalog *catalog);
/* Copies @reason, truncated at a character boundary if it is too long. The limit bounds the
 * catalog, which every change packs again. A protobuf string must remain valid UTF-8. */
char *sr_builder_copy_reason(struct sr_catalog_builder *builder, const char *reason);
/* The position of a claim, chain or entry, or the position where it would be inserted. */
size_t sr_builder_claim_position(const struct sr_catalog_builder *builder, const char *target,
                                 uint32_t kind);
size_t sr_builder_chain_position(const struct sr_catalog_builder *builder, const char *target,
                                 uint32_t kind);
size_t sr_builder_entry_position(const struct sr_catalog_builder *builder, const char *target,
                                 uint64_t sequence);
/* Copies the chain of @target and @kind to builder->chain for editing. Returns false if absent. */
bool sr_builder_edit_chain(struct sr_catalog_builder *builder, const char *target, uint32_t kind);
/* The same for builder->other_chain, which it returns; NULL: there is no such chain. */
Strongroom__BackupChain *sr_builder_edit_other_chain(struct sr_catalog_builder *builder,
                                                     const char *target, uint32_t kind);

/* One function for each command. They return its outcome, as backups.h lists them. */

enum sr_api_error sr_builder_claim(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupClaimChange *request);
enum sr_api_error sr_builder_renew(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupRenew *renew);
enum sr_api_error sr_builder_set_prefix(struct sr_catalog_builder *builder,
                                        const Strongroom__BackupSetPrefix *prefix);
enum sr_api_error sr_builder_complete(struct sr_catalog_builder *builder,
                                      const Strongroom__BackupComplete *completion);
enum sr_api_error sr_builder_fail(struct sr_catalog_builder *builder,
                                  const Strongroom__BackupFail *fail);
enum sr_api_error sr_builder_prune(struct sr_catalog_builder *builder,
                                   const Strongroom__BackupPrune *prune);
enum sr_api_error sr_builder_record_test(struct sr_catalog_builder *builder,
                                         const Strongroom__BackupRestoreTest *tested);
enum sr_api_error sr_builder_record_missing(struct sr_catalog_builder *builder,
                                            const Strongroom__BackupMissing *missing);
enum sr_api_error sr_builder_remove_target(struct sr_catalog_builder *builder,
                                           const Strongroom__BackupRemoveTarget *removal);

#endif
