/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets a token for user and password, and a new one when it has ended.
 */
#ifndef SR_CLIENT_LIB_LOGIN_H
#define SR_CLIENT_LIB_LOGIN_H

#include "client/lib/call.h"
#include "proto/api_error.h"

struct login {
    char user[256]; /* "": there are no logins */
    char password[1024];
    char token[4096];    /* "": none yet, or authentication is off */
    char rejection[256]; /* of the last login, until the next one begins */
    uint64_t number;     /* counts those that succeeded */
    unsigned rejections; /* in a row, of this password */
    bool is_wanted;
    bool is_awaited; /* calls wait for it */
    uint64_t ended_ms;
    struct call *call;
};

/* Begin a login, if one is wanted and the last one is long enough ago. */
void login_begin(struct strongroom *client);
/* Whether @call should be sent again after a login, since it was refused with @error. */
bool login_should_retry(const struct call *call, enum sr_api_error error);
/* A node has refused the token of login @number. Calls wait for a newer one. False: there is no
 * user. */
bool login_refresh(struct strongroom *client, uint64_t number);
/* Discard the token, and log in again. */
void login_reset(struct strongroom *client);

#endif
