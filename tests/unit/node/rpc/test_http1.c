/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests HTTP/1.1 and JSON clients through a real server, with TLS.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/cmocka.h"

#include "base/alloc.h"
#include "client.h"
#include "proto/limits.h"
#include "server.h"

static struct test_server server;

static int setup(void **state)
{
    (void)state;
    test_server_start(&server, 1, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    test_server_stop(&server);
    return 0;
}

/* ---- A client ---- */

struct web {
    struct test_client client;
    struct sr_buf in; /* received but not yet consumed; NUL-terminated */
};

static void open_web(struct web *web, const char *alpn)
{
    *web = (struct web){0};
    assert_true(test_client_connect_as(&web->client, server.port, server.dir, alpn));
}

static void close_web(struct web *web)
{
    test_client_close(&web->client);
    sr_buf_close(&web->in);
}

/* Returns false if the connection is closed. */
static bool receive_more(struct web *web)
{
    uint8_t *at = sr_buf_extend(&web->in, 65536);
    int size = SSL_read(web->client.ssl, at, 65535);
    web->in.size -= size > 0 ? 65536 - (size_t)size : 65536;
    web->in.data[web->in.size] = 0;
    return size > 0;
}

static void post(struct web *web, const char *path, const char *body)
{
    char head[256];
    int size = snprintf(head, sizeof(head), "POST %s HTTP/1.1\r\nContent-Length: %zu\r\n\r\n", path,
                        strlen(body));
    test_client_raw(&web->client, head, (size_t)size);
    if (body[0] != '\0') {
        test_client_raw(&web->client, body, strlen(body));
    }
}

/* Consumes the response headers, which must start with @status and contain @line. */
static void expect_head(struct web *web, const char *status, const char *line)
{
    while (web->in.size == 0 || strstr((char *)web->in.data, "\r\n\r\n") == NULL) {
        assert_true(receive_more(web));
    }
    char *end = strstr((char *)web->in.data, "\r\n\r\n");
    end[2] = '\0';
    assert_memory_equal(web->in.data, "HTTP/1.1 ", 9);
    assert_memory_equal(web->in.data + 9, status, strlen(status));
    if (strstr((char *)web->in.data, line) == NULL) {
        fail_msg("no \"%s\" in %s", line, (char *)web->in.data);
    }
    sr_buf_consume(&web->in, (size_t)(end + 4 - (char *)web->in.data));
}

static void expect_body(struct web *web, const char *body)
{
    while (web->in.size < strlen(body)) {
        assert_true(receive_more(web));
    }
    assert_memory_equal(web->in.data, body, strlen(body));
    sr_buf_consume(&web->in, strlen(body));
}

/* Consumes one chunk and returns its size. The caller frees *@ret. */
static size_t take_chunk(struct web *web, char **ret)
{
    while (web->in.size == 0 || strstr((char *)web->in.data, "\r\n") == NULL) {
        assert_true(receive_more(web));
    }
    char *end = NULL;
    size_t size = strtoul((char *)web->in.data, &end, 16);
    size_t head = (size_t)(end - (char *)web->in.data) + 2;
    while (web->in.size < head + size + 2) {
        assert_true(receive_more(web));
    }
    *ret = sr_zalloc(size + 1);
    memcpy(*ret, web->in.data + head, size);
    assert_memory_equal(web->in.data + head + size, "\r\n", 2);
    sr_buf_consume(&web->in, head + size + 2);
    return size;
}

static void expect_chunk(struct web *web, const char *text)
{
    char *chunk = NULL;
    take_chunk(web, &chunk);
    assert_string_equal(chunk, text);
    sr_free(chunk);
}

/* ---- Responses ---- */

static void http1_works_with_and_without_alpn(void **state)
{
    static const char *const alpns[] = {"", "\x08http/1.1", "\x08http/1.0\x08http/1.1"};
    (void)state;
    for (size_t i = 0; i < sizeof(alpns) / sizeof(alpns[0]); i++) {
        struct web web;
        open_web(&web, alpns[i]);
        for (unsigned round = 0; round < 3; round++) {
            post(&web, "/v3/kv/range", "{\"key\":\"YQ==\",\"limit\":3}");
            expect_head(&web, "200 OK\r\n", "content-length: 51\r\n");
            expect_body(&web, "{\"kvs\":[{\"key\":\"YQ==\",\"value\":\"dnZ2\"}],\"count\":\"1\"}");
        }
        close_web(&web);
    }
}

static void tokens_come_in_headers(void **state)
{
    static const struct {
        const char *headers;
        const char *token; /* in base64 */
    } cases[] = {
        {"Authorization: abc.1", "YWJjLjE="},
        {"authorization: bearer abc.1", "YWJjLjE="},
        {"Grpc-Metadata-Token: abc.1\r\nAuthorization: def.2", "YWJjLjE="},
    };
    struct web web;
    char text[256];
    (void)state;
    open_web(&web, "");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        int size = snprintf(text, sizeof(text), "POST /v3/kv/range HTTP/1.1\r\n%s\r\n\r\n",
                            cases[i].headers);
        test_client_raw(&web.client, text, (size_t)size);
        expect_head(&web, "200 OK\r\n", "");
        snprintf(text, sizeof(text), "{\"kvs\":[{\"key\":\"%s\"}],\"count\":\"1\"}",
                 cases[i].token);
        expect_body(&web, text);
    }
    close_web(&web);
}

