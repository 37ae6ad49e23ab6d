/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles a call whose token is rejected. Nothing here obtains a token. It records in the client
 * that one is needed (`login.is_wanted`, `renewal.is_rejected`), and the loop's next iteration
 * starts the login or the renewal.
 *
 * Many calls fail at once when a token expires, and some responses arrive after it was replaced. So
 * each token has a number, and each attempt remembers the one that it has sent. Only a rejection of
 * the current token requests another.
 *
 * A call whose identity token is rejected waits for one renewal. It is then sent once more, even
 * with the same token, and that response is final.
 *
 * All functions run with the mutex, and may run inside a callback of nghttp2.
 */
#include "client/lib/rpc/auth.h"

#include <stdio.h>
#include <string.h>

#include "client/lib/core/caller.h"

bool auth_has_token_source(const struct strongroom *client)
{
    return client->renewal.source.file[0] != 0 || client->renewal.source.provider != NULL;
}

bool auth_lacks_token(const struct strongroom *client)
{
    return auth_has_token_source(client) && client->login.token[0] == 0;
}

/* ---- Tokens from a login ---- */

bool auth_request_login(struct strongroom *client, uint64_t number)
{
    struct login *login = &client->login;
    if (login->user[0] != 0 && number == login->number) {
        login->is_wanted = true;
        login->is_awaited = true;
    }
    return login->user[0] != 0;
}

static bool login_should_retry(const struct call *call, enum sr_api_error error)
{
    struct login *login = &call->client->login;
    bool is_expired = error == SR_API_INVALID_TOKEN || error == SR_API_AUTH_REVISION_OLD;
    /* An idle client learns from a probe that its token has expired. It then logs in again, but
     * does not make calls wait for that. */
    if (call_has(call, CALL_PROBE | CALL_LOGIN)) {
        login->is_wanted |=
            is_expired && login->user[0] != 0 && call->attempt.login == login->number;
        return false;
    }
    /* Authentication may have been turned on since the login. */
    bool had_none = login->token[0] == 0 || call->attempt.login != login->number;
    bool needs_one = error == SR_API_USER_EMPTY || error == SR_API_PERMISSION_DENIED;
    /* A denial can also be genuine, so the number of tries is limited. */
    return (is_expired || (needs_one && had_none && call->tries < 3)) &&
           auth_request_login(call->client, call->attempt.login);
}

/* ---- Identity tokens ---- */

bool auth_awaits_renewal(const struct call *call)
{
    const struct strongroom *client = call->client;
    if (auth_lacks_token(client)) {
        /* Between two failed fetches, calls fail with the reason instead of waiting. */
        return client->renewal.finished == 0 || client->renewal.fetch != NULL;
    }
    return auth_has_token_source(client) && call->rejected_login == client->login.number &&
           client->renewal.finished < call->awaited_renewal;
}

/* After a reconnect, calls wait for a successful probe, and so are not rejected themselves. */
static void note_rejected_probe(const struct call *probe)
{
    struct strongroom *client = probe->client;
    struct token_renewal *renewal = &client->renewal;
    if (auth_has_token_source(client) && probe->attempt.login == client->login.number) {
        /* Only a call that waits justifies a renewal ahead of the schedule. */
        renewal->is_rejected |= !sr_list_is_empty(&client->delayed);
        snprintf(renewal->probe_rejection, sizeof(renewal->probe_rejection),
                 "; a probe failed: %.230s", probe->message);
    }
}

static void append_failure(struct call *call)
{
    const struct sr_err *failure = &call->client->renewal.failure;
    size_t used = strlen(call->message);
    if (failure->status != SR_OK) {
        snprintf(call->message + used, sizeof(call->message) - used, "; its renewal failed: %s",
                 failure->text);
    }
}

/* INVALID_TOKEN can also mean that the end user's token is invalid. The retry gets the exact
 * reason, as does that of LOG_IN_AGAIN, which the server marks as retryable. */
static bool token_should_retry(struct call *call, enum sr_api_error error)
{
    struct strongroom *client = call->client;
    if (call->attempt.has_data || error == SR_API_LOG_IN_AGAIN) {
        call->awaited_renewal = 0; /* it was accepted, and a long call can outlast many tokens */
    }
    /* A lock must not stay held because the token of its end user has expired meanwhile. */
    if (error == SR_API_END_USER_REJECTED && !call->omits_end_user &&
        strcmp(call->path, sr_method(SR_METHOD_LEASE_REVOKE)->path) == 0) {
        call->omits_end_user = true;
        return true;
    }
    if (error != SR_API_TOKEN_EXPIRED && error != SR_API_TOKEN_REJECTED &&
        error != SR_API_INVALID_TOKEN) {
        return false;
    }
    if (call_has(call, CALL_PROBE)) {
        note_rejected_probe(call);
        return false;
    }
    /* If a cancellation gave up, writes with a later token could overtake the canceled one. */
    bool persists = call_has(call, CALL_CANCELS) && auth_has_token_source(client);
    if (call->awaited_renewal != 0 && !persists) {
        append_failure(call);
        return false;
    }
    /* A renewal that is already running may have read the source too early. */
    call->awaited_renewal = client->renewal.started + 1;
    call->rejected_login = call->attempt.login;
    client->renewal.is_rejected |= call->attempt.login == client->login.number;
    /* The library cannot renew an end user's token, and retries only to get the exact reason. */
    return auth_has_token_source(client) || caller_end_user_token(client, call->caller) != NULL;
}

bool auth_should_retry(struct call *call, enum sr_api_error error)
{
    return login_should_retry(call, error) || token_should_retry(call, error);
}
