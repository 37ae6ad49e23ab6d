/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the cluster's previous signing keys into a manifest, and searches them for a key.
 */
#include "storage/backup/signers.h"

#include <string.h>

#include "base/check.h"
#include "proto/limits.h"
#include "storage/encryption/rotation_chain.h"

/* Walks backward from the signer, and stops at the first invalid signature. */
bool sr_signers_include(const struct sr_manifest *manifest, const uint8_t key[SR_SIGNING_BYTES])
{
    const uint8_t *next = manifest->public_key;
    for (size_t i = manifest->body->n_retired_keys; i > 0; i--) {
        const Strongroom__RetiredKey *previous = manifest->body->retired_keys[i - 1];
        if (!sr_rotation_chain_verify(previous->public_key.data, previous->signature.data, next)) {
            return false;
        }
        if (memcmp(previous->public_key.data, key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
        next = previous->public_key.data;
    }
    return false;
}

/* How many keys precede @signer according to @catalog. */
static size_t count_before(const Strongroom__BackupCatalog *catalog,
                           const uint8_t signer[SR_SIGNING_BYTES])
{
    size_t count = 0;
    while (count < catalog->n_retired_keys &&
           memcmp(catalog->retired_keys[count]->public_key.data, signer, SR_SIGNING_BYTES) != 0) {
        count++; /* stop at the signer, if the secret was rotated during the backup */
    }
    return count;
}

void sr_signers_fill(struct sr_manifest_builder *builder, const Strongroom__BackupCatalog *catalog,
                     const uint8_t signer[SR_SIGNING_BYTES])
{
    Strongroom__Manifest *manifest = &builder->manifest;
    size_t max = manifest->kind == SR_ARCHIVE_FULL ? SR_BACKUP_RETIRED_KEYS_MAX
                                                   : SR_INCREMENTAL_RETIRED_KEYS_MAX;
    size_t before = count_before(catalog, signer);
    size_t first = before > max ? before - max : 0;
    sr_check(catalog->n_retired_keys <= SR_BACKUP_RETIRED_KEYS_MAX);
    for (size_t i = first; i < before; i++) {
        Strongroom__RetiredKey *previous = &builder->previous_keys[i - first];
        strongroom__retired_key__init(previous);
        previous->public_key = catalog->retired_keys[i]->public_key;
        previous->signature = catalog->retired_keys[i]->signature;
        builder->previous_key_list[i - first] = previous;
    }
    manifest->n_retired_keys = before - first;
    manifest->retired_keys = builder->previous_key_list;
    for (size_t i = 0;
         manifest->kind == SR_ARCHIVE_FULL && manifest->n_retired_keys > 0 && i < catalog->n_chain;
         i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (chain->kind == SR_ARCHIVE_INCREMENTAL && strcmp(chain->target, manifest->target) == 0) {
            manifest->incremental_sha256 =
                chain->last_manifest_sha256; /* empty: there are none yet */
        }
    }
}
