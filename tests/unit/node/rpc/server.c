/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the test server and its service.
 */
#include "server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tests/unit/cmocka.h"

#include "base/alloc.h"
#include "etcd.h"
#include "test_pki.h"
#include "tests/unit/environment.h"

#define HELD_MAX  8192
#define FED_BYTES ((size_t)64 * 1024)

struct test_loop {
    struct test_server *server;
    struct sr_msg release;
    struct sr_call *held[HELD_MAX];
    size_t held_count;
};

static void reply_bytes(struct sr_call *call, const void *data, size_t size)
{
    struct sr_buf reply = {0};
    sr_buf_append(&reply, data, size);
    sr_call_reply(call, &reply);
    assert_int_equal(reply.size, 0);
    sr_buf_close(&reply);
}

static void who(struct sr_call *call)
{
    char text[200];
    int used =
        snprintf(text, sizeof(text), "%s|%s|", call->actor, call->has_leader ? "true" : "false");
    for (size_t i = 0; call->has_request_id && i < 16; i++) {
        used += snprintf(text + used, sizeof(text) - (size_t)used, "%02x", call->request_id[i]);
    }
    reply_bytes(call, text, strlen(text));
}

static void big(struct sr_call *call)
{
    struct sr_buf reply = {0};
    size_t size = sr_get_u32(call->message.data);
    uint8_t *out = sr_buf_extend(&reply, size);
    for (size_t i = 0; i < size; i++) {
        out[i] = (uint8_t)(i * 31 >> 3);
    }
    sr_call_reply(call, &reply);
}

/* The first byte is the number of messages; the second selects the final status. */
static void count(struct sr_call *call)
{
    for (unsigned i = 0; i < call->message.data[0]; i++) {
        struct sr_buf message = {0};
        sr_buf_append_u8(&message, (uint8_t)('0' + i % 10));
        assert_true(sr_call_send(call, &message));
        assert_int_equal(message.size, 0);
        sr_buf_close(&message);
    }
    if (call->message.data[1] == '!') {
        sr_call_fail(call, SR_API_BLOB_NOT_FOUND, "no more");
    } else {
        sr_call_end(call);
    }
}

static bool is_path(const struct sr_call *call, const char *path)
{
    return strcmp(call->path, path) == 0;
}

/* Sends to the calls of "/test.S/Feed" and Observe until they are full. */
static void feed(struct test_loop *loop)
{
    for (size_t i = 0; i < loop->held_count; i++) {
        struct sr_buf message = {0};
        bool sent = is_path(loop->held[i], "/test.S/Feed");
        while (is_path(loop->held[i], TEST_OBSERVE) && test_observe(loop->held[i], FED_BYTES)) {
            atomic_fetch_add(&loop->server->sends, 1);
        }
        while (sent) {
            sr_buf_clear(&message);
            memset(sr_buf_extend(&message, FED_BYTES), 'f', FED_BYTES);
            sent = sr_call_send(loop->held[i], &message);
            atomic_fetch_add(sent ? &loop->server->sends : &loop->server->rejected_sends, 1);
        }
        sr_buf_close(&message);
    }
}

static void echo(struct sr_call *call)
{
    struct sr_buf message = {0};
    sr_buf_append(&message, call->message.data, call->message.size);
    assert_true(sr_call_send(call, &message));
    sr_buf_close(&message);
}

static bool is_stream(void *arg, const char *path)
{
    (void)arg;
    static const char *const streams[] = {"/test.S/Chat", TEST_KEEP_ALIVE, TEST_WATCH,
                                          TEST_OBSERVE};
    size_t i = 0;
    while (i < sizeof(streams) / sizeof(streams[0]) && strcmp(path, streams[i]) != 0) {
        i++;
    }
    return i < sizeof(streams) / sizeof(streams[0]);
}

/* Handles the next message of an etcd stream. Returns false to defer it. */
static bool take_message(struct test_loop *loop, struct sr_call *call)
{
    if (is_path(call, TEST_WATCH)) {
        test_watch(call);
    } else if (is_path(call, TEST_KEEP_ALIVE)) {
        bool takes_seven = atomic_load(&loop->server->rejected_messages) > 0;
        bool is_taken = test_keep_alive(call, takes_seven);
        atomic_fetch_add(&loop->server->rejected_messages, is_taken ? 0 : 1);
        return is_taken;
    }
    return true;
}

static bool on_message(void *arg, struct sr_call *call)
{
    struct test_loop *loop = arg;
    if (!is_path(call, "/test.S/Chat")) {
        return take_message(loop, call);
    }
    if (sr_bytes_equal(call->message, sr_bytes_of("later")) &&
        atomic_load(&loop->server->rejected_messages) == 0) {
        atomic_fetch_add(&loop->server->rejected_messages, 1);
        return false;
    }
    echo(call);
    return true;
}

static void drop(struct test_loop *loop, struct sr_call *call)
{
    size_t i = 0;
    while (i < loop->held_count && loop->held[i] != call) {
        i++;
    }
    assert_true(i < loop->held_count && call->state == loop);
    loop->held[i] = loop->held[--loop->held_count];
}

