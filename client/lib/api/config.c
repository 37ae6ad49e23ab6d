/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks a struct strongroom_config, and copies it into a client, so that the application may free
 * its strings once strongroom_open returns. This runs before the client has a thread.
 *
 * With from_environment, a field that is NULL comes from its variable, and an empty one stays
 * empty. An error names the field, but does not quote a value that may be a secret.
 */
#include "client/lib/api/config.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/core/caller.h"
#include "client/lib/core/reserved.h"
#include "client/lib/rpc/endpoint.h"
#include "proto/attribution.h"

#define CONFIGURED_ENDPOINTS_MAX 32

static const char *setting(const struct strongroom_config *config, const char *value,
                           const char *variable)
{
    if (value == NULL && config->from_environment) {
        /* In a setuid program, the invoking user must not choose the server or the key files. */
        value = secure_getenv(variable);
    }
    return value == NULL ? "" : value;
}

static int parse_endpoints(struct strongroom *client, const char *text, struct sr_err *err)
{
    if (*text == 0) {
        return sr_err_set(err, SR_INVALID, "endpoints: none configured (STRONGROOM_ENDPOINTS)");
    }
    for (size_t number = 1; *text != 0; number++) {
        struct address address;
        size_t size = strcspn(text, ", ");
        if (!address_parse(text, size, &address)) { /* the text may hold a password */
            return sr_err_set(err, SR_INVALID,
                              "endpoints: entry %zu must have the form https://host:port", number);
        }
        if (number > CONFIGURED_ENDPOINTS_MAX) {
            return sr_err_set(err, SR_INVALID, "endpoints: more than %d", CONFIGURED_ENDPOINTS_MAX);
        }
        /* A failover must not silently move records from TLS to plain text. */
        if (number > 1 && address.is_plain != client->is_plain) {
            return sr_err_set(err, SR_INVALID, "endpoints: cannot mix http:// and https://");
        }
        client->is_plain = address.is_plain;
        struct endpoint *endpoint = endpoint_add(client, &address);
        if (endpoint == NULL) {
            return sr_err_set(err, SR_LIMIT, "out of memory");
        }
        endpoint->is_configured = true;
        text += size + strspn(text + size, ", ");
    }
    return SR_OK;
}

static int copy_strings(struct strongroom *client, const struct strongroom_config *config,
                        struct sr_err *err)
{
    struct pem_paths *paths = &client->credentials.paths;
    struct strongroom_caller caller =
        config->caller != NULL ? *config->caller : (struct strongroom_caller){0};
    if (!caller_is_valid(&caller)) {
        return sr_err_set(
            err, SR_INVALID,
            "on-behalf-of, purpose, and correlation ID must each have " SR_ATTRIBUTION_RULE
            "; on-behalf-of must not be empty");
    }
    if (!caller_end_user_is_valid(&caller)) {
        return sr_err_set(err, SR_INVALID, CALLER_END_USER_RULE);
    }
#define TEXT(field, variable, to)                                                                  \
    {                                                                                              \
#field, setting(config, config->field, "STRONGROOM_" variable), to, sizeof(to)             \
    }
    const struct {
        const char *field;
        const char *value;
        char *to;
        size_t capacity;
    } texts[] = {
        TEXT(ca, "CACERT", paths->of[PEM_CA]),
        TEXT(certificate, "CERT", paths->of[PEM_CERTIFICATE]),
        TEXT(private_key, "KEY", paths->of[PEM_KEY]),
        TEXT(user, "USER", client->login.user),
        TEXT(password, "PASSWORD", client->login.password),
        TEXT(token_file, "TOKEN_FILE", client->renewal.source.file),
        TEXT(zone, "ZONE", client->zone),
        TEXT(region, "REGION", client->region),
        {"caller", caller.on_behalf_of != NULL ? caller.on_behalf_of : "", client->on_behalf_of,
         sizeof(client->on_behalf_of)},
        {"caller", caller.purpose != NULL ? caller.purpose : "", client->purpose,
         sizeof(client->purpose)},
        {"caller", caller.correlation_id != NULL ? caller.correlation_id : "",
         client->correlation_id, sizeof(client->correlation_id)},
        {"caller", caller.end_user_token != NULL ? caller.end_user_token : "",
         client->end_user_token, sizeof(client->end_user_token)},
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (memccpy(texts[i].to, texts[i].value, 0, texts[i].capacity) == NULL) {
            return sr_err_set(err, SR_INVALID, "%s: longer than %zu bytes", texts[i].field,
                              texts[i].capacity - 1);
        }
    }
    if ((paths->of[PEM_CERTIFICATE][0] == 0) != (paths->of[PEM_KEY][0] == 0)) {
        return sr_err_set(err, SR_INVALID, "certificate and private_key must be set together");
    }
    /* Calls would silently get the rights of the certificate. */
    if (client->login.user[0] == 0 && config->password != NULL && *config->password != 0) {
        return sr_err_set(err, SR_INVALID, "password is set without a user");
    }
    return SR_OK;
}

static bool is_set(const char *text)
{
    return text != NULL && *text != 0;
}

/* A credential in @config replaces one of another kind from the environment. */
static int choose_credential(struct strongroom *client, const struct strongroom_config *config,
                             struct sr_err *err)
{
    struct token_source *source = &client->renewal.source;
    source->provider = config->token_provider;
    source->arg = config->token_provider_arg;
    bool is_explicit =
        is_set(config->user) || is_set(config->token_file) || source->provider != NULL;
    if (is_explicit && config->user == NULL) {
        client->login.user[0] = 0;
    }
    if (is_explicit && config->token_file == NULL) {
        source->file[0] = 0;
    }
    if (is_set(client->login.user) + is_set(source->file) + (source->provider != NULL) > 1) {
        return sr_err_set(err, SR_INVALID,
                          "user, token_file, and token_provider are mutually exclusive");
    }
    return SR_OK;
}

int config_apply(struct strongroom *client, const struct strongroom_config *config,
                 struct sr_err *err)
{
    if (reserved_is_used(config->reserved, sizeof(config->reserved)) ||
        USES_RESERVED(config->caller)) {
        return sr_err_set(err, SR_INVALID, RESERVED_ERROR);
    }
    if (config->no_follow && (config->on_promoted != NULL || config->on_replaced != NULL)) {
        return sr_err_set(err, SR_INVALID, "no_follow excludes on_promoted and on_replaced");
    }
    client->timeout_ms = config->timeout_ms != 0 ? config->timeout_ms : 10000;
    client->silence_ms = config->silence_ms != 0 ? config->silence_ms : 300;
    client->calls_max = config->calls_max != 0 ? config->calls_max : 16384;
    client->replacement.on_follow = config->on_replaced;
    client->replacement.arg = config->on_replaced_arg;
    client->replacement.on_promoted = config->on_promoted;
    client->replacement.promoted_arg = config->on_promoted_arg;
    /* An application that has only on_replaced relies on it to learn of every other cluster. */
    client->replacement.follows_takeovers =
        !config->no_follow && (config->on_promoted != NULL || config->on_replaced == NULL);
    client->only_endpoints = config->only_endpoints;
    SR_TRY(
        parse_endpoints(client, setting(config, config->endpoints, "STRONGROOM_ENDPOINTS"), err));
    SR_TRY(copy_strings(client, config, err));
    SR_TRY(choose_credential(client, config, err));
    client->login.is_wanted = client->login.is_awaited = client->login.user[0] != 0;
    return client->is_plain ? SR_OK : credentials_open(&client->credentials, err);
}
