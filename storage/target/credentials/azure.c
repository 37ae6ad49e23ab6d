/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests access tokens from Microsoft Entra ID (the OAuth 2.0 client credentials flow) and from
 * the Azure Instance Metadata Service. A provider that fails is not followed by the next one,
 * because the node would then act as an identity that the operator did not choose.
 */
#include "storage/target/credentials/azure.h"

#include <stdio.h>
#include <string.h>

#include "base/secret.h"
#include "storage/target/credentials/azure_parse.h"
#include "storage/target/credentials/exchange.h"
#include "storage/target/credentials/parse.h"

/* It is the same in the national clouds. */
#define STORAGE_RESOURCE "https://storage.azure.com"

static int from_entra(struct sr_exchange *exchange, char *const *values, const char *resource,
                      struct sr_credentials *ret, struct sr_err *err)
{
    const char *authority = values[SR_AZURE_AUTHORITY_HOST];
    char path[SR_AZURE_TENANT_MAX + 32];
    char scope[sizeof(exchange->url)];
    (void)snprintf(path, sizeof(path), "/%s/oauth2/v2.0/token", values[SR_AZURE_TENANT_ID]);
    (void)snprintf(scope, sizeof(scope), "%s/.default", resource);
    if (values[SR_AZURE_CLIENT_SECRET] != NULL) {
        exchange->provider = "service principal";
        SR_TRY(
            sr_exchange_add_field(exchange, "client_secret", values[SR_AZURE_CLIENT_SECRET], err));
    } else {
        exchange->provider = "workload identity";
        SR_TRY(sr_exchange_read_token(exchange, values[SR_AZURE_FEDERATED_TOKEN_FILE], err));
        SR_TRY(sr_exchange_add_field(exchange, "client_assertion", exchange->token, err));
        SR_TRY(sr_exchange_add_field(exchange, "client_assertion_type",
                                     "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
                                     err));
    }
    SR_TRY(sr_exchange_add_field(exchange, "grant_type", "client_credentials", err));
    SR_TRY(sr_exchange_add_field(exchange, "client_id", values[SR_AZURE_CLIENT_ID], err));
    SR_TRY(sr_exchange_add_field(exchange, "scope", scope, err));
    return sr_exchange_get_bearer(
        exchange, "POST", authority != NULL ? authority : "https://login.microsoftonline.com", path,
        ret, err);
}

static int from_metadata(struct sr_exchange *exchange, const char *client_id, const char *resource,
                         struct sr_credentials *ret, struct sr_err *err)
{
    const char *base = sr_credentials_variable("AZURE_POD_IDENTITY_AUTHORITY_HOST");
    exchange->provider = "managed identity";
    (void)snprintf(exchange->header, sizeof(exchange->header), "Metadata: true");
    SR_TRY(sr_exchange_add_field(exchange, "api-version", "2018-02-01", err));
    SR_TRY(sr_exchange_add_field(exchange, "resource", resource, err));
    if (client_id != NULL) {
        SR_TRY(sr_exchange_add_field(exchange, "client_id", client_id, err));
    }
    SR_TRY_PREFIX(
        sr_exchange_get_metadata_bearer(exchange, base != NULL ? base : "http://169.254.169.254",
                                        "/metadata/identity/oauth2/token", ret, err),
        err, "no managed identity is available (assign one, or configure workload identity%s)",
        exchange->source->resource != NULL ? " or AZURE_CLIENT_SECRET; a storage key, signature, "
                                             "or token is not valid for this service"
                                           : ", credentials_file, or credentials_command");
    return SR_OK;
}

/* Keeps the storage credential in @ret if it is usable. Otherwise replaces it with a token of the
 * identity in @values. */
static int complete(const struct sr_credentials_source *source, char *const *values,
                    struct sr_credentials *ret, struct sr_err *err)
{
    if (source->resource == NULL &&
        (*ret->bearer_token != 0 || *ret->account_key != 0 || *ret->sas != 0)) {
        return SR_OK;
    }
    sr_secret_wipe(ret, sizeof(*ret));
    const char *resource = source->resource != NULL ? source->resource : STORAGE_RESOURCE;
    struct sr_exchange *exchange = sr_secret_alloc(sizeof(*exchange));
    SR_AUTO_SECRET_FREE(exchange, sizeof(*exchange));
    exchange->source = source;
    return values[SR_AZURE_CLIENT_SECRET] != NULL || values[SR_AZURE_FEDERATED_TOKEN_FILE] != NULL
               ? from_entra(exchange, values, resource, ret, err)
               : from_metadata(exchange, values[SR_AZURE_CLIENT_ID], resource, ret, err);
}

int sr_azure_credentials_from_environment(const struct sr_credentials_source *source,
                                          struct sr_credentials *ret, struct sr_err *err)
{
    struct sr_azure_variables variables;
    char *buffer = sr_secret_alloc(SR_CREDENTIALS_TEXT_MAX);
    SR_AUTO_SECRET_FREE(buffer, SR_CREDENTIALS_TEXT_MAX);
    SR_TRY(sr_azure_credentials_parse_environment(buffer, source, &variables, ret, err));
    return complete(source, variables.values, ret, err);
}

int sr_azure_credentials_from_text(char *text, const struct sr_credentials_source *source,
                                   struct sr_credentials *ret, struct sr_err *err)
{
    struct sr_azure_variables variables;
    SR_TRY(sr_azure_credentials_parse(text, source, &variables, ret, err));
    if (source->resource != NULL && variables.values[SR_AZURE_CLIENT_ID] == NULL) {
        sr_secret_wipe(ret, sizeof(*ret));
        return sr_azure_credentials_from_environment(source, ret, err);
    }
    return complete(source, variables.values, ret, err);
}
