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
#include "storage/keys/hkdf.h"
#include "storage/keys/keyring_impl.h"
#include "storage/keys/seal.h"

/* One for all keyrings: they change a few times a year. Nobody holds it while waiting for a disk.
 */
static pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;

uint32_t sr_keyring_active_id(const struct sr_keyring *keyring)
{
    return atomic_load(&keyring->active_id);
}

int sr_keyring_derive(const struct sr_keyring *keyring, uint32_t dek_id, const char *label,
                      const uint8_t *salt, size_t salt_size, uint8_t ret_key[SR_KEY_BYTES],
                      struct sr_err *err)
{
    int status = SR_NOT_FOUND;
    pthread_rwlock_rdlock(&lock);
    for (uint32_t i = 0; i < keyring->count; i++) {
        if (keyring->deks[i].id == dek_id) {
            status = sr_hkdf((struct sr_bytes){keyring->deks[i].key, SR_KEY_BYTES},
                             (struct sr_bytes){salt, salt_size}, sr_bytes_of(label), ret_key, err);
        }
    }
    pthread_rwlock_unlock(&lock);
    return status == SR_NOT_FOUND
               ? sr_err_set(err, status, "the keyring has no data key %u", dek_id)
               : status;
}

struct sr_key_facts sr_key_facts_of(const uint8_t key[SR_KEY_BYTES], uint32_t id, uint64_t since_ms)
{
    struct sr_key_facts facts = {.id = id, .since_ms = since_ms};
    uint8_t derived[SR_KEY_BYTES];
    sr_check(sr_hkdf((struct sr_bytes){key, SR_KEY_BYTES}, (struct sr_bytes){0},
                     sr_bytes_of("strongroom key check"), derived, NULL) == SR_OK);
    (void)snprintf(facts.check, sizeof(facts.check), "%016" PRIx64, sr_get_u64(derived));
    return facts;
}

void sr_keyring_facts(const struct sr_keyring *keyring, struct sr_keyring_facts *ret)
{
    pthread_rwlock_rdlock(&lock);
    ret->kek = keyring->kek;
    ret->count = keyring->count;
    for (size_t i = 0; i < ret->count; i++) {
        const struct dek *dek = &keyring->deks[i];
        ret->deks[i] = sr_key_facts_of(dek->key, dek->id, dek->created_ms);
    }
    pthread_rwlock_unlock(&lock);
}

int sr_keyring_find_kek(const struct sr_keyring *keyring, const struct sr_keks *keks,
                        size_t *ret_position, struct sr_err *err)
{
    for (size_t i = 0; i < keks->count; i++) {
        struct sr_key_facts offered = sr_key_facts_of(keks->keys[i], 0, 0);
        if (strcmp(offered.check, keyring->kek.check) == 0) {
            *ret_position = i;
            return SR_OK;
        }
    }
    return sr_err_set(
        err, SR_KEY,
        "the source no longer gives master key %s, so this node could not start again: "
        "put that key back, or run strongroom key rewrap",
        keyring->kek.check);
}

void sr_keyring_draw(struct sr_keyring *keyring)
{
    sr_check(keyring->count < SR_DEKS_MAX);
    for (uint32_t i = 0; i < keyring->count; i++) {
        keyring->deks[i].state = DEK_DECRYPT_ONLY;
    }
    struct dek *dek = &keyring->deks[keyring->count++];
    *dek = (struct dek){
        .id = ++keyring->active_id, .state = DEK_ACTIVE, .created_ms = sr_clock_wall_ms()};
    sr_random_bytes(dek->key, SR_KEY_BYTES);
}

/* Replace the keys of @to by those of @from, without the @skipped oldest DEKs. */
static void copy_keys(struct sr_keyring *to, const struct sr_keyring *from, uint32_t skipped)
{
    to->kek = from->kek;
    to->count = from->count - skipped;
    sr_secret_wipe(to->deks, sizeof(to->deks));
    memcpy(to->deks, from->deks + skipped, to->count * sizeof(to->deks[0]));
    atomic_store(&to->active_id, sr_keyring_active_id(from));
}

int sr_keyring_change(struct sr_keyring *keyring, const char *path, const struct sr_keks *keks,
                      enum sr_keyring_change change, struct sr_err *err)
{
    size_t position = 0;
    if (change != SR_KEYRING_REWRAP &&
        sr_keyring_find_kek(keyring, keks, &position, err) != SR_OK) {
        return SR_KEY;
    }
    if (change == SR_KEYRING_ROTATE && keyring->count == SR_DEKS_MAX) {
        return sr_err_set(err, SR_LIMIT,
                          "the keyring is full: wait until its former data keys are destroyed");
    }
    struct sr_keyring *next = sr_secret_alloc(sizeof(*next));
    next->cluster_id = keyring->cluster_id;
    next->member_id = keyring->member_id;
    copy_keys(next, keyring, change == SR_KEYRING_DESTROY ? keyring->count - 1 : 0);
    if (change == SR_KEYRING_ROTATE) {
        sr_keyring_draw(next);
    } else if (change == SR_KEYRING_REWRAP) {
        next->kek = sr_key_facts_of(keks->keys[0], 0, sr_clock_wall_ms());
    }
    keyring->changes++;
    int status = sr_keyring_write(next, path, keks->keys[position], err);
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
