/* SPDX-License-Identifier: Apache-2.0
 *
 * The plaintext socket of the proxy, which only this machine can reach.
 */
#ifndef SR_CLI_PROXY_LISTENER_H
#define SR_CLI_PROXY_LISTENER_H

#include "base/err.h"

struct proxy_listener {
    int fd;        /* nonblocking; the caller closes it */
    char url[128]; /* "http://127.0.0.1:2379", or "unix:PATH" */
};

/* Listens on @address: a numeric loopback address with a port, which may be 0, or "unix:PATH". A
 * Unix socket gets mode 0660, and replaces one that no process listens on. SR_INVALID: any other
 * address. SR_NETWORK. */
int proxy_listen(const char *address, struct proxy_listener *ret, struct sr_err *err);

#endif
