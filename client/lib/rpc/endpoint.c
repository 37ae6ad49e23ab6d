/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects and reconnects to one node. All endpoints are connected eagerly, so that a failover does
 * not wait for a handshake.
 *
 * 1. A lookup resolves the host and reads the PEM files, on another thread.
 * 2. Each address of the host is tried in turn, until TCP connects.
 * 3. TLS verifies the node, and the HTTP/2 session opens.
 * 4. The loop starts a probe. Calls are routed here only after its response.
 *
 * Invariants:
 * 1. An endpoint polls one descriptor, that of its lookup or its socket, and none while it is idle.
 * 2. Every failure goes through endpoint_fail, which requeues or fails the calls, and forgets all
 *    about the node. The next connection to the same address may reach another one.
 * 3. `failures` is reset by a probe's response, and not by a connection. So a server that accepts
 *    connections and then closes them still gets the backoff.
 *
 * Everything runs with the mutex, and nothing blocks.
 */
#include "client/lib/rpc/endpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/rpc/attempt.h"

#define CONNECT_MS         2000
#define HANDSHAKE_MS       10000
#define BACKOFF_INITIAL_MS 20
#define BACKOFF_MAX_MS     1000

struct endpoint *endpoint_add(struct strongroom *client, const struct address *address)
{
    /* Every probe reports the members again, so most addresses are known. */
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
        sr_list_init(&endpoint->calls);
        client->endpoints[client->endpoint_count++] = endpoint;
    }
    return endpoint;
}

