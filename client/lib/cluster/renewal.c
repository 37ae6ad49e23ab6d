/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides when to renew the identity token: after two thirds of its remaining lifetime, or when a
 * node has rejected it (rpc/auth.c), but at most once per second.
 *
 * Only the cluster decides whether a token is valid: during an outage of the issuer, it accepts
 * expired ones. So the last token is never discarded, and only a call that was itself rejected
 * waits for a renewal.
 *
 * At most one fetch runs at a time, on a thread of its own (token/fetch.c). This file runs in the
 * loop, with the mutex, and only polls that thread's flag.
 */
#include "client/lib/cluster/renewal.h"

#include <string.h>
#include <time.h>

#include "client/lib/cluster/login.h"
#include "client/lib/rpc/auth.h"
#include "client/lib/token/text.h"

#define INTERVAL_MIN_MS     1000
#define INTERVAL_EXPIRED_MS 5000  /* an outage can last for an hour */
#define INTERVAL_POLL_MS    60000 /* for a file, after a failure, or if the expiry is unknown */

static uint64_t next_interval_ms(const struct strongroom *client)
{
    uint64_t expiry_ms = token_text_expiry_ms(client->login.token);
    uint64_t wall_ms = client_clock_ms(CLOCK_REALTIME);
    if (expiry_ms == 0) {
        return auth_lacks_token(client) ? INTERVAL_MIN_MS : INTERVAL_POLL_MS;
    }
    /* The issuer is down, or a clock is wrong. The cluster may still accept the token. */
    if (expiry_ms <= wall_ms) {
        return INTERVAL_EXPIRED_MS;
    }
    uint64_t ms = (expiry_ms - wall_ms) / 3 * 2;
    /* Another program can replace a file at any time. And after a failure, two thirds of a long
     * lifetime would leave few further tries. */
    bool polls = client->renewal.source.provider == NULL || client->renewal.failure.status != SR_OK;
    return polls && ms > INTERVAL_POLL_MS ? INTERVAL_POLL_MS : ms;
}

static void finish_renewal(struct strongroom *client)
{
    struct token_renewal *renewal = &client->renewal;
    const struct token_fetch *fetch = renewal->fetch;
    sr_check(renewal->started == renewal->finished + 1);
    renewal->failure = fetch->err;
    /* The same token keeps its number, so that it does not look like a cure for its rejection. */
    if (fetch->err.status == SR_OK && strcmp(fetch->token, client->login.token) != 0) {
        renewal->is_rejected = false;
        renewal->probe_rejection[0] = 0;
        login_set_token(client, fetch->token);
    }
    token_fetch_free(SR_TAKE(renewal->fetch));
    renewal->finished++;
    renewal->due_ms = client->now_ms + next_interval_ms(client);
    /* Calls wake after a failure too, because they wait for only one renewal. */
    call_wake_delayed(client);
}

/* The loop's tick notices the end of the thread, which therefore needs no descriptor. */
void renewal_tick(struct strongroom *client)
{
    struct token_renewal *renewal = &client->renewal;
    if (renewal->fetch != NULL && atomic_load(&renewal->fetch->is_done)) {
        finish_renewal(client);
    }
    bool is_due = renewal->is_rejected || client->now_ms >= renewal->due_ms;
    if (!auth_has_token_source(client) || !is_due || renewal->fetch != NULL ||
        client->is_shut_down || client->now_ms - renewal->started_ms < INTERVAL_MIN_MS) {
        return;
    }
    renewal->started_ms = client->now_ms;
    renewal->fetch =
        token_fetch_start(&renewal->source, renewal->is_rejected ? client->login.token : "");
    /* Without a thread, the next try follows after INTERVAL_MIN_MS. */
    if (renewal->fetch != NULL) {
        renewal->started++;
        renewal->is_rejected = false;
    }
}
