/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the records and log frames that the active data key has encrypted. Re-encrypting the state
 * does not count, or a large state would use up each new key immediately.
 *
 * DIR/key-uses holds the key's ID and the count. A crash loses the last minute, which only delays a
 * rotation: no nonce depends on this count.
 *
 * The file also remembers erasures when a defragmentation or a snapshot replaces the database,
 * because the old one stays in free disk blocks.
 */
#include "base/log.h"
#include "node/datadir/message_file.h"
#include "node/encryption/internal.h"
#include "storage/mvcc/index/entries.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure.h"

/* The log syncs once per frame, so its sync count is its frame count. */
static uint64_t since_start(const struct sr_rotation *rotation)
{
    return sr_store_encrypted_count(rotation->options.store) +
           sr_counter_read(&sr_raftlog_metrics(rotation->options.log)->syncs);
}

uint64_t sr_uses_count(const struct sr_rotation *rotation)
{
    uint64_t offset = atomic_load(&rotation->uses_offset); /* first: the sum wraps around */
    return offset + since_start(rotation);
}

void sr_uses_set(struct sr_rotation *rotation, uint64_t uses)
{
    atomic_store(&rotation->uses_offset, uses - since_start(rotation));
}

uint64_t sr_uses_erased_ms(const struct sr_rotation *rotation, uint32_t key_id)
{
    const struct sr_store *store = rotation->options.store;
    if (key_id == rotation->erased_key_id && rotation->erased_ms != 0) {
        return rotation->erased_ms;
    }
    return key_id == sr_store_oldest_key(store) ? sr_entries_erased_ms(store) : 0;
}

static void load_erasures(struct sr_rotation *rotation, const Strongroom__KeyUsesFile *file)
{
    struct sr_store *store = rotation->options.store;
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure(store);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(store);
    rotation->erased_key_id = file->state_key_id;
    rotation->erased_ms = file->erased_ms;
    if (sr_uses_erased_ms(rotation, file->state_key_id) == 0 && policy->n_indexes > 0 &&
        erasure->erasures > file->erasures) {
        rotation->erased_ms = sr_clock_wall_ms(); /* a snapshot has skipped the erasure */
    }
}

void sr_uses_load(struct sr_rotation *rotation)
{
    const struct sr_datadir *dir = rotation->options.dir;
    SR_AUTO_PTR(sr_message_free) Strongroom__KeyUsesFile *file = NULL;
    struct sr_err err = {0};
    int status = sr_message_file_read(dir->path, SR_FILE_KEY_USES,
                                      &strongroom__key_uses_file__descriptor, NULL, &file, &err);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        sr_log(SR_LOG_WARN, "encryption", "failed to read the use count of the data key",
               "reason=\"%s\" hint=\"it restarts at 0; run strongroom key rotate data\"", err.text);
    } else if (file != NULL && file->key_id == sr_keyring_active_id(dir->keyring)) {
        sr_uses_set(rotation, file->uses);
    }
    if (file != NULL) {
        load_erasures(rotation, file);
    }
}

void sr_uses_save(struct sr_rotation *rotation)
{
    const struct sr_datadir *dir = rotation->options.dir;
    Strongroom__KeyUsesFile file = STRONGROOM__KEY_USES_FILE__INIT;
    SR_SHARED const Strongroom__ErasureState *erasure = sr_store_erasure(rotation->options.store);
    file.erasures = erasure->erasures;
    file.state_key_id = sr_store_oldest_key(rotation->options.store);
    file.erased_ms = sr_uses_erased_ms(rotation, file.state_key_id);
    file.uses = sr_uses_count(rotation);
    file.key_id = sr_keyring_active_id(dir->keyring);
    if (file.uses != rotation->uses_saved &&
        sr_message_file_write(dir->path, SR_FILE_KEY_USES, &file.base, NULL) == SR_OK) {
        rotation->uses_saved = file.uses;
    }
}
