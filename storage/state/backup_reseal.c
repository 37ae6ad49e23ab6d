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
    Strongroom__OffsiteRecord record;
    Strongroom__OffsiteFormer present; /* which is the newest former one now */
    Strongroom__OffsiteFormer *former[SR_BACKUP_FORMER_MAX];
    Strongroom__OffsiteChain chain[SR_BACKUP_CHAINS_MAX];
    Strongroom__OffsiteChain *chains[SR_BACKUP_CHAINS_MAX];
    uint8_t public_key[SR_SIGNING_BYTES];
    uint8_t kek_id[SR_KEY_ID_BYTES];
    uint8_t digest[SR_SHA256_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
};

static ProtobufCBinaryData copy(uint8_t *to, const uint8_t *from, size_t size)
{
    memcpy(to, from, size);
    return (ProtobufCBinaryData){size, to};
}

/* The oldest goes when there is no room. */
static void add_present(struct next *next, const Strongroom__OffsiteRecord *record,
                        const uint8_t signature[SR_SIGNATURE_BYTES])
{
    size_t left_out = record->n_former == SR_BACKUP_FORMER_MAX ? 1 : 0;
    size_t count = record->n_former - left_out;
    for (size_t i = 0; i < count; i++) {
        next->former[i] = record->former[i + left_out];
    }
    strongroom__offsite_former__init(&next->present);
    next->present.public_key = record->public_key;
    next->present.archive_kek_id = record->archive_kek_id;
    next->present.signature = copy(next->signature, signature, SR_SIGNATURE_BYTES);
    next->former[count] = &next->present;
    next->record.former = next->former;
    next->record.n_former = count + 1;
}

static void mark_chains(struct next *next, const Strongroom__OffsiteRecord *record)
{
    for (size_t i = 0; i < record->n_chain; i++) {
        next->chain[i] = *record->chain[i];
        next->chain[i].resealed_sequence = next->chain[i].claimed_sequence;
        next->chains[i] = &next->chain[i];
    }
    next->record.chain = next->chains;
}

static enum sr_api_error pack_next(Strongroom__OffsiteRecord *next, struct sr_buf *ret_packed)
{
    next->epoch++;
    size_t size = strongroom__offsite_record__get_packed_size(next);
    (void)strongroom__offsite_record__pack(next, sr_buf_extend(ret_packed, size));
    return SR_API_NONE;
}

enum sr_api_error sr_backup_reseal(const Strongroom__OffsiteRecord *record,
                                   const struct sr_archive_secret *secret,
                                   const uint8_t digest[SR_SHA256_BYTES],
                                   const uint8_t signature[SR_SIGNATURE_BYTES],
                                   const Strongroom__OffsiteReseal *why, struct sr_buf *ret_packed)
{
    struct next next = {.record = *record};
    if (why->follows.len != (why->removed == 0 ? SR_SIGNING_BYTES : 0)) {
        return SR_API_OFFSITE_INVALID;
    }
    if (why->removed == 0
            ? memcmp(why->follows.data, record->public_key.data, SR_SIGNING_BYTES) != 0
            : record->resealed_for == why->removed) {
        return SR_API_NONE; /* by another leader */
    }
    if (sr_backup_has_signed(record, secret->public_key)) {
        return SR_API_OFFSITE_INVALID; /* who was removed has it */
    }
    add_present(&next, record, signature);
    mark_chains(&next, record);
    next.record.public_key = copy(next.public_key, secret->public_key, SR_SIGNING_BYTES);
    next.record.archive_kek_id = copy(next.kek_id, secret->kek_id, SR_KEY_ID_BYTES);
    next.record.secret_sha256 = copy(next.digest, digest, SR_SHA256_BYTES);
    next.record.resealed_for = why->removed == 0 ? record->resealed_for : why->removed;
    next.record.secret_ms = 0;
    return pack_next(&next.record, ret_packed);
}

static uint64_t count_completed(const Strongroom__OffsiteRecord *record)
{
    uint64_t count = 0;
    for (size_t i = 0; i < record->n_chain; i++) {
        count += record->chain[i]->completed;
    }
    return count;
}

enum sr_api_error sr_backup_date(const Strongroom__OffsiteRecord *record, uint64_t secret_ms,
                                 struct sr_buf *ret_packed)
{
    Strongroom__OffsiteRecord next = *record;
    next.secret_ms = secret_ms;
    next.completed_before = record->n_former == 0 ? 0 : count_completed(record);
    return record->secret_ms != 0 ? SR_API_NONE : pack_next(&next, ret_packed);
}

uint64_t sr_backup_secret_uses(const Strongroom__OffsiteRecord *record)
{
    uint64_t count = count_completed(record);
    bool is_known = record->secret_ms != 0 || record->n_former == 0;
    return is_known && count > record->completed_before ? count - record->completed_before : 0;
}

bool sr_backup_has_signed(const Strongroom__OffsiteRecord *record,
                          const uint8_t public_key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < record->n_former; i++) {
        if (memcmp(record->former[i]->public_key.data, public_key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
    }
    return memcmp(record->public_key.data, public_key, SR_SIGNING_BYTES) == 0;
}

bool sr_backup_has_sealed(const Strongroom__OffsiteRecord *record, struct sr_bytes head)
{
    for (size_t i = 0; i < record->n_former; i++) {
        if (sr_archive_is_sealed_by(head, record->former[i]->archive_kek_id.data)) {
            return true;
        }
    }
    return sr_archive_is_sealed_by(head, record->archive_kek_id.data);
}

bool sr_backup_can_open(const Strongroom__OffsiteRecord *record,
                        const Strongroom__OffsiteEntry *entry)
{
    const Strongroom__OffsiteChain *chain = sr_backup_chain(record, entry->target, SR_ARCHIVE_FULL);
    return chain == NULL || entry->sequence > chain->resealed_sequence;
}
