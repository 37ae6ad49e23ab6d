/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the proxy. The main thread accepts connections and reloads the TLS files, and each
 * connection has its own thread. The proxy parses nothing and offers no ALPN, so the node
 * distinguishes HTTP/2 from HTTP/1.1 by the first bytes.
 */
#include "cli/proxy/server.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/proxy/peer_user.h"
#include "cli/util/output.h"
#include "node/net/address.h"
#include "node/net/blocking.h"
#include "node/net/tls_bundle.h"

#define SECOND_NS   UINT64_C(1000000000)
#define CONNECT_MS  2000
#define RETRY_MS    10000
#define AVOID_NS    (10 * SECOND_NS) /* an endpoint that failed is skipped at first for this long */
#define POLL_MS     100
#define STACK_BYTES ((size_t)512 * 1024)

struct endpoint {
    char address[SR_HOST_TEXT_MAX + 8]; /* host:port */
    _Atomic uint64_t avoid_until_ns;
};

struct proxy_server {
    struct sr_tls_port *port;
    struct sr_tls *tls;
    struct endpoint endpoints[PROXY_ENDPOINTS_MAX];
    size_t endpoint_count;
    unsigned connections_max;
    bool only_own_user;
    atomic_size_t next_endpoint;
    atomic_bool stop;
    _Atomic uint64_t quiet_until_ns;
    bool has_bad_files;             /* and has reported them; main thread only */
    struct connection *connections; /* connections_max slots */
};

struct connection {
    struct proxy_server *server; /* NULL: the slot has no thread to join */
    pthread_t thread;
    int fd;
    atomic_bool is_finished;
};

/* At most one warning a second, because clients reconnect in a loop. */
static void warn(struct proxy_server *server, const char *subject, const char *text)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t quiet_ns = atomic_load(&server->quiet_until_ns);
    if (now_ns >= quiet_ns &&
        atomic_compare_exchange_strong(&server->quiet_until_ns, &quiet_ns, now_ns + SECOND_NS)) {
        output_warning("%s: %s", subject, text);
    }
}

/* ---- The thread of a connection ---- */

/* Returns false if @endpoint is unreachable; nothing was read from @fd then. */
static bool relay_to(struct proxy_server *server, struct endpoint *endpoint, int fd,
                     unsigned timeout_ms)
{
    const struct sr_blocking_target target = {.address = endpoint->address};
    struct sr_blocking *node = NULL;
    struct sr_err err = {0};
    int status = sr_blocking_connect(&target, server->tls, &server->stop, timeout_ms, &node, &err);
    bool is_connected = status == SR_OK;
    atomic_store(&endpoint->avoid_until_ns, is_connected ? 0 : sr_clock_monotonic_ns() + AVOID_NS);
    if (is_connected) {
        /* The request of a client that gave up meanwhile could overwrite its later writes. */
        bool has_left = poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 0) > 0;
        status = has_left ? SR_OK : sr_blocking_relay(node, fd, &err);
        shutdown(fd, SHUT_WR); /* the client need not wait for the TLS shutdown */
        sr_blocking_close(node);
    }
    if (status != SR_OK && !atomic_load(&server->stop)) {
        warn(server, endpoint->address, err.text);
    }
    return is_connected;
}

/* Tries the endpoints round-robin: first those without a recent failure, then all, for longer. */
static void *serve_connection(void *arg)
{
    struct connection *connection = arg;
    struct proxy_server *server = connection->server;
    size_t count = server->endpoint_count;
    size_t first = atomic_fetch_add(&server->next_endpoint, 1) % count;
    bool is_done = false;
    for (size_t i = 0; i < 2 * count && !is_done && !atomic_load(&server->stop); i++) {
        struct endpoint *endpoint = &server->endpoints[(first + i) % count];
        bool is_retry = i >= count;
        if (is_retry || sr_clock_monotonic_ns() >= atomic_load(&endpoint->avoid_until_ns)) {
            is_done = relay_to(server, endpoint, connection->fd, is_retry ? RETRY_MS : CONNECT_MS);
        }
    }
    close(connection->fd);
    atomic_store(&connection->is_finished, true);
    return NULL;
}

/* ---- The main thread ---- */

static void join(struct connection *connection)
{
    if (connection->server != NULL) {
        pthread_join(connection->thread, NULL);
        connection->server = NULL;
    }
}

/* Returns false if no slot or thread is available for @fd. */
static bool start_connection(struct proxy_server *server, int fd)
{
    struct connection *slot = server->connections;
    const struct connection *end = slot + server->connections_max;
    while (slot < end && slot->server != NULL && !atomic_load(&slot->is_finished)) {
        slot++;
    }
    if (slot == end) {
        return false;
    }
    join(slot);
    slot->server = server;
    slot->fd = fd;
    atomic_store(&slot->is_finished, false);
    pthread_attr_t attributes;
    sr_check(pthread_attr_init(&attributes) == 0);
    (void)pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (pthread_create(&slot->thread, &attributes, serve_connection, slot) != 0) {
        slot->server = NULL;
    }
    pthread_attr_destroy(&attributes);
    return slot->server != NULL;
}

