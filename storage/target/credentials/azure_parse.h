/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses Azure credentials without contacting a server. The text is an access token in JSON, or
 * lines of these forms:
 *
 *   AccountName=NAME;AccountKey=KEY                   a connection string
 *   https://NAME.blob.core.windows.net/CONTAINER?SAS  a URL with a shared access signature
 *   sv=...&sig=...                                    a signature alone
 *   AZURE_STORAGE_ACCOUNT=NAME                        one of the variables below
 *
 * Inside storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_AZURE_PARSE_H
#define SR_STORAGE_TARGET_CREDENTIALS_AZURE_PARSE_H

#include "storage/target/credentials/credentials.h"

#define SR_AZURE_TENANT_MAX 253 /* bytes, as in a domain name */

enum sr_azure_variable {
    SR_AZURE_CONNECTION_STRING,
    SR_AZURE_ACCOUNT,
    SR_AZURE_KEY,
    SR_AZURE_SAS_TOKEN,
    SR_AZURE_TENANT_ID,
    SR_AZURE_CLIENT_ID,
    SR_AZURE_CLIENT_SECRET,
    SR_AZURE_FEDERATED_TOKEN_FILE,
    SR_AZURE_AUTHORITY_HOST,
    SR_AZURE_VARIABLE_COUNT,
};

struct sr_azure_variables {
    char *values[SR_AZURE_VARIABLE_COUNT]; /* NULL: unset or empty */
};

/* Stores in @ret, which must be zeroed, the token, key, or signature that @text has for the account
 * and container of @source. If there is none, but @text names an identity (SR_AZURE_CLIENT_ID),
 * @ret stays empty. A NULL account matches every entry. Modifies @text, into which @ret_variables
 * then points. SR_NOT_FOUND: nothing applies to @source. Also SR_INVALID. */
int sr_azure_credentials_parse(char *text, const struct sr_credentials_source *source,
                               struct sr_azure_variables *ret_variables, struct sr_credentials *ret,
                               struct sr_err *err);
/* The same for the environment, which it copies to the SR_CREDENTIALS_TEXT_MAX bytes of @buffer.
 * It succeeds if nothing applies, because the machine may have a managed identity. */
int sr_azure_credentials_parse_environment(char *buffer, const struct sr_credentials_source *source,
                                           struct sr_azure_variables *ret_variables,
                                           struct sr_credentials *ret, struct sr_err *err);

#endif
