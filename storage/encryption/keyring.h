/* SPDX-License-Identifier: Apache-2.0
 *
 * The keys of one node, in three layers:
 *
 *   KEK    the operator's master key; encrypts the keyring file
 *   DEK    a data key of the node; the keyring file holds them
 *   key    what is really used: derived from a DEK with a label by HKDF-SHA-256 (RFC 5869)
 *
 * Each use has its own label, so no two uses share a key. Each node draws its own DEKs: replicas
 * hold the same content but different ciphertext. Whoever steals a disk and its key can open that
 * node only.
 */
#ifndef SR_STORAGE_ENCRYPTION_KEYRING_H
#define SR_STORAGE_ENCRYPTION_KEYRING_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/encryption/master_key.h"

#define SR_SALT_BYTES      32
#define SR_DATA_KEYS_MAX   64
#define SR_KEY_CHECK_CHARS 16

struct sr_keyring;

/* Create the keyring file @path with one new DEK. @master_key encrypts the file and binds it to the
 * two ids. It is written under a temporary name, synced and renamed; then the directory is synced.
 * SR_EXISTS, SR_IO, SR_NO_SPACE. */
int sr_keyring_create(const char *path, const uint8_t master_key[SR_KEY_BYTES], uint64_t cluster_id,
                      uint64_t member_id, struct sr_err *err);

/* Open the keyring file @path. SR_NOT_FOUND; SR_KEY when @master_key does not open it: the KEK is
 * wrong or the file was altered, and nobody can tell which; SR_REJECTED when it belongs to another
 * cluster or member; SR_FORMAT; SR_CORRUPT when the file is cut short. */
int sr_keyring_open(const char *path, const uint8_t master_key[SR_KEY_BYTES], uint64_t cluster_id,
                    uint64_t member_id, struct sr_keyring **ret, struct sr_err *err);
/* The same with whichever of @master_keys fits. */
int sr_keyring_unlock(const char *path, const struct sr_master_keys *master_keys,
                      uint64_t cluster_id, uint64_t member_id, struct sr_keyring **ret,
                      struct sr_err *err);
void sr_keyring_close(struct sr_keyring *keyring); /* wipes; NULL is fine */

/* Check that the file @path still has the content of @keyring. Needs no master key. SR_CORRUPT,
 * SR_IO, SR_NO_SPACE. Any thread that may block. */
int sr_keyring_verify_file(const struct sr_keyring *keyring, const char *path, struct sr_err *err);

/* The id of the DEK that seals new data. It can change at any time. Any thread. */
uint32_t sr_keyring_active_id(const struct sr_keyring *keyring);

/* Derive a key of 32 bytes from DEK @data_key_id with @salt and @label (HKDF-SHA-256). Any thread.
 * SR_NOT_FOUND when the keyring has no such DEK; SR_CRYPTO. */
int sr_keyring_derive(const struct sr_keyring *keyring, uint32_t data_key_id, const char *label,
                      const uint8_t *salt, size_t salt_size, uint8_t ret_key[SR_KEY_BYTES],
                      struct sr_err *err);

/* What may be told of a key. */
struct sr_key_metadata {
    uint32_t id;                        /* of a DEK */
    uint64_t since_ms;                  /* since 1970 */
    char check[SR_KEY_CHECK_CHARS + 1]; /* a key check value: it tells keys apart */
};
struct sr_keyring_metadata {
    struct sr_key_metadata master_key;
    struct sr_key_metadata
        data_keys[SR_DATA_KEYS_MAX]; /* oldest first: the last is the active one */
    size_t count;
};
/* Any thread. */
void sr_keyring_metadata(const struct sr_keyring *keyring, struct sr_keyring_metadata *ret);
/* Which of @master_keys wraps @keyring. SR_KEY: none. For the thread that changes it. */
int sr_keyring_find_master_key(const struct sr_keyring *keyring,
                               const struct sr_master_keys *master_keys, size_t *ret_position,
                               struct sr_err *err);

enum sr_keyring_change {
    SR_KEYRING_REWRAP,  /* wrap it with the first of the master keys */
    SR_KEYRING_ROTATE,  /* draw a DEK, which becomes the active one */
    SR_KEYRING_DESTROY, /* destroy all DEKs but the active one */
};
/* Change the file @path atomically, overwrite its former bytes, and then change @keyring. One
 * thread at a time; others may use the keyring meanwhile. SR_KEY: as sr_keyring_find_master_key,
 * except for a rewrap. SR_LIMIT, SR_IO, SR_NO_SPACE. */
int sr_keyring_change(struct sr_keyring *keyring, const char *path,
                      const struct sr_master_keys *master_keys, enum sr_keyring_change change,
                      struct sr_err *err);

#endif