/* Closing a descriptor is not enough: a child of fork may have it, too. */
static void stop_polling(struct endpoint *endpoint)
{
    if (endpoint->polled_fd >= 0) {
        (void)poller_control(&endpoint->client->poller, EPOLL_CTL_DEL, endpoint->polled_fd, 0);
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
    /* This runs after each flush, and the events rarely change. */
    if ((is_new || events != endpoint->polled_events) &&
        !poller_control(&endpoint->client->poller, is_new ? EPOLL_CTL_ADD : EPOLL_CTL_MOD, fd,
                        events)) {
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
    /* @reason may be the message of a call that is dropped or retried below. */
    snprintf(endpoint->failure, sizeof(endpoint->failure), "%s", reason);
    set_state(endpoint, ENDPOINT_IDLE,
              client_backoff_ms(client, endpoint->failures++, BACKOFF_INITIAL_MS, BACKOFF_MAX_MS));
    endpoint->other_cluster_id = 0;
    /* The probe is dropped, and not failed, because its step would later fail the next connection,
     * or use an endpoint that has been freed. */
    call_drop(endpoint->probe);
    endpoint->probe = NULL;
    attempt_break_all(endpoint, endpoint->failure);
    connection_close(&endpoint->connection);
    stop_polling(endpoint);
    transport_close(&endpoint->transport);
    end_lookup(endpoint);
    endpoint->node = (struct node){0};
}

void endpoint_remove(struct strongroom *client, size_t index)
{
    sr_check(index < client->endpoint_count);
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
        /* The new socket may get the number of the old one, and must still be added to the
         * poller. */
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
    sr_check(lookup != NULL);
    if (!atomic_load(&lookup->is_done)) {
        return SR_AGAIN;
    }
    if (lookup->error != 0) {
        return sr_err_set(err, SR_IO, "failed to resolve the host name: %s",
                          gai_strerror(lookup->error));
    }
    /* The files may be in the middle of a renewal. The previous certificate may well still work, so
     * an error here does not prevent the connection. */
    if (!endpoint->address.is_plain && lookup->files_err.status == SR_OK) {
        (void)credentials_update(&endpoint->client->credentials, &lookup->files, err);
    }
    endpoint->untried = lookup->found;
    return connect_next(endpoint, err);
}

static int read_connection(struct endpoint *endpoint, struct sr_err *err)
{
    return connection_read(&endpoint->connection, &endpoint->transport, endpoint->client->now_ms,
                           err);
}

static int continue_handshake(struct endpoint *endpoint, struct sr_err *err)
{
    SSL_CTX *context = endpoint->client->credentials.context;
    sr_check(endpoint->address.is_plain || context != NULL);
    int status = endpoint->address.is_plain ? SR_OK
                                            : transport_handshake(&endpoint->transport, context,
                                                                  endpoint->address.host, err);
    if (status == SR_AGAIN) {
        return poll_for(endpoint, endpoint->transport.fd, err);
    }
    if (status != SR_OK || attempt_open_connection(endpoint, err) != SR_OK) {
        return SR_IO;
    }
    set_state(endpoint, ENDPOINT_CONNECTED, CALL_NEVER);
    /* TLS may have read the server's first frames along with the handshake, and epoll would not
     * report those. */
    return read_connection(endpoint, err);
}

static int continue_connect(struct endpoint *endpoint, struct sr_err *err)
{
    int status = transport_is_connected(&endpoint->transport, err);
    if (status != SR_OK) {
        return status == SR_AGAIN ? status : connect_next(endpoint, err);
    }
    /* The remaining addresses are given up, so a failed handshake starts over after a backoff. */
    end_lookup(endpoint);
    set_state(endpoint, ENDPOINT_HANDSHAKING, HANDSHAKE_MS);
    return continue_handshake(endpoint, err);
}

struct endpoint *endpoint_on_event(struct strongroom *client, int fd)
{
    static int (*const handlers[])(struct endpoint *, struct sr_err *) = {
        [ENDPOINT_RESOLVING] = continue_lookup,
        [ENDPOINT_CONNECTING] = continue_connect,
        [ENDPOINT_HANDSHAKING] = continue_handshake,
        [ENDPOINT_CONNECTED] = read_connection,
    };
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = client->endpoints[i];
        if (endpoint->polled_fd != fd) {
            continue;
        }
        enum endpoint_state before = endpoint->state;
        sr_check(before != ENDPOINT_IDLE);
        struct sr_err err;
        if (handlers[before](endpoint, &err) == SR_IO) {
            endpoint_fail(endpoint, err.text);
        }
        return before != ENDPOINT_CONNECTED && endpoint->state == ENDPOINT_CONNECTED ? endpoint
                                                                                     : NULL;
    }
    return NULL;
}

/* The lookup has no timeout, because each retry would leave another blocked thread. */
static int start_lookup(struct endpoint *endpoint, struct sr_err *err)
{
    sr_check(endpoint->state == ENDPOINT_IDLE && endpoint->lookup == NULL);
    endpoint->lookup = lookup_start(&endpoint->address, &endpoint->client->credentials.paths);
    if (endpoint->lookup == NULL) {
        return sr_err_set(err, SR_IO, "failed to resolve the host name: %m");
    }
    set_state(endpoint, ENDPOINT_RESOLVING, CALL_NEVER);
    return poll_for(endpoint, endpoint->lookup->fd, err);
}

void endpoint_tick(struct endpoint *endpoint)
{
    sr_check(endpoint->state != ENDPOINT_CONNECTED);
    if (endpoint->client->now_ms < endpoint->due_ms) {
        return;
    }
    /* Either the backoff has expired, or a step has timed out. The error is for the case that
     * connect_next has no address left, as is always so in a handshake. */
    struct sr_err err;
    (void)sr_err_set(&err, SR_IO, "%s: timed out",
                     endpoint->state == ENDPOINT_CONNECTING ? "connect" : "TLS");
    int status = endpoint->state == ENDPOINT_IDLE ? start_lookup(endpoint, &err)
                                                  : connect_next(endpoint, &err);
    if (status != SR_OK) {
        endpoint_fail(endpoint, err.text);
    }
}

static int write_connection(struct endpoint *endpoint, struct sr_err *err)
{
    SR_TRY(connection_write(&endpoint->connection, &endpoint->transport, err));
    /* A server that ends the session before any response most likely speaks another protocol. */
    if (connection_has_ended(&endpoint->connection)) {
        return sr_err_set(err, SR_IO,
                          endpoint->node.is_probed
                              ? "the node closed the HTTP/2 session"
                              : "the endpoint does not serve gRPC over HTTP/2");
    }
    return SR_OK;
}

void endpoint_flush(struct endpoint *endpoint)
{
    struct sr_err err;
    if (endpoint->state != ENDPOINT_CONNECTED) {
        return;
    }
    if (write_connection(endpoint, &err) == SR_IO ||
        poll_for(endpoint, endpoint->transport.fd, &err) != SR_OK) {
        if (endpoint->transport.error != 0) {
            (void)read_connection(endpoint,
                                  &err); /* final responses, or a TLS alert with the cause */
        }
        endpoint_fail(endpoint, err.text);
    }
}
