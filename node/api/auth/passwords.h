/* SPDX-License-Identifier: Apache-2.0
 *
 * Hashes passwords and checks them, on threads of their own: a loop must not spend 30 ms on one.
 *
 * New hashes are Argon2id. Those that come from etcd are bcrypt, and they are checked as well.
 * Passwords are copied into secret memory, and wiped as soon as they have been hashed.
 */
#ifndef SR_NODE_API_AUTH_PASSWORDS_H
#define SR_NODE_API_AUTH_PASSWORDS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/consensus/result.h"

struct sr_passwords;

/* Who waits for the answer: a call of a client loop. */
struct sr_password_call {
    uint64_t origin;
    uint64_t sequence;
    const char *actor; /* common name of its certificate. Nobody may fill the queue alone. */
    uint8_t salt[16];  /* for a new hash */
};

/* @origins must outlive it. */
struct sr_passwords *sr_passwords_new(const struct sr_origins *origins);
/* Drops what waits, and blocks until what runs is done. NULL is fine. */
void sr_passwords_free(struct sr_passwords *passwords);

/* Any thread. Both answer with a struct sr_result that is_local. False: too much waits already, in
 * all or from this client, and there will be no answer. The arguments are copied. */

/* The body of the answer is the hash of @password. */
bool sr_passwords_hash(struct sr_passwords *passwords, const struct sr_password_call *call,
                       const char *password);
/* The answer is NONE if @password has the hash @hash, and else AUTHENTICATION_FAILED. An empty
 * @hash is that of no password, and takes as long. */
bool sr_passwords_check(struct sr_passwords *passwords, const struct sr_password_call *call,
                        const char *password, const char *hash);

/* Record that @password is wrong for @user, whose password was set at @since. Returns whether it is
 * among the last SR_WRONG_PASSWORDS_MAX of this node already. Keeps only a keyed hash. Any thread.
 */
bool sr_passwords_is_repeated(struct sr_passwords *passwords, const char *user, uint64_t since,
                              const char *password);

/* Whether @hash is a bcrypt string that can be checked in good time. */
bool sr_password_is_bcrypt(const char *hash);

#endif
