/* SPDX-License-Identifier: Apache-2.0
 *
 * Relays each plaintext connection to a node over mutual TLS (decision 0091).
 */
#ifndef SR_CLI_PROXY_SERVER_H
#define SR_CLI_PROXY_SERVER_H

#include "node/net/tls.h"

#define PROXY_ENDPOINTS_MAX       64
#define PROXY_CONNECTIONS_DEFAULT 256

struct proxy_options {
    struct sr_tls_files files;
    char *const *endpoints; /* "[https://]host[:port]" */
    size_t endpoint_count;  /* 1 to PROXY_ENDPOINTS_MAX */
    unsigned connections_max;
    bool only_own_user; /* reject the connections of other Unix users; requires a TCP listener */
};

struct proxy_server;

/* Loads the TLS files. @options need not outlive the call. SR_INVALID: an invalid endpoint.
 * Otherwise as sr_tls_client_new. */
int proxy_server_new(const struct proxy_options *options, struct proxy_server **ret,
                     struct sr_err *err);
/* Serves the listening socket @fd until SIGINT or SIGTERM, then closes all connections. The process
 * must be single-threaded. Both signals stay blocked, and SIGPIPE stays ignored. */
void proxy_server_run(struct proxy_server *server, int fd);
void proxy_server_free(struct proxy_server *server); /* accepts NULL */
SR_DEFINE_AUTO_PTR(proxy_server_free, struct proxy_server *);

#endif
