/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the responses of OAuth 2.0 token services (RFC 6749, section 5), and their variants in the
 * metadata services, `az account get-access-token`, and Google's generateAccessToken. Inside
 * storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_TOKEN_H
#define SR_STORAGE_TARGET_CREDENTIALS_TOKEN_H

#include "storage/target/credentials/credentials.h"

/* Sets bearer_token and expires_ms from the JSON in @text. SR_INVALID: it has no valid token. */
int sr_bearer_parse(struct sr_bytes text, struct sr_credentials *ret, struct sr_err *err);
/* Writes the codes of an error response, such as "invalid_client AADSTS7000215", or "". It copies
 * no text from the response, because a service may quote the secret that it rejected. */
void sr_bearer_error_code(struct sr_bytes text, char *out, size_t size);
/* Returns the cloud whose tokens look like @token, or SR_CLOUD_NONE. */
enum sr_cloud sr_bearer_issuer(const char *token);

#endif
