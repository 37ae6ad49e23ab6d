/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines what a client knows about its token. That comes either from a login with a password
 * (cluster/login.c) or from a source of identity tokens (cluster/renewal.c), and is in struct login
 * in both cases. rpc/auth.c requests a new one by setting flags here.
 */
#ifndef SR_CLIENT_LIB_CORE_AUTH_STATE_H
#define SR_CLIENT_LIB_CORE_AUTH_STATE_H

#include "client/lib/core/server_error.h"
#include "client/lib/token/fetch.h"

struct login {
    char user[256]; /* "": there are no logins */
    char password[1024];
    char token[STRONGROOM_TOKEN_MAX + 1]; /* "": none yet, or authentication is off */
    char rejection[256];                  /* of the last login, until the next one begins */
    struct server_error error;            /* of that rejection */
    uint64_t number;                      /* counts those that succeeded */
    unsigned rejections;                  /* in a row, of this password */
    bool is_wanted;
    bool is_awaited; /* calls wait for it */
    uint64_t ended_ms;
    struct call *call;
};

struct token_renewal {
    struct token_source source;
    struct token_fetch *fetch;  /* the renewal that is running, or NULL */
    uint64_t started, finished; /* count the renewals */
    uint64_t started_ms;        /* of the last one */
    uint64_t due_ms;            /* of the next one */
    bool is_rejected;           /* the current token, since the last renewal started */
    struct sr_err failure;      /* of the last renewal */
    char probe_rejection[256];  /* of the current token; "": none */
};

#endif
