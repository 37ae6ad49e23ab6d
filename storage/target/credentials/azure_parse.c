/* SPDX-License-Identifier: Apache-2.0
 *
 * A target and its subject_keys_url share one file, but may be in different accounts. So each line
 * becomes an entry, as do the AZURE_STORAGE_ variables together. Every entry is validated, and the
 * first of the most specific matches is selected. An entry that names an account or a container is
 * never selected for another one. The text is split in place, so that it stays in secret memory.
 */
#include "storage/target/credentials/azure_parse.h"

#include <ctype.h>
#include <curl/curl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/rfc3339.h"
#include "storage/target/credentials/exchange.h"
#include "storage/target/credentials/parse.h"
#include "storage/target/credentials/token.h"

#define FIELD_SIZE(field) sizeof(((struct sr_credentials *)NULL)->field)

static const char *const names[SR_AZURE_VARIABLE_COUNT] = {
    [SR_AZURE_CONNECTION_STRING] = "AZURE_STORAGE_CONNECTION_STRING",
    [SR_AZURE_ACCOUNT] = "AZURE_STORAGE_ACCOUNT",
    [SR_AZURE_KEY] = "AZURE_STORAGE_KEY",
    [SR_AZURE_SAS_TOKEN] = "AZURE_STORAGE_SAS_TOKEN",
    [SR_AZURE_TENANT_ID] = "AZURE_TENANT_ID",
    [SR_AZURE_CLIENT_ID] = "AZURE_CLIENT_ID",
    [SR_AZURE_CLIENT_SECRET] = "AZURE_CLIENT_SECRET",
    [SR_AZURE_FEDERATED_TOKEN_FILE] = "AZURE_FEDERATED_TOKEN_FILE",
    [SR_AZURE_AUTHORITY_HOST] = "AZURE_AUTHORITY_HOST",
};

/* Each field may be NULL. */
struct entry {
    const char *account;
    const char *container;
    const char *key;
    const char *sas;
};

enum match { MATCH_NONE, MATCH_UNNAMED, MATCH_ACCOUNT, MATCH_CONTAINER };

struct selection {
    const struct sr_credentials_source *source;
    struct entry best;
    enum match match; /* of best */
    unsigned count;   /* of entries */
    bool has_unnamed; /* an entry names no account */
};

