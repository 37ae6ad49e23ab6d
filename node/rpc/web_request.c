/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests without gRPC. A POST below /v3 is a call in JSON (decision 0048): its message is packed,
 * and from then on it is a call like any other. A GET asks for a page.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "node/rpc/web.h"
#include "proto/from_json.h"

/* Bytes in base64 take a third more. The rest is room for names and brackets. */
#define JSON_BYTES_OF(bytes)  ((size_t)(bytes) / 3 * 4 + (size_t)64 * 1024)
#define STREAM_JSON_BYTES_MAX ((size_t)SR_STREAM_MESSAGE_BYTES_MAX / 3 * 4 + 1024)

/* ---- The head ---- */

static const char *status_text(unsigned status)
{
    return status == 200 ? "200" : status == 503 ? "503" : "500";
}

/* Answer with the page of the service that @call asks for. */
static void respond_with_page(struct rpc_call *call)
{
    const struct sr_rpc_handler *handler = &call->connection->loop->handler;
    char *path = (char *)call->path.data;
    char *query = strchr(path, '?');
    if (query != NULL) {
        *query++ = '\0';
    }
    struct sr_rpc_page page = {
        .path = path, .query = query == NULL ? "" : query, .status = 200, .type = "text/plain"};
    /* Clients read /version to choose a protocol before they log in. */
    if (call->call.is_anonymous && strcmp(path, "/version") != 0) {
        rpc_web_respond_text(call, "403", "a client certificate is required\n");
        return;
    }
    bool found = handler->on_page != NULL && handler->on_page(handler->arg, &page);
    if (!found) {
        rpc_web_respond_text(call, "404", "404 page not found\n");
    } else if (call->method == RPC_GET || call->method == RPC_HEAD) {
        rpc_web_respond(call, status_text(page.status), page.type, &page.body);
    } else {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    }
    sr_buf_close(&page.body);
}

static bool is_below_v3(const char *path)
{
    return strncmp(path, "/v3/", 4) == 0 || strncmp(path, "/v3beta/", 8) == 0;
}

bool rpc_web_begin(struct rpc_call *call)
{
    const char *path = call->call.path;
    struct sr_buf nothing = {0};
    call->json = sr_gateway_find(sr_bytes_of(path));
    if (call->method == RPC_OPTIONS) {
        rpc_web_respond(call, "200", "application/json", &nothing);
    } else if (call->json != NULL && call->method != RPC_POST) {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    } else if (call->json != NULL) {
        call->call.path = call->json->path;
        call->call.operations = &rpc_web_operations;
        return false;
    } else if (is_below_v3(path)) {
        rpc_web_respond_text(call, "404", "Not Found\n");
    } else {
        respond_with_page(call);
    }
    return true;
}

/* ---- The one message of a call ---- */

static void reject_too_large(struct rpc_call *call, size_t size, size_t size_max)
{
    char text[96];
    snprintf(text, sizeof(text), "grpc: received message larger than max (%zu vs. %zu)", size,
             size_max);
    rpc_call_reject(call, SR_GRPC_RESOURCE_EXHAUSTED, text);
}

void rpc_web_receive(struct rpc_call *call, const uint8_t *data, size_t size)
{
    bool is_first = call->body.size == 0;
    bool has_length = call->content_length != SIZE_MAX;
    size_t size_max = JSON_BYTES_OF(call->connection->loop->rpc->message_bytes_max);
    size_t expected = has_length ? call->content_length : size_max;
    if (expected > size_max || call->body.size + size > size_max) {
        reject_too_large(call, has_length ? expected : call->body.size + size, size_max);
        return;
    }
    if (is_first) {
        call->body_expected = expected;
        rpc_budget_expect(call);
    }
    sr_buf_append(&call->body, data, size);
    rpc_budget_arrived(call, size);
}

bool rpc_web_unpack(struct rpc_call *call, struct sr_bytes json, struct sr_buf *out)
{
    struct sr_err err = {0};
    if (sr_from_json(call->json->request, json, out, &err) != SR_OK) {
        rpc_call_reject(call, SR_GRPC_INVALID_ARGUMENT, err.text);
        return false;
    }
    size_t size_max = call->is_stream ? SR_STREAM_MESSAGE_BYTES_MAX
                                      : call->connection->loop->rpc->message_bytes_max;
    if (out->size > size_max) {
        reject_too_large(call, out->size, size_max);
        return false;
    }
    return true;
}

/* ---- The messages of a stream ---- */

bool rpc_web_next_value(struct rpc_call *call, size_t at, struct sr_bytes *ret)
{
    if (at == call->body.size) {
        return false;
    }
    struct sr_bytes text = {call->body.data + at, call->body.size - at};
    size_t size = sr_json_scan(&call->scan, text);
    if (size == 0 && text.size > STREAM_JSON_BYTES_MAX) {
        reject_too_large(call, text.size, STREAM_JSON_BYTES_MAX);
    }
    *ret = (struct sr_bytes){text.data, size};
    return size > 0;
}
