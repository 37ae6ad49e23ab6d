/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the HTTP server. The client port serves gRPC over HTTP/2, and etcd's JSON gateway over
 * HTTP/2 and HTTP/1.1 (docs/api.md), always with TLS 1.3. An acceptor assigns connections to event
 * loops round-robin. Each loop is a thread that handles TLS, HTTP/2 (nghttp2), deadlines, and flow
 * control for its connections, and passes calls to a handler.
 */
#ifndef SR_NODE_RPC_RPC_H
#define SR_NODE_RPC_RPC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "base/buf.h"
#include "base/mailbox.h"
#include "base/metrics.h"
#include "node/net/tls.h"
#include "node/rpc/call.h"

/* A GET request outside the API, such as a probe, and its response. */
struct sr_rpc_page {
    const char *path;  /* "/health" */
    const char *query; /* "exclude=NOSPACE"; "" when there is none */
    const char *host;  /* the Host header of HTTP/1, as "localhost:2382"; NULL when there is none */
    bool is_anonymous; /* the client presented no certificate */
    unsigned status;   /* initially 200; may be set to 403 or 503 */
    const char *type;  /* the content type; a string literal */
    struct sr_buf body;
};

/* What the connections of one identity may hold, on all loops together. */
struct sr_rpc_account {
    struct sr_quota *connections;
    struct sr_quota *call_bytes; /* these two as in struct sr_rpc_metrics */
    struct sr_quota *arriving_bytes;
    /* Reports a rejection because of one of these quotas. Returns the text for the client, which is
     * valid until the next callback. */
    const char *(*report)(struct sr_rpc_account *account, const struct sr_quota *quota);
};

/* The callbacks of the service, for one loop. */
struct sr_rpc_handler {
    /* Handles a complete request. The response may be sent later (call.h). */
    void (*on_call)(void *arg, struct sr_call *call);
    /* Returns the account for the certificate and token of @call, or NULL. It must be valid for as
     * long as the loop has connections. May be NULL. */
    struct sr_rpc_account *(*account_of)(void *arg, const struct sr_call *call);
    /* Whether @path takes a stream of messages. If so, on_call gets the first, and on_message the
     * rest. May be NULL. */
    bool (*is_stream)(void *arg, const char *path);
    /* Called on each tick for a streaming call until its first message arrives. An error fails the
     * call. May be NULL. */
    enum sr_api_error (*on_idle_stream)(void *arg, const struct sr_call *call, uint64_t now_ns);
    /* Whether @identity, an sr_connection_tokens.holder, is revoked or has lost its issuer. Its
     * connection is then closed. Called on each tick. May be NULL if the service sets no holder. */
    bool (*is_account_denied)(void *arg, const char *identity);
    /* Whether the cluster knows the certificate's @identity. Only such a certificate causes a
     * warning before it expires. NULL: all do. */
    bool (*is_known_client)(void *arg, const char *identity);
    /* Handles the next message, which is in call->message until this returns. Returning false
     * pauses the stream; the same message is delivered again after sr_call_resume. */
    bool (*on_message)(void *arg, struct sr_call *call);
    /* The client has sent its last message. The response stream may continue indefinitely. */
    void (*on_half_close)(void *arg, struct sr_call *call);
    /* The node is shutting down: complete the calls that would otherwise stay open. May be NULL. */
    void (*on_drain)(void *arg);
    /* The client reset the stream or disconnected, or the deadline expired. Drop all references:
     * the call is freed on return. Never called for a completed call. */
    void (*on_cancel)(void *arg, struct sr_call *call);
    /* A call has finished with @code at @now_ns, in any way, even if on_call never got it. Its
     * message is already released. May be NULL. */
    void (*on_finish)(void *arg, struct sr_call *call, enum sr_grpc_code code, uint64_t now_ns);
    /* Builds a page without blocking. Returns false for an unknown path. May be NULL. */
    bool (*on_page)(void *arg, struct sr_rpc_page *page);
    /* Handles the messages posted to this loop's mailbox. */
    void (*on_msg)(void *arg, struct sr_msg *list);
    /* Called after sr_mailbox_wake on the loop's mailbox, after on_msg, and sometimes spuriously.
     * May be NULL. */
    void (*on_wake)(void *arg);
    /* Called about 10 times per second, for the service's own timeouts. */
    void (*on_tick)(void *arg, uint64_t now_ns);
    void *arg;
};

/* ---- The loops ---- */

struct sr_rpc;

struct sr_rpc_options {
    const char *listen; /* host:port */
    const struct sr_tls_files *tls;
    unsigned loop_count;      /* 1 .. SR_CLIENT_LOOPS_MAX */
    size_t connections_max;   /* 0: SR_CONNECTIONS_MAX */
    size_t request_bytes_max; /* 0: SR_REQUEST_BYTES_MAX. A message may have 512 KiB more */
};

