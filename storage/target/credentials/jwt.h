/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs the JSON Web Token with which a service account proves its identity (RFC 7523). Inside
 * storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_JWT_H
#define SR_STORAGE_TARGET_CREDENTIALS_JWT_H

#include "base/json/reader.h"

/* SR_INVALID: @pem is not an unencrypted RSA private key. */
int sr_assertion_check_key(const char *pem, struct sr_err *err);
/* Writes a terminated token with @claims, signed with RS256, to the empty @out, which the caller
 * wipes.
 * @key_id may be "". Errors: SR_INVALID. */
int sr_assertion_sign(const char *pem, const char *key_id, const json_t *claims, struct sr_buf *out,
                      struct sr_err *err);

#endif