/* A client that uses HTTP/2 without negotiating it. */
static void http2_is_known_by_its_preface(void **state)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0";
    struct web web;
    (void)state;
    open_web(&web, "");
    test_client_raw(&web.client, preface, 2);
    test_client_raw(&web.client, preface + 2, sizeof(preface) - 2);
    while (web.in.size < 9) {
        assert_true(receive_more(&web));
    }
    assert_int_equal(web.in.data[3], NGHTTP2_SETTINGS);
    close_web(&web);
}

/* The response is written in fragments that form one JSON document. */
static void large_response(void **state)
{
    static const char begin[] = "{\"kvs\":[{\"value\":\"dnZ2";
    static const char end[] = "dnZ2\"}],\"count\":\"1\"}";
    struct web web;
    struct sr_buf body = {0};
    char *chunk = NULL;
    (void)state;
    open_web(&web, "");
    post(&web, "/v3/kv/range", "{\"limit\":3000000}");
    expect_head(&web, "200 OK\r\n", "transfer-encoding: chunked\r\n");
    for (size_t size = 1; size > 0; sr_free(chunk)) {
        size = take_chunk(&web, &chunk);
        sr_buf_append(&body, chunk, size);
    }
    assert_int_equal(body.size, 4000000 + strlen(begin) - 4 + strlen(end) - 4);
    assert_memory_equal(body.data, begin, strlen(begin));
    assert_memory_equal(body.data + body.size - strlen(end), end, strlen(end));
    sr_buf_close(&body);
    close_web(&web);
}

static void a_message_is_a_chunk(void **state)
{
    static const size_t sizes[] = {3, 3000, 900000};
    struct web web;
    char *chunk = NULL;
    (void)state;
    open_web(&web, "");
    post(&web, "/v3/watch",
         "{\"create_request\":{\"start_revision\":3}} "
         "{\"create_request\":{\"start_revision\":\"3000\"}}"
         "{\"create_request\":{\"start_revision\":900000}}\n");
    expect_head(&web, "200 OK\r\n", "transfer-encoding: chunked\r\n");
    for (size_t i = 0; i < 3; i++) {
        size_t size = take_chunk(&web, &chunk);
        assert_int_equal(size, sizes[i] / 3 * 4 + strlen("{\"result\":{\"events\":[{\"kv\":{"
                                                         "\"value\":\"\"}}]}}\n"));
        assert_int_equal(chunk[size - 1], '\n');
        sr_free(chunk);
    }
    /* The stream continues although the request is complete. */
    unsigned cancelled = atomic_load(&server.cancelled);
    test_client_vanish(&web.client);
    WAIT_UNTIL(atomic_load(&server.cancelled) > cancelled);
    close_web(&web);
}

#define INVALID_JSON_DETAILS                                                                       \
    ",\"details\":[{\"@type\":\"type.googleapis.com/google.rpc.ErrorInfo\","                       \
    "\"reason\":\"JSON_INVALID\",\"domain\":\"strongroom\","                                       \
    "\"metadata\":{\"outcome\":\"not_applied\",\"retry\":\"never\"}}]"

