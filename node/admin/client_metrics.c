/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports the metrics of the client port: connections, calls by method, and logins.
 */
#include <stdio.h>
#include <string.h>

#include "node/admin/exposition.h"
#include "node/admin/metrics_page.h"

#define COUNT(table)                  (sizeof(table) / sizeof((table)[0]))

#define RPC(kind, member, name, help) SR_FAMILY(kind, struct sr_rpc_metrics, member, name, help)

static const struct sr_family rpc_families[] = {
    RPC(GAUGE, connections, "client_connections", "Open client connections."),
    RPC(GAUGE, open_calls, "client_open_calls", "Calls in progress."),
    RPC(GAUGE, arriving_bytes, "client_arriving_bytes",
        "Bytes of requests that are being received."),
    RPC(GAUGE, response_bytes, "client_response_bytes", "Bytes of responses not yet sent."),
    RPC(COUNTER, rejected, "client_connections_rejected_total",
        "Connections rejected by client.max_connections or for lack of file descriptors."),
    RPC(COUNTER, failed_handshakes, "client_handshakes_failed_total",
        "Connections closed before the TLS and HTTP handshakes completed."),
};

#define CALLS "grpc_calls_total"

/* Omits codes that have not occurred, except OK. */
static void put_codes(const struct sr_rpc_method_metrics *method, const char *path,
                      struct sr_buf *page)
{
    for (size_t code = 0; code < SR_RPC_CODES; code++) {
        uint64_t count = sr_counter_read(&method->by_code[code]);
        if (count == 0 && code != SR_GRPC_OK) {
            continue;
        }
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "method", path);
        sr_labels_add(&labels, "code", sr_grpc_code_name((enum sr_grpc_code)code));
        sr_exposition_integer(page, CALLS, (const char *)labels.data, (long long)count);
    }
}

/* Adds the labels of go-grpc-prometheus for @path, which is "/SERVICE/METHOD". */
static void add_grpc_labels(struct sr_buf *labels, const char *path, bool is_stream)
{
    const char *method = strrchr(path, '/');
    char service[64];
    (void)snprintf(service, sizeof(service), "%.*s", (int)(method - path - 1), path + 1);
    sr_labels_add(labels, "grpc_service", service);
    sr_labels_add(labels, "grpc_method", method + 1);
    sr_labels_add(labels, "grpc_type", is_stream ? "bidi_stream" : "unary");
}

/* Writes a family that etcd's alerts and dashboard use, with one series per code or per method. */
static void put_grpc_server(const struct sr_rpc_metrics *metrics, const char *name, bool by_code,
                            struct sr_buf *page)
{
    for (size_t i = 0; i < SR_RPC_METHODS_MAX; i++) {
        const struct sr_rpc_method_metrics *method = &metrics->methods[i];
        const char *path = atomic_load_explicit(&method->path, memory_order_acquire);
        uint64_t streams = sr_counter_read(&method->streams_started);
        uint64_t sum = 0;
        for (size_t code = 0; path != NULL && *path == '/' && code < SR_RPC_CODES; code++) {
            uint64_t count = sr_counter_read(&method->by_code[code]);
            sum += count;
            if (by_code ? count == 0 && code != SR_GRPC_OK : code + 1 < SR_RPC_CODES) {
                continue;
            }
            SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
            add_grpc_labels(&labels, path, streams > 0);
            if (by_code) {
                sr_labels_add(&labels, "grpc_code", sr_grpc_code_name((enum sr_grpc_code)code));
            }
            count = by_code ? count : streams > 0 ? streams : sum;
            sr_exposition_integer(page, name, (const char *)labels.data, (long long)count);
        }
    }
}

static const struct sr_family method_families[] = {
    SR_FAMILY(HISTOGRAM, struct sr_rpc_method_metrics, duration, "grpc_call_duration_seconds",
              "Time from the start of a request to its response."),
};

