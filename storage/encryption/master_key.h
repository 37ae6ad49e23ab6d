/* SPDX-License-Identifier: Apache-2.0
 *
 * The operator's master key (KEK), and where it comes from. A node holds it only while it opens or
 * writes its keyring.
 *
 * A source gives 32 raw bytes, or lines of 64 hexadecimal digits. The first line is the master key.
 * The others are former ones, which may still open a keyring: so the key can change without a
 * moment in which a node could not start (decision 0063).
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
    const char *file;       /* a regular file that is not open to others (base/secret.h) */
    const char *command;    /* for /bin/sh; it prints the keys (base/shell.h) */
    const char *credential; /* the name of a credential of systemd */
};

/* What a source gave. It lives in secret memory. */
struct sr_master_keys {
    size_t count; /* at least 1 */
    uint8_t keys[SR_MASTER_KEYS_MAX][SR_KEY_BYTES];
};

/* Ask @source. A command blocks for up to 30 s, or until @cancelled (may be NULL) is true.
 * SR_NOT_FOUND, SR_KEY (mode, content, a command that fails), SR_IO. The text names the setting and
 * the reason. Any thread but a loop. */
int sr_master_keys_load(const struct sr_master_key_source *source, const atomic_bool *cancelled,
                        struct sr_master_keys **ret, struct sr_err *err);
void sr_master_keys_free(struct sr_master_keys *master_keys); /* wipes; NULL is fine */

/* "encryption.master_key.file", "encryption.master_key.command" or
 * "encryption.master_key.credential". */
const char *sr_master_key_setting(const struct sr_master_key_source *source);

#endif
