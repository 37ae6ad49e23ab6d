/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects and reconnects to one node. All endpoints are connected eagerly, so that a failover does
 * not wait for a handshake.
 */
#include "client/lib/endpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "client/lib/loop.h"
#include "client/lib/probe.h"
#include "client/lib/routing.h"

#define CONNECT_MS         2000
#define HANDSHAKE_MS       10000
#define BACKOFF_INITIAL_MS 20
#define BACKOFF_MAX_MS     1000

struct endpoint *endpoint_add(struct strongroom *client, const struct address *address)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        if (strcmp(client->endpoints[i]->address.url, address->url) == 0) {
            return client->endpoints[i];
        }
    }
    struct endpoint *endpoint =
        client->endpoint_count < CLIENT_ENDPOINTS_MAX ? sr_try_alloc(sizeof(*endpoint)) : NULL;
    if (endpoint != NULL) {
        *endpoint = (struct endpoint){.client = client,
                                      .address = *address,
                                      .tiebreaker = (unsigned)rand_r(&client->random) % 256,
                                      .polled_fd = -1,
                                      .transport.fd = -1};
        sr_list_init(&endpoint->connection.calls);
        client->endpoints[client->endpoint_count++] = endpoint;
    }
    return endpoint;
}

/* Closing a descriptor is not enough: a child of fork may have it, too. */
static void stop_polling(struct endpoint *endpoint)
{
    if (endpoint->polled_fd >= 0) {
        (void)loop_poll(endpoint->client, EPOLL_CTL_DEL, endpoint->polled_fd, 0);
        endpoint->polled_fd = -1;
    }
}

static int poll_for(struct endpoint *endpoint, int fd, struct sr_err *err)
{
    /* If this iteration left work, EPOLLOUT triggers the next one immediately. */
    bool has_more = endpoint->connection.has_unread || endpoint->connection.output.size > 0;
    uint32_t events = EPOLLIN | (has_more || endpoint->transport.is_blocked ? EPOLLOUT : 0);
    bool is_new = endpoint->polled_fd < 0;
    sr_check(is_new || endpoint->polled_fd == fd);
    if ((is_new || events != endpoint->polled_events) &&
        !loop_poll(endpoint->client, is_new ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, fd, events)) {
        return sr_err_set(err, SR_IO, "epoll: %m");
    }
    endpoint->polled_fd = fd;
    endpoint->polled_events = events;
    return SR_OK;
}

static void end_lookup(struct endpoint *endpoint)
{
    if (endpoint->lookup != NULL) {
        lookup_release(endpoint->lookup);
    }
    endpoint->lookup = NULL;
    endpoint->untried = NULL;
}

static void set_state(struct endpoint *endpoint, enum endpoint_state state, uint64_t timeout_ms)
{
    endpoint->state = state;
    endpoint->due_ms =
        timeout_ms == CALL_NEVER ? CALL_NEVER : endpoint->client->now_ms + timeout_ms;
}

void endpoint_fail(struct endpoint *endpoint, const char *reason)
{
    struct strongroom *client = endpoint->client;
    snprintf(endpoint->failure, sizeof(endpoint->failure), "%s", reason);
    set_state(endpoint, ENDPOINT_IDLE,
              client_backoff_ms(client, endpoint->failures++, BACKOFF_INITIAL_MS, BACKOFF_MAX_MS));
    endpoint->other_cluster_id = 0;
    call_drop(endpoint->probe);
    endpoint->probe = NULL;
    connection_close(endpoint, endpoint->failure);
    stop_polling(endpoint);
    transport_close(&endpoint->transport);
    end_lookup(endpoint);
    endpoint->node = (struct node){0};
}

void endpoint_remove(struct strongroom *client, size_t index)
{
    endpoint_fail(client->endpoints[index], "no longer a member");
    sr_free(client->endpoints[index]);
    client->endpoints[index] = client->endpoints[--client->endpoint_count];
}

/* Tries the host's next address. If there is none, @err keeps the previous error. */
static int connect_next(struct endpoint *endpoint, struct sr_err *err)
{
    int status = SR_IO;
    for (; status != SR_OK && endpoint->untried != NULL;
         endpoint->untried = endpoint->untried->ai_next) {
        stop_polling(endpoint);
        transport_close(&endpoint->transport);
        status = transport_connect(&endpoint->transport, endpoint->untried, err);
    }
    set_state(endpoint, ENDPOINT_CONNECTING, CONNECT_MS);
    SR_TRY(status);
    return poll_for(endpoint, endpoint->transport.fd, err);
}

