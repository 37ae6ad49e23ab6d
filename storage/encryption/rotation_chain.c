/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the links of the key rotation chain.
 */
#include "storage/encryption/rotation_chain.h"

#include <string.h>

#define LABEL "strongroom succession 1"

struct message {
    char label[sizeof(LABEL)]; /* with its 0 */
    uint8_t next[SR_SIGNING_BYTES];
};

static struct message message_of(const uint8_t next[SR_SIGNING_BYTES])
{
    struct message message = {.label = LABEL};
    memcpy(message.next, next, SR_SIGNING_BYTES);
    return message;
}

int sr_rotation_chain_sign(const uint8_t seed[SR_SIGNING_BYTES],
                           const uint8_t next[SR_SIGNING_BYTES],
                           uint8_t ret_signature[SR_SIGNATURE_BYTES], struct sr_err *err)
{
    const struct message message = message_of(next);
    return sr_ed25519_sign(seed, (struct sr_bytes){(const uint8_t *)&message, sizeof(message)},
                           ret_signature, err);
}

bool sr_rotation_chain_verify(const uint8_t key[SR_SIGNING_BYTES],
                              const uint8_t signature[SR_SIGNATURE_BYTES],
                              const uint8_t next[SR_SIGNING_BYTES])
{
    const struct message message = message_of(next);
    return sr_ed25519_verify(key, (struct sr_bytes){(const uint8_t *)&message, sizeof(message)},
                             signature, NULL) == SR_OK;
}
