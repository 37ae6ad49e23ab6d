/* SPDX-License-Identifier: Apache-2.0
 *
 * Who signed before: each manifest has the line of keys that followed each other
 * (storage/encryption/rotation_chain.h, decision 0041). Any thread.
 */
#ifndef SR_STORAGE_BACKUP_SIGNERS_H
#define SR_STORAGE_BACKUP_SIGNERS_H

#include "proto/backup.pb-c.h"
#include "storage/backup/manifest.h"

/* Whether who signed @manifest came after @key, as @key and all between them have signed. */
bool sr_signers_include(const struct sr_manifest *manifest, const uint8_t key[SR_SIGNING_BYTES]);

/* Say in @builder who signed before @signer, as @catalog knows, and, in a full backup, which
 * changes were the last. Nothing while there was no other key. @catalog must outlive @builder. */
void sr_signers_fill(struct sr_manifest_builder *builder, const Strongroom__BackupCatalog *catalog,
                     const uint8_t signer[SR_SIGNING_BYTES]);

#endif
