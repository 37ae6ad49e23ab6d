/* SPDX-License-Identifier: Apache-2.0
 *
 * A blocking gRPC client for tests, built on OpenSSL and nghttp2. It can also send raw bytes.
 */
#ifndef SR_TESTS_UNIT_NODE_RPC_CLIENT_H
#define SR_TESTS_UNIT_NODE_RPC_CLIENT_H

#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define TEST_RESPONSES_MAX 8192

struct test_response {
    int http_status;   /* 0: not received */
    int grpc_status;   /* -1: not received */
    char message[400]; /* grpc-message as sent; "" if none */
    bool has_message;
    char content_type[64];
    unsigned header_frames;
    struct sr_buf body; /* DATA, prefix included */
    bool closed;
    uint32_t error_code; /* with which the stream closed */
};

struct test_client {
    SSL_CTX *ctx;
    SSL *ssl;
    int fd;
    nghttp2_session *session;
    bool gone;      /* the server closed the connection */
    bool is_goaway; /* GOAWAY was received */
    int32_t goaway_last_id;
    struct test_response *responses; /* indexed by stream ID / 2 */
    struct test_upload *uploads;
};

/* Opens a TLS connection without starting HTTP/2. Returns false if the server rejects it. */
bool test_client_connect(struct test_client *client, unsigned port, const char *dir);
/* The same, offering @alpn in wire format, or nothing if it is "". */
bool test_client_connect_as(struct test_client *client, unsigned port, const char *dir,
                            const char *alpn);
/* Connects and sends the preface. If @window is 0, nghttp2 manages the default window; otherwise
 * the window has that size, and only test_client_consume replenishes it. */
void test_client_open(struct test_client *client, unsigned port, const char *dir, uint32_t window);
void test_client_close(struct test_client *client);
/* Resets the TCP connection. */
void test_client_vanish(struct test_client *client);
void test_client_raw(struct test_client *client, const void *data, size_t size);

struct test_request {
    const char *path;         /* NULL: "/test.S/Echo"; "-": none */
    const char *method;       /* NULL: "POST" */
    const char *authority;    /* NULL: "localhost" */
    const char *content_type; /* NULL: "application/grpc" */
    const char *name;         /* one more header */
    const char *value;
    const void *body; /* raw DATA; if NULL and not open, HEADERS closes the stream */
    size_t size;
    bool open; /* omit END_STREAM */
};

/* Starts a call and returns its stream ID. */
int32_t test_client_send(struct test_client *client, const struct test_request *request);
/* Sends @size more bytes of an open request, followed by END_STREAM if @end. */
void test_client_more(struct test_client *client, int32_t stream_id, const void *data, size_t size,
                      bool end);
/* Starts a well-formed unary call. */
int32_t test_client_call(struct test_client *client, const char *path, const void *message,
                         size_t size);
/* Runs until @stream_id is closed, or for 0, the connection. Fails the test after 120 s. Returns
 * the response, or NULL for 0. */
struct test_response *test_client_finish(struct test_client *client, int32_t stream_id);
struct test_response *test_client_response(struct test_client *client, int32_t stream_id);
/* Sends what is queued, and reads nothing. */
void test_client_flush(struct test_client *client);
/* Sends what is queued and reads what arrives, for up to about @wait_ms. */
void test_client_pump(struct test_client *client, int wait_ms);
/* Replenishes the stream and connection windows by @size bytes. */
void test_client_consume(struct test_client *client, int32_t stream_id, size_t size);

/* Appends a gRPC message with its prefix. */
void test_frame(struct sr_buf *out, uint8_t flag, const void *message, size_t size);

#endif
