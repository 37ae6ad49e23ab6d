#!/usr/bin/env bash
# nghttp2 1.52.0 (Debian 12): a server still receives the streams that its GOAWAY excludes, until that frame is sent.
#
# nghttp2_submit_goaway fixes the last stream ID, but only queues the frame. A request that arrives before the next
# nghttp2_session_mem_send reaches the server's callbacks as usual. The client is then informed that this stream was
# rejected, which permits a retry (RFC 9113, 6.8). A server that delays its sends must reject such streams itself.
#
# Seen:
#   delivered=1 last_stream_id=0 client_error=REFUSED_STREAM
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
apt-get -qq download libnghttp2-dev=1.52.0-1+deb12u3 libnghttp2-14=1.52.0-1+deb12u3
for package in *.deb; do dpkg -x "$package" root; done
lib=$(dirname "$(find root -name libnghttp2.so)")

cat >goaway.c <<'END'
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <string.h>

#define HEADER(name, value) {(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), 0}

static int delivered;
static int last_stream_id = -1;
static uint32_t client_error;

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    delivered += frame->hd.type == NGHTTP2_HEADERS; /* only the server receives any */
    if (frame->hd.type == NGHTTP2_GOAWAY) {
        last_stream_id = frame->goaway.last_stream_id;
    }
    return 0;
}

static int on_close(nghttp2_session *session, int32_t stream_id, uint32_t error, void *is_client)
{
    if (is_client != NULL) {
        client_error = error;
    }
    return 0;
}

static void transfer(nghttp2_session *from, nghttp2_session *to)
{
    const uint8_t *data = NULL;
    for (ssize_t size; (size = nghttp2_session_mem_send(from, &data)) > 0;) {
        nghttp2_session_mem_recv(to, data, (size_t)size);
    }
}

int main(void)
{
    nghttp2_nv request[] = {HEADER(":method", "POST"), HEADER(":scheme", "https"),
                            HEADER(":authority", "example.org"), HEADER(":path", "/")};
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_session *client = NULL;
    nghttp2_session *server = NULL;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&client, callbacks, &client);
    nghttp2_session_server_new(&server, callbacks, NULL);
    nghttp2_submit_settings(client, NGHTTP2_FLAG_NONE, NULL, 0);
    nghttp2_submit_settings(server, NGHTTP2_FLAG_NONE, NULL, 0);
    transfer(client, server);
    transfer(server, client);

    nghttp2_submit_goaway(server, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(server),
                          NGHTTP2_NO_ERROR, NULL, 0);
    nghttp2_submit_request(client, NULL, request, 4, NULL, NULL);
    transfer(client, server);
    transfer(server, client);
    printf("delivered=%d last_stream_id=%d client_error=%s\n", delivered, last_stream_id,
           nghttp2_http2_strerror(client_error));
    return 0;
}
END
cc -Iroot/usr/include goaway.c -o goaway -L"$lib" -lnghttp2 -Wl,-rpath,"$PWD/$lib"
seen=$(./goaway)
echo "$seen"
[ "$seen" = 'delivered=1 last_stream_id=0 client_error=REFUSED_STREAM' ]