static void on_half_close(void *arg, struct sr_call *call)
{
    struct sr_buf bye = {0};
    if (is_path(call, TEST_WATCH) || is_path(call, TEST_OBSERVE)) {
        return;
    }
    if (is_path(call, TEST_KEEP_ALIVE)) {
        drop(arg, call);
        sr_call_end(call);
        return;
    }
    sr_buf_append(&bye, "bye", 3);
    assert_true(sr_call_send(call, &bye));
    sr_buf_close(&bye);
    drop(arg, call);
    sr_call_end(call);
}

static void on_call(void *arg, struct sr_call *call)
{
    struct test_loop *loop = arg;
    atomic_fetch_add(&loop->server->calls, 1);
    if (is_path(call, "/test.S/Chat")) {
        echo(call);
    } else if (is_stream(loop, call->path)) {
        assert_true(take_message(loop, call)); /* 7 is never the first message */
    }
    if (strcmp(call->path, "/test.S/Echo") == 0) {
        reply_bytes(call, call->message.data, call->message.size);
    } else if (is_path(call, TEST_RANGE)) {
        test_range(call);
    } else if (strcmp(call->path, "/test.S/Count") == 0) {
        count(call);
    } else if (strcmp(call->path, "/test.S/Hold") == 0 || is_path(call, TEST_LOCK) ||
               strcmp(call->path, "/test.S/Feed") == 0 || is_stream(loop, call->path)) {
        assert_true(loop->held_count < HELD_MAX);
        call->state = loop;
        loop->held[loop->held_count++] = call;
    } else if (strcmp(call->path, "/test.S/Big") == 0) {
        big(call);
    } else if (strcmp(call->path, "/test.S/Who") == 0) {
        who(call);
    } else if (strcmp(call->path, "/test.S/Fail") == 0) {
        char *text = sr_zalloc(call->message.size + 1);
        memcpy(text, call->message.data, call->message.size);
        sr_call_fail(call, SR_API_BLOB_NOT_FOUND, text);
        sr_free(text);
    } else {
        sr_call_fail(call, SR_API_METHOD_NOT_FOUND, "unknown service");
    }
}

static void on_cancel(void *arg, struct sr_call *call)
{
    struct test_loop *loop = arg;
    drop(loop, call);
    atomic_fetch_add(&loop->server->cancelled, 1);
}

static void on_msg(void *arg, struct sr_msg *list)
{
    struct test_loop *loop = arg;
    assert_non_null(list);
    atomic_fetch_add(&loop->server->messages, 1);
    while (loop->held_count > 0) {
        struct sr_call *call = loop->held[--loop->held_count];
        reply_bytes(call, call->message.data, call->message.size);
    }
}

static void on_tick(void *arg, uint64_t now_ns)
{
    struct test_loop *loop = arg;
    (void)now_ns;
    atomic_fetch_add(&loop->server->ticks, 1);
    feed(loop);
    for (size_t i = 0; i < loop->held_count; i++) {
        if (is_stream(loop, loop->held[i]->path)) {
            sr_call_resume(loop->held[i]);
            break; /* the call may have finished and changed the list */
        }
    }
}

void test_server_start(struct test_server *server, unsigned loop_count, size_t connections_max)
{
    char files[3][96];
    struct sr_err err = {0};
    *server = (struct test_server){.loop_count = loop_count};
    test_directory_create(server->dir);
    test_pki_make(server->dir);
    snprintf(files[0], sizeof(files[0]), "%s/node-1.crt", server->dir);
    snprintf(files[1], sizeof(files[1]), "%s/node-1.key", server->dir);
    snprintf(files[2], sizeof(files[2]), "%s/ca.crt", server->dir);
    struct sr_tls_files tls = {.certificate = files[0], files[1], files[2]};
    struct sr_rpc_options options = {.listen = "127.0.0.1:0",
                                     .tls = &tls,
                                     .loop_count = loop_count,
                                     .connections_max = connections_max};
    if (sr_rpc_open(&options, &server->rpc, &err) != SR_OK) {
        fail_msg("sr_rpc_open: %s", err.text);
    }
    server->port = sr_rpc_port(server->rpc);
    server->loops = sr_calloc(loop_count, sizeof(*server->loops));
    for (unsigned i = 0; i < loop_count; i++) {
        server->loops[i].server = server;
        struct sr_rpc_handler handler = {.on_call = on_call,
                                         .is_stream = is_stream,
                                         .on_message = on_message,
                                         .on_half_close = on_half_close,
                                         .on_cancel = on_cancel,
                                         .on_msg = on_msg,
                                         .on_tick = on_tick,
                                         .arg = &server->loops[i]};
        sr_rpc_set_handler(server->rpc, i, &handler);
    }
    sr_rpc_start(server->rpc);
}

void test_server_release(struct test_server *server)
{
    for (unsigned i = 0; i < server->loop_count; i++) {
        sr_mailbox_post(sr_rpc_mailbox(server->rpc, i), &server->loops[i].release);
    }
}

void test_server_stop(struct test_server *server)
{
    sr_rpc_stop(server->rpc);
    assert_int_equal(sr_gauge_read(&sr_rpc_metrics(server->rpc)->open_calls), 0);
    sr_rpc_free(server->rpc);
    sr_free(server->loops);
    test_directory_remove(server->dir);
}
