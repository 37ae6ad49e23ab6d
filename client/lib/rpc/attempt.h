/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends calls as gRPC requests on an endpoint's connection, and handles their responses.
 */
#ifndef SR_CLIENT_LIB_RPC_ATTEMPT_H
#define SR_CLIENT_LIB_RPC_ATTEMPT_H

#include "client/lib/rpc/endpoint_state.h"

/* Opens the connection of @endpoint, whose transport is ready. SR_IO: out of memory. */
int attempt_open_connection(struct endpoint *endpoint, struct sr_err *err);
/* Begins an attempt of the queued @call at the connected @endpoint. Without memory, it fails. */
void attempt_send(struct endpoint *endpoint, struct call *call);
/* Lets the server send @size more bytes for the sent @call. */
void attempt_consume(struct call *call, size_t size);
/* Ends all attempts at @endpoint with @reason, before its connection is closed. */
void attempt_break_all(struct endpoint *endpoint, const char *reason);

#endif
