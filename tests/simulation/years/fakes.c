/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces slow functions that are irrelevant to the simulations with fast fakes (--wrap in
 * CMakeLists.txt):
 *
 *   curves   replaced by hashes, which still reject a wrong key or a changed byte;
 *            --curves selects the real ones
 *   secrets  neither locked nor wiped, since they are throwaway test keys
 *   zstd     contexts are reused
 */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <zstd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/encryption/curves.h"
#include "tests/simulation/years/fakes.h"

bool fakes_use_real_curves = false;

/* ---- Ed25519 ---- */

static int public_of_seed(const uint8_t seed[SR_CURVE_KEY_BYTES], uint8_t ret[SR_CURVE_KEY_BYTES])
{
    for (size_t i = 0; i < SR_CURVE_KEY_BYTES; i++) {
        ret[i] = (uint8_t)~seed[i];
    }
    return SR_OK;
}

/* Hashes the signer's key and the message. */
static int signature_of(const uint8_t public_key[SR_CURVE_KEY_BYTES], struct sr_bytes message,
                        uint8_t ret[SR_SIGNATURE_BYTES], struct sr_err *err)
{
    memcpy(ret + SR_SHA256_BYTES, public_key, SR_CURVE_KEY_BYTES);
    return sr_sha256(message, ret, err);
}

int __wrap_sr_ed25519_public(const uint8_t *seed, uint8_t *ret_public, struct sr_err *err)
{
    return fakes_use_real_curves ? __real_sr_ed25519_public(seed, ret_public, err)
                                 : public_of_seed(seed, ret_public);
}

int __wrap_sr_ed25519_sign(const uint8_t *seed, struct sr_bytes message, uint8_t *ret_signature,
                           struct sr_err *err)
{
    uint8_t public_key[SR_CURVE_KEY_BYTES];
    if (fakes_use_real_curves) {
        return __real_sr_ed25519_sign(seed, message, ret_signature, err);
    }
    (void)public_of_seed(seed, public_key);
    return signature_of(public_key, message, ret_signature, err);
}

int __wrap_sr_ed25519_verify(const uint8_t *public_key, struct sr_bytes message,
                             const uint8_t *signature, struct sr_err *err)
{
    uint8_t wanted[SR_SIGNATURE_BYTES];
    if (fakes_use_real_curves) {
        return __real_sr_ed25519_verify(public_key, message, signature, err);
    }
    int status = signature_of(public_key, message, wanted, err);
    bool fits = status == SR_OK && memcmp(wanted, signature, sizeof(wanted)) == 0;
    return status != SR_OK || fits ? status : sr_err_set(err, SR_CORRUPT, "signature mismatch");
}

/* ---- X25519 ---- */

int __wrap_sr_x25519_public(const uint8_t *private_key, uint8_t *ret_public, struct sr_err *err)
{
    return fakes_use_real_curves ? __real_sr_x25519_public(private_key, ret_public, err)
                                 : public_of_seed(private_key, ret_public);
}

/* Both sides derive the same secret. */
int __wrap_sr_x25519(const uint8_t *private_key, const uint8_t *public_key, uint8_t *ret_shared,
                     struct sr_err *err)
{
    if (fakes_use_real_curves) {
        return __real_sr_x25519(private_key, public_key, ret_shared, err);
    }
    for (size_t i = 0; i < SR_CURVE_KEY_BYTES; i++) {
        ret_shared[i] = private_key[i] ^ (uint8_t)~public_key[i];
    }
    return SR_OK;
}

/* ---- Digests and key derivation ---- */

/* Fetched once, and not at each use. */
const EVP_MD *__wrap_EVP_sha256(void)
{
    static EVP_MD *sha256;
    sha256 = sha256 == NULL ? EVP_MD_fetch(NULL, "SHA256", NULL) : sha256;
    return sha256;
}

int __wrap_sr_hkdf(struct sr_bytes key, struct sr_bytes salt, struct sr_bytes info,
                   uint8_t *ret_key, struct sr_err *err)
{
    struct sr_buf all = {0};
    if (fakes_use_real_curves) {
        return __real_sr_hkdf(key, salt, info, ret_key, err);
    }
    sr_buf_append(&all, key.data, key.size);
    sr_buf_append(&all, salt.data, salt.size);
    sr_buf_append(&all, info.data, info.size);
    int status = sr_sha256((struct sr_bytes){all.data, all.size}, ret_key, err);
    sr_buf_close(&all);
    return status;
}

/* ---- Memory ---- */

/* No alignment, because huge pages are not used here. */
void *__wrap_sr_huge_map(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    sr_check(memory != MAP_FAILED);
    return memory;
}

void *__wrap_sr_secret_alloc(size_t size)
{
    return sr_zalloc(size);
}

void __wrap_sr_secret_free(void *memory, size_t size)
{
    (void)size;
    sr_free(memory);
}

void __wrap_sr_secret_wipe(void *memory, size_t size)
{
    (void)memory;
    (void)size;
}

/* ---- zstd ---- */

static ZSTD_CCtx *spare_writer;
static ZSTD_DCtx *spare_reader;

ZSTD_CCtx *__wrap_ZSTD_createCCtx(void)
{
    ZSTD_CCtx *context = spare_writer;
    spare_writer = NULL;
    return context != NULL ? context : __real_ZSTD_createCCtx();
}

size_t __wrap_ZSTD_freeCCtx(ZSTD_CCtx *context)
{
    if (context == NULL || spare_writer != NULL) {
        return __real_ZSTD_freeCCtx(context);
    }
    spare_writer = context;
    return ZSTD_CCtx_reset(context, ZSTD_reset_session_and_parameters);
}

ZSTD_DCtx *__wrap_ZSTD_createDCtx(void)
{
    ZSTD_DCtx *context = spare_reader;
    spare_reader = NULL;
    return context != NULL ? context : __real_ZSTD_createDCtx();
}

size_t __wrap_ZSTD_freeDCtx(ZSTD_DCtx *context)
{
    if (context == NULL || spare_reader != NULL) {
        return __real_ZSTD_freeDCtx(context);
    }
    spare_reader = context;
    return ZSTD_DCtx_reset(context, ZSTD_reset_session_and_parameters);
}

/* ---- Cleanup ---- */

void fakes_close(void)
{
    (void)__real_ZSTD_freeCCtx(spare_writer);
    (void)__real_ZSTD_freeDCtx(spare_reader);
    spare_writer = NULL;
    spare_reader = NULL;
}
