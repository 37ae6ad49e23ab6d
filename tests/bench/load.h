/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the load generator: N clients over M TLS connections, each with one call in progress, in
 * a closed loop or at a fixed rate. It uses one thread, epoll, and nghttp2, and checks the
 * grpc-status of every response.
 */
#ifndef SR_TESTS_BENCH_LOAD_H
#define SR_TESTS_BENCH_LOAD_H

#include <nghttp2/nghttp2.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/* ---- Histogram of durations, with three significant digits ---- */

#define LOAD_SUB_BUCKETS 128
struct load_histogram {
    uint64_t counts[40 * LOAD_SUB_BUCKETS];
    uint64_t total;
};
void load_histogram_add(struct load_histogram *histogram, uint64_t ns);
/* Returns the @fraction quantile, in ns. */
uint64_t load_histogram_quantile(const struct load_histogram *histogram, double fraction);

/* ---- Operations ---- */

#define LOAD_CONNECTIONS_MAX 1024

enum load_op {
    LOAD_PUT,
    LOAD_GET,
    LOAD_SERIALIZABLE_GET,
    LOAD_MIX,
    LOAD_FILL,
    LOAD_WATCH,
    LOAD_GRANT,
    LOAD_RENEW,
    LOAD_RANGE_STREAM
};

struct load_options {
    const char *endpoints; /* comma-separated host:port, https:// allowed */
    const char *ca;
    const char *certificate;
    const char *key;
    enum load_op op;
    unsigned clients;
    unsigned connections;
    uint64_t keys; /* or leases */
    uint64_t first_key;
    bool subjects;
    bool scatter;      /* key order is unrelated to key numbers */
    unsigned per_call; /* watchers, renewals in flight, or puts per fill transaction */
    const char *token; /* NULL: none */
    unsigned value_bytes;
    double seconds; /* fill: until all keys are written */
    double rate;    /* calls started per second by all clients; 0: closed loop */
    bool survive;   /* if a server fails, connect to the next and record the outage */
    uint64_t seed;
};
/* Parses the command line into @options. Exits on error. */
void load_parse(int argc, char **argv, struct load_options *options);

/* A client's next call: a gRPC path and its framed request. */
struct load_request {
    const char *path;
    bool is_get;
    bool is_stream;        /* the response has many messages */
    bool stays_open;       /* more requests may follow */
    struct sr_buf message; /* with the five-byte gRPC prefix */
};
/* False when there is nothing left to do (fill). */
bool load_next_request(struct load_request *request);
/* Append the renewal of the next lease to @message. */
void load_append_renewal(struct sr_buf *message);
void load_ops_init(const struct load_options *options);

/* ---- Connections ---- */

struct load_connection;

struct load_client {
    struct load_connection *connection;
    struct load_request request;
    size_t sent; /* of request.message */
    uint64_t started_ns;
    bool is_open;                  /* waits for a response */
    struct load_client *next_idle; /* with --rate: the list of idle clients */
    uint64_t resume_ns; /* with --survive: when to retry after a failure; 0: no retry pending */
    size_t response_bytes;
    struct sr_buf message; /* for streams: the partial next message, with its prefix */
    int grpc_status;       /* -1: not seen */
    char grpc_message[200];
    int32_t stream_id;
};

struct load_events {
    /* Called when a call completes. */
    void (*on_done)(struct load_client *client, bool ok);
    /* Called when a connection and its calls are lost; must close it. NULL: the program exits
     * instead. */
    void (*on_lost)(struct load_connection *connection);
};

/* If the connection fails and @events has on_lost, returns NULL. */
struct load_connection *load_connect(const struct load_options *options, SSL_CTX *tls,
                                     const char *endpoint, const struct load_events *events);
int load_connection_fd(const struct load_connection *connection);
/* Submit client->request. */
void load_submit(struct load_connection *connection, struct load_client *client);
/* Reads the available data. Returns false if the connection was lost and has been freed. */
bool load_readable(struct load_connection *connection);
/* Writes the queued data. Returns true if the socket is full and must be polled for writability. A
 * broken connection is detected by the next read. */
bool load_flush(struct load_connection *connection);
void load_connection_close(struct load_connection *connection);

/* ---- Stream message counts ---- */

struct load_counts {
    uint64_t good; /* events, renewals, keys */
    uint64_t bad;
    uint64_t watchers;                /* that were created */
    struct load_histogram deliveries; /* from the start of a put to its event */
};
extern struct load_counts load_counts;
/* Processes the next bytes of @client's response. After a renewal, appends the next one to its
 * request. */
void load_stream_take(const struct load_options *options, struct load_client *client,
                      struct sr_bytes bytes);

/* ---- Gaps: periods in which no call succeeded ---- */

/* A call succeeded. */
void load_gaps_success(uint64_t now_ns);
/* Prints the gaps at the end of the run as JSON, in seconds of CLOCK_MONOTONIC, oldest first. */
void load_gaps_print(uint64_t now_ns);

_Noreturn void load_die(const char *what, const char *detail);

#endif