/* The response finishes after the last message, and the connection stays open. */
static void a_stream_ends(void **state)
{
    struct web web;
    (void)state;
    open_web(&web, "");
    post(&web, "/v3/lease/keepalive", " {\"ID\":\"5\"}\n{\"ID\":7} {\"ID\":8}\r\n");
    expect_head(&web, "200 OK\r\n", "content-type: application/json\r\n");
    expect_chunk(&web, "{\"result\":{\"ID\":\"5\",\"TTL\":\"60\"}}\n");
    expect_chunk(&web, "{\"result\":{\"ID\":\"7\",\"TTL\":\"60\"}}\n");
    expect_chunk(&web, "{\"result\":{\"ID\":\"8\",\"TTL\":\"60\"}}\n");
    expect_chunk(&web, "");
    assert_int_equal(atomic_load(&server.rejected_messages), 1); /* 7 was delivered again */
    post(&web, "/v3/lease/keepalive", "");
    expect_head(&web, "200 OK\r\n", "");
    expect_chunk(&web, "{\"result\":{\"TTL\":\"60\"}}\n");
    expect_chunk(&web, "");
    post(&web, "/v3/lease/keepalive", "{\"ID\":1}{\"ID\":true}");
    expect_head(&web, "200 OK\r\n", "");
    expect_chunk(&web, "{\"result\":{\"ID\":\"1\",\"TTL\":\"60\"}}\n");
    expect_chunk(&web,
                 "{\"error\":{\"grpc_code\":3,\"http_code\":400,\"message\":\"ID: a number is "
                 "expected\",\"http_status\":\"Bad Request\"" INVALID_JSON_DETAILS "}}\n");
    expect_chunk(&web, "");
    post(&web, "/v3/lease/keepalive", "[]");
    expect_head(&web, "400 Bad Request\r\n", "content-length: 267\r\n");
    expect_body(&web, "{\"error\":{\"grpc_code\":3,\"http_code\":400,\"message\":\"an object is "
                      "expected\",\"http_status\":\"Bad Request\"" INVALID_JSON_DETAILS "}}");
    post(&web, "/v3/kv/put", "{}");
    expect_head(&web, "501 Not Implemented\r\n", "");
    close_web(&web);
}

/* ---- Misbehaving clients ---- */

static void expect_end(struct web *web)
{
    while (receive_more(web)) {
    }
    assert_int_equal(web->in.size, 0);
}

/* The response fits in the node's send buffer, but not in the client's receive buffer. If the node
 * closed its socket before it has sent everything, the client's line break would cause a reset. */
static void the_last_response_waits_for_a_slow_reader(void **state)
{
    static const char request[] = "POST /v3/kv/range HTTP/1.1\r\nConnection: close\r\n"
                                  "Content-Length: 16\r\n\r\n{\"limit\":750000}";
    struct web web;
    char *chunk = NULL;
    (void)state;
    open_web(&web, "");
    test_client_raw(&web.client, request, strlen(request));
    expect_head(&web, "200 OK\r\n", "connection: close\r\n");
    uint64_t until_ms = test_clock_ms() + 10000;
    WAIT_UNTIL(test_clock_ms() > until_ms);
    test_client_raw(&web.client, "\r\n", 2);
    for (size_t size = 1; size > 0; sr_free(chunk)) {
        size = take_chunk(&web, &chunk);
    }
    expect_end(&web);
    close_web(&web);
}

