/* SPDX-License-Identifier: Apache-2.0
 *
 * AES-256-GCM by OpenSSL. For small records, setting up a key costs far more than
 * encrypting. So a sealer keeps its context, and a message only sets its nonce.
 * The nonce is `domain u32 || counter u64`, 96 bits, big-endian.
 */
#include "storage/keys/seal.h"

#include <errno.h>
#include <sys/random.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/keys/evp.h"

_Static_assert(SR_KEY_BYTES == SR_GCM_KEY_BYTES && SR_SEAL_TAG_BYTES == SR_GCM_TAG_BYTES, "sizes");

struct sr_sealer {
    struct sr_gcm *gcm;
    uint32_t random; /* the upper half of the counter values */
    uint64_t counter;
};

struct sr_sealer *sr_sealer_new(const uint8_t key[SR_KEY_BYTES])
{
    struct sr_sealer *sealer = sr_zalloc(sizeof(*sealer));
    sealer->gcm = sr_gcm_new();
    sr_gcm_set_key(sealer->gcm, key);
    return sealer;
}

void sr_sealer_free(struct sr_sealer *sealer)
{
    if (sealer == NULL) {
        return;
    }
    sr_gcm_free(sealer->gcm);
    sr_secret_wipe(sealer, sizeof(*sealer));
    sr_free(sealer);
}

uint64_t sr_sealer_next(struct sr_sealer *sealer)
{
    sr_check(sealer->counter < SR_SEAL_COUNTER_MAX);
    return (uint64_t)sealer->random << 32 | sealer->counter++;
}

void sr_sealer_randomize(struct sr_sealer *sealer)
{
    sr_random_bytes(&sealer->random, sizeof(sealer->random));
}

int sr_sealer_spent(const struct sr_sealer *sealer)
{
    return sealer->counter >= SR_SEAL_COUNTER_MAX / 2;
}

static void make_nonce(uint8_t nonce[SR_GCM_NONCE_BYTES], uint32_t domain, uint64_t counter)
{
    sr_put_u32(nonce, domain);
    sr_put_u64(nonce + 4, counter);
}

/* What a sealed message is made of is what it is: NOLINTNEXTLINE(readability-function-size) */
int sr_seal(struct sr_sealer *sealer, uint32_t domain, uint64_t counter, const void *aad,
            size_t aad_size, const void *plain, size_t size, uint8_t *out, struct sr_err *err)
{
    uint8_t nonce[SR_GCM_NONCE_BYTES];

    make_nonce(nonce, domain, counter);
    return sr_gcm_seal(sealer->gcm, nonce, (struct sr_bytes){aad, aad_size},
                       (struct sr_bytes){plain, size}, out)
               ? SR_OK
               : sr_err_set(err, SR_CRYPTO, "AES-256-GCM refused to seal %zu bytes", size);
}

/* NOLINTNEXTLINE(readability-function-size) */
int sr_unseal(struct sr_sealer *sealer, uint32_t domain, uint64_t counter, const void *aad,
              size_t aad_size, const uint8_t *sealed, size_t size, uint8_t *out, struct sr_err *err)
{
    uint8_t nonce[SR_GCM_NONCE_BYTES];

    make_nonce(nonce, domain, counter);
    return sr_gcm_open(sealer->gcm, nonce, (struct sr_bytes){aad, aad_size},
                       (struct sr_bytes){sealed, size + SR_SEAL_TAG_BYTES}, out)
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
