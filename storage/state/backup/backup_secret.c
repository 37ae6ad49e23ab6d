/* SPDX-License-Identifier: Apache-2.0
 *
 * Records the rotations of the backup secret in the catalog. The secret has a key that signs
 * backups and a key that wraps their encryption keys. It is rotated when it is due, on request,
 * after a promotion, and when a member is removed, since an attacker with that member's disk could
 * otherwise read and forge later backups (decision 0041).
 *
 * The catalog keeps the public parts of retired secrets. With them, the cluster still recognizes
 * its older backups, and can delete them without endangering those of another cluster. It can no
 * longer decrypt them. All functions are pure.
 */
#include <string.h>

#include "proto/limits.h"
#include "proto/message.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/backups.h"

/* The next catalog under construction, with storage for the fields that change. Other threads share
 * the current catalog, so it is not edited in place. Keys are copied because protobuf-c's fields
 * cannot point to const bytes. */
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

/* Appends the current key to the retired ones, with its @signature over its successor. A full list
 * drops its oldest key. If it blocked the rotation instead, an attacker could use up the rotations,
 * and prevent the one that follows the attack (decision 0214). The signatures lead a restore that
 * trusts an earlier key to the current one. */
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

/* Records up to which sequence the backups of each chain may use a retired secret. That is the last
 * claimed sequence and not the last completed one, because an upload in progress has the old
 * secret. */
static void record_rotation(struct next *next, const Strongroom__BackupCatalog *catalog)
{
    for (size_t i = 0; i < catalog->n_chain; i++) {
        next->chain[i] = *catalog->chain[i];
        next->chain[i].rotated_sequence = next->chain[i].claimed_sequence;
        next->chains[i] = &next->chain[i];
    }
    next->catalog.chain = next->chains;
}

/* Every new catalog must have the next epoch. The store counts the versions that it installs, but
 * takes the count from this field when it loads one, and the two must agree. */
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
    /* A rotation names exactly one cause: the removed member, or the key to replace. That makes a
     * repeated proposal recognizable. */
    if (rotation->replaces_key.len != (rotation->removed == 0 ? SR_SIGNING_BYTES : 0)) {
        return SR_API_BACKUP_INVALID;
    }
    if (rotation->removed == 0
            ? memcmp(rotation->replaces_key.data, catalog->public_key.data, SR_SIGNING_BYTES) != 0
            : catalog->rotated_for == rotation->removed) {
        return SR_API_NONE; /* this rotation has already happened */
    }
    if (sr_backup_is_own_signer(catalog, secret->public_key)) {
        return SR_API_BACKUP_INVALID; /* a removed member may have this secret */
    }
    retire_current_key(&next, catalog, signature);
    record_rotation(&next, catalog);
    next.catalog.public_key = copy(next.public_key, secret->public_key, SR_SIGNING_BYTES);
    next.catalog.wrapping_key_id =
        copy(next.wrapping_key_id, secret->wrapping_key_id, SR_KEY_ID_BYTES);
    /* Clients can read the catalog, so it has only a digest of the secret. */
    next.catalog.secret_sha256 = copy(next.digest, digest, SR_SHA256_BYTES);
    /* Another kind of rotation keeps the ID, or the last removal would appear to need its rotation
     * again. */
    next.catalog.rotated_for = rotation->removed == 0 ? catalog->rotated_for : rotation->removed;
    /* This command has no time. A later one sets it, with sr_backup_set_secret_time. */
    next.catalog.secret_created_ms = 0;
    /* A promotion sets this flag, because the old cluster has the secret too. Scheduled backups
     * wait until it is cleared. */
    next.catalog.awaits_rotation = false;
    /* A standby that is promoted before it receives this rotation has only the retired key, so that
     * stays trusted as the ancestor of a successor's key (successor.h). The count is used to index
     * the retired keys, and must not exceed their number. */
    next.catalog.unconfirmed_keys += catalog->unconfirmed_keys < next.catalog.n_retired_keys;
    if (rotation->removed != 0) {
        /* The removed member has the retired keys. If they stayed trusted, a thief of its disk
         * could use them to announce a successor, and so to stop this cluster. */
        next.catalog.unconfirmed_keys = 0;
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
    /* The uses of a secret are counted from here. The first secret has encrypted all backups so
     * far. */
    next.completed_before = catalog->n_retired_keys == 0 ? 0 : count_completed(catalog);
    /* The first time stays. A repeated command would otherwise postpone the next rotation. */
    return catalog->secret_created_ms != 0 ? SR_API_NONE : pack_next(&next, ret_packed);
}

uint64_t sr_backup_secret_uses(const Strongroom__BackupCatalog *catalog)
{
    uint64_t count = count_completed(catalog);
    /* Between a rotation and the command that sets its time, completed_before is still that of the
     * previous secret. The count can also fall below it, when a target is removed. */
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

/* The signature of a backup is in its manifest. An interrupted upload leaves an archive without
 * one, which only the wrapping key identifies as this cluster's. */
bool sr_backup_is_own_archive(const Strongroom__BackupCatalog *catalog, struct sr_bytes head)
{
    for (size_t i = 0; i < catalog->n_retired_keys; i++) {
        if (sr_archive_is_wrapped_by(head, catalog->retired_keys[i]->wrapping_key_id.data)) {
            return true;
        }
    }
    return sr_archive_is_wrapped_by(head, catalog->wrapping_key_id.data);
}

/* The cluster keeps only the current secret. This errs toward false for a backup that was claimed
 * before a rotation and encrypted after it. Commands never leave an entry without its chain, but
 * the validation of a catalog does not check that. */
bool sr_backup_can_decrypt(const Strongroom__BackupCatalog *catalog,
                           const Strongroom__BackupEntry *entry)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, entry->target, SR_ARCHIVE_FULL);
    return chain == NULL || entry->sequence > chain->rotated_sequence;
}
