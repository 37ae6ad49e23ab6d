/* SPDX-License-Identifier: Apache-2.0
 *
 * The two implementations of AES-256 behind name_cipher.h: the processor's own instructions, and
 * OpenSSL. Both give the same results. For single blocks, calling OpenSSL costs more than AES
 * itself, so the processor's instructions are preferred.
 */
#ifndef SR_STORAGE_ENCRYPTION_NAME_CIPHER_IMPL_H
#define SR_STORAGE_ENCRYPTION_NAME_CIPHER_IMPL_H

#include <pthread.h>
#include <stdbool.h>

#include "storage/encryption/name_cipher.h"

#define SR_AES_ROUND_KEYS 15

struct sr_name_cipher_evp;

/* Allocated in page-aligned secret memory, so the round keys are aligned too. */
struct sr_name_cipher {
    uint8_t encrypt_keys[SR_AES_ROUND_KEYS][SR_NAME_BLOCK_BYTES];
    uint8_t decrypt_keys[SR_AES_ROUND_KEYS][SR_NAME_BLOCK_BYTES];
    uint8_t iv[SR_NAME_BLOCK_BYTES];
    uint8_t grouped[SR_NAME_BLOCK_BYTES]; /* the first block of every group, encrypted */
    bool native;
    struct sr_name_cipher_evp *evp; /* when not native */
};

/* As sr_name_cipher_new, but from the key itself. @native must be false if the processor lacks AES.
 */
struct sr_name_cipher *sr_name_cipher_from_key(const uint8_t key[SR_KEY_BYTES],
                                               const uint8_t iv[SR_NAME_BLOCK_BYTES], bool native);
bool sr_name_cipher_native_supported(void);

/* CBC over @blocks blocks in place. */
void sr_name_cipher_native_init(struct sr_name_cipher *cipher, const uint8_t key[SR_KEY_BYTES]);
void sr_name_cipher_native_encrypt(const struct sr_name_cipher *cipher, uint8_t *data,
                                   size_t blocks);
void sr_name_cipher_native_decrypt(const struct sr_name_cipher *cipher, uint8_t *data,
                                   size_t blocks);
/* One block each, without chaining. */
void sr_name_cipher_native_pair(const struct sr_name_cipher *cipher, const uint8_t *a,
                                const uint8_t *b, uint8_t out[2 * SR_NAME_BLOCK_BYTES]);

struct sr_name_cipher_evp *sr_name_cipher_evp_new(const uint8_t key[SR_KEY_BYTES]);
void sr_name_cipher_evp_free(struct sr_name_cipher_evp *evp);
void sr_name_cipher_evp_encrypt(const struct sr_name_cipher *cipher, uint8_t *data, size_t blocks);
void sr_name_cipher_evp_decrypt(const struct sr_name_cipher *cipher, uint8_t *data, size_t blocks);
void sr_name_cipher_evp_pair(const struct sr_name_cipher *cipher, const uint8_t *a,
                             const uint8_t *b, uint8_t out[2 * SR_NAME_BLOCK_BYTES]);

#endif
