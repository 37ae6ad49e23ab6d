/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the cluster's previous signing keys for a signed object, and searches them for a key.
 */
#include "storage/backup/signers.h"

#include <string.h>

#include "base/check.h"
#include "proto/limits.h"
#include "storage/encryption/rotation_chain.h"

struct sr_signers sr_signers_of(const struct sr_manifest *manifest)
{
    return (struct sr_signers){.signer = manifest->public_key,
                               .retired = manifest->body->retired_keys,
                               .retired_count = manifest->body->n_retired_keys};
}

/* Walks backward from the signer, and stops at the first invalid signature. */
bool sr_signers_include(struct sr_signers signers, const uint8_t key[SR_SIGNING_BYTES])
{
    const uint8_t *next = signers.signer;
    for (size_t i = signers.retired_count; i > 0; i--) {
        const Strongroom__RetiredKey *previous = signers.retired[i - 1];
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

void sr_signers_list_retired(const Strongroom__BackupCatalog *catalog,
                             const uint8_t signer[SR_SIGNING_BYTES], size_t count_max,
                             struct sr_retired_keys *ret)
{
    sr_check(catalog->n_retired_keys <= SR_BACKUP_RETIRED_KEYS_MAX);
    size_t before = count_before(catalog, signer);
    ret->count = 0;
    for (size_t i = before > count_max ? before - count_max : 0; i < before; i++) {
        Strongroom__RetiredKey *entry = &ret->entries[ret->count];
        strongroom__retired_key__init(entry);
        entry->public_key = catalog->retired_keys[i]->public_key;
        entry->signature = catalog->retired_keys[i]->signature;
        ret->list[ret->count++] = entry;
    }
}

void sr_signers_fill(struct sr_manifest_builder *builder, const Strongroom__BackupCatalog *catalog,
                     const uint8_t signer[SR_SIGNING_BYTES])
{
    Strongroom__Manifest *manifest = &builder->manifest;
    size_t max = manifest->kind == SR_ARCHIVE_FULL ? SR_BACKUP_RETIRED_KEYS_MAX
                                                   : SR_INCREMENTAL_RETIRED_KEYS_MAX;
    sr_signers_list_retired(catalog, signer, max, &builder->retired_keys);
    manifest->retired_keys = builder->retired_keys.list;
    manifest->n_retired_keys = builder->retired_keys.count;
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