static bool is_permitted(struct proxy_server *server, int fd)
{
    struct sr_err err = {0};
    int status = server->only_own_user ? proxy_check_peer_user(fd, &err) : SR_OK;
    if (status != SR_OK && status != SR_NOT_FOUND) { /* browsers close spare connections */
        warn(server, "connection rejected", err.text);
    }
    return status == SR_OK;
}

static void accept_connection(struct proxy_server *server, int listener)
{
    int on = 1;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)); /* fails on Unix sockets */
        if (!is_permitted(server, fd)) {
            close(fd);
        } else if (!start_connection(server, fd)) {
            close(fd);
            warn(server, "connection rejected", "too many connections; see --max-connections");
        }
    } else if (errno != EAGAIN && errno != ECONNABORTED) {
        struct sr_err err = {0};
        (void)sr_err_errno(&err, SR_NETWORK, errno, "accept");
        warn(server, "connection delayed", err.text);
        (void)poll(NULL, 0, POLL_MS); /* the listener stays readable */
    }
}

/* The certificate and the key are written one after the other, so a failure may be temporary. */
static void reload_files(struct proxy_server *server)
{
    struct sr_tls_bundle *old = sr_tls_port_get(server->port);
    struct sr_tls_bundle *fresh = NULL;
    struct sr_err err = {0};
    if (sr_tls_bundle_is_stale(old)) {
        bool is_bad = sr_tls_bundle_load(sr_tls_bundle_files(old), &fresh, &err) != SR_OK;
        if (!is_bad) {
            sr_tls_port_set(server->port, fresh);
        } else if (!server->has_bad_files) {
            output_warning("keeping the previous TLS files: %s", err.text);
        }
        server->has_bad_files = is_bad;
    }
    sr_tls_bundle_free(old);
}

void proxy_server_run(struct proxy_server *server, int fd)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    uint64_t reload_ns = 0;
    while (sigtimedwait(&signals, NULL, &(struct timespec){0}) < 0) {
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, POLL_MS) > 0) {
            accept_connection(server, fd);
        }
        if (sr_clock_monotonic_ns() >= reload_ns) {
            reload_files(server);
            reload_ns = sr_clock_monotonic_ns() + SECOND_NS;
        }
    }
    atomic_store(&server->stop, true);
    for (size_t i = 0; i < server->connections_max; i++) {
        join(&server->connections[i]);
    }
}

static int parse_endpoint(const char *url, struct endpoint *ret, struct sr_err *err)
{
    static const char scheme[] = "https://";
    const char *text = strncmp(url, scheme, strlen(scheme)) == 0 ? url + strlen(scheme) : url;
    size_t size = strcspn(text, "/");
    bool has_port = strchr(strchr(text, ']') != NULL ? strchr(text, ']') : text, ':') != NULL;
    char host[SR_HOST_TEXT_MAX];
    char port[6];
    int length = snprintf(ret->address, sizeof(ret->address), "%.*s%s", (int)size, text,
                          has_port ? "" : ":2379");
    if (length >= (int)sizeof(ret->address) || strlen(text + size) > 1 ||
        sr_address_split(ret->address, host, port, NULL) != SR_OK) {
        return sr_err_set(err, SR_INVALID, "the endpoint %s is not https://HOST:PORT", url);
    }
    return SR_OK;
}

int proxy_server_new(const struct proxy_options *options, struct proxy_server **ret,
                     struct sr_err *err)
{
    sr_check(options->endpoint_count >= 1 && options->endpoint_count <= PROXY_ENDPOINTS_MAX);
    SR_AUTO_PTR(proxy_server_free) struct proxy_server *server = sr_zalloc(sizeof(*server));
    struct sr_tls_bundle *bundle = NULL;
    server->endpoint_count = options->endpoint_count;
    server->connections_max = options->connections_max;
    server->only_own_user = options->only_own_user;
    server->connections = sr_zalloc(options->connections_max * sizeof(*server->connections));
    for (size_t i = 0; i < options->endpoint_count; i++) {
        SR_TRY(parse_endpoint(options->endpoints[i], &server->endpoints[i], err));
    }
    SR_TRY(sr_tls_bundle_load(&options->files, &bundle, err));
    server->port = sr_tls_port_new(bundle);
    SR_TRY(
        sr_tls_client_new(&(struct sr_tls_files){.port = server->port}, NULL, &server->tls, err));
    *ret = SR_TAKE(server);
    return SR_OK;
}

void proxy_server_free(struct proxy_server *server)
{
    if (server != NULL) {
        sr_tls_free(server->tls);
        sr_tls_port_free(server->port);
        sr_free(server->connections);
        sr_free(server);
    }
}
