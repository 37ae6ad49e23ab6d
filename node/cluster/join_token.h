/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives and hashes the one-time tokens with which nodes claim their member slots. A token is
 * shown once, to the operator who creates the slot; the membership stores only its hash. Pure
 * functions for any thread.
 */
#ifndef SR_NODE_CLUSTER_JOIN_TOKEN_H
#define SR_NODE_CLUSTER_JOIN_TOKEN_H

#include <stddef.h>
#include <stdint.h>

#define SR_TOKEN_SECRET_BYTES 32
#define SR_TOKEN_TEXT_BYTES   64 /* hexadecimal digits, without the terminating NUL */
#define SR_TOKEN_HASH_BYTES   32
#define SR_TOKEN_KEY_BYTES    32 /* SHA-256 of the public key of a node's certificate */

/* Derives the token of slot @member from @secret; it is as sensitive as @secret. The result is
 * deterministic, so nothing needs to be stored until the slot exists. */
void sr_token_make(const uint8_t secret[SR_TOKEN_SECRET_BYTES], uint64_t member,
                   char ret_text[SR_TOKEN_TEXT_BYTES + 1]);

/* Computes the hash stored for an unclaimed slot: SHA-256 of the token's text. */
void sr_token_hash(const char *text, size_t size, uint8_t ret_hash[SR_TOKEN_HASH_BYTES]);

/* Computes the hash stored from the claim until the node has published itself: SHA-256 over the
 * node's @key and the token, which may be empty. A node that has both may repeat the claim. */
void sr_token_claim(const uint8_t key[SR_TOKEN_KEY_BYTES], const char *text, size_t size,
                    uint8_t ret_hash[SR_TOKEN_HASH_BYTES]);

#endif