static void bad_requests_close_the_connection(void **state)
{
    static const struct {
        const char *request;
        const char *status;
    } cases[] = {
        {"\x16\x03\x01\r\n\r\n", "400 Bad Request\r\n"},
        {"POST /v3/kv/range HTTP/1.1\r\nno header\r\n\r\n", "400 Bad Request\r\n"},
        {"POST /v3/kv/range HTTP/1.1\r\nContent-Length: -1\r\n\r\n", "400 Bad Request\r\n"},
        {"POST /v3/kv/range HTTP/1.1\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n",
         "400 Bad Request\r\n"},
        {"POST /v3/kv/range HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n",
         "400 Bad Request\r\n"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct web web;
        open_web(&web, "");
        test_client_raw(&web.client, cases[i].request, strlen(cases[i].request));
        expect_head(&web, cases[i].status, "Connection: close\r\n");
        expect_end(&web);
        close_web(&web);
    }
}

static void headers_are_bounded(void **state)
{
    struct web web;
    (void)state;
    open_web(&web, "");
    test_client_raw(&web.client, "GET / HTTP/1.1\r\n", 16);
    for (unsigned i = 0; i < 101; i++) {
        test_client_raw(&web.client, "a: b\r\n", 6);
    }
    expect_head(&web, "431 Request Header Fields Too Large\r\n", "");
    expect_end(&web);
    close_web(&web);

    open_web(&web, "");
    char *path = sr_zalloc(SR_HEADER_BYTES_MAX + 8);
    memset(path, '/', SR_HEADER_BYTES_MAX + 7);
    memcpy(path, "GET ", 4);
    test_client_raw(&web.client, path, strlen(path));
    expect_head(&web, "431 Request Header Fields Too Large\r\n", "");
    expect_end(&web);
    close_web(&web);
    sr_free(path);
}

/* "/v3/election/observe" sends 64 KiB per tick until its buffer is full. */
static void a_stream_pauses_for_a_client_that_does_not_read(void **state)
{
    struct web web;
    (void)state;
    open_web(&web, "");
    post(&web, "/v3/election/observe", "{}");
    WAIT_UNTIL(atomic_load(&server.sends) > 0);
    unsigned sends = 0;
    for (unsigned ticks = atomic_load(&server.ticks); sends != atomic_load(&server.sends);
         ticks = atomic_load(&server.ticks)) {
        sends = atomic_load(&server.sends);
        WAIT_UNTIL(atomic_load(&server.ticks) > ticks + 5);
    }
    /* As much again may have been sent but not yet released. */
    assert_true(sr_gauge_read(&sr_rpc_metrics(server.rpc)->response_bytes) <=
                (int64_t)(2 * (SR_STREAM_BYTES_WAITING_MAX + 128 * 1024)));
    /* The stream resumes when the client reads. */
    char *chunk = NULL;
    expect_head(&web, "200 OK\r\n", "");
    while (atomic_load(&server.sends) < sends + 20) {
        assert_true(take_chunk(&web, &chunk) > 87000);
        sr_free(chunk);
    }
    close_web(&web);
}

/* ---- Shutdown ---- */

static void *drain_server(void *arg)
{
    (void)arg;
    sr_rpc_drain(server.rpc, 20000);
    return NULL;
}

static void a_drain_serves_started_requests(void **state)
{
    struct web idle;
    struct web busy;
    pthread_t thread;
    (void)state;
    open_web(&idle, "");
    open_web(&busy, "");
    post(&idle, "/v3/kv/range", "{}");
    expect_head(&idle, "200 OK\r\n", "");
    expect_body(&idle, "{\"kvs\":[{}],\"count\":\"1\"}");
    unsigned calls = atomic_load(&server.calls);
    post(&busy, "/v3/lock/lock", "{}");
    WAIT_UNTIL(atomic_load(&server.calls) > calls);
    assert_int_equal(pthread_create(&thread, NULL, drain_server, NULL), 0);
    expect_end(&idle);
    test_server_release(&server);
    expect_head(&busy, "200 OK\r\n", "connection: close\r\n");
    expect_body(&busy, "{}");
    expect_end(&busy);
    assert_int_equal(pthread_join(thread, NULL), 0);
    close_web(&idle);
    close_web(&busy);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(http1_works_with_and_without_alpn, setup, teardown),
        cmocka_unit_test_setup_teardown(tokens_come_in_headers, setup, teardown),
        cmocka_unit_test_setup_teardown(http2_is_known_by_its_preface, setup, teardown),
        cmocka_unit_test_setup_teardown(large_response, setup, teardown),
        cmocka_unit_test_setup_teardown(a_message_is_a_chunk, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stream_ends, setup, teardown),
        cmocka_unit_test_setup_teardown(the_last_response_waits_for_a_slow_reader, setup, teardown),
        cmocka_unit_test_setup_teardown(bad_requests_close_the_connection, setup, teardown),
        cmocka_unit_test_setup_teardown(headers_are_bounded, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stream_pauses_for_a_client_that_does_not_read, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_drain_serves_started_requests, setup, teardown),
    };
    test_clock_run(); /* the server feeds and resumes streams when it ticks */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