static bool starts_with(const char *text, const char *prefix)
{
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

static char *unless_empty(char *text)
{
    return text != NULL && *text != 0 ? text : NULL;
}

/* Returns whether @text has only letters, digits, and the characters of @others. */
static bool has_only(const char *text, const char *others)
{
    while (*text != 0 && (isalnum((unsigned char)*text) || strchr(others, *text) != NULL)) {
        text++;
    }
    return *text == 0;
}

/* ---- Keys and signatures ---- */

/* Returns the rest of @sas after the parameter that starts with @prefix, such as "se=", or NULL. */
static const char *find_parameter(const char *sas, const char *prefix)
{
    for (const char *at = sas; at != NULL; at = strchr(at, '&')) {
        at += *at == '&';
        if (starts_with(at, prefix)) {
            return at + strlen(prefix);
        }
    }
    return NULL;
}

/* Returns 0 if the expiry is unknown, as it is with a stored access policy. */
static uint64_t expiry_of(const char *sas)
{
    const int minutes_size = (int)strlen("2026-11-23T04:05");
    const char *value = find_parameter(sas, "se=");
    char text[64];
    uint64_t ms = 0;
    if (value == NULL) {
        return 0;
    }
    (void)snprintf(text, sizeof(text), "%.*s", (int)strcspn(value, "&"), value);
    int size = 0;
    char *decoded = curl_easy_unescape(NULL, text, 0, &size);
    if (decoded == NULL) {
        return 0;
    }
    bool lacks_seconds = size == minutes_size + 1; /* as the Azure CLI writes it */
    (void)snprintf(text, sizeof(text), "%.*s%s", lacks_seconds ? minutes_size : size, decoded,
                   lacks_seconds ? ":00Z" : "");
    curl_free(decoded);
    return sr_rfc3339_parse_bound(text, false, &ms) ? ms : 0;
}

static int check_entry(const struct entry *entry, struct sr_err *err)
{
    if (entry->key != NULL) {
        SR_AUTO(sr_buf_wipe) struct sr_buf decoded = {0};
        sr_buf_reserve(&decoded, FIELD_SIZE(account_key)); /* growing would leave a copy */
        if (strlen(entry->key) >= FIELD_SIZE(account_key) ||
            !sr_base64_decode_standard(sr_bytes_of(entry->key), &decoded)) {
            return sr_err_set(err, SR_INVALID, "the account key is too long, or is not base64");
        }
        return entry->account != NULL
                   ? SR_OK
                   : sr_err_set(err, SR_INVALID,
                                "an account key needs AccountName or AZURE_STORAGE_ACCOUNT");
    }
    if (entry->sas == NULL) {
        return sr_err_set(err, SR_INVALID,
                          "expected an Azure connection string with AccountKey or "
                          "SharedAccessSignature, or a SAS URL");
    }
    if (strlen(entry->sas) >= FIELD_SIZE(sas) || !has_only(entry->sas, "%&=-._~:,/+") ||
        find_parameter(entry->sas, "sig=") == NULL) {
        return sr_err_set(
            err, SR_INVALID,
            "the shared access signature is too long, has invalid characters, or lacks sig=");
    }
    return SR_OK;
}

static enum match match_of(const struct entry *entry, const struct sr_credentials_source *source)
{
    if (entry->account == NULL || source->account == NULL) {
        return MATCH_UNNAMED;
    }
    if (strcasecmp(entry->account, source->account) != 0) {
        return MATCH_NONE;
    }
    if (entry->container == NULL || source->container == NULL) {
        return MATCH_ACCOUNT;
    }
    return strcmp(entry->container, source->container) == 0 ? MATCH_CONTAINER : MATCH_NONE;
}

static int add_entry(struct selection *selection, struct entry entry, struct sr_err *err)
{
    if (entry.sas != NULL && *entry.sas == '?') {
        entry.sas++;
    }
    SR_TRY(check_entry(&entry, err));
    selection->count++;
    selection->has_unnamed = selection->has_unnamed || entry.account == NULL;
    if (selection->has_unnamed && selection->count > 1) {
        return sr_err_set(err, SR_INVALID,
                          "with several credentials, each must name its account; use SAS URLs");
    }
    enum match match = match_of(&entry, selection->source);
    if (match > selection->match) {
        selection->match = match;
        selection->best = entry;
    }
    return SR_OK;
}

/* ---- Lines ---- */

static bool is_url(const char *text)
{
    return starts_with(text, "https://") || starts_with(text, "http://");
}

/* The account is the first label of ACCOUNT.blob.*, or else the first segment of the path, as
 * emulators have it. libcurl's parser is not used, because it would leave the signature in freed
 * memory. */
static struct entry parse_url(char *url)
{
    char *query = url;
    char *path = strsep(&query, "?");
    path += starts_with(path, "https") ? strlen("https://") : strlen("http://");
    char *host = strsep(&path, "/");
    struct entry entry = {.sas = unless_empty(query)};
    entry.account =
        unless_empty(strcasestr(host, ".blob.") != NULL ? strsep(&host, ".") : strsep(&path, "/"));
    entry.container = unless_empty(strsep(&path, "/"));
    return entry;
}

/* BlobEndpoint only identifies the account and container. The target's endpoint gets the requests.
 */
static struct entry parse_connection_string(char *text)
{
    struct entry entry = {0};
    struct entry endpoint = {0};
    while (text != NULL) {
        char *value = strsep(&text, ";");
        const char *name = sr_credentials_trim(strsep(&value, "="));
        value = value != NULL ? unless_empty(sr_credentials_trim(value)) : NULL;
        if (strcasecmp(name, "AccountName") == 0) {
            entry.account = value;
        } else if (strcasecmp(name, "AccountKey") == 0) {
            entry.key = value;
        } else if (strcasecmp(name, "SharedAccessSignature") == 0) {
            entry.sas = value;
        } else if (strcasecmp(name, "BlobEndpoint") == 0 && value != NULL && is_url(value)) {
            endpoint = parse_url(value);
        }
    }
    entry.account = entry.account != NULL ? entry.account : endpoint.account;
    entry.container = endpoint.container;
    return entry;
}

/* Shell files and the output of the Azure CLI have quotes. */
static char *unquote(char *text)
{
    text = sr_credentials_trim(text);
    size_t size = strlen(text);
    if (size >= 2 && (*text == '"' || *text == '\'') && text[size - 1] == *text) {
        text[size - 1] = 0;
        text++;
    }
    return text;
}

/* Unknown variables, such as AZURE_SUBSCRIPTION_ID, are ignored. */
static int parse_variable(char *line, struct sr_azure_variables *variables, struct sr_err *err)
{
    const char *name = sr_credentials_trim(strsep(&line, "="));
    if (line == NULL) {
        return sr_err_set(err, SR_INVALID, "the variable has no \"=\"");
    }
    for (size_t i = 0; i < SR_AZURE_VARIABLE_COUNT; i++) {
        if (strcasecmp(name, names[i]) != 0) {
            continue;
        }
        if (variables->values[i] != NULL) { /* a secret could be paired with the wrong account */
            return sr_err_set(
                err, SR_INVALID,
                "%s is set twice; for several accounts, write one connection string on each line",
                names[i]);
        }
        variables->values[i] = unless_empty(unquote(line));
    }
    return SR_OK;
}

static int parse_line(char *line, struct selection *selection, struct sr_azure_variables *variables,
                      struct sr_err *err)
{
    line += starts_with(line, "export ") ? strlen("export ") : 0;
    if (*line == 0 || *line == '#') {
        return SR_OK;
    }
    if (starts_with(line, "AZURE_")) {
        return parse_variable(line, variables, err);
    }
    if (is_url(line)) {
        return add_entry(selection, parse_url(line), err);
    }
    if (strcasestr(line, "SharedAccessSignature") == NULL && strchr(line, '&') != NULL) {
        return add_entry(selection, (struct entry){.sas = line}, err);
    }
    return add_entry(selection, parse_connection_string(line), err);
}

/* ---- The whole text ---- */

static int check_identity(char *const *values, struct sr_err *err)
{
    if (values[SR_AZURE_CLIENT_SECRET] == NULL && values[SR_AZURE_FEDERATED_TOKEN_FILE] == NULL) {
        return SR_OK;
    }
    if (values[SR_AZURE_TENANT_ID] == NULL || values[SR_AZURE_CLIENT_ID] == NULL) {
        return sr_err_set(
            err, SR_INVALID,
            "a client secret or federated token needs AZURE_TENANT_ID and AZURE_CLIENT_ID");
    }
    if (strlen(values[SR_AZURE_TENANT_ID]) > SR_AZURE_TENANT_MAX ||
        !has_only(values[SR_AZURE_TENANT_ID], "-.")) {
        return sr_err_set(err, SR_INVALID, "AZURE_TENANT_ID must be an ID or a domain name");
    }
    if (values[SR_AZURE_AUTHORITY_HOST] != NULL &&
        !sr_exchange_url_is_secure(values[SR_AZURE_AUTHORITY_HOST])) {
        return sr_err_set(err, SR_INVALID, "AZURE_AUTHORITY_HOST must start with https://");
    }
    return SR_OK;
}

/* Adds the entries of the variables, and stores the best of all entries in @ret. */
static int finish(struct selection *selection, char *const *values, struct sr_credentials *ret,
                  struct sr_err *err)
{
    if (values[SR_AZURE_CONNECTION_STRING] != NULL) {
        SR_TRY_PREFIX(
            add_entry(selection, parse_connection_string(values[SR_AZURE_CONNECTION_STRING]), err),
            err, "%s", names[SR_AZURE_CONNECTION_STRING]);
    }
    struct entry entry = {.account = values[SR_AZURE_ACCOUNT],
                          .key = values[SR_AZURE_KEY],
                          .sas = values[SR_AZURE_SAS_TOKEN]};
    if (entry.key != NULL || entry.sas != NULL) {
        SR_TRY_PREFIX(add_entry(selection, entry, err), err, "%s",
                      names[entry.key != NULL ? SR_AZURE_KEY : SR_AZURE_SAS_TOKEN]);
    }
    SR_TRY(check_identity(values, err));
    if (selection->best.key != NULL) {
        (void)snprintf(ret->account_key, sizeof(ret->account_key), "%s", selection->best.key);
    } else if (selection->best.sas != NULL) {
        (void)snprintf(ret->sas, sizeof(ret->sas), "%s", selection->best.sas);
        ret->expires_ms = expiry_of(ret->sas);
    }
    return SR_OK;
}

int sr_azure_credentials_parse(char *text, const struct sr_credentials_source *source,
                               struct sr_azure_variables *ret_variables, struct sr_credentials *ret,
                               struct sr_err *err)
{
    struct selection selection = {.source = source};
    *ret_variables = (struct sr_azure_variables){0};
    if (*sr_credentials_trim(text) == '{') {
        SR_TRY_PREFIX(sr_bearer_parse(sr_bytes_of(text), ret, err), err,
                      "expected an Azure access token");
        return sr_bearer_issuer(ret->bearer_token) != SR_CLOUD_GOOGLE
                   ? SR_OK
                   : sr_err_set(err, SR_INVALID, "the access token is for Google Cloud, not Azure");
    }
    for (unsigned number = 1; text != NULL; number++) {
        SR_TRY_PREFIX(parse_line(unquote(strsep(&text, "\n")), &selection, ret_variables, err), err,
                      "line %u", number);
    }
    SR_TRY(finish(&selection, ret_variables->values, ret, err));
    if (selection.match != MATCH_NONE || ret_variables->values[SR_AZURE_CLIENT_ID] != NULL) {
        return SR_OK;
    }
    if (selection.count == 0) {
        return sr_err_set(err, SR_INVALID,
                          "there is no account key, shared access signature, or AZURE_CLIENT_ID");
    }
    return sr_err_set(err, SR_NOT_FOUND, "there is no key or signature for azure://%s/%s",
                      source->account, source->container != NULL ? source->container : "");
}

int sr_azure_credentials_parse_environment(char *buffer, const struct sr_credentials_source *source,
                                           struct sr_azure_variables *ret_variables,
                                           struct sr_credentials *ret, struct sr_err *err)
{
    const size_t value_max = SR_CREDENTIALS_TEXT_MAX / SR_AZURE_VARIABLE_COUNT;
    struct selection selection = {.source = source};
    for (size_t i = 0; i < SR_AZURE_VARIABLE_COUNT; i++) {
        const char *value = sr_credentials_variable(names[i]);
        char *copy = buffer + i * value_max;
        if (snprintf(copy, value_max, "%s", value != NULL ? value : "") >= (int)value_max) {
            return sr_err_set(err, SR_INVALID, "%s is too long", names[i]);
        }
        ret_variables->values[i] = unless_empty(unquote(copy));
    }
    return finish(&selection, ret_variables->values, ret, err);
}
