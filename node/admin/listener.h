/* SPDX-License-Identifier: Apache-2.0
 *
 * The thread of the admin port. It accepts connections and gives them to libmicrohttpd, so that a
 * probe always gets through. There are only a few places: when none is free, a new connection takes
 * that of another one (node/net/handshakes.h). And each request has a deadline, by which it must be
 * complete and answered.
 */
#ifndef SR_NODE_ADMIN_LISTENER_H
#define SR_NODE_ADMIN_LISTENER_H

#include <microhttpd.h>

#include "base/err.h"

/* For MHD_OPTION_CONNECTION_LIMIT: the places, and connections that are being closed. */
#define SR_ADMIN_CONNECTIONS_MAX 128

struct sr_admin_listener;

/* Listen on @address (host:port), without serving yet. At most @connections stay open. */
int sr_admin_listener_open(const char *address, size_t connections, struct sr_admin_listener **ret,
                           struct sr_err *err);
/* The port in use. */
unsigned sr_admin_listener_port(const struct sr_admin_listener *listener);
/* Start the thread, which runs @daemon until sr_admin_listener_stop. @daemon must have neither a
 * thread nor a listening socket (MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET). After a stop another
 * daemon may follow. The thread calls @tick with @arg and the monotonic time, a few times a second.
 */
void sr_admin_listener_serve(struct sr_admin_listener *listener, struct MHD_Daemon *daemon,
                             void (*tick)(void *arg, uint64_t now_ms), void *arg);
/* Call it from the daemon's MHD_NotifyConnectionCallback, with the arguments of that. */
void sr_admin_listener_notify(struct sr_admin_listener *listener, void **state,
                              enum MHD_ConnectionNotificationCode what);
/* A request of @connection is complete. Its answer and the next request get a new deadline. */
void sr_admin_listener_reset_deadline(struct MHD_Connection *connection);
/* End the thread. Then stop the daemon, and then free the visitors. */
void sr_admin_listener_stop(struct sr_admin_listener *listener);
void sr_admin_listener_free(struct sr_admin_listener *listener);

#endif
