/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements AES-256-GCM with OpenSSL. For small records, key setup costs far more than encryption,
 * so the context is reused and each message only sets its nonce. The nonce is `domain u32 ||
 * counter u64`, 96 bits, big-endian.
 */
#include "storage/encryption/aead.h"

#include <errno.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/evp.h"

_Static_assert(SR_KEY_BYTES == SR_GCM_KEY_BYTES && SR_AEAD_TAG_BYTES == SR_GCM_TAG_BYTES, "sizes");

struct sr_aead {
    struct sr_gcm *gcm;
    uint32_t random; /* the upper half of the counter values */
    uint64_t counter;
};

struct sr_aead *sr_aead_new(const uint8_t key[SR_KEY_BYTES])
{
    struct sr_aead *aead = sr_zalloc(sizeof(*aead));
    aead->gcm = sr_gcm_new();
    sr_gcm_set_key(aead->gcm, key);
    return aead;
}

void sr_aead_free(struct sr_aead *aead)
{
    if (aead == NULL) {
        return;
    }
    sr_gcm_free(aead->gcm);
    sr_secret_wipe(aead, sizeof(*aead));
    sr_free(aead);
}

uint64_t sr_aead_next_counter(struct sr_aead *aead)
{
    sr_check(aead->counter < SR_AEAD_COUNTER_MAX);
    return (uint64_t)aead->random << 32 | aead->counter++;
}

void sr_aead_randomize(struct sr_aead *aead)
{
    sr_random_bytes(&aead->random, sizeof(aead->random));
}

int sr_aead_needs_rekey(const struct sr_aead *aead)
{
    return aead->counter >= SR_AEAD_COUNTER_MAX / 2;
}

static void make_nonce(uint8_t nonce[SR_GCM_NONCE_BYTES], uint32_t domain, uint64_t counter)
{
    sr_put_u32(nonce, domain);
    sr_put_u64(nonce + 4, counter);
}

/* All parameters are AEAD inputs: NOLINTNEXTLINE(readability-function-size) */
int sr_aead_encrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const void *plain, size_t size, uint8_t *out,
                    struct sr_err *err)
{
    uint8_t nonce[SR_GCM_NONCE_BYTES];

    make_nonce(nonce, domain, counter);
    return sr_gcm_encrypt(aead->gcm, nonce, (struct sr_bytes){aad, aad_size},
                          (struct sr_bytes){plain, size}, out)
               ? SR_OK
               : sr_err_set(err, SR_CRYPTO, "AES-256-GCM failed to encrypt %zu bytes", size);
}

/* NOLINTNEXTLINE(readability-function-size) */
int sr_aead_decrypt(struct sr_aead *aead, uint32_t domain, uint64_t counter, const void *aad,
                    size_t aad_size, const uint8_t *ciphertext, size_t size, uint8_t *out,
                    struct sr_err *err)
{
    uint8_t nonce[SR_GCM_NONCE_BYTES];

    make_nonce(nonce, domain, counter);
    return sr_gcm_decrypt(aead->gcm, nonce, (struct sr_bytes){aad, aad_size},
                          (struct sr_bytes){ciphertext, size + SR_AEAD_TAG_BYTES}, out)
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "authentication failed");
}

void sr_random_bytes(void *out, size_t size)
{
    uint8_t *at = out;
    while (size > 0) {
        ssize_t got = getrandom(at, size, 0);
        sr_check(got > 0 || errno == EINTR);
        if (got > 0) {
            at += got;
            size -= (size_t)got;
        }
    }
}
