/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures the minimum cost of a client on nghttp2 and OpenSSL, for tests/bench/client. It repeats
 * one packed request on a blocking socket, without deadlines, threads, request IDs, or response
 * parsing.
 *
 *   client_floor put|get 1 SECONDS
 */
#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <string.h>
#include <time.h>

#include "base/buf.h"
#include "base/check.h"

#define HEADER(name, value)                                                                        \
    {                                                                                              \
        (uint8_t *)(uintptr_t)(name), (uint8_t *)(uintptr_t)(value), strlen(name), strlen(value),  \
            NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE                           \
    }

/* gRPC's prefix, the key, and for a put a value of 256 bytes. */
enum { PREFIX_BYTES = 5, GET_BYTES = PREFIX_BYTES + 2 + 24, PUT_BYTES = GET_BYTES + 3 + 256 };
static uint8_t request[PUT_BYTES] = "\0\0\0\0\0\x0a\x18/bench/key-0000000000000\x12\x80\x02";
static bool is_put;
static bool has_response;
static bool has_ended;

static double seconds_of(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static ssize_t read_request(nghttp2_session *session, int32_t stream, uint8_t *out, size_t space,
                            uint32_t *flags, nghttp2_data_source *source, void *arg)
{
    (void)session, (void)stream, (void)source, (void)arg;
    uint32_t size = is_put ? PUT_BYTES : GET_BYTES;
    sr_check(space >= size);
    sr_put_u32(request + 1, size - PREFIX_BYTES);
    memcpy(out, request, size);
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    return size;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    (void)session, (void)arg;
    has_response |= frame->hd.type == NGHTTP2_DATA;
    has_ended |= frame->hd.type == NGHTTP2_HEADERS && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM);
    return 0;
}

static void call(SSL *ssl, nghttp2_session *session)
{
    const char *path = is_put ? "/etcdserverpb.KV/Put" : "/etcdserverpb.KV/Range";
    const nghttp2_nv headers[] = {HEADER(":method", "POST"),
                                  HEADER(":scheme", "https"),
                                  HEADER(":path", path),
                                  HEADER(":authority", "localhost"),
                                  HEADER("content-type", "application/grpc"),
                                  HEADER("te", "trailers")};
    sr_check(nghttp2_submit_request(session, NULL, headers, sizeof(headers) / sizeof(headers[0]),
                                    &(nghttp2_data_provider){.read_callback = read_request},
                                    NULL) > 0);
    uint8_t bytes[4096];
    size_t size = 0;
    const uint8_t *frame = NULL;
    for (ssize_t more; (more = nghttp2_session_mem_send(session, &frame)) > 0;
         size += (size_t)more) {
        sr_check(size + (size_t)more <= sizeof(bytes));
        memcpy(bytes + size, frame, (size_t)more);
    }
    sr_check(SSL_write_ex(ssl, bytes, size, &size) == 1);
    for (has_response = has_ended = false; !has_ended;) {
        sr_check(SSL_read_ex(ssl, bytes, sizeof(bytes), &size) == 1);
        sr_check(nghttp2_session_mem_recv(session, bytes, size) >= 0);
    }
    sr_check(has_response);
}

/* The latency that it prints is the mean. */
static void measure(SSL *ssl, nghttp2_session *session, double seconds)
{
    double cpu_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    double end_s = seconds_of(CLOCK_MONOTONIC) + seconds;
    unsigned calls = 0;
    for (; seconds_of(CLOCK_MONOTONIC) < end_s; calls++) {
        call(ssl, session);
    }
    printf("%u %g %g %g\n", calls, seconds, seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu_s,
           seconds / calls);
}

static SSL *connect_to(const char *url)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_use_certificate_chain_file(context, getenv("STRONGROOM_CERT"));
    SSL_CTX_use_PrivateKey_file(context, getenv("STRONGROOM_KEY"), SSL_FILETYPE_PEM);
    SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h2", 3);
    SSL_CTX_set_read_ahead(context, 1);
    const char *slash = strrchr(url, '/');
    BIO *socket = BIO_new_connect(slash != NULL ? slash + 1 : url);
    BIO_set_conn_mode(socket, BIO_SOCK_NODELAY);
    SSL *ssl = SSL_new(context);
    SSL_set_bio(ssl, socket, socket);
    sr_check(SSL_connect(ssl) == 1);
    return ssl;
}

int main(int argc, char **argv)
{
    sr_check(argc == 4 && strcmp(argv[2], "1") == 0);
    is_put = strcmp(argv[1], "put") == 0;
    SSL *ssl = connect_to(getenv("STRONGROOM_ENDPOINTS"));
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_session *session = NULL;
    sr_check(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    sr_check(nghttp2_session_client_new(&session, callbacks, NULL) == 0);
    sr_check(nghttp2_submit_settings(session, 0, NULL, 0) == 0);
    double seconds = strtod(argv[3], NULL);
    measure(ssl, session, seconds / 4);
    measure(ssl, session, seconds);
    return 0;
}
