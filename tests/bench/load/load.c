/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom-load sends calls to an etcd v3 server, and prints their outcomes and latencies as one
 * line of JSON.
 */
#include "tests/bench/load/load.h"

#include <inttypes.h>
#include <openssl/err.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

#include "base/alloc.h"
#include "base/clock.h"

#define ENDPOINTS_MAX 16
#define SECONDS_MAX   3600
#define SECOND_NS     UINT64_C(1000000000)
#define SUB_BUCKETS   128
#define BUCKETS       ((size_t)64 * SUB_BUCKETS)

/* A log-linear histogram: the bucket is a duration's highest set bit and the 7 bits after it. */
struct histogram {
    uint64_t counts[BUCKETS];
    uint64_t total;
};

static struct {
    SSL_CTX *tls;
    int epoll;
    char *endpoints[ENDPOINTS_MAX];
    unsigned endpoint_count;
    struct load_connection *connections[LOAD_CONNECTIONS_MAX];
    bool wants_write[LOAD_CONNECTIONS_MAX];
    struct load_client *clients;
    struct load_client *idle; /* with --rate or --reconnect: clients without a call */
    uint64_t begin_ns;
    uint64_t end_ns;
    uint64_t terminated_ns; /* 0: no SIGTERM so far */
    bool is_stopped;
    uint64_t started;
    uint64_t open;

    struct histogram succeeded;
    struct histogram rejected; /* with "too many requests" */
    uint64_t errors;
    uint64_t resumed;
    uint64_t last_success_ns;
    uint64_t longest_gap_ns;          /* between two successes */
    uint64_t slowest_ns[SECONDS_MAX]; /* by the second in which the call started */
} run;

static volatile sig_atomic_t is_terminated;

static void histogram_add(struct histogram *histogram, uint64_t ns)
{
    unsigned shift = ns < SUB_BUCKETS ? 0 : 63 - 7 - (unsigned)__builtin_clzll(ns);
    histogram->counts[(size_t)shift * SUB_BUCKETS + (ns >> shift)]++;
    histogram->total++;
}

static double quantile_ms(const struct histogram *histogram, double fraction)
{
    uint64_t seen = 0;
    for (size_t i = 0; i < BUCKETS; i++) {
        seen += histogram->counts[i];
        if ((double)seen > (double)histogram->total * fraction) {
            size_t shift = i < SUB_BUCKETS ? 0 : i / SUB_BUCKETS - 1;
            return (double)((i - shift * SUB_BUCKETS) << shift) / 1e6;
        }
    }
    return 0;
}

static void raise_to(uint64_t *maximum, uint64_t value)
{
    *maximum = value > *maximum ? value : *maximum;
}

/* ---- Connections ---- */

