/* SPDX-License-Identifier: Apache-2.0
 *
 * Rotates the backup secret when it is due, or when a member is removed, since that member's disk
 * still holds it (decision 0041). Later backups are encrypted and signed with the new secret. The
 * catalog keeps the public halves of retired secrets.
 */
#include <string.h>

#include "proto/limits.h"
#include "proto/message.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/backups.h"

/* The next catalog under construction, with storage for the fields that change. */
struct next {
    Strongroom__BackupCatalog catalog;
    Strongroom__BackupRetiredKey retired; /* the key being retired */
    Strongroom__BackupRetiredKey *previous[SR_BACKUP_RETIRED_KEYS_MAX];
    Strongroom__BackupChain chain[SR_BACKUP_CHAINS_MAX];
    Strongroom__BackupChain *chains[SR_BACKUP_CHAINS_MAX];
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t wrapping_key_id[SR_KEY_ID_BYTES];
    uint8_t digest[SR_SHA256_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
};

static ProtobufCBinaryData copy(uint8_t *to, const uint8_t *from, size_t size)
{
    memcpy(to, from, size);
    return (ProtobufCBinaryData){size, to};
}

/* Drops the oldest retired key if the list is full. */
static void retire_current_key(struct next *next, const Strongroom__BackupCatalog *catalog,
                               const uint8_t signature[SR_SIGNATURE_BYTES])
{
    size_t dropped = catalog->n_retired_keys == SR_BACKUP_RETIRED_KEYS_MAX ? 1 : 0;
    size_t count = catalog->n_retired_keys - dropped;
    for (size_t i = 0; i < count; i++) {
        next->previous[i] = catalog->retired_keys[i + dropped];
    }
    strongroom__backup_retired_key__init(&next->retired);
    next->retired.public_key = catalog->public_key;
    next->retired.wrapping_key_id = catalog->wrapping_key_id;
    next->retired.signature = copy(next->signature, signature, SR_SIGNATURE_BYTES);
    next->previous[count] = &next->retired;
    next->catalog.retired_keys = next->previous;
    next->catalog.n_retired_keys = count + 1;
}

static void record_rotation(struct next *next, const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 0; i < catalog->n_chain; i++) {
        next->chain[i] = *catalog->chain[i];
        next->chain[i].rotated_sequence = next->chain[i].claimed_sequence;
        next->chains[i] = &next->chain[i];
    }
    next->catalog.chain = next->chains;
}

static enum sr_api_error pack_next(Strongroom__BackupCatalog *next, struct sr_buf *ret_packed)
{
    next->epoch++;
    sr_message_append(ret_packed, &next->base);
    return SR_API_NONE;
}

enum sr_api_error sr_backup_rotate_secret(const Strongroom__BackupCatalog *catalog,
                                          const struct sr_backup_secret *secret,
                                          const uint8_t digest[SR_SHA256_BYTES],
                                          const uint8_t signature[SR_SIGNATURE_BYTES],
                                          const Strongroom__BackupRotateSecret *rotation,
                                          struct sr_buf *ret_packed)
{
    struct next next = {.catalog = *catalog};
    if (rotation->replaces_key.len != (rotation->removed == 0 ? SR_SIGNING_BYTES : 0)) {
        return SR_API_BACKUP_INVALID;
    }
    if (rotation->removed == 0
            ? memcmp(rotation->replaces_key.data, catalog->public_key.data, SR_SIGNING_BYTES) != 0
            : catalog->rotated_for == rotation->removed) {
        return SR_API_NONE; /* already rotated by another leader */
    }
    if (sr_backup_is_own_signer(catalog, secret->public_key)) {
        return SR_API_BACKUP_INVALID; /* a removed member may have this secret */
    }
    retire_current_key(&next, catalog, signature);
    record_rotation(&next, catalog);
    next.catalog.public_key = copy(next.public_key, secret->public_key, SR_SIGNING_BYTES);
    next.catalog.wrapping_key_id =
        copy(next.wrapping_key_id, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    next.catalog.secret_sha256 = copy(next.digest, digest, SR_SHA256_BYTES);
    next.catalog.rotated_for = rotation->removed == 0 ? catalog->rotated_for : rotation->removed;
    next.catalog.secret_created_ms = 0;
    next.catalog.awaits_rotation = false;
    next.catalog.unconfirmed_keys += catalog->unconfirmed_keys < next.catalog.n_retired_keys;
    if (rotation->removed != 0) {
        next.catalog.unconfirmed_keys = 0; /* the removed member has them */
    }
    return pack_next(&next.catalog, ret_packed);
}

static uint64_t count_completed(const Strongroom__BackupCatalog *catalog)
{
    uint64_t count = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        count += catalog->chain[i]->completed;
    }
    return count;
}

enum sr_api_error sr_backup_set_secret_time(const Strongroom__BackupCatalog *catalog,
                                            uint64_t secret_ms, struct sr_buf *ret_packed)
{
    Strongroom__BackupCatalog next = *catalog;
    next.secret_created_ms = secret_ms;
    next.completed_before = catalog->n_retired_keys == 0 ? 0 : count_completed(catalog);
    return catalog->secret_created_ms != 0 ? SR_API_NONE : pack_next(&next, ret_packed);
}

uint64_t sr_backup_secret_uses(const Strongroom__BackupCatalog *catalog)
{
    uint64_t count = count_completed(catalog);
    bool is_known = catalog->secret_created_ms != 0 || catalog->n_retired_keys == 0;
    return is_known && count > catalog->completed_before ? count - catalog->completed_before : 0;
}

bool sr_backup_is_own_signer(const Strongroom__BackupCatalog *catalog,
                             const uint8_t public_key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < catalog->n_retired_keys; i++) {
        if (memcmp(catalog->retired_keys[i]->public_key.data, public_key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
    }
    return memcmp(catalog->public_key.data, public_key, SR_SIGNING_BYTES) == 0;
}

bool sr_backup_is_own_archive(const Strongroom__BackupCatalog *catalog, struct sr_bytes head)
{
    for (size_t i = 0; i < catalog->n_retired_keys; i++) {
        if (sr_archive_is_wrapped_by(head, catalog->retired_keys[i]->wrapping_key_id.data)) {
            return true;
        }
    }
    return sr_archive_is_wrapped_by(head, catalog->wrapping_key_id.data);
}

bool sr_backup_can_decrypt(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *entry)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, entry->target, SR_ARCHIVE_FULL);
    return chain == NULL || entry->sequence > chain->rotated_sequence;
}
