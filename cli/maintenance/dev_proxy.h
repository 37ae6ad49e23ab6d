/* SPDX-License-Identifier: Apache-2.0
 *
 * The proxy of `strongroom dev --plaintext`, and the relays to the console. Each is a child
 * process, because dev_child.h allows no threads.
 */
#ifndef SR_CLI_MAINTENANCE_DEV_PROXY_H
#define SR_CLI_MAINTENANCE_DEV_PROXY_H

#include "cli/maintenance/dev_node.h"
#include "cli/proxy/listener.h"

struct dev_proxy {
    struct proxy_listener listener; /* only the child has its socket */
    pid_t pid;                      /* 0: not started */
};

/* Starts a proxy for @node with root's certificate, on @port as in struct dev_settings. It exits
 * with this process, which must be single-threaded. SR_NETWORK, SR_IO. */
int dev_proxy_open(struct dev_proxy *proxy, struct dev_node *node, int port, struct sr_err *err);
/* The same for the node's console port, as `strongroom console` with the certificate @name, on a
 * free port. */
int dev_proxy_open_console(struct dev_proxy *proxy, const struct dev_node *node, const char *name,
                           struct sr_err *err);
/* Kills the proxy and waits for it. @proxy may be all zeros. */
void dev_proxy_close(struct dev_proxy *proxy);

#endif
