/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates keys in new files. Both functions fail with SR_CRYPTO, or as sr_newfile_write does.
 */
#ifndef SR_CLIENT_CLI_ENCRYPTION_KEYGEN_H
#define SR_CLIENT_CLI_ENCRYPTION_KEYGEN_H

#include "base/err.h"

/* Writes a master key. */
int keygen_master(const char *path, struct sr_err *err);
/* Writes a recovery key pair, the private key first. */
int keygen_recovery(const char *private_path, const char *public_path, struct sr_err *err);

#endif
