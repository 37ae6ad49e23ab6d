/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets an access token for Cloud Storage from the metadata service, or from a text. The text is a
 * token, alone or in JSON, or a credentials file of one of these types:
 *
 *   service_account    a private key (AIP-4112)
 *   authorized_user    a refresh token (AIP-4113)
 *   external_account   workload identity federation, with a token in a file (AIP-4117)
 *
 * Inside storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_GOOGLE_H
#define SR_STORAGE_TARGET_CREDENTIALS_GOOGLE_H

#include "storage/target/credentials/credentials.h"

/* These may block, and have the errors of sr_credentials_load. @text is modified. */
int sr_google_credentials_from_text(char *text, const struct sr_credentials_source *source,
                                    struct sr_credentials *ret, struct sr_err *err);
int sr_google_credentials_from_metadata(const struct sr_credentials_source *source,
                                        struct sr_credentials *ret, struct sr_err *err);

/* Validates @text, and modifies it, without reading a file or contacting a server. If it is a
 * token, stores that in @ret. Errors: SR_INVALID. */
int sr_google_credentials_check(char *text, struct sr_credentials *ret, struct sr_err *err);
/* Returns whether @text is a configuration for federation, which contains no secret. */
bool sr_google_credentials_are_public(const char *text);

#endif
