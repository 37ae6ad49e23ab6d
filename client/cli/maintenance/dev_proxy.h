/* SPDX-License-Identifier: Apache-2.0
 *
 * The proxy of `strongroom dev --plaintext`. It is a child process, because child.h allows no
 * threads.
 */
#ifndef SR_CLIENT_CLI_MAINTENANCE_DEV_PROXY_H
#define SR_CLIENT_CLI_MAINTENANCE_DEV_PROXY_H

#include "client/cli/maintenance/dev_node.h"
#include "client/cli/proxy/listener.h"

struct dev_proxy {
    struct proxy_listener listener; /* only the child has its socket */
    pid_t pid;                      /* 0: not started */
};

/* Start a proxy for @node, with root's certificate, on @port as in struct dev_settings. It ends
 * with this process, which must have one thread. SR_NETWORK, SR_IO. */
int dev_proxy_open(struct dev_proxy *proxy, struct dev_node *node, int port, struct sr_err *err);
/* Kill it and wait for it. A @proxy that is all zero is fine. */
void dev_proxy_close(struct dev_proxy *proxy);

#endif
