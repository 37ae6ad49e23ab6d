/* SPDX-License-Identifier: Apache-2.0
 *
 * Feeds a fuzzer's input to one connection of a server. Fake node/net streams replace sockets and
 * TLS, and a small service replaces the API.
 */
#include "server_connection.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "fake_stream.h"
#include "node/rpc/web.h"

#define HELD_MAX 64

/* ---- A service that exercises each kind of call ---- */

static const struct fuzz_port *port;
static struct sr_call *held[HELD_MAX];
static size_t held_count;

/* JSON needs a valid message: a header with a revision, which fits every response type. */
static const uint8_t header[] = {0x0a, 2, 0x18, 5};

static bool is_json(const struct sr_call *call)
{
    return call->operations == &rpc_web_operations;
}

static bool is_stream(void *arg, const char *path)
{
    (void)arg;
    return strstr(path, "Watch") != NULL;
}

static void respond(struct sr_call *call)
{
    struct sr_buf reply = {0};
    if (is_stream(NULL, call->path)) {
        sr_call_end(call);
        return;
    }
    if (is_json(call)) {
        sr_buf_append(&reply, header, sizeof(header));
        sr_call_reply(call, &reply);
        sr_buf_close(&reply);
        return;
    }
    sr_buf_append(&reply, call->message.data, call->message.size);
    if (call->message.size % 3 == 2) {
        sr_call_fail(call, SR_API_BLOB_NOT_FOUND, call->path);
    } else {
        if (call->message.size % 3 == 1) {
            memset(sr_buf_extend(&reply, 100000), 'x', 100000);
        }
        sr_call_reply(call, &reply);
    }
    sr_buf_close(&reply);
}

/* Rejects messages of seven bytes. */
static bool on_message(void *arg, struct sr_call *call)
{
    struct sr_buf message = {0};
    (void)arg;
    sr_buf_append(&message, header, sizeof(header));
    (void)sr_call_send(call, &message);
    sr_buf_close(&message);
    return call->message.size != 7;
}

static void on_call(void *arg, struct sr_call *call)
{
    (void)arg;
    sr_check(call->path[0] != '\0' && call->actor[0] != '\0');
    if (port->check_call != NULL) {
        port->check_call(call);
    }
    if (is_stream(NULL, call->path) && held_count < HELD_MAX) {
        held[held_count++] = call;
        (void)on_message(NULL, call);
    } else if (call->has_leader && held_count < HELD_MAX) {
        held[held_count++] = call;
    } else {
        respond(call);
    }
}

static void on_cancel(void *arg, struct sr_call *call)
{
    (void)arg;
    size_t i = 0;
    while (i < held_count && held[i] != call) {
        i++;
    }
    sr_check(i < held_count);
    held[i] = held[--held_count];
}

static void on_half_close(void *arg, struct sr_call *call)
{
    on_cancel(arg, call);
    sr_call_end(call);
}

static bool on_page(void *arg, struct sr_rpc_page *page)
{
    (void)arg;
    sr_buf_append(&page->body, page->query, strlen(page->query));
    return strcmp(page->path, "/health") == 0;
}

static void on_mailbox(void *arg, struct sr_msg *list)
{
    (void)arg;
    (void)list;
}

static void on_tick(void *arg, uint64_t now_ns)
{
    (void)arg;
    (void)now_ns;
}

/* ---- Entry point ---- */

struct choices {
    /* Sends the preface and an empty SETTINGS frame first. Otherwise the input also selects the
     * protocol. */
    bool with_preface;
    bool is_stuck;
    bool drains;
    size_t piece; /* bytes per read */
};

static struct sr_rpc rpc;
static struct rpc_loop *const loop = &rpc.loops[0];

static void set_up(void)
{
    struct sr_err err;
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    atomic_store(&rpc.metrics.methods[0].path, "other");
    rpc.loop_count = 1;
    rpc.acceptor.fd = -1;
    rpc.acceptor.reserve_fd = -1;
    sr_check(rpc_loop_init(loop, &rpc, &err) == SR_OK);
    rpc.connections_max = loop->handshakes.slots = 1;
    if (port->console != NULL) {
        rpc.console.options = *port->console;
        loop->console_handshakes.slots = 1;
    }
    rpc.message_bytes_max = SR_MESSAGE_BYTES_MAX;
    loop->handler = (struct sr_rpc_handler){.on_call = on_call,
                                            .is_stream = is_stream,
                                            .on_message = on_message,
                                            .on_half_close = on_half_close,
                                            .on_cancel = on_cancel,
                                            .on_page = on_page,
                                            .on_msg = on_mailbox,
                                            .on_tick = on_tick};
}

static void feed(const uint8_t *data, size_t size, const struct choices *choices)
{
    static const uint8_t preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0";
    if (choices->with_preface) {
        fake_stream.events->on_data(fake_stream.arg, &fake_stream, preface, sizeof(preface));
    }
    while (size > 0) {
        size_t piece = size < choices->piece ? size : choices->piece;
        uint8_t *copy = sr_memdup(data, piece); /* its end is guarded by the sanitizer */
        fake_stream.events->on_data(fake_stream.arg, &fake_stream, copy, piece);
        sr_free(copy);
        rpc_loop_flush(loop);
        data += piece;
        size -= piece;
    }
}

static void finish(void)
{
    struct sr_err reason = {.status = SR_OK};
    while (held_count > 0) {
        respond(held[--held_count]);
    }
    rpc_loop_flush(loop);
    fake_stream.stuck = false;
    for (unsigned i = 0; i < 10; i++) {
        sr_buf_clear(&fake_stream.out);
        fake_stream.events->on_drain(fake_stream.arg, &fake_stream);
        rpc_loop_flush(loop);
    }
    fake_stream.events->on_close(fake_stream.arg, &fake_stream, &reason);
    sr_check(loop->open_calls == 0 && loop->connection_count == 0 && loop->dirty == NULL);
    sr_check(held_count == 0 && loop->deadlines.count == 0);
}

void fuzz_server_connection(const struct fuzz_port *fuzzed, const uint8_t *data, size_t size)
{
    if (port == NULL) {
        port = fuzzed;
        set_up();
    }
    sr_check(port == fuzzed);
    if (size == 0) {
        return;
    }
    struct choices choices = {.with_preface = (data[0] & 1) == 0,
                              .is_stuck = (data[0] & 2) != 0,
                              .drains = (data[0] & 4) != 0,
                              .piece = (data[0] >> 3) == 0 ? SIZE_MAX : data[0] >> 3};
    fake_stream.stuck = choices.is_stuck;
    fake_stream.is_undecided = !choices.with_preface;
    loop->draining = false;
    loop->drain_reported = true;
    rpc_connection_open(loop, -1, 0, port->console != NULL);
    fake_stream.events->on_open(fake_stream.arg, &fake_stream);
    rpc_loop_flush(loop);
    feed(data + 1, size - 1, &choices);
    if (choices.drains && loop->connections != NULL) {
        rpc_connection_drain(loop->connections);
        rpc_loop_flush(loop);
    }
    finish();
}