static SSL_CTX *make_tls(void)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());
    if (tls == NULL || SSL_CTX_load_verify_locations(tls, load_options.ca, NULL) != 1 ||
        SSL_CTX_use_certificate_chain_file(tls, load_options.certificate) != 1 ||
        SSL_CTX_use_PrivateKey_file(tls, load_options.key, SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_set1_groups_list(tls, "X25519:P-256") != 1 || /* whatever the system prefers */
        SSL_CTX_set_alpn_protos(tls, (const unsigned char *)"\x02h2", 3) != 0) {
        load_die("certificates", ERR_reason_error_string(ERR_peek_last_error()));
    }
    SSL_CTX_set_verify(tls, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_mode(tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_read_ahead(tls, 1);
    return tls;
}

static void poll_for(size_t i, int operation, bool wants_write)
{
    struct epoll_event event = {.events = EPOLLIN | (wants_write ? EPOLLOUT : 0), .data.u64 = i};
    epoll_ctl(run.epoll, operation, SSL_get_fd(load_connection_tls(run.connections[i])), &event);
    run.wants_write[i] = wants_write;
}

/* Opens connection @i, in place of the previous one if there is one. */
static void open_connection(size_t i)
{
    SSL_SESSION *session = NULL;
    if (run.connections[i] != NULL) {
        SSL *previous = load_connection_tls(run.connections[i]);
        run.resumed += (uint64_t)SSL_session_reused(previous);
        session = load_options.resume ? SSL_get1_session(previous) : NULL;
        load_connection_close(run.connections[i]);
    }
    run.connections[i] = load_connect(run.tls, run.endpoints[i % run.endpoint_count], session);
    SSL_SESSION_free(session);
    poll_for(i, EPOLL_CTL_ADD, false);
}

/* ---- Calls ---- */

static bool may_start(uint64_t now_ns)
{
    return now_ns < run.end_ns && (load_options.calls == 0 || run.started < load_options.calls);
}

static void start(struct load_client *client, uint64_t at_ns)
{
    if (!may_start(at_ns) || !load_next_request(client)) {
        return;
    }
    size_t i = (size_t)(client - run.clients) % load_options.connections;
    if (load_options.reconnect) {
        open_connection(i);
    }
    client->connection = run.connections[i];
    client->started_ns = at_ns;
    run.started++;
    run.open++;
    load_submit(client);
}

static void start_next(struct load_client *client)
{
    if (load_options.rate > 0 || load_options.reconnect) {
        client->next_idle = run.idle;
        run.idle = client;
    } else {
        start(client, sr_clock_monotonic_ns());
    }
}

/* With --rate, latency counts from the due time, even if no client was free then; otherwise a
 * stalled server would seem better than it is (coordinated omission). */
static void start_due(uint64_t now_ns)
{
    for (unsigned i = 0; i < 256 && run.idle != NULL && may_start(now_ns); i++) {
        uint64_t due_ns = load_options.rate == 0
                              ? now_ns
                              : run.begin_ns + run.started * SECOND_NS / load_options.rate;
        if (due_ns > now_ns) {
            return;
        }
        struct load_client *client = run.idle;
        run.idle = client->next_idle;
        start(client, due_ns);
    }
}

void load_on_done(struct load_client *client)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    uint64_t took_ns = now_ns - client->started_ns;
    if (client->grpc_status == 0) {
        load_check_complete(client);
        if (load_next_step(client)) {
            load_submit(client);
            return;
        }
        histogram_add(&run.succeeded, took_ns);
        raise_to(&run.longest_gap_ns, run.last_success_ns == 0 ? 0 : now_ns - run.last_success_ns);
        run.last_success_ns = now_ns;
        run.is_stopped |= run.terminated_ns != 0 && client->started_ns > run.terminated_ns;
    } else if (strstr(client->grpc_message, "too many requests") != NULL) {
        histogram_add(&run.rejected, took_ns);
    } else if (run.errors++ < 3) {
        fprintf(stderr, "strongroom-load: call failed: grpc-status %d %s\n", client->grpc_status,
                client->grpc_message);
    }
    raise_to(&run.slowest_ns[(client->started_ns - run.begin_ns) / SECOND_NS % SECONDS_MAX],
             took_ns);
    run.open--;
    start_next(client);
}

static void iterate(void)
{
    for (size_t i = 0; i < load_options.connections; i++) {
        if (run.connections[i] != NULL && load_flush(run.connections[i]) != run.wants_write[i]) {
            poll_for(i, EPOLL_CTL_MOD, !run.wants_write[i]);
        }
    }
    struct epoll_event events[64];
    int count = epoll_wait(run.epoll, events, 64, run.idle != NULL ? 1 : 100);
    for (int i = 0; i < count; i++) {
        if (events[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR)) {
            load_readable(run.connections[events[i].data.u64]);
        }
    }
}

static void loop(void)
{
    for (size_t i = load_options.clients; i > 0; i--) {
        start_next(&run.clients[i - 1]);
    }
    while (!run.is_stopped) {
        if (is_terminated && run.terminated_ns == 0) {
            run.terminated_ns = sr_clock_monotonic_ns();
        }
        uint64_t now_ns = sr_clock_monotonic_ns();
        start_due(now_ns);
        if (run.open == 0 && (run.idle == NULL || !may_start(now_ns))) {
            return;
        }
        iterate();
    }
}

static void report(void)
{
    uint64_t took_ns = sr_clock_monotonic_ns() - run.begin_ns;
    printf("{\"calls\": %" PRIu64 ", \"rejected\": %" PRIu64 ", \"errors\": %" PRIu64
           ", \"seconds\": %.6f, \"p50_ms\": %.4f, \"p99_ms\": %.4f, \"rejected_p99_ms\": %.4f"
           ", \"longest_gap_s\": %.4f, \"resumed\": %" PRIu64 ", \"revision\": %" PRIu64
           ", \"term\": %" PRIu64 ", \"is_leader\": %d, \"lost_leases\": %" PRIu64
           ", \"slowest_ms\": [",
           run.succeeded.total, run.rejected.total, run.errors, (double)took_ns / 1e9,
           quantile_ms(&run.succeeded, 0.5), quantile_ms(&run.succeeded, 0.99),
           quantile_ms(&run.rejected, 0.99), (double)run.longest_gap_ns / 1e9, run.resumed,
           load_seen.revision, load_seen.term, load_seen.is_leader, load_seen.lost_leases);
    for (uint64_t i = 0; i <= took_ns / SECOND_NS && i < SECONDS_MAX; i++) {
        printf("%s%" PRIu64, i > 0 ? ", " : "", run.slowest_ns[i] / 1000000);
    }
    puts("]}");
}

static void on_terminate(int number)
{
    (void)number;
    is_terminated = true;
}

int main(int argc, char **argv)
{
    load_parse(argc, argv);
    if (load_options.op == LOAD_PRINT) {
        load_print_rows();
        return fflush(stdout) == 0 ? 0 : 1;
    }
    signal(SIGTERM, on_terminate);
    signal(SIGPIPE, SIG_IGN);
    run.tls = make_tls();
    run.epoll = epoll_create1(EPOLL_CLOEXEC);
    for (char *at = strtok(sr_strdup(load_options.endpoints), ",");
         at != NULL && run.endpoint_count < ENDPOINTS_MAX; at = strtok(NULL, ",")) {
        run.endpoints[run.endpoint_count++] = at;
    }
    if (run.endpoint_count == 0) {
        load_die("--endpoints", "the list is empty");
    }
    for (size_t i = 0; i < load_options.connections && !load_options.reconnect; i++) {
        open_connection(i);
    }
    run.clients = sr_calloc(load_options.clients, sizeof(*run.clients));
    run.begin_ns = sr_clock_monotonic_ns();
    run.end_ns = load_options.milliseconds == 0
                     ? UINT64_MAX
                     : run.begin_ns + load_options.milliseconds * 1000000;
    loop();
    report();
    return 0;
}
