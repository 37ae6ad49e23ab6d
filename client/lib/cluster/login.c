/* SPDX-License-Identifier: Apache-2.0
 *
 * Logs in and refreshes the token.
 *
 * 1. The configuration, or a rejected token (rpc/auth.c), sets `is_wanted`. If `is_awaited` is set
 *    too, routing.c holds back the calls that need a token.
 * 2. The loop calls login_begin, which starts at most one login at a time, as a background call.
 * 3. Its step stores the token or the rejection, and wakes the calls.
 *
 * Ten wrong passwords lock a user out on all machines, so after a rejected login, calls fail
 * immediately for a while, and only a later call triggers another login.
 *
 * Everything runs with the mutex. The buffers of a login are wiped, because calls are reused.
 */
#include "client/lib/cluster/login.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/cluster/probe.h"
#include "client/lib/rpc/auth.h"
#include "proto/auth.pb-c.h"

#define PAUSE_MS          100
#define PAUSE_PROBE_MS    5000  /* if only a probe needs the token */
#define PAUSE_REJECTED_MS 30000 /* doubled with each rejection */
#define DOUBLINGS_MAX     4

void login_set_token(struct strongroom *client, const char *token)
{
    struct login *login = &client->login;
    snprintf(login->token, sizeof(login->token), "%s", token);
    login->number++;
    login->rejections = 0;
    login->is_wanted = false;
    login->is_awaited = false;
    probe_all_again(client);
}

static void on_login(struct call *call)
{
    struct strongroom *client = call->client;
    struct login *login = &client->login;
    sr_check(login->call == call);
    login->ended_ms = client->now_ms;
    if (call_is_ok(call)) {
        char *token = ((Etcdserverpb__AuthenticateResponse *)call->response)->token;
        login_set_token(client, token);
        explicit_bzero(token, strlen(token));
    } else if (call->error.known == SR_API_AUTH_NOT_ENABLED) {
        /* Calls proceed without a token. If authentication is enabled later, their rejection starts
         * another login. */
        login_set_token(client, "");
    } else if (call->result.grpc_code != 0) {
        /* Only a response counts. Any other failure shows nothing about the password. */
        login->rejections += login->rejections <= DOUBLINGS_MAX;
        snprintf(login->rejection, sizeof(login->rejection), "%.255s", call->message);
        login->error = call->error;
    }
    call_wake_delayed(client);
}

static void wipe_login(struct call *call)
{
    sr_check(call->client->login.call == call);
    call->client->login.call = NULL;
    sr_buf_wipe(&call->request);
    sr_buf_wipe(&call->response_buf);
}

void login_reset(struct strongroom *client)
{
    struct login *login = &client->login;
    if (auth_has_token_source(client)) {
        return; /* an identity token does not belong to one cluster */
    }
    call_drop(login->call);
    explicit_bzero(login->token, sizeof(login->token));
    /* A late rejection of the discarded token must not count against the next one. */
    login->number++;
    login->rejection[0] = 0;
    login->rejections = 0;
    login->is_wanted = login->is_awaited = login->user[0] != 0;
}

void login_begin(struct strongroom *client)
{
    struct login *login = &client->login;
    bool was_rejected = login->rejection[0] != 0;
    sr_check(!was_rejected || (login->rejections >= 1 && login->rejections <= DOUBLINGS_MAX + 1));
    uint64_t pause_ms = was_rejected        ? PAUSE_REJECTED_MS << (login->rejections - 1)
                        : login->is_awaited ? PAUSE_MS
                                            : PAUSE_PROBE_MS;
    /* After a rejection, only a new call triggers a login. An idle client with an old password
     * would otherwise keep its user locked out. */
    if (!login->is_wanted || login->call != NULL || client->now_ms - login->ended_ms < pause_ms ||
        (was_rejected && sr_list_is_empty(&client->sendable))) {
        return;
    }
    login->call = call_new(client, NULL);
    if (login->call == NULL) {
        return;
    }
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = login->user;
    request.password = login->password;
    login->rejection[0] = 0;
    login->call->cleanup = wipe_login;
    /* It is LONG because checking a password is slow by design, and URGENT because it would
     * otherwise wait for itself. */
    call_send(login->call, SR_METHOD_AUTH_AUTHENTICATE,
              CALL_READ | CALL_TO_LEADER | CALL_LONG | CALL_LOGIN | CALL_URGENT, &request.base,
              on_login);
}

enum strongroom_code strongroom_set_password(struct strongroom *client, const char *password)
{
    if (client == NULL || password == NULL || strlen(password) >= sizeof(client->login.password)) {
        return STRONGROOM_INVALID;
    }
    struct login *login = &client->login;
    client_lock(client);
    call_drop(login->call); /* it uses the old password */
    explicit_bzero(login->password, sizeof(login->password));
    memcpy(login->password, password, strlen(password));
    /* The pause was for the old password. */
    login->rejection[0] = 0;
    login->rejections = 0;
    client_unlock(client);
    return STRONGROOM_OK;
}
