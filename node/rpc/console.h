/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the console port: a second listener of the client loops, for browsers (decision 0349).
 * Its calls reach the same handlers, with sr_call.is_console set.
 */
#ifndef SR_NODE_RPC_CONSOLE_H
#define SR_NODE_RPC_CONSOLE_H

#include "node/rpc/rpc.h"

/* A GET request, and its response. The server frees the buffers. */
struct sr_rpc_console_page {
    const char *path;              /* without the query */
    bool has_certificate;          /* the client presented one */
    const char *type;              /* the content type; a string literal */
    struct sr_bytes file;          /* static content, which is not copied */
    struct sr_buf body;            /* the content if there is no file */
    struct sr_buf security_policy; /* NUL-terminated; if empty, the content may load nothing */
};

/* All pointers must outlive the server. */
struct sr_rpc_console_options {
    const char *listen; /* host:port */
    char *const *urls;  /* https origins, as browsers write them */
    size_t url_count;
    struct sr_tls_port *certificate_port; /* as for sr_tls_console_new */
    /* Builds a page without blocking, on the loop whose sr_rpc_handler.arg is @handler_arg. Returns
     * false for an unknown path. */
    bool (*on_page)(const void *arg, void *handler_arg, struct sr_rpc_console_page *page);
    const void *arg;
};

/* Binds the port. Call it at most once, between sr_rpc_open and sr_rpc_start. Returns SR_NETWORK if
 * the address is in use. */
int sr_rpc_open_console(struct sr_rpc *rpc, const struct sr_rpc_console_options *options,
                        struct sr_err *err);

#endif
