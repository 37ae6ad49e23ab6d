/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes the requests of a public OAuth 2.0 client (RFC 6749) for a login, as store.h describes it.
 * Each blocks for up to 10 s. Any thread.
 */
#ifndef SR_CLI_LOGIN_OAUTH_H
#define SR_CLI_LOGIN_OAUTH_H

#include "cli/login/store.h"

struct oauth_field {
    const char *name;  /* NULL ends a list */
    const char *value; /* NULL: the field is omitted */
};

/* Posts the client ID and @fields to @url. @ret gets the response or NULL, also after an error, and
 * the caller releases it. SR_REJECTED: its `error` has the reason. SR_NETWORK: a retry may help. */
int oauth_post(const json_t *login, const char *url, const struct oauth_field *fields, json_t **ret,
               struct sr_err *err);
/* Whether @response, which may be NULL, has the error @code. */
bool oauth_has_error(const json_t *response, const char *code);
/* Copies the tokens of @response into @login. SR_INVALID: it has none that a cluster could verify.
 */
int oauth_take_tokens(json_t *login, const json_t *response, struct sr_err *err);
/* Renews the tokens of @login, which the caller must store even after an error. */
int oauth_refresh(json_t *login, struct sr_err *err);
/* Revokes the refresh token of @login (RFC 7009), if it has one. SR_NOT_FOUND: the provider does
 * not offer that. */
int oauth_revoke(const json_t *login, struct sr_err *err);

#endif
