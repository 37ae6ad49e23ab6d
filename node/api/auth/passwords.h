/* SPDX-License-Identifier: Apache-2.0
 *
 * Hashes and verifies passwords on dedicated threads, since that would block a loop for 30 ms. New
 * hashes are Argon2id; bcrypt hashes from etcd are also verified. Passwords are copied into secret
 * memory, and wiped once they are hashed.
 */
#ifndef SR_NODE_API_AUTH_PASSWORDS_H
#define SR_NODE_API_AUTH_PASSWORDS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/consensus/result.h"

struct sr_passwords;

/* The pending call that receives the result. */
struct sr_password_call {
    uint64_t origin;
    uint64_t sequence;
    const char *actor; /* its certificate identity, for the per-client queue limit */
    uint8_t salt[16];  /* for a new hash */
};

/* Creates the password hashing service. @origins must outlive it. */
struct sr_passwords *sr_passwords_new(const struct sr_origins *origins);
/* Discards queued tasks, and waits for running ones. Accepts NULL. */
void sr_passwords_free(struct sr_passwords *passwords);

/* Both functions are thread-safe, copy their arguments, and post a struct sr_result with is_local
 * set. They return false, and post nothing, if the queue or the client's share of it is full. */

/* Queues the hashing of @password. The result's body is the hash. */
bool sr_passwords_hash(struct sr_passwords *passwords, const struct sr_password_call *call,
                       const char *password);
/* Queues a comparison of @password with @hash. The result is NONE or AUTHENTICATION_FAILED. An
 * empty @hash never matches, but takes as long. */
bool sr_passwords_check(struct sr_passwords *passwords, const struct sr_password_call *call,
                        const char *password, const char *hash);

/* Records a keyed hash of a wrong @password for @user at password revision @since. Returns whether
 * it was already among this node's last SR_WRONG_PASSWORDS_MAX. Thread-safe. */
bool sr_passwords_is_repeated(struct sr_passwords *passwords, const char *user, uint64_t since,
                              const char *password);

/* Whether @hash is a bcrypt hash with an acceptable cost. */
bool sr_password_is_bcrypt(const char *hash);

#endif
