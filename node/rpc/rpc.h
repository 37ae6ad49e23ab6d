/* SPDX-License-Identifier: Apache-2.0
 *
 * The port for clients: gRPC over HTTP/2 over TLS 1.3, and etcd's JSON gateway over HTTP/2 and
 * HTTP/1.1 (docs/api.md). One acceptor spreads connections round-robin over several client loops.
 * Each loop is a thread and does everything for its connections: TLS, HTTP/2 (by nghttp2),
 * messages, deadlines, flow control. It does not know what the calls mean; a handler gets them.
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

/* A page for people and probes, which a GET asks for. */
struct sr_rpc_page {
    const char *path;  /* "/health" */
    const char *query; /* "exclude=NOSPACE"; "" when there is none */
    bool is_anonymous; /* the client presented no certificate */
    unsigned status;   /* initially 200; may be set to 403 or 503 */
    const char *type;  /* the content-type; a literal */
    struct sr_buf body;
};

/* What the service gives each loop. */
struct sr_rpc_handler {
    /* A complete request: answer now or later (call.h). */
    void (*on_call)(void *arg, struct sr_call *call);
    /* A first look at the @message of a unary call; it may be compressed, or JSON. True: the
     * service has asked the processor for memory, so on_call comes at the end of the turn. May be
     * NULL. */
    bool (*on_prefetch)(void *arg, const char *path, struct sr_bytes message);
    /* Whether the clients of @path may send several messages. Then on_call gets the first one, and
     * on_message each further one. NULL: no path is such. */
    bool (*is_stream)(void *arg, const char *path);
    /* Called at each tick for such a call until its first message arrives. An error ends the call.
     * May be NULL. */
    enum sr_api_error (*on_idle_stream)(void *arg, const struct sr_call *call, uint64_t now_ns);
    /* The next message of such a call is in call->message until this returns. False: the service
     * cannot take it now. Then it comes again after sr_call_resume, and nothing comes before. */
    bool (*on_message)(void *arg, struct sr_call *call);
    /* The client has sent its last message. The answer may go on for as long as it likes. */
    void (*on_half_close)(void *arg, struct sr_call *call);
    /* The node is going to stop: end the calls that would not end by themselves. May be NULL. */
    void (*on_drain)(void *arg);
    /* The client reset the stream, went away, or its deadline has passed. Forget everything about
     * the call: it is gone when this returns. Never called for a call that was answered. */
    void (*on_cancel)(void *arg, struct sr_call *call);
    /* Make a page, without waiting for anything. False: there is none at its path. NULL: there are
     * no pages. */
    bool (*on_page)(void *arg, struct sr_rpc_page *page);
    /* Mail in this loop's mailbox. */
    void (*on_msg)(void *arg, struct sr_msg *list);
    /* Somebody has woken the loop with sr_mailbox_wake on its mailbox, or with mail, which on_msg
     * has had before. It also comes for no reason. May be NULL. */
    void (*on_wake)(void *arg);
    /* About 10 times a second, for timeouts of the service's own. */
    void (*on_tick)(void *arg, uint64_t now_ns);
    void *arg;
};

/* ---- The loops ---- */

struct sr_rpc;

struct sr_rpc_options {
    const char *listen; /* host:port */
    const struct sr_tls_files *tls;
    unsigned loop_count;      /* 1 .. 8 */
    size_t connections_max;   /* 0: SR_CONNECTIONS_MAX */
    size_t request_bytes_max; /* 0: SR_REQUEST_BYTES_MAX. A message may have 512 KiB more */
};

/* Bind and create the loops, not yet running. SR_NETWORK when the address is taken. */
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

/* Where it listens; tells what port 0 became. */
unsigned sr_rpc_port(const struct sr_rpc *rpc);
/* The mailbox of loop @i. What is posted there comes to handler.on_msg, on that loop. Valid until
 * sr_rpc_free, which delivers what was posted after the loops had stopped. */
struct sr_mailbox *sr_rpc_mailbox(struct sr_rpc *rpc, unsigned i);
/* Set the handler of loop @i; before start. */
void sr_rpc_set_handler(struct sr_rpc *rpc, unsigned i, const struct sr_rpc_handler *handler);
/* Run the loops' threads and accept. */
void sr_rpc_start(struct sr_rpc *rpc);
/* End gracefully:
 *   1. stop accepting connections
 *   2. tell all clients that the node will end, and serve the calls that are on their way
 *   3. send a GOAWAY that names the last call; a client knows then that later calls had no effect,
 *      and may send them to another node
 * Waits for open calls, up to @timeout_ms. It blocks, so never call it on a loop. */
void sr_rpc_drain(struct sr_rpc *rpc, unsigned timeout_ms);
/* Close what is left, stop and join the threads. Handlers get on_cancel for open calls. */
void sr_rpc_stop(struct sr_rpc *rpc);
/* Connections that are open stay, even beyond the new limit. Any thread. */
void sr_rpc_set_connections_max(struct sr_rpc *rpc, size_t connections_max);
/* Call it after sr_rpc_stop; NULL is fine. The handlers get the last mail, on this thread. */
void sr_rpc_free(struct sr_rpc *rpc);

/* ---- Metrics; any thread may read them ---- */

#define SR_RPC_METHODS_MAX 128
#define SR_RPC_CODES       17
struct sr_rpc_method_metrics {
    _Atomic(const char *) path; /* NULL: unused; unknown paths share "other" */
    struct sr_counter by_code[SR_RPC_CODES];
    struct sr_counter streams_started;
    struct sr_histogram duration;
};
struct sr_rpc_metrics {
    struct sr_gauge connections;
    struct sr_gauge open_calls;
    struct sr_counter accepted;
    struct sr_counter rejected; /* no place, or no file descriptor */
    struct sr_counter failed_handshakes;
    struct sr_gauge call_bytes;     /* open calls, without their messages */
    struct sr_gauge arriving_bytes; /* requests that the service does not have yet */
    struct sr_gauge served_bytes;   /* requests that it has, without reads */
    struct sr_gauge read_bytes;     /* reads that it has; they may take long */
    struct sr_gauge response_bytes; /* answers, gathered or not taken yet */
    struct sr_counter slow_aborts;  /* calls that were ended because the client was too slow */
    struct sr_counter received_bytes;
    struct sr_counter sent_bytes;
    struct sr_rpc_method_metrics methods[SR_RPC_METHODS_MAX];
};
const struct sr_rpc_metrics *sr_rpc_metrics(const struct sr_rpc *rpc);

#endif
