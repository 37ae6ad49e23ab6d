/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the key rotation chain that manifests, announcements, and stored subject keys contain
 * (storage/encryption/rotation_chain.h, decision 0041). Thread-safe.
 */
#ifndef SR_STORAGE_BACKUP_SIGNERS_H
#define SR_STORAGE_BACKUP_SIGNERS_H

#include "proto/backup.pb-c.h"
#include "storage/backup/manifest.h"

/* The key that has signed an object, and the keys that the object lists as its predecessors. All
 * are borrowed. The caller must have checked the sizes of the keys and their signatures. */
struct sr_signers {
    const uint8_t *signer;                  /* SR_SIGNING_BYTES */
    Strongroom__RetiredKey *const *retired; /* oldest first */
    size_t retired_count;
};

struct sr_signers sr_signers_of(const struct sr_manifest *manifest);
/* Whether signers.signer succeeds @key, with each key having signed the next. */
bool sr_signers_include(struct sr_signers signers, const uint8_t key[SR_SIGNING_BYTES]);

/* Lists the last @count_max keys that precede @signer according to @catalog, which must outlive
 * @ret. */
void sr_signers_list_retired(const Strongroom__BackupCatalog *catalog,
                             const uint8_t signer[SR_SIGNING_BYTES], size_t count_max,
                             struct sr_retired_keys *ret);

/* Adds to @builder the keys that precede @signer according to @catalog and, for a full backup, the
 * hash of the last incremental manifest. Adds nothing if the key was never rotated. @catalog must
 * outlive @builder. */
void sr_signers_fill(struct sr_manifest_builder *builder, const Strongroom__BackupCatalog *catalog,
                     const uint8_t signer[SR_SIGNING_BYTES]);

#endif
