/* SPDX-License-Identifier: Apache-2.0
 *
 * The inside of a keyring. keyring.c has its file, and keyring_keys.c uses and changes its keys.
 */
#ifndef SR_STORAGE_ENCRYPTION_KEYRING_IMPL_H
#define SR_STORAGE_ENCRYPTION_KEYRING_IMPL_H

#include "storage/encryption/keyring.h"

enum data_key_state { DATA_KEY_ACTIVE = 1, DATA_KEY_DECRYPT_ONLY = 2 };

struct data_key {
    uint32_t id;
    uint8_t state;
    uint64_t created_ms;
    uint8_t key[SR_KEY_BYTES];
};

/* Allocated entirely in secret memory. */
struct sr_keyring {
    uint64_t cluster_id;
    uint64_t member_id;
    _Atomic uint32_t active_id;
    _Atomic uint32_t file_crc; /* CRC-32 of the file, as it was read or written last; 0: unknown */
    _Atomic uint32_t changes;  /* odd while the file is being replaced */
    struct sr_key_metadata master_key;
    uint32_t count;
    struct data_key data_keys[SR_DATA_KEYS_MAX];
};

/* Adds a data key and makes it active. @keyring must have space and must not be shared. */
void sr_keyring_generate_key(struct sr_keyring *keyring);
/* Replace the file @path, and set file_crc to that of the new content. SR_IO, SR_NO_SPACE. */
int sr_keyring_write(struct sr_keyring *keyring, const char *path, const uint8_t *master_key,
                     struct sr_err *err);
/* Get the CRC-32 of the file @path. SR_NOT_FOUND, SR_IO, SR_NO_SPACE. */
int sr_keyring_file_crc(const char *path, uint32_t *ret, struct sr_err *err);
/* Returns the metadata of @key, including its check value. */
struct sr_key_metadata sr_key_metadata_of(const uint8_t key[SR_KEY_BYTES], uint32_t id,
                                          uint64_t since_ms);

#endif
