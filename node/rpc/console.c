/* SPDX-License-Identifier: Apache-2.0
 *
 * Routes the requests of the console port, and keeps other websites from making them. A browser
 * presents its certificate regardless of which page caused a request, and so does the relay of
 * `strongroom console`. So there are three checks:
 *
 *   1. The host must be a known one. A site that points its own name at the port (DNS rebinding)
 *      would otherwise count as the same origin.
 *   2. The Origin, if there is one, must be the console's. Browsers send it with every POST.
 *   3. A call must have the type application/json. No form can send that, and a script of another
 *      origin needs a preflight request first, which succeeds only for console.urls.
 *
 * A GET has no effect and returns only public files, so a link from any site may lead here.
 * node/api/auth/console.c decides which calls are served.
 */
#include "node/rpc/console.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

#include "node/rpc/transfer.h"
#include "node/rpc/web.h"

/* Enough to load all files at once. Anyone can connect, and leave the responses unread. */
#define UNAUTHENTICATED_CALLS_MAX 128

static const struct sr_rpc_console_options *options_of(const struct rpc_call *call)
{
    return &call->connection->loop->rpc->console.options;
}

void rpc_console_save_header(struct rpc_call *call, const char *name, const char *value)
{
    if (strcmp(name, ":authority") == 0 || strcmp(name, "host") == 0) {
        rpc_transfer_add_header(call, "host", value);
    } else if (strcmp(name, "origin") == 0 || strcmp(name, ":method") == 0) {
        rpc_transfer_add_header(call, name, value);
    }
}

static bool is_preflight(const struct rpc_call *call)
{
    const char *method = rpc_transfer_header(call, ":method");
    return method != NULL && strcmp(method, "OPTIONS") == 0;
}

/* ---- Hosts and origins ---- */

/* Any port is accepted, because a relay or a tunnel chooses its own. */
static bool is_loopback(const char *host)
{
    const char *colon = strrchr(host, ':');
    bool has_port = colon != NULL && colon[1 + strspn(colon + 1, "0123456789")] == 0;
    size_t size = has_port ? (size_t)(colon - host) : strlen(host);
    char name[INET_ADDRSTRLEN] = {0};
    if (size >= sizeof(name)) {
        return false;
    }
    memcpy(name, host, size);
    uint8_t address[4]; /* inet_pton accepts only the canonical form, which is never a DNS name */
    return strcmp(name, "localhost") == 0 || strcmp(name, "[::1]") == 0 ||
           (inet_pton(AF_INET, name, address) == 1 && address[0] == IN_LOOPBACKNET);
}

static bool is_origin_of(const char *origin, const char *scheme, const char *host)
{
    return strncmp(origin, scheme, strlen(scheme)) == 0 &&
           strcmp(origin + strlen(scheme), host) == 0;
}

static bool is_known_host(const struct sr_rpc_console_options *options, const char *host)
{
    for (size_t i = 0; i < options->url_count; i++) {
        if (is_origin_of(options->urls[i], "https://", host)) {
            return true;
        }
    }
    return is_loopback(host);
}

/* Returns the entry of console.urls that is the Origin of @call, or NULL. */
static const char *listed_origin(const struct rpc_call *call)
{
    const struct sr_rpc_console_options *options = options_of(call);
    const char *origin = rpc_transfer_header(call, "origin");
    for (size_t i = 0; origin != NULL && i < options->url_count; i++) {
        if (strcmp(origin, options->urls[i]) == 0) {
            return options->urls[i];
        }
    }
    return NULL;
}

/* Another port of the loopback address belongs to another program, so the ports must match. */
static bool has_trusted_origin(const struct rpc_call *call, const char *host)
{
    const char *origin = rpc_transfer_header(call, "origin");
    return origin == NULL || listed_origin(call) != NULL ||
           (is_loopback(host) &&
            (is_origin_of(origin, "http://", host) || is_origin_of(origin, "https://", host)));
}

