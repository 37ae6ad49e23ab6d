/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares one AES key among threads at a low cost per call. One lookup in the database makes about
 * twenty calls of two blocks each, and setting up an OpenSSL context costs far more than two
 * blocks. So contexts are set up once and reused.
 *
 * A context is not thread-safe, so a cipher keeps its contexts in slots. For each call, a thread
 * claims the slot that it used last, or the next free one. Threads that run at the same time thus
 * settle on different slots, and do not wait for each other. Thread-local contexts would need no
 * claim, but sr_block_cipher_free could not wipe the key schedules in them.
 */
#include "storage/encryption/block_cipher.h"

#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "base/alloc.h"
#include "base/check.h"

/* More than the threads that use one database. Any further thread would spin until a call ends. */
#define SLOT_COUNT       64
#define CACHE_LINE_BYTES 64

enum direction { DECRYPT, ENCRYPT, DIRECTION_COUNT };

struct slot {
    atomic_bool is_claimed;
    EVP_CIPHER_CTX *contexts[DIRECTION_COUNT]; /* each is NULL until its first use */
    uint8_t padding[CACHE_LINE_BYTES];         /* keeps two slots from sharing a cache line */
};

struct sr_block_cipher {
    const uint8_t *key;
    EVP_CIPHER *algorithm;
    struct slot slots[SLOT_COUNT];
};

struct sr_block_cipher *sr_block_cipher_new(const uint8_t key[SR_KEY_BYTES])
{
    struct sr_block_cipher *cipher = sr_zalloc(sizeof(*cipher));
    cipher->key = key;
    cipher->algorithm = EVP_CIPHER_fetch(NULL, "AES-256-ECB", NULL);
    sr_check(cipher->algorithm != NULL);
    return cipher;
}

void sr_block_cipher_free(struct sr_block_cipher *cipher)
{
    if (cipher == NULL) {
        return;
    }
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        EVP_CIPHER_CTX_free(cipher->slots[i].contexts[DECRYPT]);
        EVP_CIPHER_CTX_free(cipher->slots[i].contexts[ENCRYPT]);
    }
    EVP_CIPHER_free(cipher->algorithm);
    sr_free(cipher);
}

static EVP_CIPHER_CTX *new_context(const struct sr_block_cipher *cipher, enum direction direction)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    sr_check(context != NULL);
    sr_check(EVP_CipherInit_ex2(context, cipher->algorithm, cipher->key, NULL, direction == ENCRYPT,
                                NULL) == 1);
    /* With padding, OpenSSL would hold back the last decrypted block until the next call. */
    sr_check(EVP_CIPHER_CTX_set_padding(context, 0) == 1);
    return context;
}

static struct slot *claim_slot(struct sr_block_cipher *cipher)
{
    static _Thread_local unsigned last_used;
    unsigned at = last_used;
    /* This acquire pairs with the release in transform, so that the thread sees the contexts as
     * the slot's previous user left them. */
    while (atomic_exchange_explicit(&cipher->slots[at].is_claimed, true, memory_order_acquire)) {
        at = (at + 1) % SLOT_COUNT;
        last_used = at;
    }
    return &cipher->slots[at];
}

static void transform(struct sr_block_cipher *cipher, enum direction direction, uint8_t *data,
                      size_t size)
{
    struct slot *slot = claim_slot(cipher);
    if (slot->contexts[direction] == NULL) {
        slot->contexts[direction] = new_context(cipher, direction);
    }
    int written = 0;
    sr_check(EVP_CipherUpdate(slot->contexts[direction], data, &written, data, (int)size) == 1);
    sr_check((size_t)written == size);
    atomic_store_explicit(&slot->is_claimed, false, memory_order_release);
}

void sr_block_cipher_encrypt(struct sr_block_cipher *cipher, uint8_t *data, size_t size)
{
    transform(cipher, ENCRYPT, data, size);
}

void sr_block_cipher_decrypt(struct sr_block_cipher *cipher, uint8_t *data, size_t size)
{
    transform(cipher, DECRYPT, data, size);
}
