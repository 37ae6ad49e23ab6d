/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the operator's master key. A node holds it only while it opens or writes its keyring.
 *
 * A source provides 32 raw bytes, or lines of 64 hexadecimal digits. The first line is the current
 * master key. The others are previous keys, which may still decrypt a keyring, so a node can start
 * at every point of a rotation (decision 0063).
 */
#ifndef SR_STORAGE_ENCRYPTION_MASTER_KEY_H
#define SR_STORAGE_ENCRYPTION_MASTER_KEY_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define SR_KEY_BYTES       32
#define SR_MASTER_KEYS_MAX 4

/* Exactly one is not NULL. */
struct sr_master_key_source {
    const char *file;       /* a regular file without access for others (base/secret.h) */
    const char *command;    /* for /bin/sh; it prints the keys (base/shell.h) */
    const char *credential; /* the name of a credential of systemd */
};

/* The keys that a source provided, in secret memory. */
struct sr_master_keys {
    size_t count; /* at least 1 */
    uint8_t keys[SR_MASTER_KEYS_MAX][SR_KEY_BYTES];
};

/* Loads the keys from @source. A command blocks for up to 30 s, or until @canceled (may be NULL) is
 * true, so do not call this on an event loop. Errors name the setting and the cause: SR_NOT_FOUND,
 * SR_KEY (permissions, content, or a failed command), SR_IO. */
int sr_master_keys_load(const struct sr_master_key_source *source, const atomic_bool *canceled,
                        struct sr_master_keys **ret, struct sr_err *err);
void sr_master_keys_free(struct sr_master_keys *master_keys); /* wipes; NULL is fine */
SR_DEFINE_AUTO_PTR(sr_master_keys_free, struct sr_master_keys *);

/* "encryption.master_key.file", "encryption.master_key.command" or
 * "encryption.master_key.credential". */
const char *sr_master_key_setting(const struct sr_master_key_source *source);

#endif
