/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements one HTTP/2 connection over TLS with a client certificate. It is non-blocking, and
 * sends the output of one loop iteration with one SSL_write.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/alloc.h"
#include "tests/bench/load/load.h"

struct load_connection {
    int fd;
    SSL *ssl;
    nghttp2_session *session;
    struct sr_buf out;
    size_t written; /* of out */
    const char *authority;
};

/* ---- nghttp2 ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                     void *arg)
{
    (void)flags;
    (void)arg;
    struct load_client *client = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (client == NULL) {
        return 0;
    }
    if (name_size == 11 && memcmp(name, "grpc-status", 11) == 0) {
        client->grpc_status = atoi((const char *)value);
    } else if (name_size == 12 && memcmp(name, "grpc-message", 12) == 0) {
        snprintf(client->grpc_message, sizeof(client->grpc_message), "%.*s", (int)value_size,
                 (const char *)value);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t size, void *arg)
{
    (void)flags;
    (void)arg;
    struct load_client *client = nghttp2_session_get_stream_user_data(session, stream_id);
    if (client != NULL && load_receive(client, (struct sr_bytes){data, size})) {
        nghttp2_session_set_stream_user_data(session, stream_id, NULL);
        client->grpc_status = 0;
        load_on_done(client);
    }
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error, void *arg)
{
    (void)arg;
    struct load_client *client = nghttp2_session_get_stream_user_data(session, stream_id);
    if (client != NULL) {
        if (client->grpc_status < 0) {
            snprintf(client->grpc_message, sizeof(client->grpc_message), "%s",
                     nghttp2_http2_strerror(error));
        }
        load_on_done(client);
    }
    return 0;
}

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *out, size_t size,
                         uint32_t *flags, nghttp2_data_source *source, void *arg)
{
    (void)session;
    (void)stream_id;
    (void)arg;
    struct load_client *client = source->ptr;
    size_t left = client->request.size - client->sent;
    size_t taken = left < size ? left : size;
    if (left == 0) {
        return NGHTTP2_ERR_DEFERRED;
    }
    memcpy(out, client->request.data + client->sent, taken);
    client->sent += taken;
    if (taken == left && !client->stays_open) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)taken;
}

static nghttp2_session *make_session(struct load_connection *connection)
{
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_session *session = NULL;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    if (nghttp2_session_client_new(&session, callbacks, connection) != 0) {
        load_die("nghttp2", "no session");
    }
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 16 << 20},
    };
    nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, 2);
    nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0, 16 << 20);
    return session;
}

#define HEADER(name, value, length)                                                                \
    {                                                                                              \
        (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), sizeof(name) - 1, (length),   \
            NGHTTP2_NV_FLAG_NO_COPY_NAME                                                           \
    }

void load_submit(struct load_client *client)
{
    struct load_connection *connection = client->connection;
    uint8_t end_user[LOAD_UUID_BYTES];
    uint8_t request_id[LOAD_UUID_BYTES];
    nghttp2_nv headers[] = {
        HEADER(":method", "POST", 4),
        HEADER(":scheme", "https", 5),
        HEADER(":path", client->path, strlen(client->path)),
        HEADER(":authority", connection->authority, strlen(connection->authority)),
        HEADER("content-type", "application/grpc", 16),
        HEADER("te", "trailers", 8),
        HEADER("on-behalf-of", end_user, sizeof(end_user)),
        HEADER("purpose", "direct-care", 11),
        HEADER("strongroom-request-id", request_id, sizeof(request_id)),
        {0}, /* space for the token */
    };
    size_t count = sizeof(headers) / sizeof(headers[0]) - 4;
    if (load_options.end_users > 0) {
        load_uuid(end_user, client->key % load_options.end_users);
        load_uuid(request_id, load_random());
        count += client->op < LOAD_GET ? 3 : 2;
    }
    if (load_options.is_end_user_token) { /* it replaces on-behalf-of */
        headers[6] = (nghttp2_nv)HEADER("strongroom-end-user-token", load_options.token,
                                        strlen(load_options.token));
    } else if (load_options.token[0] != 0) {
        headers[count++] =
            (nghttp2_nv)HEADER("token", load_options.token, strlen(load_options.token));
    }
    nghttp2_data_provider body = {.source.ptr = client, .read_callback = read_body};
    client->sent = 0;
    client->grpc_status = -1;
    client->grpc_message[0] = '\0';
    int32_t id = nghttp2_submit_request(connection->session, NULL, headers, count, &body, client);
    if (id < 0) {
        load_die("submit", nghttp2_strerror(id));
    }
}

