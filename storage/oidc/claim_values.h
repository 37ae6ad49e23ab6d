/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the claims that grants use as segments of keys (proto/key_pattern.h) out of a token. A
 * command carries them, because apply checks its permissions again. No other claim is copied, so a
 * person's name or address does not reach the Raft log. Any thread.
 */
#ifndef SR_STORAGE_OIDC_CLAIM_VALUES_H
#define SR_STORAGE_OIDC_CLAIM_VALUES_H

#include "proto/users.pb-c.h"
#include "storage/oidc/encoding.h"

/* Adds the claim @name of the verified @claims to @grant, unless that has it. Its values are a
 * string or a whole number below 2^53, or those in a list. One that is empty, or has a slash or a
 * star, is left out, and so is a claim without any value. @name is as for sr_claim_find, without a
 * NUL. Returns about how many bytes were allocated. */
size_t sr_grant_add_claim(Strongroom__TokenGrant *grant, const json_t *claims,
                          struct sr_bytes name);
/* Frees the claims of @grant, which then has none. */
void sr_grant_clear_claims(Strongroom__TokenGrant *grant);

#endif
