/* SPDX-License-Identifier: Apache-2.0
 *
 * One-time tokens. With one, a node takes the place that was made for it in the cluster record.
 * Whoever makes the place sees the token once. The record has only its hash. Pure functions for any
 * thread.
 */
#ifndef SR_NODE_CLUSTER_JOIN_TOKEN_H
#define SR_NODE_CLUSTER_JOIN_TOKEN_H

#include <stddef.h>
#include <stdint.h>

#define SR_TOKEN_SECRET_BYTES 32
#define SR_TOKEN_TEXT_BYTES   64 /* hexadecimal digits, without the 0 behind them */
#define SR_TOKEN_HASH_BYTES   32
#define SR_TOKEN_KEY_BYTES    32 /* SHA-256 of the public key of a node's certificate */

/* Derive the token of the place @member from @secret. It is as secret as @secret. The same input
 * gives the same token, so nothing must be remembered until the place exists. */
void sr_token_make(const uint8_t secret[SR_TOKEN_SECRET_BYTES], uint64_t member,
                   char ret_text[SR_TOKEN_TEXT_BYTES + 1]);

/* What the record has for a place that nobody has taken: SHA-256 of the token's text. */
void sr_token_hash(const char *text, size_t size, uint8_t ret_hash[SR_TOKEN_HASH_BYTES]);

/* What the record has from the claim until the node has published: SHA-256 of the node's @key and
 * the token. The token may be empty. Whoever has both may ask again. */
void sr_token_claim(const uint8_t key[SR_TOKEN_KEY_BYTES], const char *text, size_t size,
                    uint8_t ret_hash[SR_TOKEN_HASH_BYTES]);

#endif
