/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the unsigned HTTP requests with which the providers of all clouds obtain credentials. A
 * provider allocates an exchange with sr_secret_alloc, sets its header and body, and sends one
 * request at a time on its own thread. Errors never contain a token or a response. Inside
 * storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_EXCHANGE_H
#define SR_STORAGE_TARGET_CREDENTIALS_EXCHANGE_H

#include "storage/target/credentials/credentials.h"

#define SR_EXCHANGE_TOKEN_MAX 20000 /* bytes; the limit of AWS STS for a web identity token */

struct sr_exchange {
    const struct sr_credentials_source *source;
    const char *provider; /* for errors */
    bool is_local;        /* a link-local service: no proxy, and a short timeout */
    bool is_json;         /* the body is JSON, not a form */
    char token[SR_EXCHANGE_TOKEN_MAX];
    char header[SR_EXCHANGE_TOKEN_MAX + 64]; /* "": none */
    char body[4 * SR_EXCHANGE_TOKEN_MAX];    /* of a POST, or the query of a GET */

    /* Set by sr_exchange_request. */
    const char *method;
    char url[1024];
    long status;                            /* of HTTP; 0: no response */
    char response[SR_CREDENTIALS_TEXT_MAX]; /* terminated */
    size_t response_size;
};

/* Sends a request to @base followed by @path, and blocks for at most 10 s. Redirects are not
 * followed. SR_NETWORK, SR_AGAIN: the service is unreachable, or failing. Also SR_REJECTED,
 * SR_INVALID, SR_CLOSED. */
int sr_exchange_request(struct sr_exchange *exchange, const char *method, const char *base,
                        const char *path, struct sr_err *err);
/* Sends a request whose response is an access token in JSON, and stores that in @ret. */
int sr_exchange_get_bearer(struct sr_exchange *exchange, const char *method, const char *base,
                           const char *path, struct sr_credentials *ret, struct sr_err *err);
/* The same, for the metadata service of Azure or Google Cloud. If the service is absent or not
 * ready, the result is SR_NETWORK or SR_AGAIN. */
int sr_exchange_get_metadata_bearer(struct sr_exchange *exchange, const char *base,
                                    const char *path, struct sr_credentials *ret,
                                    struct sr_err *err);

/* Appends a field to the form in the body, and encodes @value. SR_INVALID: it does not fit. */
int sr_exchange_add_field(struct sr_exchange *exchange, const char *name, const char *value,
                          struct sr_err *err);
/* Makes @text the token, without trailing white space. SR_INVALID: it does not fit a header. */
int sr_exchange_set_token(struct sr_exchange *exchange, const char *text, struct sr_err *err);
/* Reads a file into the response. SR_REJECTED: it is missing or unreadable. */
int sr_exchange_read_file(struct sr_exchange *exchange, const char *path, struct sr_err *err);
/* Makes the content of a file the token. Kubernetes replaces such a file before the token expires,
 * so call this for each request. */
int sr_exchange_read_token(struct sr_exchange *exchange, const char *path, struct sr_err *err);

/* Returns whether @url is valid and its host is exactly @host. */
bool sr_exchange_url_has_host(const char *url, const char *host);
/* Returns whether a secret may be sent to @url: it uses TLS, or stays on this machine. */
bool sr_exchange_url_is_secure(const char *url);

#endif