/* ---- Socket ---- */

static int connect_to(const char *endpoint)
{
    char host[128];
    snprintf(host, sizeof(host), "%s", endpoint);
    char *colon = strrchr(host, ':');
    if (colon == NULL) {
        load_die("endpoint without a port", endpoint);
    }
    *colon = '\0';
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    if (getaddrinfo(host, colon + 1, &hints, &found) != 0) {
        load_die("unknown host", endpoint);
    }
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, found->ai_addr, found->ai_addrlen) != 0) {
        load_die(endpoint, strerror(errno));
    }
    freeaddrinfo(found);
    int one = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    return fd;
}

struct load_connection *load_connect(SSL_CTX *tls, const char *endpoint, SSL_SESSION *resumed)
{
    struct load_connection *connection = sr_zalloc(sizeof(*connection));
    connection->authority = endpoint;
    connection->fd = connect_to(endpoint);
    connection->ssl = SSL_new(tls);
    if (connection->ssl == NULL || SSL_set_fd(connection->ssl, connection->fd) != 1 ||
        SSL_set_session(connection->ssl, resumed) != 1) {
        load_die("TLS", ERR_reason_error_string(ERR_peek_last_error()));
    }
    SSL_set_connect_state(connection->ssl);
    if (!load_options.reconnect && SSL_do_handshake(connection->ssl) != 1) {
        load_die("TLS handshake", ERR_reason_error_string(ERR_peek_last_error()));
    }
    fcntl(connection->fd, F_SETFL, fcntl(connection->fd, F_GETFL) | O_NONBLOCK);
    connection->session = make_session(connection);
    return connection;
}

SSL *load_connection_tls(const struct load_connection *connection)
{
    return connection->ssl;
}

/* Returns whether a TLS call with @result waits to write, rather than to read. */
static bool waits_to_write(const struct load_connection *connection, int result)
{
    int error = SSL_get_error(connection->ssl, result);
    if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) {
        load_die(connection->authority, "the connection was lost");
    }
    return error == SSL_ERROR_WANT_WRITE;
}

void load_readable(struct load_connection *connection)
{
    static uint8_t buffer[64 * 1024];
    int size = 0;
    while ((size = SSL_read(connection->ssl, buffer, sizeof(buffer))) > 0) {
        ssize_t used = nghttp2_session_mem_recv(connection->session, buffer, (size_t)size);
        if (used < 0) {
            load_die("nghttp2", nghttp2_strerror((int)used));
        }
    }
    (void)waits_to_write(connection, size);
}

bool load_flush(struct load_connection *connection)
{
    struct sr_buf *out = &connection->out;
    const uint8_t *data = NULL;
    for (ssize_t size; (size = nghttp2_session_mem_send(connection->session, &data)) > 0;) {
        sr_buf_append(out, data, (size_t)size);
    }
    for (size_t size = 0; connection->written < out->size; connection->written += size) {
        if (SSL_write_ex(connection->ssl, out->data + connection->written,
                         out->size - connection->written, &size) != 1) {
            return waits_to_write(connection, 0);
        }
    }
    sr_buf_clear(out);
    connection->written = 0;
    return false;
}

void load_connection_close(struct load_connection *connection)
{
    nghttp2_session_del(connection->session);
    (void)SSL_shutdown(connection->ssl); /* otherwise its session cannot be resumed */
    ERR_clear_error();
    SSL_free(connection->ssl);
    close(connection->fd);
    sr_buf_close(&connection->out);
    sr_free(connection);
}