static int continue_lookup(struct endpoint *endpoint, struct sr_err *err)
{
    struct lookup *lookup = endpoint->lookup;
    if (!atomic_load(&lookup->is_done)) {
        return SR_AGAIN;
    }
    if (lookup->error != 0) {
        return sr_err_set(err, SR_IO, "failed to resolve the host name: %s",
                          gai_strerror(lookup->error));
    }
    if (!endpoint->address.is_plain && lookup->files_err.status == SR_OK) {
        (void)credentials_update(&endpoint->client->credentials, &lookup->files, err);
    }
    endpoint->untried = lookup->found;
    return connect_next(endpoint, err);
}

static int continue_handshake(struct endpoint *endpoint, struct sr_err *err)
{
    SSL_CTX *context = endpoint->client->credentials.context;
    int status = endpoint->address.is_plain ? SR_OK
                                            : transport_handshake(&endpoint->transport, context,
                                                                  endpoint->address.host, err);
    if (status == SR_AGAIN) {
        return poll_for(endpoint, endpoint->transport.fd, err);
    }
    if (status != SR_OK || connection_open(endpoint, err) != SR_OK) {
        return SR_IO;
    }
    set_state(endpoint, ENDPOINT_CONNECTED, CALL_NEVER);
    probe_tick(endpoint);
    return connection_read(endpoint, err);
}

static int continue_connect(struct endpoint *endpoint, struct sr_err *err)
{
    int status = transport_is_connected(&endpoint->transport, err);
    if (status != SR_OK) {
        return status == SR_AGAIN ? status : connect_next(endpoint, err);
    }
    end_lookup(endpoint);
    set_state(endpoint, ENDPOINT_HANDSHAKING, HANDSHAKE_MS);
    return continue_handshake(endpoint, err);
}

void endpoint_on_event(struct strongroom *client, int fd)
{
    static int (*const handlers[])(struct endpoint *, struct sr_err *) = {
        [ENDPOINT_RESOLVING] = continue_lookup,
        [ENDPOINT_CONNECTING] = continue_connect,
        [ENDPOINT_HANDSHAKING] = continue_handshake,
        [ENDPOINT_CONNECTED] = connection_read,
    };
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = client->endpoints[i];
        struct sr_err err;
        if (endpoint->polled_fd == fd && handlers[endpoint->state](endpoint, &err) == SR_IO) {
            endpoint_fail(endpoint, err.text);
        }
    }
}

/* The lookup has no timeout, because each retry would leave another blocked thread. */
static int start_lookup(struct endpoint *endpoint, struct sr_err *err)
{
    endpoint->lookup = lookup_start(&endpoint->address, &endpoint->client->credentials.paths);
    if (endpoint->lookup == NULL) {
        return sr_err_set(err, SR_IO, "failed to resolve the host name: %m");
    }
    set_state(endpoint, ENDPOINT_RESOLVING, CALL_NEVER);
    return poll_for(endpoint, endpoint->lookup->fd, err);
}

void endpoint_tick(struct endpoint *endpoint)
{
    if (endpoint->client->now_ms < endpoint->due_ms) {
        return;
    }
    struct sr_err err;
    (void)sr_err_set(&err, SR_IO, "%s: timed out",
                     endpoint->state == ENDPOINT_CONNECTING ? "connect" : "TLS");
    int status = endpoint->state == ENDPOINT_IDLE ? start_lookup(endpoint, &err)
                                                  : connect_next(endpoint, &err);
    if (status != SR_OK) {
        endpoint_fail(endpoint, err.text);
    }
}

void endpoint_flush(struct endpoint *endpoint)
{
    struct sr_err err;
    if (endpoint->state != ENDPOINT_CONNECTED) {
        return;
    }
    if (connection_write(endpoint, &err) == SR_IO ||
        poll_for(endpoint, endpoint->transport.fd, &err) != SR_OK) {
        if (endpoint->transport.error != 0) {
            (void)connection_read(endpoint,
                                  &err); /* final responses, or a TLS alert with the cause */
        }
        endpoint_fail(endpoint, err.text);
    }
}