/* ---- Responses ---- */

void rpc_console_add_headers(const struct rpc_call *call, struct rpc_head *head)
{
    rpc_head_add(head, "content-security-policy",
                 call->security_policy != NULL ? call->security_policy
                                               : "default-src 'none'; frame-ancestors 'none'");
    rpc_head_add(head, "referrer-policy", "no-referrer");
    rpc_head_add(head, "cross-origin-opener-policy", "same-origin");
    rpc_head_add(head, "cross-origin-resource-policy", "same-origin");
    rpc_head_add(head, "vary", "origin");
    const char *origin = listed_origin(call);
    if (origin == NULL) {
        return;
    }
    /* This names one configured origin, and never echoes what the client has sent. */
    rpc_head_add(head, "access-control-allow-origin", origin);
    rpc_head_add(head, "access-control-allow-credentials", "true");
    if (is_preflight(call)) {
        rpc_head_add(head, "access-control-allow-methods", "GET, POST");
        rpc_head_add(head, "access-control-allow-headers",
                     "authorization, content-type, grpc-timeout, purpose-bin, on-behalf-of-bin, "
                     "strongroom-request-id, strongroom-strict");
        rpc_head_add(head, "access-control-max-age", "600");
    }
}

static void respond_with_page(struct rpc_call *call)
{
    const struct sr_rpc_console_options *options = options_of(call);
    char *path = (char *)call->path.data;
    path[strcspn(path, "?")] = 0; /* the query can have an authorization code */
    struct sr_rpc_console_page page = {.path = path, .has_certificate = !call->call.is_anonymous};
    if (!options->on_page(options->arg, call->connection->loop->handler.arg, &page)) {
        rpc_web_respond_text(call, "404", "Not Found\n");
    } else if (call->method != RPC_GET && call->method != RPC_HEAD) {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    } else {
        call->file = page.file;
        call->security_policy = (const char *)page.security_policy.data;
        rpc_web_respond(call, "200", page.type, &page.body);
        /* The headers have been copied, and the buffer is freed below. */
        call->security_policy = NULL;
    }
    sr_buf_close(&page.body);
    sr_buf_close(&page.security_policy);
}

/* ---- Routing ---- */

static bool is_json(struct sr_bytes type)
{
    static const char json[] = "application/json";
    size_t size = strlen(json);
    return type.size >= size && strncasecmp((const char *)type.data, json, size) == 0 &&
           (type.size == size || type.data[size] == ';');
}

bool rpc_console_begin(struct rpc_call *call)
{
    struct rpc_connection *connection = call->connection;
    const char *host = rpc_transfer_header(call, "host");
    connection->page_ns = call->call.started_ns;
    if (rpc_is_unauthenticated(connection) && connection->call_count > UNAUTHENTICATED_CALLS_MAX) {
        rpc_response_reset(call, NGHTTP2_REFUSED_STREAM, SR_GRPC_RESOURCE_EXHAUSTED);
    } else if (host == NULL || !is_known_host(options_of(call), host)) {
        rpc_web_respond_text(
            call, "403",
            "the console is not served at this address: an operator must add it to console.urls\n");
    } else if (!has_trusted_origin(call, host)) {
        rpc_web_respond_text(call, "403", "the origin of this request is not in console.urls\n");
    } else if (is_preflight(call)) {
        rpc_web_respond_text(call, "200", "OK\n");
    } else if (call->json == NULL) {
        respond_with_page(call);
    } else if (call->method != RPC_POST) {
        rpc_web_respond_text(call, "405", "Method Not Allowed\n");
    } else if (!is_json(sr_buf_bytes(&call->content_type))) {
        rpc_web_respond_text(call, "415", "the content type must be application/json\n");
    } else {
        call->call.path = call->json->path;
        call->call.operations = &rpc_web_operations;
        return false;
    }
    return true;
}
