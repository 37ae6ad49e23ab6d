/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the TLS context of the console port, which tls.c implements with the others.
 */
#ifndef SR_NODE_NET_TLS_CONSOLE_H
#define SR_NODE_NET_TLS_CONSOLE_H

#include "node/net/tls_bundle.h"

/* Creates a server context that requests a client certificate, but does not require one. It has
 * the protocols of @client_port, the server context of that port, and follows its CAs, revocations,
 * and pins. It presents the current certificate of @certificate_port, or that of the client port if
 * this is NULL. Both must outlive it. Free it with sr_tls_free. */
struct sr_tls *sr_tls_console_new(const struct sr_tls *client_port,
                                  struct sr_tls_port *certificate_port);

#endif
