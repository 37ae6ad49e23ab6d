/* SPDX-License-Identifier: Apache-2.0
 *
 * Logs in and refreshes the token. Ten wrong passwords lock a user out on all machines, so after a
 * rejected login, calls fail immediately for a while, and only a later call triggers another login.
 */
#include "client/lib/login.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/probe.h"
#include "client/lib/routing.h"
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
    for (size_t i = 0; i < client->endpoint_count; i++) { /* probes can now report the leader */
        struct endpoint *endpoint = client->endpoints[i];
        if (endpoint->node.term == 0 && !endpoint->node.is_etcd) { /* it may be a standby */
            call_drop(endpoint->probe);
            endpoint->probe = NULL;
            endpoint->node.is_probed = false;
        }
        endpoint->node.probed_ms = 0;
        probe_tick(endpoint);
    }
}

static void on_login(struct call *call)
{
    struct strongroom *client = call->client;
    struct login *login = &client->login;
    login->ended_ms = client->now_ms;
    if (call_is_ok(call)) {
        char *token = ((Etcdserverpb__AuthenticateResponse *)call->response)->token;
        login_set_token(client, token);
        explicit_bzero(token, strlen(token));
    } else if (call->error.known == SR_API_AUTH_NOT_ENABLED) {
        login_set_token(client, "");
    } else if (call->result.grpc_code != 0) {
        login->rejections += login->rejections <= DOUBLINGS_MAX;
        snprintf(login->rejection, sizeof(login->rejection), "%.255s", call->message);
        login->error = call->error;
    }
    routing_wake_delayed(client);
}

static void wipe_login(struct call *call)
{
    call->client->login.call = NULL;
    sr_buf_wipe(&call->request);
    sr_buf_wipe(&call->response_buf);
}

void login_reset(struct strongroom *client)
{
    struct login *login = &client->login;
    if (token_has_source(client)) {
        return; /* an identity token does not belong to one cluster */
    }
    call_drop(login->call);
    explicit_bzero(login->token, sizeof(login->token));
    login->number++;
    login->rejection[0] = 0;
    login->rejections = 0;
    login->is_wanted = login->is_awaited = login->user[0] != 0;
}

void login_begin(struct strongroom *client)
{
    struct login *login = &client->login;
    bool was_rejected = login->rejection[0] != 0;
    uint64_t pause_ms = was_rejected        ? PAUSE_REJECTED_MS << (login->rejections - 1)
                        : login->is_awaited ? PAUSE_MS
                                            : PAUSE_PROBE_MS;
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
    call_send(login->call, SR_METHOD_AUTH_AUTHENTICATE,
              CALL_READ | CALL_TO_LEADER | CALL_LONG | CALL_LOGIN | CALL_URGENT, &request.base,
              on_login);
}

bool login_refresh(struct strongroom *client, uint64_t number)
{
    struct login *login = &client->login;
    if (login->user[0] != 0 && number == login->number) {
        login->is_wanted = true;
        login->is_awaited = true;
    }
    return login->user[0] != 0;
}

bool login_should_retry(const struct call *call, enum sr_api_error error)
{
    struct login *login = &call->client->login;
    bool is_expired = error == SR_API_INVALID_TOKEN || error == SR_API_AUTH_REVISION_OLD;
    if (call_has(call, CALL_PROBE | CALL_LOGIN)) {
        login->is_wanted |=
            is_expired && login->user[0] != 0 && call->attempt.login == login->number;
        return false;
    }
    /* Authentication may have been turned on since the login. */
    bool had_none = login->token[0] == 0 || call->attempt.login != login->number;
    bool needs_one = error == SR_API_USER_EMPTY || error == SR_API_PERMISSION_DENIED;
    return (is_expired || (needs_one && had_none && call->tries < 3)) &&
           login_refresh(call->client, call->attempt.login);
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
    login->rejection[0] = 0;
    login->rejections = 0;
    client_unlock(client);
    return STRONGROOM_OK;
}
