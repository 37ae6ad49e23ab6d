/* SPDX-License-Identifier: Apache-2.0
 *
 * Listens on a TCP socket on a libuv loop, and provides plain descriptors for sr_stream_accept.
 * When the process is out of descriptors, it pauses briefly, and new connections wait in the
 * kernel's backlog.
 */
#ifndef SR_NODE_NET_LISTENER_H
#define SR_NODE_NET_LISTENER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "base/err.h"

struct sr_listener;

/* The callee owns @fd, which is nonblocking and close-on-exec. */
typedef void sr_listener_cb(void *arg, uv_os_sock_t fd);

struct sr_listener_options {
    uv_loop_t *loop;
    /* host:port; with port 0 the system chooses one. Resolving a name may block: address.h. */
    const char *address;
    sr_listener_cb *on_accept;
    void *arg;
};

/* Opens only the socket, for callers without a libuv loop; @address as above. It is
 * nonblocking and close-on-exec, and the caller closes it. SR_NETWORK: the address is in use or not
 * local. SR_INVALID: it is malformed. */
int sr_listen(const char *address, int *ret_fd, struct sr_err *err);
/* Returns the port that the listening socket @fd is bound to. */
uint16_t sr_listen_port(int fd);

/* Listens on a loop. Errors as for sr_listen. */
int sr_listener_open(const struct sr_listener_options *options, struct sr_listener **ret,
                     struct sr_err *err);
/* Stops and frees the listener; call once. No connection is accepted afterward. The loop calls
 * @done, which may be NULL, when the memory is freed. */
void sr_listener_close(struct sr_listener *listener, void (*done)(void *arg), void *arg);
/* Returns the bound port. */
uint16_t sr_listener_port(const struct sr_listener *listener);

#endif
