/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the endpoints of a client, and their connections.
 */
#ifndef SR_CLIENT_LIB_RPC_ENDPOINT_H
#define SR_CLIENT_LIB_RPC_ENDPOINT_H

#include "client/lib/rpc/endpoint_state.h"

/* Finds or adds the endpoint for @address. Returns NULL if the table is full or out of memory. */
struct endpoint *endpoint_add(struct strongroom *client, const struct address *address);
/* Closes and frees the endpoint at @index. The last endpoint moves into its slot. */
void endpoint_remove(struct strongroom *client, size_t index);
/* Reconnects after the backoff, and enforces the connect and handshake timeouts. */
void endpoint_tick(struct endpoint *endpoint);
/* Advances the endpoint that polls @fd. Stale events are harmless. Returns that endpoint if it has
 * just become connected, and so needs its first probe. Otherwise NULL. */
struct endpoint *endpoint_on_event(struct strongroom *client, int fd);
/* Write what is queued. */
void endpoint_flush(struct endpoint *endpoint);
/* Closes the connection and schedules a reconnect. Must not be called from an nghttp2 callback. */
void endpoint_fail(struct endpoint *endpoint, const char *reason);

#endif
