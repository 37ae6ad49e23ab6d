/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the load generator: N clients over M TLS connections, each with one call in progress, in
 * a closed loop or at a fixed rate. It uses one thread, epoll, and nghttp2. It checks every
 * response, and exits with an error if a successful call has a wrong result.
 */
#ifndef SR_TESTS_BENCH_LOAD_H
#define SR_TESTS_BENCH_LOAD_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/* ---- Options; --help describes them ---- */

#define LOAD_CONNECTIONS_MAX 1024

enum load_op {
    LOAD_PUT,
    LOAD_CHANGE,
    LOAD_FILL,
    LOAD_UPDATE,
    LOAD_MIX,
    LOAD_GET,
    LOAD_FIND,
    LOAD_SWEEP,
    LOAD_LIST,
    LOAD_WITHIN,
    LOAD_RANGE,
    LOAD_COUNT,
    LOAD_PAGES,
    LOAD_STREAM,
    LOAD_WATCH,
    LOAD_GRANT,
    LOAD_RENEW,
    LOAD_COMPACT,
    LOAD_STATUS,
    LOAD_PRINT,
    LOAD_OPS
};

struct load_options {
    const char *endpoints;
    const char *ca;
    const char *certificate;
    const char *key;
    char token[16384 + 1]; /* an identity token, or empty */
    uint64_t is_end_user_token;
    enum load_op op;
    uint64_t clients;
    uint64_t connections;
    uint64_t keys;
    uint64_t first_key;
    uint64_t stride;
    uint64_t per_subject;
    uint64_t end_users;
    uint64_t value_bytes;
    uint64_t per_call;
    uint64_t events;
    uint64_t revision;
    uint64_t ttl;
    uint64_t calls;
    uint64_t milliseconds;
    uint64_t rate;
    uint64_t reconnect;
    uint64_t resume;
    uint64_t seed;
};
extern struct load_options load_options;
/* Parses the command line into load_options. Exits on error. */
void load_parse(int argc, char **argv);

_Noreturn void load_die(const char *what, const char *detail);

/* ---- Records ---- */

uint64_t load_random(void);
/* Writes the UUID that @number stands for, without a NUL. scale.py does the same. */
#define LOAD_UUID_BYTES 36
void load_uuid(uint8_t out[LOAD_UUID_BYTES], uint64_t number);
/* Fills @out with a new JSON record of exactly @size bytes, at least LOAD_RECORD_BYTES_MIN. */
#define LOAD_RECORD_BYTES_MIN 128
#define LOAD_RECORD_ID_AT     7 /* where the UUID of its field "id" starts */
void load_record(uint8_t *out, size_t size);
/* Prints the records that --op fill would put, as rows for PostgreSQL's COPY: the subject, the
 * number within it, the version 0, and the value. */
void load_print_rows(void);

/* ---- Calls ---- */

struct load_connection;

struct load_client {
    struct load_connection *connection;
    struct load_client *next_idle; /* with --rate: the list of idle clients */
    uint64_t started_ns;

    enum load_op op; /* of this call: a mix and an update consist of others */
    const char *path;
    struct sr_buf request; /* with the five-byte gRPC prefix */
    size_t sent;           /* of request */
    bool stays_open;       /* the request does not end the stream */
    uint64_t key;          /* the number of the first key that the response must have */

    struct sr_buf response; /* the incomplete next message, with its prefix */
    uint64_t messages;
    uint64_t items;        /* keys or events so far */
    uint64_t count;        /* RangeResponse.count */
    uint64_t mod_revision; /* of the last record */
    int grpc_status;       /* -1: not received */
    char grpc_message[120];
};

/* What the responses have reported. */
struct load_seen {
    uint64_t revision; /* the highest */
    uint64_t term;     /* the highest */
    bool is_leader;    /* --op status */
    uint64_t lost_leases;
};
extern struct load_seen load_seen;

/* Builds @client's next request. Returns false if the operation has no more. */
bool load_next_request(struct load_client *client);
/* Builds the write of an update after its read. Returns false after any other call. */
bool load_next_step(struct load_client *client);
/* Checks the next bytes of @client's response. Returns true when a watcher has all its events. */
bool load_receive(struct load_client *client, struct sr_bytes bytes);
/* Checks that the response of a successful call was complete. */
void load_check_complete(const struct load_client *client);
/* Called once when @client's call ends; client->grpc_status is the outcome. */
void load_on_done(struct load_client *client);

/* ---- Connections. Any failure of one ends the program ---- */

/* Resumes the TLS session @resumed unless it is NULL. With --reconnect, the handshake continues in
 * load_flush and load_readable; otherwise it is complete. */
struct load_connection *load_connect(SSL_CTX *tls, const char *endpoint, SSL_SESSION *resumed);
SSL *load_connection_tls(const struct load_connection *connection);
/* Queues client->request on client->connection. */
void load_submit(struct load_client *client);
void load_readable(struct load_connection *connection);
/* Writes the queued data. Returns true if the socket is full and must be polled for writability. */
bool load_flush(struct load_connection *connection);
void load_connection_close(struct load_connection *connection);

#endif
