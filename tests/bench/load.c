/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom-load benchmarks an etcd v3 server. It prints one line of JSON: calls, errors, seconds,
 * throughput, latencies, and its own CPU usage.
 */
#include "tests/bench/load.h"

#include <openssl/err.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "base/clock.h"

#define ENDPOINTS_MAX 16
#define PAUSE_NS      UINT64_C(10000000)

static struct {
    struct load_options options;
    struct load_connection *connections[LOAD_CONNECTIONS_MAX]; /* NULL: lost */
    bool wants_write[LOAD_CONNECTIONS_MAX];
    unsigned at_endpoint[LOAD_CONNECTIONS_MAX];
    char *endpoints[ENDPOINTS_MAX];
    unsigned endpoint_count;
    struct load_events events;
    struct load_client *clients;
    struct load_histogram latencies;
    uint64_t begin_ns;
    uint64_t end_ns;
    struct load_client *idle; /* with --rate: clients without a call */
    uint64_t due_ns;          /* with --rate: when the next call is due */
    uint64_t good;
    uint64_t bad;
    unsigned open;
} run = {.options = {.op = LOAD_PUT,
                     .clients = 1,
                     .connections = 0,
                     .keys = 1000000,
                     .per_call = 1,
                     .value_bytes = 256,
                     .seconds = 10,
                     .seed = 1}};

static void start_at(struct load_client *client, uint64_t at_ns)
{
    bool over = run.options.op != LOAD_FILL && run.options.op != LOAD_GRANT && at_ns >= run.end_ns;
    if (over || !load_next_request(&client->request)) {
        return;
    }
    client->started_ns = at_ns;
    client->is_open = true;
    client->resume_ns = 0;
    run.open++;
    load_submit(client->connection, client);
}

static void start_next(struct load_client *client)
{
    if (run.options.rate > 0) {
        client->next_idle = run.idle;
        run.idle = client;
    } else {
        start_at(client, sr_clock_monotonic_ns());
    }
}

/* With --rate, starts the calls that are due. Latency counts from the due time, even if no client
 * was free then; otherwise a stalled server would look better than it is (coordinated omission). */
static void start_due(void)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    while (run.idle != NULL && run.due_ns <= now_ns && run.due_ns < run.end_ns) {
        struct load_client *client = run.idle;
        run.idle = client->next_idle;
        start_at(client, run.due_ns);
        run.due_ns += (uint64_t)(1e9 / run.options.rate);
    }
}

static void on_done(struct load_client *client, bool ok)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    run.open--;
    client->is_open = false;
    if (ok) {
        run.good++;
        load_histogram_add(&run.latencies, now_ns - client->started_ns);
        if (run.options.survive) {
            load_gaps_success(now_ns);
        }
    } else if (run.bad++ < 5) {
        fprintf(stderr, "strongroom-load: call failed: grpc-status %d %s, %zu bytes\n",
                client->grpc_status, client->grpc_message, client->response_bytes);
    }
    if (run.options.survive && !ok) {
        client->resume_ns = now_ns + PAUSE_NS;
    } else {
        start_next(client);
    }
}

/* ---- Server failures (--survive) ---- */

static void on_lost(struct load_connection *connection)
{
    for (unsigned i = 0; i < run.options.connections; i++) {
        if (run.connections[i] == connection) {
            run.connections[i] = NULL;
        }
    }
    for (unsigned i = 0; i < run.options.clients; i++) {
        struct load_client *client = &run.clients[i];
        if (client->connection == connection) {
            client->connection = NULL;
            if (client->is_open) {
                on_done(client, false);
            }
        }
    }
    load_connection_close(connection);
}

static void reconnect(int epoll, SSL_CTX *tls, unsigned i)
{
    const char *endpoint = run.endpoints[++run.at_endpoint[i] % run.endpoint_count];
    run.connections[i] = load_connect(&run.options, tls, endpoint, &run.events);
    if (run.connections[i] == NULL) {
        return;
    }
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
    epoll_ctl(epoll, EPOLL_CTL_ADD, load_connection_fd(run.connections[i]), &event);
    run.wants_write[i] = false;
    for (unsigned client = i; client < run.options.clients; client += run.options.connections) {
        run.clients[client].connection = run.connections[i];
    }
}

/* Retries failed connections and calls after a short delay, with the next server. */
static void resume(int epoll, SSL_CTX *tls)
{
    for (unsigned i = 0; i < run.options.connections; i++) {
        if (run.connections[i] == NULL) {
            reconnect(epoll, tls, i);
        }
    }
    uint64_t now_ns = sr_clock_monotonic_ns();
    for (unsigned i = 0; i < run.options.clients; i++) {
        struct load_client *client = &run.clients[i];
        if (client->resume_ns != 0 && client->resume_ns <= now_ns && client->connection != NULL) {
            start_next(client);
        }
    }
}

/* ---- Setup ---- */

