/* SPDX-License-Identifier: Apache-2.0
 *
 * A member was removed, and its disk has the archive secret; or its time is up. What is backed up
 * from now on is sealed and signed with another one (decision 0041). Of those before, the public
 * halves stay known.
 */
#include <string.h>

#include "proto/limits.h"
#include "storage/keys/archive_key.h"
#include "storage/state/backup_change.h"
#include "storage/state/backup_draft.h"
#include "storage/state/backups.h"

/* The record that follows, in the making: what differs has a place of its own. */
struct next {
    Strongroom__OffsiteRecord catalog;
    Strongroom__OffsiteFormer retired; /* which is the newest former one now */
    Strongroom__OffsiteFormer *previous[SR_BACKUP_RETIRED_KEYS_MAX];
    Strongroom__OffsiteChain chain[SR_BACKUP_CHAINS_MAX];
    Strongroom__OffsiteChain *chains[SR_BACKUP_CHAINS_MAX];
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

/* The oldest goes when there is no room. */
static void retire_current_key(struct next *next, const Strongroom__OffsiteRecord *catalog,
                        const uint8_t signature[SR_SIGNATURE_BYTES])
{
    size_t dropped = catalog->n_former == SR_BACKUP_RETIRED_KEYS_MAX ? 1 : 0;
    size_t count = catalog->n_former - dropped;
    for (size_t i = 0; i < count; i++) {
        next->previous[i] = catalog->former[i + dropped];
    }
    strongroom__offsite_former__init(&next->retired);
    next->retired.public_key = catalog->public_key;
    next->retired.archive_kek_id = catalog->archive_kek_id;
    next->retired.signature = copy(next->signature, signature, SR_SIGNATURE_BYTES);
    next->previous[count] = &next->retired;
    next->catalog.former = next->previous;
    next->catalog.n_former = count + 1;
}

static void record_rotation(struct next *next, const Strongroom__OffsiteRecord *catalog)
{
    for (size_t i = 0; i < catalog->n_chain; i++) {
        next->chain[i] = *catalog->chain[i];
        next->chain[i].resealed_sequence = next->chain[i].claimed_sequence;
        next->chains[i] = &next->chain[i];
    }
    next->catalog.chain = next->chains;
}

static enum sr_api_error pack_next(Strongroom__OffsiteRecord *next, struct sr_buf *ret_packed)
{
    next->epoch++;
    size_t size = strongroom__offsite_record__get_packed_size(next);
    (void)strongroom__offsite_record__pack(next, sr_buf_extend(ret_packed, size));
    return SR_API_NONE;
}

enum sr_api_error sr_backup_rotate_secret(const Strongroom__OffsiteRecord *catalog,
                                   const struct sr_backup_secret *secret,
                                   const uint8_t digest[SR_SHA256_BYTES],
                                   const uint8_t signature[SR_SIGNATURE_BYTES],
                                   const Strongroom__OffsiteReseal *rotation, struct sr_buf *ret_packed)
{
    struct next next = {.catalog = *catalog};
    if (rotation->follows.len != (rotation->removed == 0 ? SR_SIGNING_BYTES : 0)) {
        return SR_API_BACKUP_INVALID;
    }
    if (rotation->removed == 0
            ? memcmp(rotation->follows.data, catalog->public_key.data, SR_SIGNING_BYTES) != 0
            : catalog->resealed_for == rotation->removed) {
        return SR_API_NONE; /* by another leader */
    }
    if (sr_backup_is_own_signer(catalog, secret->public_key)) {
        return SR_API_BACKUP_INVALID; /* who was removed has it */
    }
    retire_current_key(&next, catalog, signature);
    record_rotation(&next, catalog);
    next.catalog.public_key = copy(next.public_key, secret->public_key, SR_SIGNING_BYTES);
    next.catalog.archive_kek_id = copy(next.wrapping_key_id, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    next.catalog.secret_sha256 = copy(next.digest, digest, SR_SHA256_BYTES);
    next.catalog.resealed_for = rotation->removed == 0 ? catalog->resealed_for : rotation->removed;
    next.catalog.secret_ms = 0;
    return pack_next(&next.catalog, ret_packed);
}

static uint64_t count_completed(const Strongroom__OffsiteRecord *catalog)
{
    uint64_t count = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        count += catalog->chain[i]->completed;
    }
    return count;
}

enum sr_api_error sr_backup_set_secret_time(const Strongroom__OffsiteRecord *catalog, uint64_t secret_ms,
                                 struct sr_buf *ret_packed)
{
    Strongroom__OffsiteRecord next = *catalog;
    next.secret_ms = secret_ms;
    next.completed_before = catalog->n_former == 0 ? 0 : count_completed(catalog);
    return catalog->secret_ms != 0 ? SR_API_NONE : pack_next(&next, ret_packed);
}

uint64_t sr_backup_secret_uses(const Strongroom__OffsiteRecord *catalog)
{
    uint64_t count = count_completed(catalog);
    bool is_known = catalog->secret_ms != 0 || catalog->n_former == 0;
    return is_known && count > catalog->completed_before ? count - catalog->completed_before : 0;
}

bool sr_backup_is_own_signer(const Strongroom__OffsiteRecord *catalog,
                          const uint8_t public_key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < catalog->n_former; i++) {
        if (memcmp(catalog->former[i]->public_key.data, public_key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
    }
    return memcmp(catalog->public_key.data, public_key, SR_SIGNING_BYTES) == 0;
}

bool sr_backup_is_own_archive(const Strongroom__OffsiteRecord *catalog, struct sr_bytes head)
{
    for (size_t i = 0; i < catalog->n_former; i++) {
        if (sr_archive_is_wrapped_by(head, catalog->former[i]->archive_kek_id.data)) {
            return true;
        }
    }
    return sr_archive_is_wrapped_by(head, catalog->archive_kek_id.data);
}

bool sr_backup_can_decrypt(const Strongroom__OffsiteRecord *catalog,
                        const Strongroom__OffsiteEntry *entry)
{
    const Strongroom__OffsiteChain *chain = sr_backup_chain(catalog, entry->target, SR_ARCHIVE_FULL);
    return chain == NULL || entry->sequence > chain->resealed_sequence;
}
