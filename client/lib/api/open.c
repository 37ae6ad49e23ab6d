/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a client. The client is reference counted, so the application may free it and
 * its results and streams in any order.
 *
 * strongroom_close has these steps, each of which may create work for the next:
 *
 * 1. The shutdown fails the application's calls, and stops renewing leases.
 * 2. The library's thread ends, so that the closing thread is the only one left.
 * 3. That thread runs the remaining completions. Failed locks and uploads clean up in the cluster
 *    with background calls, which get a short time to finish.
 * 4. All background calls fail, and no new one can start.
 * 5. Connections and descriptors are closed, and secrets are wiped.
 *
 * A client whose opening has failed takes the same path, so each step tolerates a partial one.
 */
#include <poll.h>
#include <string.h>
#include <sys/random.h>

#include "client/lib/api/config.h"
#include "client/lib/api/entry.h"
#include "client/lib/cluster/failover.h"
#include "client/lib/cluster/keepalive.h"
#include "client/lib/cluster/renewal.h"
#include "client/lib/core/result.h"
#include "client/lib/loop/loop.h"
#include "client/lib/rpc/endpoint.h"

#define LINGER_MS 500

const char *strongroom_version(void)
{
    return STRONGROOM_VERSION;
}

static struct strongroom *new_client(void)
{
    struct strongroom *client = sr_try_zalloc(sizeof(*client));
    if (client == NULL) {
        return NULL;
    }
    struct sr_list *lists[] = {
        &client->active,      &client->sendable,   &client->delayed,      &client->background_calls,
        &client->completions, &client->spare,      &client->keepalives,   &client->waiters,
        &client->lease_calls, &client->contenders, &client->cancellations};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        sr_list_init(lists[i]);
    }
    for (size_t i = 0; i < CLIENT_CANCEL_BUCKETS; i++) {
        sr_list_init(&client->cancelable[i]);
    }
    pthread_mutex_init(&client->mutex, NULL);
    client->references = 1;
    client->poller = POLLER_CLOSED;
    return client;
}

/* Configures and starts the client. Reports errors through @call. */
static void start_client(struct call *call, const struct strongroom_config *config)
{
    struct strongroom *client = call->client;
    struct sr_err err = {0};
    /* Request IDs must differ from those of every other process with the same certificate. A
     * collision would make the cluster take a new write for a retry. */
    if (getentropy(&client->next_id, sizeof(client->next_id)) != 0) {
        call_fail(call, STRONGROOM_UNAVAILABLE, "failed to get random bytes from the kernel: %m");
        return;
    }
    client->random = (unsigned)(client->next_id >> 32);
    if (config_apply(client, config, &err) != SR_OK) {
        call_fail(call, err.status == SR_LIMIT ? STRONGROOM_NO_MEMORY : STRONGROOM_INVALID, "%s",
                  err.text);
    } else if (!loop_open(client, !config->own_loop)) {
        call_fail(call, STRONGROOM_NO_MEMORY, "failed to create the event loop: %m");
    } else {
        /* The first fetch and the lookups start now, instead of at the first tick. */
        client_read_clock(client);
        renewal_tick(client);
        failover_tick(client);
    }
}

enum strongroom_code strongroom_open(const struct strongroom_config *config,
                                     struct strongroom **ret_client,
                                     const struct strongroom_result **ret)
{
    static const struct strongroom_config environment = {.from_environment = true};
    struct strongroom *client = new_client();
    /* This call is never sent. It only holds the result. */
    struct call *call = client == NULL ? NULL : call_new(client, NULL);
    *ret_client = NULL;
    if (call == NULL) {
        strongroom_close(client);
        return result_without_call(RESULT_NO_MEMORY, ret);
    }
    client_lock(client);
    start_client(call, config != NULL ? config : &environment);
    result_explain(call);
    enum strongroom_code code = call->result.code;
    if (ret != NULL) {
        *ret = &call->result;
    } else {
        call_drop(call);
    }
    client_unlock(client);
    if (code == STRONGROOM_OK) {
        *ret_client = client;
    } else {
        strongroom_close(client);
    }
    return code;
}

static void cancel_calls(struct strongroom *client, bool background_calls)
{
    sr_list_each (at, &client->active) {
        struct call *call = sr_container(at, struct call, active);
        if (call->is_background == background_calls) {
            call_fail(call, STRONGROOM_CANCELLED, "the client was shut down");
        }
    }
}

void strongroom_shutdown(struct strongroom *client)
{
    if (client == NULL) {
        return;
    }
    client_lock(client);
    client->is_shut_down = true;
    cancel_calls(client, false);
    keepalive_stop_all(client);
    client_unlock(client);
}

/* Runs the remaining completions and waits briefly for lease revocations and cancellations. */
static void linger(struct strongroom *client)
{
    /* strongroom.h forbids closing from a completion, or while another thread is in a call. There
     * is no error to return, and either would continue in freed memory. */
    sr_check(!client->is_dispatching && sr_list_is_empty(&client->waiters));
    client_read_clock(client);
    uint64_t deadline_ms = client->now_ms + LINGER_MS;
    /* The deadline does not apply to completions, because each must run exactly once. */
    while (!sr_list_is_empty(&client->completions) ||
           ((client->revoke_count > 0 || !sr_list_is_empty(&client->cancellations)) &&
            client->now_ms < deadline_ms)) {
        client_unlock(client);
        (void)poll(&(struct pollfd){.fd = client->poller.outer, .events = POLLIN}, 1, 10);
        strongroom_dispatch(client);
        client_lock(client);
    }
}

void strongroom_close(struct strongroom *client)
{
    if (client == NULL) {
        return;
    }
    strongroom_shutdown(client);
    client_lock(client);
    loop_stop_thread(client);
    linger(client);
    client->is_closed = true;
    cancel_calls(client, true);
    loop_run_background(client);
    while (client->endpoint_count > 0) {
        endpoint_remove(client, client->endpoint_count - 1);
    }
    call_free_spares(client);
    poller_close(&client->poller);
    credentials_close(&client->credentials);
    explicit_bzero(&client->login, sizeof(client->login));
    explicit_bzero(client->end_user_token, sizeof(client->end_user_token));
    /* Freeing it waits for a running provider, which must not happen with the mutex. The unlock may
     * free the client. */
    struct token_fetch *fetch = SR_TAKE(client->renewal.fetch);
    client->references--;
    client_unlock(client);
    token_fetch_free(fetch);
}
