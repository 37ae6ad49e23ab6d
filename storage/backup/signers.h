/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the key rotation chain in each manifest (storage/encryption/rotation_chain.h, decision
 * 0041). Thread-safe.
 */
#ifndef SR_STORAGE_BACKUP_SIGNERS_H
#define SR_STORAGE_BACKUP_SIGNERS_H

#include "proto/backup.pb-c.h"
#include "storage/backup/manifest.h"

/* Whether the signer of @manifest succeeds @key, with each key having signed the next. */
bool sr_signers_include(const struct sr_manifest *manifest, const uint8_t key[SR_SIGNING_BYTES]);

/* Adds to @builder the keys that precede @signer according to @catalog and, for a full backup, the
 * hash of the last incremental manifest. Adds nothing if the key was never rotated. @catalog must
 * outlive @builder. */
void sr_signers_fill(struct sr_manifest_builder *builder, const Strongroom__BackupCatalog *catalog,
                     const uint8_t signer[SR_SIGNING_BYTES]);

#endif