static void put_methods(const struct sr_rpc_metrics *metrics, struct sr_buf *page)
{
    struct sr_series series[SR_RPC_METHODS_MAX];
    struct sr_buf labels[SR_RPC_METHODS_MAX] = {{0}};
    size_t used = 0;
    sr_exposition_header(page, CALLS, "Completed calls, by method and code.", SR_FAMILY_COUNTER);
    for (size_t i = 0; i < SR_RPC_METHODS_MAX; i++) {
        const struct sr_rpc_method_metrics *method = &metrics->methods[i];
        const char *path = atomic_load_explicit(&method->path, memory_order_acquire);
        if (path == NULL) {
            continue;
        }
        put_codes(method, path, page);
        sr_labels_add(&labels[used], "method", path);
        series[used] = (struct sr_series){method, (const char *)labels[used].data};
        used++;
    }
    sr_exposition_families(page, method_families, COUNT(method_families), series, used);
    for (size_t i = 0; i < used; i++) {
        sr_buf_close(&labels[i]);
    }
}

static void put_slow_calls(const struct sr_stage_metrics *metrics, struct sr_buf *page)
{
    sr_exposition_header(page, "slow_calls_total",
                         "Calls that reached log.slow_call_threshold, by their slowest stage.",
                         SR_FAMILY_COUNTER);
    for (enum sr_call_stage stage = 0; stage < SR_STAGES; stage++) {
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "stage", sr_stage_name(stage));
        sr_exposition_integer(page, "slow_calls_total", (const char *)labels.data,
                              (long long)sr_counter_read(&metrics->slow_calls[stage]));
    }
}

const struct sr_rpc_method_metrics *sr_admin_method(const struct sr_admin_options *node,
                                                    enum sr_method_id id)
{
    const struct sr_rpc_metrics *metrics = sr_rpc_metrics(node->rpc);
    for (size_t i = 0; i < SR_RPC_METHODS_MAX; i++) {
        const char *taken = atomic_load_explicit(&metrics->methods[i].path, memory_order_acquire);
        if (taken != NULL && strcmp(taken, sr_method(id)->path) == 0) {
            return &metrics->methods[i];
        }
    }
    return NULL;
}

void sr_client_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    const struct sr_rpc_metrics *metrics = sr_rpc_metrics(node->rpc);
    struct sr_series series = {.object = metrics, .labels = ""};
    sr_exposition_families(page, rpc_families, COUNT(rpc_families), &series, 1);
    put_methods(metrics, page);
    put_slow_calls(node->stages, page);
    sr_exposition_header(page, "grpc_server_started_total",
                         "Streaming calls started and unary calls completed.", SR_FAMILY_COUNTER);
    put_grpc_server(metrics, "grpc_server_started_total", false, page);
    sr_exposition_header(page, "grpc_server_handled_total", "Completed calls, by method and code.",
                         SR_FAMILY_COUNTER);
    put_grpc_server(metrics, "grpc_server_handled_total", true, page);
    /* Exported from startup, unlike its series of grpc_calls_total, so that rate() includes the
     * first failures. */
    const struct sr_rpc_method_metrics *login = sr_admin_method(node, SR_METHOD_AUTH_AUTHENTICATE);
    uint64_t failed =
        login == NULL ? 0 : sr_counter_read(&login->by_code[SR_GRPC_INVALID_ARGUMENT]);
    sr_exposition_single(page, "logins_failed_total",
                         "Logins rejected for a wrong user or password, or a lockout.",
                         SR_FAMILY_COUNTER, (long long)failed);
    /* Unlike its series of grpc_calls_total, this exists before the first denial. */
    const struct sr_rpc_method_metrics *compact = sr_admin_method(node, SR_METHOD_KV_COMPACT);
    sr_exposition_single(
        page, "compactions_denied_total", "Compactions denied for lack of permission.",
        SR_FAMILY_COUNTER,
        compact == NULL ? 0
                        : (long long)sr_counter_read(&compact->by_code[SR_GRPC_PERMISSION_DENIED]));
}