/* Binds the address and creates the loops without starting them. Returns SR_NETWORK if the address
 * is in use. */
int sr_rpc_open(const struct sr_rpc_options *options, struct sr_rpc **ret, struct sr_err *err);

/* The admin port (decision 0096): one loop that serves only pages, over HTTP/1.1. Its handler needs
 * only on_page and on_tick, and on_page must check is_anonymous. */
struct sr_rpc_admin_options {
    const char *listen;             /* host:port */
    const struct sr_tls_files *tls; /* NULL: plain HTTP */
    bool accepts_anonymous;         /* TLS clients need no certificate */
    size_t connections_max;         /* beyond this, a new connection evicts another one */
    const char *policy;             /* Content-Security-Policy; must outlive the server */
    struct sr_rpc_handler handler;
};
int sr_rpc_open_admin(const struct sr_rpc_admin_options *options, struct sr_rpc **ret,
                      struct sr_err *err);

/* Returns the bound port, which the kernel chooses if the options specify 0. */
unsigned sr_rpc_port(const struct sr_rpc *rpc);
/* Returns the mailbox of loop @i, whose messages go to handler.on_msg on that loop. Valid until
 * sr_rpc_free, which delivers the messages posted after the loops stopped. */
struct sr_mailbox *sr_rpc_mailbox(struct sr_rpc *rpc, unsigned i);
/* Sets the handler of loop @i. Call it before sr_rpc_start. */
void sr_rpc_set_handler(struct sr_rpc *rpc, unsigned i, const struct sr_rpc_handler *handler);
/* Starts the threads and accepts connections. */
void sr_rpc_start(struct sr_rpc *rpc);
/* Shuts down gracefully:
 *    1. Stops accepting connections.
 *    2. Sends all clients a shutdown notice, and serves the calls in flight.
 *    3. Sends a GOAWAY with the last accepted call. Later calls had no effect, so the client may
 *       retry them on another node.
 * Blocks up to @timeout_ms for open calls and their responses, so never call it on a loop. */
void sr_rpc_drain(struct sr_rpc *rpc, unsigned timeout_ms);
/* Closes the remaining connections and joins the threads. Open calls get on_cancel. */
void sr_rpc_stop(struct sr_rpc *rpc);
/* Changes the limit without closing any connection. Any thread. */
void sr_rpc_set_connections_max(struct sr_rpc *rpc, size_t connections_max);
/* Sets the load balancers whose new connections to the client port and the console port begin with
 * a PROXY header. @networks has up to SR_TRUSTED_PROXIES_MAX valid texts (base/text/ip_network.h),
 * which are not kept. Any thread. */
void sr_rpc_set_trusted_proxies(struct sr_rpc *rpc, char *const *networks, size_t count);
/* Changes sr_rpc_options.request_bytes_max. Any thread. */
void sr_rpc_set_request_bytes_max(struct sr_rpc *rpc, size_t bytes);
/* Frees a stopped server; accepts NULL. Delivers the remaining messages on this thread. */
void sr_rpc_free(struct sr_rpc *rpc);
SR_DEFINE_AUTO_PTR(sr_rpc_free, struct sr_rpc *);

/* ---- Metrics; any thread may read them ---- */

#define SR_RPC_METHODS_MAX 144
#define SR_RPC_CODES       17
struct sr_rpc_method_metrics {
    _Atomic(const char *) path; /* NULL: unused; unknown paths share "other" */
    struct sr_counter by_code[SR_RPC_CODES];
    struct sr_counter streams_started;
    struct sr_histogram duration;
    struct sr_histogram duration_by_success[2]; /* the same calls: failed, and OK */
};
struct sr_rpc_metrics {
    struct sr_gauge connections;
    struct sr_gauge open_calls;
    struct sr_counter rejected; /* over the limit, or out of file descriptors */
    struct sr_counter failed_handshakes;
    struct sr_gauge call_bytes;     /* open calls, without their messages */
    struct sr_gauge arriving_bytes; /* requests not yet dispatched */
    struct sr_gauge served_bytes;   /* dispatched requests, except reads */
    struct sr_gauge read_bytes;     /* dispatched reads, which may take long */
    struct sr_gauge response_bytes; /* responses being built or sent */
    struct sr_counter received_bytes;
    struct sr_counter sent_bytes;
    struct sr_rpc_method_metrics methods[SR_RPC_METHODS_MAX];
};
const struct sr_rpc_metrics *sr_rpc_metrics(const struct sr_rpc *rpc);

#endif
