/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the HTTPS requests of nodes and of `strongroom login` to an identity provider. They block
 * for up to 10 s, so no event loop may make one. Any other thread may.
 */
#ifndef SR_STORAGE_OIDC_PROVIDER_H
#define SR_STORAGE_OIDC_PROVIDER_H

#include <stdatomic.h>

#include "base/err.h"
#include "storage/oidc/encoding.h"

/* All fields are borrowed, and all but `url` may be NULL. */
struct sr_provider_request {
    const char *url;
    const char *form; /* the URL-encoded body of a POST; NULL: the request is a GET */
    const char *bearer_token;
    /* The trusted CAs are this PEM text, or else that file, or else those of the system. */
    const char *ca;
    const char *ca_file;
    const char *proxy;           /* "": none; NULL: that of the environment */
    const atomic_bool *canceled; /* checked about once a second */
};

/* Sends @request, and appends the body of the response to @out, which the caller wipes if it can
 * have a token. Redirects are not followed. @ret_http_status gets the status; if it is NULL, any
 * but 200 is an error. SR_NETWORK: the request failed, or the body exceeds 1 MiB. One cause always
 * has the same message. */
int sr_provider_send(const struct sr_provider_request *request, long *ret_http_status,
                     struct sr_buf *out, struct sr_err *err);

/* Returns the standard URL of the discovery document of @issuer, which the caller frees (OpenID
 * Connect Discovery 1.0, section 4). */
char *sr_provider_discovery_url(const char *issuer);

/* Fetches a discovery document into @ret, which the caller releases. Fails as sr_provider_send, or
 * with SR_INVALID if it is malformed or is not that of @issuer. */
int sr_provider_discover(const struct sr_provider_request *request, const char *issuer,
                         json_t **ret, struct sr_err *err);

#endif
