/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes a client. The client is reference counted, so the application may free it and
 * its results and streams in any order.
 */
#include "client/lib/client.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#include "client/lib/keepalive.h"
#include "client/lib/loop.h"
#include "client/lib/result.h"
#include "client/lib/routing.h"

#define LINGER_MS 500

const char *strongroom_version(void)
{
    return STRONGROOM_VERSION;
}

void client_lock(struct strongroom *client)
{
    pthread_mutex_lock(&client->mutex);
}

void client_unlock(struct strongroom *client)
{
    bool is_unused = client->references == 0;
    loop_notify(client);
    pthread_mutex_unlock(&client->mutex);
    if (is_unused) {
        pthread_mutex_destroy(&client->mutex);
        sr_free(client);
    }
}

uint64_t client_clock_ms(clockid_t clock)
{
    struct timespec now;
    sr_check(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void client_read_clock(struct strongroom *client)
{
    client->now_ms = client_clock_ms(CLOCK_BOOTTIME);
}

uint64_t client_backoff_ms(struct strongroom *client, unsigned tries, unsigned initial_ms,
                           unsigned max_ms)
{
    uint64_t ms = (uint64_t)initial_ms << (tries < 16 ? tries : 16);
    ms = ms < max_ms ? ms : max_ms;
    return ms - (uint64_t)rand_r(&client->random) % (ms / 2 + 1);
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
    client->poller = client->outer = client->timer = client->wake = client->ready = -1;
    return client;
}

/* Configures and starts the client. Reports errors through @call. */
static void start_client(struct call *call, const struct strongroom_config *config)
{
    struct strongroom *client = call->client;
    struct sr_err err = {0};
    if (getentropy(&client->next_id, sizeof(client->next_id)) != 0) {
        call_fail(call, STRONGROOM_UNAVAILABLE, "failed to get random bytes from the kernel: %m");
        return;
    }
    client->random = (unsigned)(client->next_id >> 32);
    if (client_configure(client, config, &err) != SR_OK) {
        call_fail(call, err.status == SR_LIMIT ? STRONGROOM_NO_MEMORY : STRONGROOM_INVALID, "%s",
                  err.text);
    } else if (!loop_open(client, !config->own_loop)) {
        call_fail(call, STRONGROOM_NO_MEMORY, "failed to create the event loop: %m");
    } else {
        client_read_clock(client);
        token_renew_if_due(client);
        routing_tick(client);
    }
}

enum strongroom_code strongroom_open(const struct strongroom_config *config,
                                     struct strongroom **ret_client,
                                     const struct strongroom_result **ret)
{
    static const struct strongroom_config environment = {.from_environment = true};
    struct strongroom *client = new_client();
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
    client_lock(client);
    client->is_shut_down = true;
    cancel_calls(client, false);
    keepalive_stop_all(client);
    client_unlock(client);
}

/* Runs the remaining completions and waits briefly for lease revocations and cancellations. */
static void linger(struct strongroom *client)
{
    sr_check(!client->is_dispatching && sr_list_is_empty(&client->waiters));
    client_read_clock(client);
    uint64_t deadline_ms = client->now_ms + LINGER_MS;
    while (!sr_list_is_empty(&client->completions) ||
           ((client->revoke_count > 0 || !sr_list_is_empty(&client->cancellations)) &&
            client->now_ms < deadline_ms)) {
        client_unlock(client);
        (void)poll(&(struct pollfd){.fd = client->outer, .events = POLLIN}, 1, 10);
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
    loop_close(client);
    credentials_close(&client->credentials);
    explicit_bzero(&client->login, sizeof(client->login));
    explicit_bzero(client->end_user_token, sizeof(client->end_user_token));
    struct token_fetch *fetch = SR_TAKE(client->renewal.fetch);
    client->references--;
    client_unlock(client);
    token_fetch_free(fetch);
}
