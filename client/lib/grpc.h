/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes a gRPC call over HTTP/2 and TLS 1.3, with libcurl. The result tells an answer of the
 * server from a call that never reached it, and from one whose outcome is unknown.
 */
#ifndef SR_CLIENT_LIB_GRPC_H
#define SR_CLIENT_LIB_GRPC_H

#include "base/buf.h"
#include "proto/api_error.h"

#define SR_GRPC_MESSAGE_MAX 2048

/* The server, and our certificate. Files are PEM. */
struct sr_grpc_target {
    const char *endpoint; /* https://host:port */
    const char *ca;
    const char *certificate;
    const char *private_key;
    unsigned timeout_ms;
    const char *token; /* from Authenticate; NULL: none */
    /* The server is an etcd. It may have TLS 1.2, or http://. Each of the files may be NULL;
     * without `ca` the authorities of the system count. */
    bool is_etcd;
};

enum sr_grpc_outcome {
    SR_GRPC_ANSWERED,  /* the server's answer is in code and message */
    SR_GRPC_UNREACHED, /* no request was sent, so it certainly had no effect */
    SR_GRPC_BROKEN     /* there was no valid answer: the request may have had an effect */
};

struct sr_grpc_answer {
    enum sr_grpc_outcome outcome;
    enum sr_grpc_code code;
    char message[SR_GRPC_MESSAGE_MAX]; /* one line: from the server, or what went wrong */
    struct sr_buf body;                /* the packed response, if code is OK */
};

/* Call @path ("/package.Service/Method") with the packed @request. Blocks. @answer is always filled
 * in, and the caller closes its body. One thread at a time. */
void sr_grpc_call(const struct sr_grpc_target *target, const char *path, struct sr_bytes request,
                  struct sr_grpc_answer *answer);

/* Gets the next packed message of a stream, which is valid until it returns. False ends the call.
 */
typedef bool (*sr_grpc_take_cb)(void *arg, struct sr_bytes message);
/* As sr_grpc_call, for a method that answers with a stream. The body of @answer stays empty. The
 * call may take any time: the timeout bounds how long the server may be silent. */
void sr_grpc_stream(const struct sr_grpc_target *target, const char *path, struct sr_bytes request,
                    sr_grpc_take_cb take, void *arg, struct sr_grpc_answer *answer);

/* The name of @code, such as "UNAVAILABLE". Never NULL. */
const char *sr_grpc_code_name(enum sr_grpc_code code);

#endif
