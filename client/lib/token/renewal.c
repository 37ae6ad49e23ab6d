/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when to renew the identity token, and what happens to a call whose token is rejected.
 *
 * Only the cluster decides whether a token is valid: during an outage of the issuer, it accepts
 * expired ones. So the last token is never discarded, and only a call that was itself rejected
 * waits for a renewal. It is then sent once more, even with the same token, and that response is
 * final.
 */
#include "client/lib/token/renewal.h"

#include <stdio.h>
#include <time.h>

#include "client/lib/routing.h"
#include "client/lib/token/text.h"

#define INTERVAL_MIN_MS     1000
#define INTERVAL_EXPIRED_MS 5000  /* an outage can last for an hour */
#define INTERVAL_POLL_MS    60000 /* for a file, after a failure, or if the expiry is unknown */

bool token_has_source(const struct strongroom *client)
{
    return client->renewal.source.file[0] != 0 || client->renewal.source.provider != NULL;
}

bool token_is_missing(const struct strongroom *client)
{
    return token_has_source(client) && client->login.token[0] == 0;
}

static uint64_t next_interval_ms(const struct strongroom *client)
{
    uint64_t expiry_ms = token_text_expiry_ms(client->login.token);
    uint64_t wall_ms = client_clock_ms(CLOCK_REALTIME);
    if (expiry_ms == 0) {
        return token_is_missing(client) ? INTERVAL_MIN_MS : INTERVAL_POLL_MS;
    }
    if (expiry_ms <= wall_ms) {
        return INTERVAL_EXPIRED_MS;
    }
    uint64_t ms = (expiry_ms - wall_ms) / 3 * 2;
    bool polls = client->renewal.source.provider == NULL || client->renewal.failure.status != SR_OK;
    return polls && ms > INTERVAL_POLL_MS ? INTERVAL_POLL_MS : ms;
}

static void finish_renewal(struct strongroom *client)
{
    struct token_renewal *renewal = &client->renewal;
    const struct token_fetch *fetch = renewal->fetch;
    renewal->failure = fetch->err;
    if (fetch->err.status == SR_OK && strcmp(fetch->token, client->login.token) != 0) {
        renewal->is_rejected = false;
        renewal->probe_rejection[0] = 0;
        login_set_token(client, fetch->token);
    }
    token_fetch_free(SR_TAKE(renewal->fetch));
    renewal->finished++;
    renewal->due_ms = client->now_ms + next_interval_ms(client);
    routing_wake_delayed(client);
}

/* The loop's tick notices the end of the thread, which therefore needs no descriptor. */
void token_renew_if_due(struct strongroom *client)
{
    struct token_renewal *renewal = &client->renewal;
    if (renewal->fetch != NULL && atomic_load(&renewal->fetch->is_done)) {
        finish_renewal(client);
    }
    bool is_due = renewal->is_rejected || client->now_ms >= renewal->due_ms;
    if (!token_has_source(client) || !is_due || renewal->fetch != NULL || client->is_shut_down ||
        client->now_ms - renewal->started_ms < INTERVAL_MIN_MS) {
        return;
    }
    renewal->started_ms = client->now_ms;
    renewal->fetch =
        token_fetch_start(&renewal->source, renewal->is_rejected ? client->login.token : "");
    if (renewal->fetch != NULL) {
        renewal->started++;
        renewal->is_rejected = false;
    }
}

bool token_is_awaited(const struct call *call)
{
    const struct strongroom *client = call->client;
    if (token_is_missing(client)) {
        return client->renewal.finished == 0 || client->renewal.fetch != NULL;
    }
    return token_has_source(client) && call->rejected_login == client->login.number &&
           client->renewal.finished < call->awaited_renewal;
}

/* After a reconnect, calls wait for a successful probe, and so are not rejected themselves. */
static void note_rejected_probe(const struct call *probe)
{
    struct strongroom *client = probe->client;
    struct token_renewal *renewal = &client->renewal;
    if (token_has_source(client) && probe->attempt.login == client->login.number) {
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
bool token_should_retry(struct call *call, enum sr_api_error error)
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
    bool persists = call_has(call, CALL_CANCELS) && token_has_source(client);
    if (call->awaited_renewal != 0 && !persists) {
        append_failure(call);
        return false;
    }
    /* A renewal that is already running may have read the source too early. */
    call->awaited_renewal = client->renewal.started + 1;
    call->rejected_login = call->attempt.login;
    client->renewal.is_rejected |= call->attempt.login == client->login.number;
    return token_has_source(client) || client_end_user_token(client, call->caller) != NULL;
}
