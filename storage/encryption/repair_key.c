/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives repair keys, and makes and verifies their proofs. The derivation has no salt, because a
 * node with an empty disk knows neither its cluster ID nor its member ID.
 */
#include "storage/encryption/repair_key.h"

#include "base/secret.h"
#include "storage/encryption/hkdf.h"

static int derive_seed(const uint8_t master_key[SR_KEY_BYTES], uint8_t ret[SR_CURVE_KEY_BYTES],
                       struct sr_err *err)
{
    return sr_hkdf((struct sr_bytes){master_key, SR_KEY_BYTES}, (struct sr_bytes){0},
                   sr_bytes_of("strongroom repair key"), ret, err);
}

int sr_repair_key_derive(const uint8_t master_key[SR_KEY_BYTES], uint8_t ret[SR_CURVE_KEY_BYTES],
                         struct sr_err *err)
{
    uint8_t seed[SR_CURVE_KEY_BYTES];
    SR_AUTO_WIPE(seed);
    SR_TRY(derive_seed(master_key, seed, err));
    return sr_ed25519_public(seed, ret, err);
}

int sr_repair_key_prove(const uint8_t master_key[SR_KEY_BYTES], struct sr_bytes binding,
                        uint8_t ret[SR_SIGNATURE_BYTES], struct sr_err *err)
{
    uint8_t seed[SR_CURVE_KEY_BYTES];
    SR_AUTO_WIPE(seed);
    SR_TRY(derive_seed(master_key, seed, err));
    return sr_ed25519_sign(seed, binding, ret, err);
}

bool sr_repair_key_verify(struct sr_bytes repair_key, struct sr_bytes binding,
                          struct sr_bytes proof)
{
    return repair_key.size == SR_CURVE_KEY_BYTES && proof.size == SR_SIGNATURE_BYTES &&
           sr_ed25519_verify(repair_key.data, binding, proof.data, &(struct sr_err){0}) == SR_OK;
}
