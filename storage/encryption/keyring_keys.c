/* SPDX-License-Identifier: Apache-2.0
 *
 * Uses and changes the keys of a keyring. A change is made in a copy, and counts once the file has
 * it. So nothing is ever sealed under a key that a crash could lose.
 */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/hkdf.h"
#include "storage/encryption/keyring_impl.h"

/* Shared by all keyrings, which change only a few times a year. Never held during disk I/O. */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;

uint32_t sr_keyring_active_id(const struct sr_keyring *keyring)
{
    return atomic_load(&keyring->active_id);
}

int sr_keyring_derive(const struct sr_keyring *keyring, uint32_t data_key_id, const char *label,
                      const uint8_t *salt, size_t salt_size, uint8_t ret_key[SR_KEY_BYTES],
                      struct sr_err *err)
{
    int status = SR_NOT_FOUND;
    pthread_rwlock_rdlock(&lock);
    for (uint32_t i = 0; i < keyring->count; i++) {
        if (keyring->data_keys[i].id == data_key_id) {
            status = sr_hkdf((struct sr_bytes){keyring->data_keys[i].key, SR_KEY_BYTES},
                             (struct sr_bytes){salt, salt_size}, sr_bytes_of(label), ret_key, err);
        }
    }
    pthread_rwlock_unlock(&lock);
    return status == SR_NOT_FOUND
               ? sr_err_set(err, status, "the keyring has no data key %u", data_key_id)
               : status;
}

struct sr_key_metadata sr_key_metadata_of(const uint8_t key[SR_KEY_BYTES], uint32_t id,
                                          uint64_t since_ms)
{
    struct sr_key_metadata metadata = {.id = id, .since_ms = since_ms};
    uint8_t derived[SR_KEY_BYTES];
    sr_check(sr_hkdf((struct sr_bytes){key, SR_KEY_BYTES}, (struct sr_bytes){0},
                     sr_bytes_of("strongroom key check"), derived, NULL) == SR_OK);
    (void)snprintf(metadata.check, sizeof(metadata.check), "%016" PRIx64, sr_get_u64(derived));
    return metadata;
}

void sr_keyring_metadata(const struct sr_keyring *keyring, struct sr_keyring_metadata *ret)
{
    pthread_rwlock_rdlock(&lock);
    ret->master_key = keyring->master_key;
    ret->count = keyring->count;
    for (size_t i = 0; i < ret->count; i++) {
        const struct data_key *data_key = &keyring->data_keys[i];
        ret->data_keys[i] = sr_key_metadata_of(data_key->key, data_key->id, data_key->created_ms);
    }
    pthread_rwlock_unlock(&lock);
}

int sr_keyring_find_master_key(const struct sr_keyring *keyring,
                               const struct sr_master_keys *master_keys, size_t *ret_position,
                               struct sr_err *err)
{
    for (size_t i = 0; i < master_keys->count; i++) {
        struct sr_key_metadata offered = sr_key_metadata_of(master_keys->keys[i], 0, 0);
        if (strcmp(offered.check, keyring->master_key.check) == 0) {
            *ret_position = i;
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_KEY,
                      "the master key source no longer provides key %s, so this node could not "
                      "restart: restore that key, or run strongroom key rewrap",
                      keyring->master_key.check);
}

void sr_keyring_generate_key(struct sr_keyring *keyring)
{
    sr_check(keyring->count < SR_DATA_KEYS_MAX);
    for (uint32_t i = 0; i < keyring->count; i++) {
        keyring->data_keys[i].state = DATA_KEY_DECRYPT_ONLY;
    }
    struct data_key *data_key = &keyring->data_keys[keyring->count++];
    *data_key = (struct data_key){
        .id = ++keyring->active_id, .state = DATA_KEY_ACTIVE, .created_ms = sr_clock_wall_ms()};
    sr_random_bytes(data_key->key, SR_KEY_BYTES);
}

/* Replaces the keys of @to with those of @from, omitting the @skipped oldest data keys. */
static void copy_keys(struct sr_keyring *to, const struct sr_keyring *from, uint32_t skipped)
{
    to->master_key = from->master_key;
    to->count = from->count - skipped;
    sr_secret_wipe(to->data_keys, sizeof(to->data_keys));
    memcpy(to->data_keys, from->data_keys + skipped, to->count * sizeof(to->data_keys[0]));
    atomic_store(&to->active_id, sr_keyring_active_id(from));
}

int sr_keyring_change(struct sr_keyring *keyring, const char *path,
                      const struct sr_master_keys *master_keys, enum sr_keyring_change change,
                      struct sr_err *err)
{
    size_t position = 0;
    if (change != SR_KEYRING_REWRAP &&
        sr_keyring_find_master_key(keyring, master_keys, &position, err) != SR_OK) {
        return SR_KEY;
    }
    if (change == SR_KEYRING_ROTATE && keyring->count == SR_DATA_KEYS_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "the keyring is full: wait until its retired data keys are destroyed");
    }
    struct sr_keyring *next = sr_secret_alloc(sizeof(*next));
    next->cluster_id = keyring->cluster_id;
    next->member_id = keyring->member_id;
    copy_keys(next, keyring, change == SR_KEYRING_DESTROY ? keyring->count - 1 : 0);
    if (change == SR_KEYRING_ROTATE) {
        sr_keyring_generate_key(next);
    } else if (change == SR_KEYRING_REWRAP) {
        next->master_key = sr_key_metadata_of(master_keys->keys[0], 0, sr_clock_wall_ms());
    }
    keyring->changes++;
    int status = sr_keyring_write(next, path, master_keys->keys[position], err);
    uint32_t crc = 0;
    /* After a failure the file has either content. If that cannot be determined, it is not checked.
     */
    if (status == SR_OK || sr_keyring_file_crc(path, &crc, NULL) != SR_OK ||
        crc == next->file_crc) {
        keyring->file_crc = status == SR_OK ? next->file_crc : crc;
    }
    keyring->changes++;
    if (status == SR_OK) {
        pthread_rwlock_wrlock(&lock);
        copy_keys(keyring, next, 0);
        pthread_rwlock_unlock(&lock);
    }
    sr_keyring_close(next);
    return status;
}

int sr_keyring_verify_file(const struct sr_keyring *keyring, const char *path, struct sr_err *err)
{
    uint32_t changes = keyring->changes;
    uint32_t expected = keyring->file_crc;
    uint32_t crc = 0;
    int status = sr_keyring_file_crc(path, &crc, err);
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_CORRUPT, "%s was removed", path);
    }
    bool is_comparable = expected != 0 && changes % 2 == 0 && changes == keyring->changes;
    return status == SR_OK && is_comparable && crc != expected
               ? sr_err_set(err, SR_CORRUPT, "%s was modified", path)
               : status;
}