static SSL_CTX *make_tls(const struct load_options *options)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
    if (tls == NULL || SSL_CTX_load_verify_locations(tls, options->ca, NULL) != 1 ||
        SSL_CTX_use_certificate_chain_file(tls, options->certificate) != 1 ||
        SSL_CTX_use_PrivateKey_file(tls, options->key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_set_alpn_protos(tls, (const unsigned char *)"\x02h2", 3) != 0) {
        load_die("certificates", ERR_reason_error_string(ERR_peek_last_error()));
    }
    SSL_CTX_set_verify(tls, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_min_proto_version(tls, TLS1_2_VERSION);
    SSL_CTX_set_mode(tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(tls, 1);
    return tls;
}

/* The endpoints keep pointers into @list. */
static void connect_all(SSL_CTX *tls, char *list)
{
    run.events = (struct load_events){.on_done = on_done};
    for (char *at = strtok(list, ","); at != NULL && run.endpoint_count < ENDPOINTS_MAX;
         at = strtok(NULL, ",")) {
        run.endpoints[run.endpoint_count++] = at;
    }
    for (unsigned i = 0; i < run.options.connections; i++) {
        run.at_endpoint[i] = i % run.endpoint_count;
        run.connections[i] =
            load_connect(&run.options, tls, run.endpoints[run.at_endpoint[i]], &run.events);
    }
    if (run.options.survive) {
        run.events.on_lost = on_lost;
    }
}

/* ---- Event loop ---- */

static void flush_all(int epoll)
{
    for (unsigned i = 0; i < run.options.connections; i++) {
        bool wants = run.connections[i] != NULL && load_flush(run.connections[i]);
        if (run.connections[i] != NULL && wants != run.wants_write[i]) {
            struct epoll_event event = {.events = EPOLLIN | (wants ? EPOLLOUT : 0), .data.u32 = i};
            epoll_ctl(epoll, EPOLL_CTL_MOD, load_connection_fd(run.connections[i]), &event);
            run.wants_write[i] = wants;
        }
    }
}

static volatile sig_atomic_t is_terminated;

static void on_terminate(int number)
{
    (void)number;
    is_terminated = true;
}

static bool stays_open(void)
{
    return run.options.op == LOAD_WATCH || run.options.op == LOAD_RENEW;
}

static bool is_over(void)
{
    if (run.options.survive || stays_open()) {
        return is_terminated || sr_clock_monotonic_ns() >= run.end_ns;
    }
    return run.open == 0 && (run.options.rate == 0 || run.due_ns >= run.end_ns);
}

static int poll_timeout_ms(void)
{
    if (run.options.rate > 0) {
        return 1;
    }
    return run.options.survive ? 5 : 1000;
}

static void loop(SSL_CTX *tls)
{
    int epoll = epoll_create1(EPOLL_CLOEXEC);
    for (unsigned i = 0; i < run.options.connections; i++) {
        struct epoll_event event = {.events = EPOLLIN, .data.u32 = i};
        epoll_ctl(epoll, EPOLL_CTL_ADD, load_connection_fd(run.connections[i]), &event);
    }
    for (unsigned i = 0; i < run.options.clients; i++) {
        run.clients[i].connection = run.connections[i % run.options.connections];
        start_next(&run.clients[i]);
    }
    while (!is_over()) {
        if (run.options.survive) {
            resume(epoll, tls);
        }
        if (run.options.rate > 0) {
            start_due();
        }
        flush_all(epoll);
        struct epoll_event events[64];
        int count = epoll_wait(epoll, events, 64, poll_timeout_ms());
        for (int i = 0; i < count; i++) {
            bool is_there = run.connections[events[i].data.u32] != NULL;
            if (is_there && events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR)) {
                load_readable(run.connections[events[i].data.u32]);
            }
        }
    }
}

static double cpu_seconds(void)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static void report(double seconds, double cpu)
{
    printf("{\"calls\": %llu, \"errors\": %llu, \"seconds\": %.3f, \"per_second\": %.1f, "
           "\"p50_ms\": %.3f, \"p99_ms\": %.3f, \"p999_ms\": %.3f, \"own_cpu_share\": %.2f",
           (unsigned long long)run.good, (unsigned long long)run.bad, seconds,
           (double)run.good / seconds, (double)load_histogram_quantile(&run.latencies, 0.5) / 1e6,
           (double)load_histogram_quantile(&run.latencies, 0.99) / 1e6,
           (double)load_histogram_quantile(&run.latencies, 0.999) / 1e6, cpu / seconds);
    if (run.options.survive) {
        printf(", \"gaps\": ");
        load_gaps_print(sr_clock_monotonic_ns());
    }
    printf("}\n");
}

int main(int argc, char **argv)
{
    load_parse(argc, argv, &run.options);
    if (stays_open()) {
        signal(SIGTERM, on_terminate);
    }
    signal(SIGPIPE, SIG_IGN);
    load_ops_init(&run.options);
    SSL_CTX *tls = make_tls(&run.options);
    char *list = sr_strdup(run.options.endpoints);
    connect_all(tls, list);
    run.clients = sr_calloc(run.options.clients, sizeof(*run.clients));
    double cpu_before = cpu_seconds();
    run.begin_ns = sr_clock_monotonic_ns();
    run.due_ns = run.begin_ns;
    run.end_ns = run.begin_ns + (uint64_t)(run.options.seconds * 1e9);
    loop(tls);
    if (run.clients[0].request.is_stream) {
        run.good = load_counts.good;
        run.bad += load_counts.bad;
        run.latencies = load_counts.deliveries;
    }
    report((double)(sr_clock_monotonic_ns() - run.begin_ns) / 1e9, cpu_seconds() - cpu_before);
    for (unsigned i = 0; i < run.options.connections; i++) {
        if (run.connections[i] != NULL) {
            load_connection_close(run.connections[i]);
        }
    }
    for (unsigned i = 0; i < run.options.clients; i++) {
        sr_buf_close(&run.clients[i].request.message);
        sr_buf_close(&run.clients[i].message);
    }
    sr_free(run.clients);
    sr_free(list);
    SSL_CTX_free(tls);
    return run.bad == 0 || run.options.survive ? 0 : 1;
}
