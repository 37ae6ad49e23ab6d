/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates keys in new files. Both functions fail with SR_CRYPTO, or as sr_newfile_write does.
 */
#ifndef SR_CLI_ENCRYPTION_KEYGEN_H
#define SR_CLI_ENCRYPTION_KEYGEN_H

#include <stdbool.h>

#include "base/err.h"

/* Writes a master key. */
int keygen_master(const char *path, struct sr_err *err);
/* Writes a recovery key pair, the private key first. */
int keygen_recovery(const char *private_path, const char *public_path, bool no_hybrid,
                    struct sr_err *err);

/* Sets @no_hybrid. Without it, a recovery key is hybrid if OpenSSL supports that. */
#define KEYGEN_NO_HYBRID_OPTION                                                                    \
    OPTION("--no-hybrid", "make an X25519 recovery key, for nodes with OpenSSL before 3.5")

#endif
